// Builds and updates the DOM. A string only ever becomes a text node or the value of an attribute.

const SVG = "http://www.w3.org/2000/svg";
const SVG_TAGS = new Set(["svg", "path"]);
const HANDLERS = ["onclick", "onsubmit", "onchange", "oninput"];
// Control characters, and those that reorder text, could make one name look like another.
const INVISIBLE = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

export function visible(text) {
  return String(text).replace(INVISIBLE, (it) => `\\u{${it.codePointAt(0).toString(16)}}`);
}

// An element, such as h("p.note", { title: "…" }, "text", child). The attributes are optional. `vars` sets custom
// properties, and `key` identifies the element among its siblings. Children that are null, undefined or false are skipped.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = SVG_TAGS.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag);
  const hasAttributes = children[0]?.constructor === Object;
  const { vars = {}, key, ...attributes } = hasAttributes ? children.shift() : {};
  if (classes.length) element.setAttribute("class", classes.join(" "));
  element.key = key;
  for (const [name, value] of Object.entries(vars)) element.style.setProperty(`--${name}`, value);
  for (const [name, value] of Object.entries(attributes)) {
    if (HANDLERS.includes(name)) element[name] = value;
    else if (value !== false && value != null) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...nodes(children));
  return element;
}

function nodes(children) {
  const present = [children].flat(Infinity).filter((child) => child != null && child !== false);
  return present.map((child) => (child instanceof Node ? child : document.createTextNode(visible(child))));
}

// Makes a parent's children look like `wanted`. Nodes are kept where possible, and with them focus, selection, typed
// text and scroll positions.
export function patch(parent, wanted) {
  const fresh = nodes(wanted);
  const keys = new Set(fresh.map((node) => node.key));
  for (const old of [...parent.childNodes]) if (old.key != null && !keys.has(old.key)) old.remove();
  const keyed = new Map([...parent.childNodes].filter((old) => old.key != null).map((old) => [old.key, old]));
  fresh.forEach((node, at) => {
    const here = parent.childNodes[at] ?? null;
    const old = node.key != null ? keyed.get(node.key) : here?.key == null ? here : null;
    keyed.delete(node.key);
    if (!old) return void parent.insertBefore(node, here);
    if (old !== here) parent.insertBefore(old, here);
    update(old, node);
  });
  while (parent.childNodes.length > fresh.length) parent.lastChild.remove();
}

function update(old, node) {
  if (old.nodeName !== node.nodeName) return old.replaceWith(node);
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== node.data) old.data = node.data;
    return;
  }
  for (const name of new Set([...old.getAttributeNames(), ...node.getAttributeNames()])) {
    const value = node.getAttribute(name);
    // `open` is the user's.
    if (name === "open" || value === old.getAttribute(name)) continue;
    // The content security policy allows styles only through this interface.
    if (name === "style") old.style.cssText = node.style.cssText;
    else if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
  }
  for (const name of HANDLERS) old[name] = node[name];
  patch(old, [...node.childNodes]);
}

// The link to a page. Empty parameters are left out.
export function href(page, parameters = {}) {
  const query = String(queryOf(parameters));
  return `#/${page}${query && "?"}${query}`;
}

export function queryOf(parameters) {
  return new URLSearchParams(Object.entries(parameters).filter(([, value]) => value != null && value !== ""));
}

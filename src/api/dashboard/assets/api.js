// Requests to the node, and what the page knows of it.

const CSRF = "csrf";
// The node sends an update every 2 s, and gives up on each of its two parts after 10 s.
const SILENCE_MS = 30_000;

export const state = {
  // The responses of `whoami` and `status`; `caller` is null before a login.
  caller: null,
  node: null,
  // The latest updates, and when the overview arrived by this browser's clock.
  overview: null,
  events: null,
  receivedAt: 0,
  // Why no updates arrive; null while they do.
  outage: null,
  // Set by main.js.
  onLoggedOut: () => {},
  reload: () => {},
};

// The node's clock, so that ages are right in a browser whose own is wrong.
export const now = () => (state.overview ? state.overview.at_ms + Date.now() - state.receivedAt : Date.now());
export const isStandalone = () => state.node.cluster == null;
export const member = (node) => state.overview?.members.find((it) => it.node === node);
export const hasSession = () => localStorage.getItem(CSRF) !== null;

const unreachable = () => ({ message: "the node cannot be reached", hint: "check that it is running" });

function failureOf(status, text) {
  try {
    const failure = JSON.parse(text);
    if (failure.message) return failure;
  } catch {
    // A proxy's page, or the text of a rate limit.
  }
  return { message: `status ${status}: ${text.slice(0, 200)}` };
}

function checked(failure) {
  if (failure.code === "E_UNAUTHORISED") state.onLoggedOut(failure);
  return failure;
}

async function send(path, options) {
  const headers = { "x-csrf-token": localStorage.getItem(CSRF) ?? "", ...options.headers };
  const response = await fetch(`api/${path}`, { ...options, headers }).catch(() => Promise.reject(unreachable()));
  if (response.ok) return response;
  throw checked(failureOf(response.status, await response.text()));
}

export async function call(operation, request = {}) {
  return (await send(`call/${operation}`, { method: "POST", body: JSON.stringify(request) })).json();
}

// Resolves to { value } or { error }, so that one failure leaves the rest of a page intact.
export const attempt = (promise) => promise.then((value) => ({ value }), (error) => ({ error }));

export async function login(token) {
  if (!/^[!-~]+$/.test(token)) throw { message: "a token has only visible ASCII characters" };
  const response = await send("login", { method: "POST", headers: { authorization: `Bearer ${token}` } });
  localStorage.setItem(CSRF, (await response.json()).csrf);
}

export async function logout() {
  await send("logout", { method: "POST" });
  localStorage.removeItem(CSRF);
}

// The file is saved only once all of it has arrived.
export async function download(path, name) {
  const response = await send(path, {});
  const blob = await response.blob().catch(() => Promise.reject({ message: "the download broke off; nothing was saved" }));
  const url = URL.createObjectURL(blob);
  Object.assign(document.createElement("a"), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

// Unlike fetch, XMLHttpRequest reports the progress of an upload.
export function upload(file, query, onProgress) {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("PUT", `api/upload?${query}`);
    request.setRequestHeader("x-csrf-token", localStorage.getItem(CSRF) ?? "");
    request.upload.onprogress = (event) => onProgress(event.loaded);
    request.onerror = () => reject(unreachable());
    request.onload = () => {
      if (request.status === 200) resolve(JSON.parse(request.responseText));
      else reject(checked(failureOf(request.status, request.responseText)));
    };
    request.send(file);
  });
}

// Reads server-sent events until the stream ends, and then throws. EventSource cannot send the CSRF header.
export async function listen(connection, onMessage) {
  let watchdog;
  const expect = () => {
    clearTimeout(watchdog);
    watchdog = setTimeout(() => connection.abort(), SILENCE_MS);
  };
  try {
    expect();
    const response = await send("live", { signal: connection.signal });
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = ""; ; expect()) {
      const { value, done } = await reader.read().catch(() => ({ done: true }));
      if (done) throw unreachable();
      const blocks = (rest + value).split("\n\n");
      rest = blocks.pop();
      for (const block of blocks) {
        const [name, data] = block.split("\n").map((line) => line.slice(line.indexOf(" ") + 1));
        onMessage(name, name === "failure" ? checked(JSON.parse(data)) : JSON.parse(data));
      }
    }
  } finally {
    clearTimeout(watchdog);
    connection.abort();
  }
}

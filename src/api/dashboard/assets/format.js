// Numbers, times and commands as text. A value that is unknown is a dash, never zero.

export const UNKNOWN = "–";

export const count = (value) => (value == null ? UNKNOWN : value.toLocaleString("en-US"));
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
export const sum = (values) => values.reduce((total, value) => total + value, 0);
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const words = (name) => name.replace(/[-_]/g, " ");

export function bytes(value) {
  if (value == null) return UNKNOWN;
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return `${value.toFixed(unit === 0 || value >= 100 ? 0 : 1)}\u00a0${units[unit]}`;
}

export const rate = (value) => (value == null ? UNKNOWN : `${bytes(value)}/s`);

export function duration(ms) {
  if (ms == null) return UNKNOWN;
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 90) return `${seconds}\u00a0s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)}\u00a0min`;
  if (seconds < 48 * 3600) return `${Math.round(seconds / 3600)}\u00a0h`;
  return `${Math.round(seconds / 86400)}\u00a0d`;
}

// The claims that tasks share have their TTL in their name, in milliseconds.
export function pinName(text) {
  return text?.replace(/(?<=^|")(task [a-z]+) for (\d+) ms(?=$|"|, \d+ copies)/, (_, what, ms) => `${what}, kept for ${duration(Number(ms))}`);
}

export function dateTime(ms) {
  return new Date(ms).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
}

export function owner(value) {
  if (typeof value === "string") return value;
  return value.user != null ? `user ${value.user}` : `n${value.node}`;
}

// A command line that is safe to paste into a POSIX shell.
export function command(...parts) {
  const quote = (part) => (/^[\w@%+=:,./-]+$/.test(part) ? part : `'${part.replaceAll("'", "'\\''")}'`);
  return ["ipfs-kit", ...parts.flat().filter((part) => part != null).map(String).map(quote)].join(" ");
}

// An option for `command`, or none if its value is empty.
export function option(name, value) {
  if (!value) return [];
  return value.startsWith("-") ? [`${name}=${value}`] : [name, value];
}

// The API counts archived pins as pinned.
export const pinCounts = (pins) => pins && { ...pins.by_status, pinned: pins.by_status.pinned - pins.archived, archived: pins.archived };

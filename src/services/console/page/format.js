// Values as people read them. An unknown value is a dash.

const known = (format) => (value) => (value === null || value === undefined ? "–" : format(value));
const digits = [0, 1, 2].map((maximumFractionDigits) => new Intl.NumberFormat("en", { maximumFractionDigits }));

export const number = known((value) => digits[value >= 100 ? 0 : value >= 10 ? 1 : 2].format(value));
export const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 }).format;
export const counted = (value, noun) => `${number(value)}\u00a0${noun}${value === 1 ? "" : "s"}`;
export const millis = known((ms) => (ms >= 1000 ? `${number(ms / 1000)} s` : `${number(ms)} ms`));

export const size = known((bytes) => {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  for (; bytes >= 1000 && unit + 1 < units.length; ++unit) bytes /= 1024;
  return `${number(bytes)} ${units[unit]}`;
});

export const span = known((seconds) => {
  const [length, unit] = [[86400, "days"], [3600, "h"], [60, "min"]].find(([n]) => seconds >= 2 * n) ?? [1, "s"];
  return `${Math.max(0, Math.floor(seconds / length))} ${unit}`;
});

export const clock = (ms) => new Date(ms).toTimeString().slice(0, 8);
export const day = known((time) => `${new Date(time).toLocaleDateString("sv")} ${clock(time)}`);
export const ago = (ms, now) => (ms ? `${span((now - ms) / 1000)} ago` : "None");
export const sentence = (text) =>
  `${text.replace(/^(cairn: |etcdserver: )?(.)/, (_, __, first) => first.toUpperCase())}.`;

// "no_vote" becomes "No vote".
export const word = (name) => (name === "ok" ? "OK" : name[0].toUpperCase() + name.slice(1).replaceAll("_", " "));

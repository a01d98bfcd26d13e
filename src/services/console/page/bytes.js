// Keys and values are any bytes. Here they are strings with one character for each byte, as atob gives them.

const hex = (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0");
const escapeAll = (bytes) => bytes.replace(/[^]/g, (byte) => `\\x${hex(byte)}`);

export const percent = (bytes) => bytes.replace(/\W/g, (byte) => `%${hex(byte)}`);
export const utf8 = (text) => Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");

// Null unless it is UTF-8 that a text field would keep as it is.
export function asText(bytes) {
  try {
    return /[\0-\x08\x0b-\x1f]/.test(bytes) ? null : decodeURIComponent(percent(bytes));
  } catch {
    return null;
  }
}

// With \xNN for backslashes, and for all that cannot be read.
export const escaped = (bytes) => bytes.replace(/[\0-\x1f\\\x7f]/g, escapeAll)
  .replace(/[\x80-\xff]+/g, (run) => asText(run) ?? escapeAll(run));
export const unescaped = (text) =>
  utf8(text).replace(/\\x([0-9a-fA-F]{2})/g, (_, digits) => String.fromCharCode(parseInt(digits, 16)));
// For values, which keep their lines.
export const escapedLines = (bytes) => escaped(bytes).replaceAll("\\x0a", "\n");
export const hasStrayBackslash = (text) => /\\(?!x[0-9a-fA-F]{2})/.test(text);

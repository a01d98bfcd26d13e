// S3's signature of version 4. A page without TLS gets no hashes from the browser, so SHA-256 is here.

const primes = [];
for (let n = 2; primes.length < 64; ++n) if (primes.every((prime) => n % prime)) primes.push(n);
const fraction = (root) => (root - Math.floor(root)) * 2 ** 32;
const FIRST_STATE = Int32Array.from(primes.slice(0, 8), (prime) => fraction(Math.sqrt(prime)));
const ROUND_KEYS = Int32Array.from(primes, (prime) => fraction(Math.cbrt(prime)));
const turn = (word, bits) => (word >>> bits) | (word << (32 - bits));

function mixBlock(state, message, at) {
  const words = new Int32Array(64);
  let [a, b, c, d, e, f, g, h] = state;
  for (let i = 0; i < 64; ++i) {
    const [far, near] = [words[i - 15], words[i - 2]];
    words[i] = i < 16 ? message.getInt32(at + 4 * i) : words[i - 16] + words[i - 7] +
      (turn(far, 7) ^ turn(far, 18) ^ (far >>> 3)) + (turn(near, 17) ^ turn(near, 19) ^ (near >>> 10));
    const first = h + (turn(e, 6) ^ turn(e, 11) ^ turn(e, 25)) + ((e & f) ^ (~e & g)) + ROUND_KEYS[i] + words[i];
    const second = (turn(a, 2) ^ turn(a, 13) ^ turn(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    [a, b, c, d, e, f, g, h] = [(first + second) | 0, a, b, c, (d + first) | 0, e, f, g];
  }
  [a, b, c, d, e, f, g, h].forEach((word, i) => (state[i] += word));
}

function sha256(bytes) {
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / 64) * 64);
  padded.set([...bytes, 0x80]);
  const message = new DataView(padded.buffer);
  message.setUint32(padded.length - 4, bytes.length * 8);
  const state = FIRST_STATE.slice();
  for (let at = 0; at < padded.length; at += 64) mixBlock(state, message, at);
  return [...state].flatMap((word) => [24, 16, 8, 0].map((bits) => (word >>> bits) & 255));
}

const utf8 = (text) => new TextEncoder().encode(text);
const hex = (bytes) => bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");

function hmac(key, text) {
  const short = key.length > 64 ? sha256(key) : key;
  const masked = (mask) => Array.from({ length: 64 }, (_, i) => (short[i] ?? 0) ^ mask);
  return sha256([...masked(0x5c), ...sha256([...masked(0x36), ...utf8(text)])]);
}

export const encode = (text) =>
  encodeURIComponent(text).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);

// A link that is valid for five minutes. `path` is "bucket/key". `nowMs` is the gateway's time.
export function link({ id, secret, region }, nowMs, method, path, parameters = {}) {
  const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, "");
  const scope = [time.slice(0, 8), region, "s3", "aws4_request"];
  const query = Object.entries({
    "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
    "X-Amz-Credential": [id, ...scope].join("/"),
    "X-Amz-Date": time,
    "X-Amz-Expires": 300,
    "X-Amz-SignedHeaders": "host",
    ...parameters,
  }).sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, value]) => `${name}=${encode(value)}`).join("&");
  const request = [method, `/${encode(path).replaceAll("%2F", "/")}`, query, `host:${location.host}\n`, "host",
    "UNSIGNED-PAYLOAD"].join("\n");
  const signed = ["AWS4-HMAC-SHA256", time, scope.join("/"), hex(sha256(utf8(request)))].join("\n");
  // With its slashes encoded, the browser does not take a ".." in a key for a step back.
  return `/${encode(path)}?${query}&X-Amz-Signature=${hex([...scope, signed].reduce(hmac, utf8(`AWS4${secret}`)))}`;
}

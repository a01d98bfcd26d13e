// Asks the gateway that served this page. The access key stays in memory, and ends with the page.

import { encode, link } from "./signature.js";

const MAX_UPLOAD_BYTES = 5 * 2 ** 30;
const key = { id: "", secret: "", region: "us-east-1" };
let clockErrorMs = 0;

const signed = (...request) => link(key, Date.now() + clockErrorMs, ...request);
const all = (parent, name) => [...(parent?.getElementsByTagName(name) ?? [])];
const text = (parent, name) => all(parent, name)[0]?.textContent;

// Gives the answer's XML. A failure has S3's `code`.
function send(method, url, { body, headers = {}, onProgress } = {}) {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open(method, url);
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    if (onProgress) request.upload.onprogress = ({ loaded, total }) => onProgress(loaded / total);
    request.onerror = () => reject(new Error("the gateway does not answer"));
    request.onload = () => {
      const answer = request.responseText.startsWith("<?xml") ? request.responseXML : null;
      clockErrorMs = Date.parse(request.getResponseHeader("date")) - Date.now() || 0;
      key.region = request.getResponseHeader("x-amz-bucket-region") ?? key.region;
      if (request.status < 300) return resolve(answer);
      const message = text(answer, "Message") ?? `the gateway answers with status ${request.status}`;
      reject(Object.assign(new Error(message), { code: text(answer, "Code") }));
    };
    request.send(body);
  });
}

export async function buckets() {
  const answer = await send("GET", signed("GET", ""));
  return all(answer, "Bucket").map((bucket) =>
    ({ path: `${text(bucket, "Name")}/`, time: text(bucket, "CreationDate") }));
}

export async function logIn(id, secret) {
  Object.assign(key, { id, secret });
  // The first answer tells the gateway's time and region, even if it is a refusal.
  await buckets().catch(buckets);
}

// One page of a folder. Entries have a `path`, which begins with the bucket. Objects also have `bytes`.
export async function list(bucket, prefix, token) {
  const answer = await send("GET", signed("GET", bucket, {
    "list-type": 2, "encoding-type": "url", delimiter: "/", prefix, ...(token && { "continuation-token": token }),
  }));
  const path = (entry, name) => `${bucket}/${decodeURIComponent(text(entry, name))}`;
  const folders = all(answer, "CommonPrefixes").map((entry) => ({ path: path(entry, "Prefix") }));
  const objects = all(answer, "Contents").map((entry) =>
    ({ path: path(entry, "Key"), bytes: Number(text(entry, "Size")), time: text(entry, "LastModified") }));
  return { entries: [...folders, ...objects], token: text(answer, "NextContinuationToken") };
}

export async function upload(path, file, replace, onProgress) {
  if (file.size > MAX_UPLOAD_BYTES) throw new Error("this page uploads 5 GiB at most; use `aws s3 cp`");
  await send("PUT", signed("PUT", path), { body: file, headers: replace ? {} : { "if-none-match": "*" }, onProgress });
}

// The browser saves the object, and never shows it.
export const download = (path) => signed("GET", path, {
  "response-content-disposition": `attachment; filename*=UTF-8''${encode(path.split("/").at(-1))}`,
});

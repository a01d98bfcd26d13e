// npm's clients for S3. s3_clients_test.py runs it: node s3_test.js CLIENT STEP URL BUCKET, in a folder with "big".
'use strict';

const assert = require('assert');
const fs = require('fs');
const { buffer } = require('stream/consumers');

const [client, step, url, Bucket] = process.argv.slice(2);
const big = fs.readFileSync('big');
const small = big.subarray(0, 5000);
const PART = 5 << 20;
const ODD = 'a b+c/ä%41';

function same(got, expected) {
  assert.ok(Buffer.from(got).equals(expected), 'the bytes differ');
}

function sdk() {
  const { S3 } = require('@aws-sdk/client-s3');
  const s3 = new S3({ endpoint: url, forcePathStyle: true });
  const read = async (Key) => (await s3.getObject({ Bucket, Key })).Body.transformToByteArray();
  return {
    async write() {
      await s3.createBucket({ Bucket });
      // It sends a stream in chunks with a trailer, and cannot send it twice.
      await s3.putObject({ Bucket, Key: 'streamed', Body: fs.createReadStream('big') });
      const upload = { Bucket, Key: 'big' };
      upload.UploadId = (await s3.createMultipartUpload({ ...upload, ChecksumAlgorithm: 'CRC32' })).UploadId;
      const Parts = await Promise.all([1, 2, 3].map(async (PartNumber) => {
        const Body = big.subarray((PartNumber - 1) * PART, PartNumber * PART);
        const { ETag, ChecksumCRC32 } = await s3.uploadPart({ ...upload, PartNumber, Body });
        return { PartNumber, ETag, ChecksumCRC32 };
      }));
      await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
    },
    async read() {
      same(await read('big'), big);
      same(await read('streamed'), big);
      for (const ChecksumAlgorithm of ['CRC32C', 'CRC64NVME', 'SHA1', 'SHA256']) {
        await s3.putObject({ Bucket, Key: ODD, Body: small, ChecksumAlgorithm });
        same(await read(ODD), small);
      }
      await s3.putObject({ Bucket, Key: ODD, Body: big.subarray(5000, 9000), WriteOffsetBytes: 5000 });
      same(await read(ODD), big.subarray(0, 9000));
      await assert.rejects(s3.putObject({ Bucket, Key: ODD, Body: small, IfNoneMatch: '*' }),
        { name: 'PreconditionFailed' });
      assert.deepStrictEqual((await s3.listObjectsV2({ Bucket })).Contents.map((o) => o.Key), [ODD, 'big', 'streamed']);
      await s3.deleteObjects({ Bucket, Delete: { Objects: [{ Key: ODD }, { Key: 'streamed' }] } });
      await assert.rejects(read(ODD), { name: 'NoSuchKey' });
    },
  };
}

function minio() {
  const { hostname, port } = new URL(url);
  const s3 = new (require('minio').Client)({
    endPoint: hostname, port: Number(port), useSSL: false, partSize: PART,
    accessKey: process.env.AWS_ACCESS_KEY_ID, secretKey: process.env.AWS_SECRET_ACCESS_KEY,
  });
  return {
    async write() {
      assert.ok(await s3.bucketExists(Bucket));
      await s3.fPutObject(Bucket, 'big', 'big');
    },
    async read() {
      same(await buffer(await s3.getObject(Bucket, 'big')), big);
      assert.ok((await fetch(await s3.presignedPutObject(Bucket, ODD), { method: 'PUT', body: small })).ok);
      await s3.copyObject(Bucket, 'copy', `/${Bucket}/${ODD}`);
      same(await (await fetch(await s3.presignedGetObject(Bucket, 'copy'))).arrayBuffer(), small);
      same(await buffer(await s3.getPartialObject(Bucket, ODD, 10, 4090)), small.subarray(10, 4100));
      const names = [];
      for await (const { name } of s3.listObjectsV2(Bucket, '', true)) names.push(name);
      assert.deepStrictEqual(names, [ODD, 'big', 'copy']);
      await s3.removeObjects(Bucket, [ODD, 'copy']);
      await assert.rejects(s3.statObject(Bucket, ODD), { code: 'NotFound' });
    },
  };
}

({ sdk, minio })[client]()[step]().then(() => console.log('the client works'));

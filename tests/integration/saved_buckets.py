"""A bucket with every kind of object, and all that S3 tells about one. Both take a client of boto3."""

import hashlib
import random


def fill(s3, bucket):
    def put(key, size, **more):
        return s3.put_object(Bucket=bucket, Key=key, Body=random.randbytes(size), **more)

    def set_versioning(status):
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})

    s3.create_bucket(Bucket=bucket)
    put("a/null-first", 3000)
    set_versioning("Enabled")
    for key in ("a", "a/null-first", "a/null-last", "b/again", "b/größe +%", "z/deleted"):
        for size in (70_000, 0, 10):
            put(key, size, Metadata={"size": str(size)}, Tagging=f"size={size}", ContentType="a/b",
                ChecksumAlgorithm="SHA256")
    for key in ("0/never", "b/again", "b/again", "z/deleted"):
        s3.delete_object(Bucket=bucket, Key=key)
    put("b/again", 5000)
    upload = {"Bucket": bucket, "Key": "b/parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, ChecksumAlgorithm="SHA256")["UploadId"]
    parts = [s3.upload_part(**upload, PartNumber=number, Body=random.randbytes(size), ChecksumAlgorithm="SHA256")
             for number, size in ((1, 5 << 20), (2, 12_345))]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [
        {"PartNumber": number, "ETag": part["ETag"], "ChecksumSHA256": part["ChecksumSHA256"]}
        for number, part in enumerate(parts, 1)]})
    set_versioning("Suspended")
    put("a/null-last", 2000)
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "team", "Value": "web"}]})
    s3.put_bucket_cors(Bucket=bucket,
                       CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]})


def contents(s3, bucket, prefix=""):
    def ask(method, **request):
        answer = method(Bucket=bucket, **request)
        if "Body" in answer:
            answer["Body"] = hashlib.sha256(answer["Body"].read()).hexdigest()
        return {name: value for name, value in answer.items() if name not in ("ResponseMetadata", "Name", "Prefix")}

    listed = ask(s3.list_object_versions, Prefix=prefix)
    for version in listed["Versions"]:
        which = {name: version[name] for name in ("Key", "VersionId")}
        version["more"] = [ask(s3.get_object, **which), ask(s3.get_object_tagging, **which),
                           ask(s3.get_object_attributes, **which, ObjectAttributes=["Checksum", "ObjectParts"])]
    return [listed, *map(ask, (s3.get_bucket_versioning, s3.get_bucket_tagging, s3.get_bucket_cors))]

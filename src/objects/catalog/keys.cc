#include "src/objects/catalog/keys.h"

namespace cairn::objects::catalog_keys {
namespace {

void AppendNumber(uint64_t number, int bytes, std::string* to) {
  while (bytes-- > 0) to->push_back(static_cast<char>(number >> (8 * bytes)));
}

std::string InBucket(uint64_t bucket, char kind, size_t more_bytes) {
  std::string key;
  key.reserve(10 + more_bytes);
  key.push_back('O');
  AppendNumber(bucket, 8, &key);
  key.push_back(kind);
  return key;
}

// Each 00 becomes 00 FF, and 00 00 ends the key. So whatever follows does not change the order.
std::string Escaped(uint64_t bucket, char kind, std::string_view prefix) {
  std::string record = InBucket(bucket, kind, prefix.size() + 10);
  for (const char c : prefix) {
    record.push_back(c);
    if (c == '\0') record.push_back('\xff');
  }
  return record;
}

std::string Numbered(std::string escaped, uint64_t number) {
  AppendNumber(0, 2, &escaped);
  AppendNumber(number, 8, &escaped);
  return escaped;
}

}  // namespace

std::string AccessKey(std::string_view id) { return std::string("K").append(id); }
std::string AccessKeyName(std::string_view name) { return std::string("N").append(name); }
std::string Bucket(std::string_view name) { return std::string("B").append(name); }

std::string Object(uint64_t bucket, std::string_view key) {
  std::string record = InBucket(bucket, 'o', key.size());
  record.append(key);
  return record;
}

std::string Uploads(uint64_t bucket, std::string_view prefix) {
  return Escaped(bucket, 'u', prefix);
}

std::string Upload(uint64_t bucket, std::string_view key, uint64_t upload) {
  return Numbered(Uploads(bucket, key), upload);
}

std::string Parts(uint64_t bucket, uint64_t upload) {
  std::string record = InBucket(bucket, 'p', 12);
  AppendNumber(upload, 8, &record);
  return record;
}

std::string Part(uint64_t bucket, uint64_t upload, uint32_t number) {
  std::string record = Parts(bucket, upload);
  AppendNumber(number, 4, &record);
  return record;
}

std::string Completion(uint64_t bucket, uint64_t upload) {
  std::string record = InBucket(bucket, 'c', 8);
  AppendNumber(upload, 8, &record);
  return record;
}

std::string PartChecksums(uint64_t bucket, uint64_t object) {
  std::string record = InBucket(bucket, 'k', 8);
  AppendNumber(object, 8, &record);
  return record;
}

std::string Versions(uint64_t bucket, std::string_view prefix) {
  return Escaped(bucket, 'v', prefix);
}

std::string Version(uint64_t bucket, std::string_view key, uint64_t id) {
  return Numbered(Versions(bucket, key), ~id);
}

std::string History(uint64_t bucket, std::string_view key) {
  return InBucket(bucket, 'h', key.size()).append(key);
}

std::string Producer(uint64_t bucket, std::string_view key, std::string_view producer) {
  return Escaped(bucket, 'r', key).append(2, '\0').append(producer);
}

std::string Setting(uint64_t bucket, int kind) {
  return InBucket(bucket, 's', 1).append(1, static_cast<char>(kind));
}

std::string ExpiryPass(uint64_t bucket) { return InBucket(bucket, 'e', 0); }

std::string Contents(uint64_t bucket) {
  std::string prefix = InBucket(bucket, 0, 0);
  prefix.pop_back();
  return prefix;
}

std::string Chore(Queue queue, uint64_t position) {
  std::string record = {'Q', static_cast<char>(queue)};
  AppendNumber(position, 8, &record);
  return record;
}

std::string Behind(std::string prefix) {
  while (prefix.back() == '\xff') prefix.pop_back();
  prefix.back() = static_cast<char>(static_cast<uint8_t>(prefix.back()) + 1);
  return prefix;
}

}  // namespace cairn::objects::catalog_keys

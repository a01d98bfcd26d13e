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

}  // namespace

std::string AccessKey(std::string_view id) { return std::string("K").append(id); }
std::string AccessKeyName(std::string_view name) { return std::string("N").append(name); }
std::string Bucket(std::string_view name) { return std::string("B").append(name); }

std::string Object(uint64_t bucket, std::string_view key) {
  std::string record = InBucket(bucket, 'o', key.size());
  record.append(key);
  return record;
}

// Each 00 becomes 00 FF, and 00 00 ends the key. So the id that follows does not change the order.
std::string Uploads(uint64_t bucket, std::string_view prefix) {
  std::string record = InBucket(bucket, 'u', prefix.size() + 10);
  for (const char c : prefix) {
    record.push_back(c);
    if (c == '\0') record.push_back('\xff');
  }
  return record;
}

std::string Upload(uint64_t bucket, std::string_view key, uint64_t upload) {
  std::string record = Uploads(bucket, key);
  AppendNumber(0, 2, &record);
  AppendNumber(upload, 8, &record);
  return record;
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

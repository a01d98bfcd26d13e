#include "src/objects/catalog/keys.h"

#include "src/base/ordered_key.h"

namespace cairn::objects::catalog_keys {
namespace {

// Each 00 becomes 00 FF, and kKeyEnd ends the key. So whatever follows does not change the order.
constexpr uint16_t kKeyEnd = 0;
std::string Escaped(uint64_t bucket, char kind, std::string_view key, const auto&... after) {
  if (key.find('\0') == key.npos) return OrderedKey('O', bucket, kind, key, after...);
  std::string escaped;
  for (const char c : key) {
    escaped.push_back(c);
    if (c == '\0') escaped.push_back('\xff');
  }
  return OrderedKey('O', bucket, kind, escaped, after...);
}

}  // namespace

std::string AccessKey(std::string_view id) { return OrderedKey('K', id); }
std::string AccessKeyName(std::string_view name) { return OrderedKey('N', name); }
std::string Bucket(std::string_view name) { return OrderedKey('B', name); }
std::string Contents(uint64_t bucket) { return OrderedKey('O', bucket); }
std::string Object(uint64_t bucket, std::string_view key) {
  return OrderedKey('O', bucket, 'o', key);
}
std::string Uploads(uint64_t bucket, std::string_view prefix) {
  return Escaped(bucket, 'u', prefix);
}
std::string Upload(uint64_t bucket, std::string_view key, uint64_t upload) {
  return Escaped(bucket, 'u', key, kKeyEnd, upload);
}
std::string Parts(uint64_t bucket, uint64_t upload) { return OrderedKey('O', bucket, 'p', upload); }
std::string Part(uint64_t bucket, uint64_t upload, uint32_t number) {
  return OrderedKey('O', bucket, 'p', upload, number);
}
std::string Completion(uint64_t bucket, uint64_t upload) {
  return OrderedKey('O', bucket, 'c', upload);
}
std::string PartChecksums(uint64_t bucket, uint64_t object) {
  return OrderedKey('O', bucket, 'k', object);
}
std::string Versions(uint64_t bucket, std::string_view prefix) {
  return Escaped(bucket, 'v', prefix);
}
std::string Version(uint64_t bucket, std::string_view key, uint64_t id) {
  return Escaped(bucket, 'v', key, kKeyEnd, ~id);
}
std::string ImportedVersion(uint64_t bucket, std::string_view key, uint64_t version) {
  return OrderedKey('O', bucket, 'a', version, key);
}
std::string History(uint64_t bucket, std::string_view key) {
  return OrderedKey('O', bucket, 'h', key);
}
std::string Producer(uint64_t bucket, std::string_view key, std::string_view producer) {
  return Escaped(bucket, 'r', key, kKeyEnd, producer);
}
std::string Setting(uint64_t bucket, int kind) {
  return OrderedKey('O', bucket, 's', static_cast<uint8_t>(kind));
}
std::string EventRules(uint64_t bucket) { return OrderedKey('O', bucket, 'n'); }
std::string Events(uint64_t queue) { return OrderedKey('E', queue); }
std::string Event(uint64_t queue, uint64_t position) { return OrderedKey('E', queue, position); }
std::string ExpiryPass(uint64_t bucket) { return OrderedKey('O', bucket, 'e'); }
std::string Policy(uint64_t bucket) { return OrderedKey('O', bucket, 'y'); }
std::string DeferredWork(Queue queue, uint64_t position) {
  return OrderedKey('Q', queue, position);
}

std::string Behind(std::string prefix) {
  while (prefix.back() == '\xff') prefix.pop_back();
  prefix.back() = static_cast<char>(static_cast<uint8_t>(prefix.back()) + 1);
  return prefix;
}

}  // namespace cairn::objects::catalog_keys

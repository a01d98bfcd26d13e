#include "src/services/mount/tree/records.h"

#include "src/services/mount/tree/record_fields.h"

namespace cairn::mount {

bool IsValidName(std::string_view name) {
  return !name.empty() && name.size() <= kMaxNameBytes && name != "." && name != ".." &&
         name.find('/') == std::string_view::npos && name.find('\0') == std::string_view::npos;
}

void Encode(const Inode& inode, WireWriter& to) { WriteFields(inode, to); }
void Encode(const Entry& entry, WireWriter& to) { WriteFields(entry, to); }
void Encode(const FileLock& lock, WireWriter& to) { WriteFields(lock, to); }
void Encode(const FileLocks& locks, WireWriter& to) { WriteFields(locks, to); }

bool Decode(WireReader& from, Inode* inode) { return ReadFields(from, inode); }
bool Decode(WireReader& from, Entry* entry) { return ReadFields(from, entry); }
bool Decode(WireReader& from, FileLock* lock) { return ReadFields(from, lock); }
bool Decode(WireReader& from, FileLocks* locks) { return ReadFields(from, locks); }

void Encode(const Xattrs& xattrs, WireWriter& to) {
  to.Varint(xattrs.size());
  for (const auto& [name, value] : xattrs) {
    to.String(name);
    to.String(value);
  }
}

bool Decode(WireReader& from, Xattrs* xattrs) {
  xattrs->clear();
  for (uint64_t n = from.Varint(); n > 0 && from.ok(); --n) {
    const std::string_view name = from.String();
    xattrs->emplace_hint(xattrs->end(), name, from.String());
  }
  return from.ok();
}

}  // namespace cairn::mount

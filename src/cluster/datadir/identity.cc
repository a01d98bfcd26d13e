#include "src/cluster/datadir/identity.h"

#include <algorithm>
#include <utility>

#include "src/base/file_fields.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/replication/wal/segment_files.h"

namespace cairn::datadir {
namespace {

constexpr std::string_view kMagic = "cairn-id";
constexpr std::string_view kExpectedMagic = "cairn-ex";
constexpr uint32_t kVersion = 1;
constexpr uint32_t kLockingVersion = 2;  // has the same fields: see LockOutOldPrograms
constexpr uint8_t kComplete = 1;
constexpr uint8_t kRemoved = 2;
constexpr uint8_t kAloneNoted = 4;
constexpr uint8_t kAlone = 8;
constexpr uint8_t kForced = 16;
constexpr uint8_t kLogNoted = 32;
constexpr uint8_t kConverted = 64;
// More members than any real cluster has. It keeps a damaged file from exhausting memory.
constexpr uint64_t kMostMembers = 1024;
constexpr uint64_t kMostUrls = 64;

Status Damaged(std::string_view why) {
  return {StatusCode::kDataLoss, "the identity file is damaged: " + std::string(why)};
}

void AppendMembers(std::string* bytes, std::span<const membership::Member> members) {
  codec::Append(bytes, members.size());
  for (const membership::Member& member : members)
    codec::Append(bytes, codec::Fixed(member.id), member.name, member.peer_urls);
}

Status ReadMembers(WireReader& in, std::vector<membership::Member>* members) {
  const uint64_t count = in.Varint();
  if (!in.ok() || count == 0 || count > kMostMembers) return Damaged("a list is too long");
  members->resize(count);
  for (membership::Member& member : *members) {
    if (!codec::Read(in, codec::Fixed(member.id), member.name, member.peer_urls) ||
        member.peer_urls.empty() || member.peer_urls.size() > kMostUrls)
      return Damaged("a member is malformed");
  }
  return OkStatus();
}

uint8_t FlagsOf(const Identity& identity) {
  int flags = 0;
  if (identity.complete) flags |= kComplete;
  if (identity.removed) flags |= kRemoved;
  if (identity.noted_alone) flags |= kAloneNoted | (*identity.noted_alone ? kAlone : 0);
  if (identity.forced) flags |= kForced;
  if (identity.log) flags |= kLogNoted;
  if (identity.converted) flags |= kConverted;
  return static_cast<uint8_t>(flags);
}

std::string IdentityPath(const std::string& data_dir) { return data_dir + "/member/identity"; }
std::string ExpectedPath(const std::string& data_dir) { return data_dir + "/member/expected"; }

Result<Identity> ReadOne(env::FileSystem& files, const std::string& path) {
  auto bytes = ReadWholeFile(files, path);
  if (bytes.status().code() == StatusCode::kNotFound && !files.Exists(path)) {
    return Status(StatusCode::kNotFound, "there is no " + Quoted(path));
  }
  if (bytes.status().code() == StatusCode::kNotFound) {
    return Status(StatusCode::kFailedPrecondition,
                  Quoted(path) + " is a link whose target is missing");
  }
  if (!bytes.ok()) {
    return Status(bytes.status().code(), Quoted(path) + ": " + bytes.status().message());
  }
  auto found = DecodeIdentity(*bytes);
  if (found.ok()) return found;
  return Status(found.status().code(), Quoted(path) + ": " + found.status().message());
}

std::string EncodeAs(uint32_t version, const Identity& identity) {
  std::string bytes = codec::Encode(codec::Always(kMagic), codec::Fixed(version),
                                    codec::Fixed(FlagsOf(identity)), codec::Fixed(identity.cluster),
                                    codec::Fixed(identity.self), identity.name, identity.token);
  AppendMembers(&bytes, identity.first_members);
  if (identity.log) codec::Append(&bytes, codec::Fixed(*identity.log));
  return codec::WithChecksum(std::move(bytes));
}

bool LocksOut(env::FileSystem& files, const std::string& path) {
  const auto bytes = ReadWholeFile(files, path);
  return bytes.ok() &&
         bytes->starts_with(codec::Encode(codec::Always(kMagic), codec::Fixed(kLockingVersion)));
}

// The copy is written first, so it is never older than the file.
Status WriteBoth(env::FileSystem& files, const std::string& path, std::string_view bytes) {
  if (Status s = ReplaceFile(files, path + ".copy", bytes); !s.ok()) return s;
  return ReplaceFile(files, path, bytes);
}

}  // namespace

bool Identity::alone() const {
  return noted_alone.value_or(std::ranges::all_of(
      first_members, [this](const membership::Member& m) { return m.id == self; }));
}

std::string EncodeIdentity(const Identity& identity) { return EncodeAs(kVersion, identity); }

Result<Identity> DecodeIdentity(std::string_view bytes) {
  if (bytes.size() < kMagic.size() + sizeof(uint64_t) || !bytes.starts_with(kMagic)) {
    return Damaged("it does not begin like one");
  }
  const std::optional<std::string_view> body = codec::WithoutChecksum(bytes);
  if (!body) return Damaged("its checksum is wrong");
  WireReader in(body->substr(kMagic.size()));
  if (const uint32_t version = in.U32(); version != kVersion && version != kLockingVersion) {
    return Damaged("its version is " + std::to_string(version) + ", this program reads up to " +
                   std::to_string(kLockingVersion));
  }
  Identity identity;
  const uint8_t flags = in.U8();
  identity.complete = (flags & kComplete) != 0;
  identity.removed = (flags & kRemoved) != 0;
  if ((flags & kAloneNoted) != 0) identity.noted_alone = (flags & kAlone) != 0;
  identity.forced = (flags & kForced) != 0;
  identity.converted = (flags & kConverted) != 0;
  codec::Read(in, codec::Fixed(identity.cluster), codec::Fixed(identity.self), identity.name,
              identity.token);
  if (Status s = ReadMembers(in, &identity.first_members); !s.ok()) return s;
  if ((flags & kLogNoted) != 0) identity.log = in.U64();
  if (!in.done()) return Damaged("bytes are left over");
  return identity;
}

Result<FoundIdentity> ReadIdentity(env::FileSystem& files, const std::string& data_dir) {
  const std::string path = IdentityPath(data_dir);
  auto first = ReadOne(files, path);
  auto copy = ReadOne(files, path + ".copy");
  // Folders of earlier versions have no copy.
  if (first.ok() && (copy.ok() || copy.status().code() == StatusCode::kNotFound)) {
    return FoundIdentity{*std::move(first), OkStatus()};
  }
  if (first.ok())
    return FoundIdentity{*std::move(first), Status(StatusCode::kDataLoss, copy.status().message())};
  // A copy alone is also what remains when a first start crashes between the two writes. Then there
  // is nothing to lose.
  const bool begun = first.status().code() == StatusCode::kNotFound && copy.ok() && !copy->complete;
  if (!copy.ok() || begun) return first.status();
  return FoundIdentity{*std::move(copy), Status(StatusCode::kDataLoss, first.status().message())};
}

Status WriteIdentity(env::FileSystem& files, const std::string& data_dir, const Identity& identity,
                     bool lock_out) {
  const std::string path = IdentityPath(data_dir);
  const bool locked = lock_out || LocksOut(files, path) || LocksOut(files, path + ".copy");
  return WriteBoth(files, path, EncodeAs(locked ? kLockingVersion : kVersion, identity));
}

Status LockOutOldPrograms(env::FileSystem& files, const std::string& data_dir) {
  const auto found = ReadIdentity(files, data_dir);
  if (!found.ok()) return found.status();
  return WriteBoth(files, IdentityPath(data_dir), EncodeAs(kLockingVersion, found->identity));
}

std::vector<membership::Member> ExpectedMembers(env::FileSystem& files, const std::string& data_dir,
                                                const Identity& identity) {
  const std::string path = ExpectedPath(data_dir);
  const auto bytes = ReadWholeFile(files, path);
  if (bytes.status().code() == StatusCode::kNotFound) return identity.first_members;
  const auto body = bytes.ok() ? codec::WithoutChecksum(*bytes) : std::nullopt;
  WireReader in(body.value_or(""));
  std::vector<membership::Member> noted;
  if (codec::Read(in, codec::Always(kExpectedMagic)) && ReadMembers(in, &noted).ok()) return noted;
  log::Warn("the list of expected members cannot be read; the first members take its place",
            {{"file", path}, {"error", bytes.ok() ? "it is damaged" : bytes.status().message()}});
  return identity.first_members;
}

Status NoteExpectedMembers(env::FileSystem& files, const std::string& data_dir,
                           std::span<const membership::Member> members) {
  std::string bytes(kExpectedMagic);
  AppendMembers(&bytes, members);
  return ReplaceFile(files, ExpectedPath(data_dir), codec::WithChecksum(std::move(bytes)));
}

Status ForgetExpectedMembers(env::FileSystem& files, const std::string& data_dir) {
  return env::RemoveTree(files, ExpectedPath(data_dir));
}

ClusterId DrawClusterId(Random& random) { return ClusterId(random.Next() | 1); }

std::string_view AsWhom(const Status& why) {
  if (why.code() != StatusCode::kPermissionDenied) return "";
  return "; run this as the user that the member runs as, and give that user the directory (chown "
         "-R)";
}

Status CheckWhoseLog(env::FileSystem& files, const std::string& wal_dir, Identity* identity) {
  const auto head = wal::ReadIdentity(files, wal_dir);
  if (head.status().code() == StatusCode::kDataLoss) return OkStatus();
  if (!head.ok()) return head.status();
  if (!*head) return OkStatus();
  const uint64_t found = (*head)->prefix.log_id;
  if (!identity->log) identity->log = found;
  if (*identity->log == found) return OkStatus();
  const std::string own = *identity->log == 0 ? "none yet" : log::Hex(*identity->log);
  return Status(StatusCode::kFailedPrecondition,
                "the log in " + Quoted(wal_dir) + " (id " + log::Hex(found) +
                    ") is not that of member " + Quoted(identity->name) + " (" + own +
                    "): it is another member's, or an older one, and with it this member would "
                    "forget votes and acknowledged writes; correct --wal-dir or --data-dir, or put "
                    "the member's own log there, or none if that is lost");
}

std::string ToString(std::span<const membership::Member> members) {
  std::vector<std::string> entries;
  for (const membership::Member& member : members) {
    for (const std::string& url : member.peer_urls) entries.push_back(member.name + "=" + url);
  }
  return Join(entries, ",");
}

}  // namespace cairn::datadir

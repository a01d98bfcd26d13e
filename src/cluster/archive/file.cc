#include "src/cluster/archive/file.h"

#include <algorithm>

#include "src/base/checksum.h"
#include "src/base/file_kind.h"
#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/base/wire.h"
#include "src/cluster/placement/store_map.h"
#include "src/cluster/version/version.h"

namespace cairn::archive {
namespace {

constexpr std::string_view kArchiveMagic = "cairnbak";
constexpr uint8_t kArchiveFormat = 1;
constexpr uint8_t kHeadBlock = 1, kStoreBlock = 2, kPieceBlock = 3, kEndBlock = 4;
constexpr size_t kBlockHeaderBytes = 5, kBlockChecksumBytes = 8;
// A piece must fit into a frame between members.
constexpr uint32_t kMostBlockBytes = 64 << 20;

}  // namespace

std::string Writer::Begin(const cairnpb::BackupHead& head) {
  std::string start(kArchiveMagic);
  WireWriter(&start).U8(kArchiveFormat);
  checksum_ = Checksum(start);
  return start + Block(kHeadBlock, head.SerializeAsString());
}

std::string Writer::Store(const cairnpb::BackupStore& store) {
  return Block(kStoreBlock, store.SerializeAsString());
}

std::string Writer::Piece(std::string_view piece) { return Block(kPieceBlock, piece); }

std::string Writer::End() { return Block(kEndBlock, {}); }

std::string Writer::Block(uint8_t kind, std::string_view body) {
  CHECK_LE(body.size(), kMostBlockBytes);
  std::string block;
  block.reserve(kBlockHeaderBytes + body.size() + kBlockChecksumBytes);
  WireWriter w(&block);
  w.U8(kind);
  w.U32(static_cast<uint32_t>(body.size()));
  checksum_ = Checksum(block, body, checksum_);
  w.Bytes(body);
  w.U64(checksum_);
  return block;
}

Input InputOf(env::File& file) {
  return [&file, offset = uint64_t{0}](std::span<char> into) mutable {
    Result<size_t> read = file.ReadAt(offset, into);
    if (read.ok()) offset += *read;
    return read;
  };
}

Result<Reader> Reader::Open(std::string name, Input input) {
  Reader reader(std::move(name), std::move(input));
  if (Status s = reader.ReadStart(); !s.ok()) return s;
  if (Status s = reader.ReadBlock(); !s.ok()) return s;
  if (std::exchange(reader.kind_, 0) != kHeadBlock || !reader.head_.ParseFromString(reader.body_))
    return reader.Damaged("its head cannot be read");
  if (reader.head_.format_version() > CAIRN_FORMAT_VERSION) {
    return Status(StatusCode::kFailedPrecondition,
                  Quoted(reader.name_) + " is from a newer release of Cairn; restore it with that");
  }
  return reader;
}

Status Reader::ReadStart() {
  std::string start(kArchiveMagic.size(), '\0');
  const Result<size_t> read = input_(start);
  if (!read.ok()) return read.status();
  if (start != kArchiveMagic) {
    start.resize(kFileKindBytes);
    const Result<size_t> more = input_(std::span(start).subspan(*read));
    if (!more.ok()) return more.status();
    start.resize(*read + *more);
    if (GuessFileKind(start).kind != FileKind::kEtcdBackup) return NoBackup(name_, start);
    return Invalid(Quoted(name_) + " seems to be a backup of etcd, which must be a regular file");
  }
  std::string format;
  if (Status s = Read(1, &format); !s.ok()) return s;
  checksum_ = Checksum(start + format);
  if (WireReader(format).U8() == kArchiveFormat) return OkStatus();
  return {StatusCode::kDataLoss,
          Quoted(name_) + " is damaged, or from a newer release of Cairn; restore it with that"};
}

Status Reader::Read(size_t bytes, std::string* to) {
  to->resize(bytes);
  const Result<size_t> read = input_(*to);
  if (!read.ok()) return read.status();
  return *read == bytes ? OkStatus() : Damaged("its end is missing");
}

Status Reader::ReadBlock() {
  if (kind_ != 0) return OkStatus();
  std::string header, trailer;
  if (Status s = Read(kBlockHeaderBytes, &header); !s.ok()) return s;
  WireReader r(header);
  const uint8_t kind = r.U8();
  const uint32_t size = r.U32();
  if (kind < kHeadBlock || kind > kEndBlock || size > kMostBlockBytes)
    return Damaged("a block has an impossible header");
  if (Status s = Read(size, &body_); !s.ok()) return s;
  if (Status s = Read(kBlockChecksumBytes, &trailer); !s.ok()) return s;
  checksum_ = Checksum(header, body_, checksum_);
  if (WireReader(trailer).U64() != checksum_) return Damaged("a block does not match its checksum");
  kind_ = kind;
  return OkStatus();
}

Result<std::string_view> Reader::NextPiece() {
  if (Status s = ReadBlock(); !s.ok()) return s;
  if (kind_ != kPieceBlock) return std::string_view();
  kind_ = 0;
  if (body_.empty() || group_ == 0) return Damaged("a piece is empty, or belongs to no store");
  return std::string_view(body_);
}

Result<std::optional<cairnpb::BackupStore>> Reader::NextStore() {
  for (bool more = true; more;) {
    const Result<std::string_view> piece = NextPiece();
    if (!piece.ok()) return piece.status();
    more = !piece->empty();
  }
  if (kind_ == kEndBlock) {
    char byte = 0;
    const Result<size_t> read = input_({&byte, 1});
    if (!read.ok()) return read.status();
    if (*read > 0) return Damaged("other bytes follow its end");
    return std::optional<cairnpb::BackupStore>();
  }
  cairnpb::BackupStore store;
  if (std::exchange(kind_, 0) != kStoreBlock || !store.ParseFromString(body_) || !Admit(store))
    return Damaged("the description of a store is wrong");
  return std::optional(std::move(store));
}

// Whether a map of stores can have this one beside those before.
bool Reader::Admit(const cairnpb::BackupStore& store) {
  group_ = store.group();
  const bool first = GroupId(group_) == kFirstGroup;
  return group_ != 0 && (!first || groups_.empty()) && groups_.insert(group_).second &&
         group_ <= head_.last_group() && placement::CheckName(store.name()).ok() &&
         names_.insert(store.name()).second &&
         first == (store.name() == placement::kDefaultStore) &&
         (first ? store.kind() == placement::kEtcdKind : !store.kind().empty());
}

Status Reader::Explain(const Status& why) const {
  if (why.code() != StatusCode::kDataLoss) return why;
  return {why.code(), "the backup " + Quoted(name_) + " is damaged: " + why.message() +
                          "; take another copy of the backup"};
}

Result<std::vector<std::string>> ListStores(const std::string& name, env::File& file,
                                            const std::string& wanted) {
  auto reader = Reader::Open(name, InputOf(file));
  if (!reader.ok()) return reader.status();
  std::vector<std::string> stores;
  while (true) {
    const auto store = reader->NextStore();
    if (!store.ok()) return store.status();
    if (!*store) break;
    stores.push_back((*store)->name());
  }
  if (wanted.empty() || std::ranges::count(stores, wanted) > 0) return stores;
  return NoSuchStore(name, wanted, stores);
}

Status NoSuchStore(const std::string& name, const std::string& wanted,
                   const std::vector<std::string>& stores) {
  return {StatusCode::kNotFound, "the backup " + Quoted(name) + " has no store " + Quoted(wanted) +
                                     (stores.empty() ? "" : "; it has " + Join(stores, ", "))};
}

bool IsArchive(env::FileSystem& files, const std::string& path) {
  const auto file = files.Open(path, env::OpenMode::kRead);
  std::string start(kArchiveMagic.size(), '\0');
  return file.ok() && (*file)->ReadAt(0, start).ok() && start == kArchiveMagic;
}

Status NoBackup(const std::string& name, std::string_view first_bytes) {
  const FileGuess guess = GuessFileKind(first_bytes);
  const std::string advice(guess.advice.empty()
                               ? "give a file that `cairn backup` or `etcdctl snapshot save` wrote"
                               : guess.advice);
  if (guess.kind == FileKind::kEmpty) return Invalid(Quoted(name) + " is empty; " + advice);
  if (guess.kind == FileKind::kEtcdBackup)
    return Invalid(Quoted(name) + " is a cut or damaged backup of etcd; take another copy");
  return Invalid(Quoted(name) + " is not a backup of etcd or Cairn: it seems to be " +
                 std::string(guess.name) + "; " + advice);
}

}  // namespace cairn::archive

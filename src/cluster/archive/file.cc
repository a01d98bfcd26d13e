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
// Older programs refuse the second, and still read an archive without attachments.
constexpr uint8_t kArchiveFormat = 1, kFormatWithAttachments = 2;
constexpr size_t kStartBytes = kArchiveMagic.size() + 1;
constexpr uint8_t kHeadBlock = 1, kStoreBlock = 2, kPieceBlock = 3, kEndBlock = 4;
constexpr uint8_t kAttachmentBlock = 5;
constexpr size_t kMostAttachmentNameBytes = 100;
constexpr size_t kBlockHeaderBytes = 5, kBlockChecksumBytes = 8;
// A piece must fit into a frame between members.
constexpr uint32_t kMostBlockBytes = 64 << 20;

struct BlockHeader {
  // Nothing: the bytes are too few, or make no sense.
  static std::optional<BlockHeader> In(std::string_view bytes) {
    if (bytes.size() < kBlockHeaderBytes) return std::nullopt;
    WireReader r(bytes);
    const BlockHeader header{r.U8(), r.U32()};
    if (header.kind < kHeadBlock || header.kind > kAttachmentBlock || header.size > kMostBlockBytes)
      return std::nullopt;
    return header;
  }

  uint8_t kind = 0;
  uint32_t size = 0;
};

std::string StartOfArchive(bool has_attachments) {
  std::string start(kArchiveMagic);
  WireWriter(&start).U8(has_attachments ? kFormatWithAttachments : kArchiveFormat);
  return start;
}

// Removes the name from the front of an attachment's body. Empty: it has none.
std::string_view TakeAttachmentName(std::string_view* body) {
  const size_t size = body->empty() ? 0 : static_cast<uint8_t>(body->front());
  if (size == 0 || size >= body->size()) return {};
  const std::string_view name = body->substr(1, size);
  body->remove_prefix(1 + size);
  return name;
}

// It holds one block at a time. What it does not understand, it leaves to the Reader's judgement.
class AttachmentTap {
 public:
  AttachmentTap(Input input, TakeAttachment take)
      : input_(std::move(input)), take_(std::move(take)) {}

  Result<size_t> Read(std::span<char> into) {
    size_t done = 0;
    while (true) {
      const size_t count = block_.copy(into.data() + done, into.size() - done, given_);
      given_ += count;
      done += count;
      if (done == into.size()) return done;
      if (!follows_) break;
      if (Status s = Advance(); !s.ok()) return s;
    }
    const Result<size_t> rest = input_(into.subspan(done));
    return rest.ok() ? done + *rest : rest;
  }

 private:
  Status Advance() {
    const bool first = block_.empty();
    block_.clear();
    given_ = 0;
    if (Status s = Append(first ? kStartBytes : kBlockHeaderBytes); !s.ok()) return s;
    const std::optional<BlockHeader> header = BlockHeader::In(block_);
    follows_ = first ? block_ == StartOfArchive(/*has_attachments=*/true) : header.has_value();
    if (first || !header) return OkStatus();
    if (Status s = Append(header->size + kBlockChecksumBytes); !s.ok()) return s;
    if (!follows_ || header->kind != kAttachmentBlock) return OkStatus();
    std::string_view body = std::string_view(block_).substr(kBlockHeaderBytes, header->size);
    const std::string_view name = TakeAttachmentName(&body);
    return take_(name, body);
  }

  Status Append(size_t bytes) {
    const size_t before = block_.size();
    block_.resize(before + bytes);
    const Result<size_t> read = input_(std::span(block_).subspan(before));
    if (!read.ok()) return read.status();
    block_.resize(before + *read);
    follows_ = *read == bytes;
    return OkStatus();
  }

  const Input input_;
  const TakeAttachment take_;
  std::string block_;
  size_t given_ = 0;     // of its bytes
  bool follows_ = true;  // another block begins behind it
};

}  // namespace

std::string Writer::Begin(const cairnpb::BackupHead& head, bool has_attachments) {
  const std::string start = StartOfArchive(has_attachments);
  checksum_ = Checksum(start);
  return start + Block(kHeadBlock, head.SerializeAsString());
}

std::string Writer::Store(const cairnpb::BackupStore& store) {
  return Block(kStoreBlock, store.SerializeAsString());
}

std::string Writer::Piece(std::string_view piece) { return Block(kPieceBlock, piece); }

std::string Writer::Attachment(std::string_view name, std::string_view bytes) {
  CHECK(!name.empty() && name.size() <= kMostAttachmentNameBytes);
  std::string body(1, static_cast<char>(name.size()));
  return Block(kAttachmentBlock, body.append(name).append(bytes));
}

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
  const uint8_t number = WireReader(format).U8();
  if (number == kArchiveFormat || number == kFormatWithAttachments) return OkStatus();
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
  const std::optional<BlockHeader> block = BlockHeader::In(header);
  if (!block) return Damaged("a block has an impossible header");
  if (Status s = Read(block->size, &body_); !s.ok()) return s;
  if (Status s = Read(kBlockChecksumBytes, &trailer); !s.ok()) return s;
  checksum_ = Checksum(header, body_, checksum_);
  if (WireReader(trailer).U64() != checksum_) return Damaged("a block does not match its checksum");
  kind_ = block->kind;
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
  while (kind_ == kAttachmentBlock) {
    kind_ = 0;
    if (Status s = ReadBlock(); !s.ok()) return s;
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

Result<Attachments> FindAttachments(env::File& file) {
  Attachments found;
  for (uint64_t offset = kStartBytes;;) {
    const Result<std::string> front =
        env::ReadUpTo(file, offset, kBlockHeaderBytes + 1 + kMostAttachmentNameBytes);
    if (!front.ok()) return front.status();
    const std::optional<BlockHeader> header = BlockHeader::In(*front);
    if (!header || header->kind == kEndBlock) return found;
    const uint64_t end = offset + kBlockHeaderBytes + header->size;
    offset = end + kBlockChecksumBytes;
    if (header->kind != kAttachmentBlock) continue;
    std::string_view body = std::string_view(*front).substr(kBlockHeaderBytes, header->size);
    const std::string_view name = TakeAttachmentName(&body);
    if (name.empty()) return found;
    const uint64_t size = header->size - 1 - name.size();
    found[std::string(name)] = {end - size, size};
  }
}

bool HasAttachments(env::FileSystem& files, const std::string& path) {
  const auto file = files.Open(path, env::OpenMode::kRead);
  const Result<std::string> start =
      file.ok() ? env::ReadUpTo(**file, 0, kStartBytes) : file.status();
  return start.ok() && *start == StartOfArchive(/*has_attachments=*/true);
}

Input TapAttachments(Input input, TakeAttachment take) {
  const auto tap = std::make_shared<AttachmentTap>(std::move(input), std::move(take));
  return [tap](std::span<char> into) { return tap->Read(into); };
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

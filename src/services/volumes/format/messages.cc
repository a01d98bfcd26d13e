#include "src/services/volumes/format/messages.h"

#include <array>

#include "src/base/proto.h"
#include "src/base/wire.h"

namespace cairn::volumes {
namespace {

// The fields of both messages. A number never gets a second meaning.
enum MessageField : uint8_t {
  kTagField = 1,
  kKindField = 2,  // the position in Request::what, or the Outcome
  kRevisionField = 3,
  kCommitField = 4,
  kSizeField = 5,
  kTimeField = 6,
  kAgeField = 7,
  kSessionField = 8,
  kLockField = 9,
  kFirstField = 10,
  kCountField = 11,
  kNewIdField = 12,
  kPartField = 13,
  kLastField = 14,
  kBlockField = 15,
  kDropAllField = 16,
  kTextField = 17,
  kEarlyField = 18,
  kCoversField = 19,
  kOtherRevisionField = 20,  // of Begin::shared, or of Reply::pending
  kOtherCommitField = 21,
  kPendingSizeField = 22,
  kPendingBlockField = 23,
  kOnlyServingField = 24,
};

// The numbers of a message, by field.
using FieldValues = std::array<uint64_t, kOnlyServingField + 1>;

void PutCommit(ProtoWriter& w, const Commit& commit) {
  w.Int64(kRevisionField, commit.revision);
  w.Varint(kCommitField, commit.id);
}

void PutOtherCommit(ProtoWriter& w, const Commit& commit) {
  w.Int64(kOtherRevisionField, commit.revision);
  w.Varint(kOtherCommitField, commit.id);
}

void PutBlock(MessageField field, const Block& block, std::string* message) {
  const bool dropped = block.form == Block::Form::kDrop;
  const size_t head = ProtoWriter::VarintSize(block.index) + 1 + (dropped ? 0 : sizeof(uint64_t));
  ProtoWriter(message).Prefix(field, head + block.bytes.size());
  WireWriter w(message);
  w.Varint(block.index);
  w.U8(static_cast<uint8_t>(block.form));
  if (!dropped) w.U64(block.checksum);
  w.Bytes(block.bytes);
}

struct RequestWriter {
  ProtoWriter w;

  void operator()(const Begin& begin) {
    PutCommit(w, begin.have);
    w.Varint(kLockField, static_cast<uint64_t>(begin.lock));
    w.Varint(kAgeField, begin.max_stale_ms);
    w.Varint(kTimeField, begin.at_ms);
    w.Bool(kEarlyField, begin.early);
    PutOtherCommit(w, begin.shared);
    w.Bool(kOnlyServingField, begin.only_serving_site);
  }
  void operator()(const Read& read) {
    PutCommit(w, read.snapshot);
    w.Varint(kFirstField, read.first);
    w.Varint(kCountField, read.count);
  }
  void operator()(const Write& write) {
    PutCommit(w, write.base);
    w.Varint(kNewIdField, write.id);
    w.Varint(kPartField, write.part);
    w.Bool(kLastField, write.last);
    w.Varint(kSizeField, write.size);
    w.Bool(kEarlyField, write.early);
  }
  void operator()(const Abort& abort) {
    PutCommit(w, abort.base);
    w.Varint(kNewIdField, abort.id);
    w.Bool(kEarlyField, abort.early);
  }
  void operator()(const End&) {}
  void operator()(const Alive&) {}
};

bool ReadBlock(std::string_view field, std::vector<Block>* blocks) {
  WireReader r(field);
  const uint64_t index = r.Varint();
  const auto form = static_cast<Block::Form>(r.U8());
  const uint64_t checksum = form == Block::Form::kDrop ? 0 : r.U64();
  if (!r.ok() || index >= BlocksIn(kMaxVolumeBytes)) return false;
  if (!blocks->empty() && index <= blocks->back().index) return false;
  blocks->push_back({static_cast<uint32_t>(index), form, checksum, r.rest()});
  switch (form) {
    case Block::Form::kWhole:
      return r.rest().size() == kBlockBytes;
    case Block::Form::kPatch:
      return IsPatch(r.rest());
    case Block::Form::kDrop:
      return r.rest().empty();
  }
  return false;
}

// Requests are in the log, so no field that 0.5.0 skips may make one malformed. `reply` is null for them.
bool ReadFields(std::string_view message, FieldValues* values, std::vector<Block>* blocks,
                Reply* reply) {
  ProtoReader reader(message);
  while (reader.Next()) {
    const uint32_t field = reader.key() >> 3;
    if (reader.key() == ProtoKey(kBlockField, ProtoType::kBytes)) {
      if (!ReadBlock(reader.bytes(), blocks)) return false;
    } else if (reply != nullptr && reader.key() == ProtoKey(kTextField, ProtoType::kBytes)) {
      reply->text = reader.bytes();
    } else if (reply != nullptr &&
               reader.key() == ProtoKey(kPendingBlockField, ProtoType::kBytes)) {
      if (!ReadBlock(reader.bytes(), &reply->pending_blocks)) return false;
    } else if (field < values->size() && reader.key() == ProtoKey(field, ProtoType::kVarint)) {
      (*values)[field] = reader.varint();
    }
  }
  const FieldValues& v = *values;
  return reader.ok() && v[kRevisionField] < INT64_MAX && v[kSizeField] <= kMaxVolumeBytes &&
         (v[kFirstField] | v[kCountField] | v[kPartField]) <= UINT32_MAX;
}

Commit CommitOf(const FieldValues& v) {
  return {static_cast<int64_t>(v[kRevisionField]), v[kCommitField]};
}

Commit OtherCommitOf(const FieldValues& v) {
  return {static_cast<int64_t>(v[kOtherRevisionField] & INT64_MAX), v[kOtherCommitField]};
}

}  // namespace

void AppendBlock(const Block& block, std::string* message) {
  PutBlock(kBlockField, block, message);
}

void Encode(const Request& request, std::string* to) {
  to->clear();
  ProtoWriter w(to);
  w.Varint(kTagField, request.tag);
  w.Varint(kKindField, request.what.index());
  w.Varint(kSessionField, request.session);
  std::visit(RequestWriter{w}, request.what);
  if (const auto* write = std::get_if<Write>(&request.what)) {
    for (const Block& block : write->blocks) AppendBlock(block, to);
  }
}

void Encode(const Reply& reply, std::string* to) {
  to->clear();
  ProtoWriter w(to);
  w.Varint(kTagField, reply.tag);
  w.Varint(kKindField, static_cast<uint64_t>(reply.outcome));
  PutCommit(w, reply.snapshot.commit);
  w.Varint(kSizeField, reply.snapshot.size);
  w.Varint(kTimeField, reply.snapshot.time_ms);
  w.Varint(kAgeField, reply.age_ms);
  w.Bool(kDropAllField, reply.drop_all);
  w.Bytes(kTextField, reply.text);
  w.Bool(kCoversField, reply.covers_shared);
  PutOtherCommit(w, reply.pending.commit);
  w.Varint(kPendingSizeField, reply.pending.size);
  for (const Block& block : reply.pending_blocks) PutBlock(kPendingBlockField, block, to);
  for (const Block& block : reply.blocks) AppendBlock(block, to);
}

bool Decode(std::string_view message, Request* request) {
  FieldValues v{};
  std::vector<Block> blocks;
  if (!ReadFields(message, &v, &blocks, nullptr)) return false;
  const bool early = v[kEarlyField] != 0;
  const auto narrow = [&v](MessageField field) { return static_cast<uint32_t>(v[field]); };
  request->session = v[kSessionField];
  request->tag = v[kTagField];
  switch (v[kKindField]) {
    case 0:
      request->what = Begin{CommitOf(v),
                            static_cast<Begin::Lock>(v[kLockField]),
                            v[kAgeField],
                            v[kTimeField],
                            early,
                            OtherCommitOf(v),
                            v[kOnlyServingField] != 0};
      return v[kLockField] <= static_cast<uint64_t>(Begin::Lock::kIfUnchanged);
    case 1:
      request->what = Read{CommitOf(v), narrow(kFirstField), narrow(kCountField)};
      return true;
    case 2:
      request->what = Write{
          v[kNewIdField],    CommitOf(v), narrow(kPartField), v[kLastField] != 0, v[kSizeField],
          std::move(blocks), early};
      return true;
    case 3:
      request->what = Abort{v[kNewIdField], CommitOf(v), early};
      return true;
    case 4:
      request->what = End{};
      return true;
    case 5:
      request->what = Alive{};
      return true;
    default:
      return false;
  }
}

bool Decode(std::string_view message, Reply* reply) {
  FieldValues v{};
  reply->blocks.clear();
  reply->pending_blocks.clear();
  reply->text = {};
  if (!ReadFields(message, &v, &reply->blocks, reply)) return false;
  reply->tag = v[kTagField];
  reply->outcome = static_cast<Outcome>(v[kKindField]);
  reply->snapshot = {CommitOf(v), v[kSizeField], v[kTimeField]};
  reply->age_ms = v[kAgeField];
  reply->drop_all = v[kDropAllField] != 0;
  reply->covers_shared = v[kCoversField] != 0;
  reply->pending = {OtherCommitOf(v), v[kPendingSizeField]};
  return v[kKindField] <= static_cast<uint64_t>(Outcome::kInvalid) &&
         v[kPendingSizeField] <= kMaxVolumeBytes;
}

}  // namespace cairn::volumes

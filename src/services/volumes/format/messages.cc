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
};

// The numbers of a message, by field.
using FieldValues = std::array<uint64_t, kTextField>;

void PutCommit(ProtoWriter& w, const Commit& commit) {
  w.Int64(kRevisionField, commit.revision);
  w.Varint(kCommitField, commit.id);
}

struct RequestWriter {
  ProtoWriter w;

  void operator()(const Begin& begin) {
    PutCommit(w, begin.have);
    w.Varint(kLockField, static_cast<uint64_t>(begin.lock));
    w.Varint(kAgeField, begin.max_stale_ms);
    w.Varint(kTimeField, begin.at_ms);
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
  }
  void operator()(const Abort& abort) {
    PutCommit(w, abort.base);
    w.Varint(kNewIdField, abort.id);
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

bool ReadFields(std::string_view message, FieldValues* values, std::vector<Block>* blocks,
                std::string_view* text) {
  ProtoReader reader(message);
  while (reader.Next()) {
    const uint32_t field = reader.key() >> 3;
    if (reader.key() == ProtoKey(kBlockField, ProtoType::kBytes)) {
      if (!ReadBlock(reader.bytes(), blocks)) return false;
    } else if (reader.key() == ProtoKey(kTextField, ProtoType::kBytes)) {
      *text = reader.bytes();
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

}  // namespace

void AppendBlock(const Block& block, std::string* message) {
  const bool dropped = block.form == Block::Form::kDrop;
  const size_t head = ProtoWriter::VarintSize(block.index) + 1 + (dropped ? 0 : sizeof(uint64_t));
  ProtoWriter(message).Prefix(kBlockField, head + block.bytes.size());
  WireWriter w(message);
  w.Varint(block.index);
  w.U8(static_cast<uint8_t>(block.form));
  if (!dropped) w.U64(block.checksum);
  w.Bytes(block.bytes);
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
  for (const Block& block : reply.blocks) AppendBlock(block, to);
}

bool Decode(std::string_view message, Request* request) {
  FieldValues v{};
  std::vector<Block> blocks;
  std::string_view text;
  if (!ReadFields(message, &v, &blocks, &text)) return false;
  const auto narrow = [&v](MessageField field) { return static_cast<uint32_t>(v[field]); };
  request->session = v[kSessionField];
  request->tag = v[kTagField];
  switch (v[kKindField]) {
    case 0:
      request->what =
          Begin{CommitOf(v), static_cast<Begin::Lock>(v[kLockField]), v[kAgeField], v[kTimeField]};
      return v[kLockField] <= static_cast<uint64_t>(Begin::Lock::kIfUnchanged);
    case 1:
      request->what = Read{CommitOf(v), narrow(kFirstField), narrow(kCountField)};
      return true;
    case 2:
      request->what = Write{v[kNewIdField],     CommitOf(v),   narrow(kPartField),
                            v[kLastField] != 0, v[kSizeField], std::move(blocks)};
      return true;
    case 3:
      request->what = Abort{v[kNewIdField], CommitOf(v)};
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
  reply->text = {};
  if (!ReadFields(message, &v, &reply->blocks, &reply->text)) return false;
  reply->tag = v[kTagField];
  reply->outcome = static_cast<Outcome>(v[kKindField]);
  reply->snapshot = {CommitOf(v), v[kSizeField], v[kTimeField]};
  reply->age_ms = v[kAgeField];
  reply->drop_all = v[kDropAllField] != 0;
  return v[kKindField] <= static_cast<uint64_t>(Outcome::kInvalid);
}

}  // namespace cairn::volumes

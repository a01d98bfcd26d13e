#include "src/objects/client/liveness.h"

#include <optional>
#include <utility>
#include <vector>

#include "src/base/wire.h"
#include "src/objects/block_ranges.h"
#include "src/objects/client/inspections.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects {
namespace {

constexpr size_t kReferencesInStep = 1024;
// A read has at most this many blocks.
constexpr size_t kMaxUnseenRanges = 128;
// Of a reference's key: the table's letters and the extent.
constexpr size_t kExtentPrefixBytes = 10;

struct LivenessQuestion {
  uint64_t extent = 0;
  std::string from;                // where the search goes on: a key, without the extent's prefix
  std::vector<BlockRange> unseen;  // no reference before that names them
};

std::string EncodeQuestion(const LivenessQuestion& question) {
  std::string bytes = EncodeInspection(Inspection::kLiveness);
  WireWriter out(&bytes);
  out.U64(question.extent);
  out.String(question.from);
  for (const BlockRange range : question.unseen) {
    out.U32(range.begin);
    out.U32(range.end);
  }
  return bytes;
}

std::optional<LivenessQuestion> DecodeQuestion(std::string_view bytes) {
  WireReader in(bytes.substr(1));
  LivenessQuestion question{in.U64(), std::string(in.String()), {}};
  while (!in.rest().empty() && question.unseen.size() < kMaxUnseenRanges) {
    const BlockRange range{in.U32(), in.U32()};
    if (range.begin >= range.end) return std::nullopt;
    question.unseen.push_back(range);
  }
  if (!in.done() || !AreRangesInOrder(question.unseen)) return std::nullopt;
  return question;
}

Result<std::string> SearchReferences(mvcc::Store& store, LivenessQuestion question) {
  const LedgerKey first = LedgerKey::Reference(question.extent, 0, 0);
  const LedgerKey end = LedgerKey::Reference(question.extent + 1, 0, 0);
  const std::string from = std::string(first.view().substr(0, kExtentPrefixBytes)) + question.from;
  const auto scan = store.Scan({.keys = {from, end.view()}});
  if (!scan.ok()) return scan.status();
  pb::Reference reference;
  bool whole = true;
  const auto visit = [&](const mvcc::KeyValue& kv) {
    question.from = std::string(kv.key.substr(kExtentPrefixBytes)) + '\0';
    whole = whole && ParseRecord(kv.value, &reference);
    if (!whole) return;
    const BlockRange named = BlocksOf(Slice{{}, reference.offset(), reference.length()});
    question.unseen = BlocksWithout(question.unseen, {&named, 1});
  };
  // A step may meet only deleted keys.
  for (question.from.clear(); question.from.empty();) {
    const Result<bool> more = (*scan)->Step(kReferencesInStep, SIZE_MAX, visit);
    if (!more.ok()) return more.status();
    if (!whole) return DamagedLedger();
    if (question.unseen.empty()) return std::string(kAllBlocksLive);
    if (!*more) return std::string(kSomeBlocksDead);
  }
  return EncodeQuestion(question);
}

}  // namespace

std::string EncodeLivenessQuestion(uint64_t extent, BlockRange blocks) {
  return EncodeQuestion({extent, "", {blocks}});
}

Result<std::string> AnswerLivenessQuestion(mvcc::Store& store, std::string_view question) {
  std::optional<LivenessQuestion> asked = DecodeQuestion(question);
  if (!asked) return command::Malformed();
  pb::ExtentRecord record;
  const Result<bool> found = ReadRecord(store, LedgerKey::Extent(asked->extent), &record);
  if (!found.ok()) return found.status();
  if (!*found) return std::string(kSomeBlocksDead);
  // Nothing is freed while a session holds the extent.
  if (record.session() != 0) return std::string(kAllBlocksLive);
  return SearchReferences(store, *std::move(asked));
}

}  // namespace cairn::objects

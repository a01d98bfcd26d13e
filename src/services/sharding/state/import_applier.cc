#include "src/services/sharding/state/import_applier.h"

#include <memory>

#include "src/base/check.h"
#include "src/base/ordered_key.h"
#include "src/services/sharding/state/coding.h"

namespace cairn::sharding {
namespace {

constexpr std::string_view kKeptPrefix = "import/kept/";
// Copying this many bytes takes as long as adding a small version.
constexpr size_t kImportBytesForAKey = 1024;

class ForgettingLeases final : public apply::LongWork {
 public:
  explicit ForgettingLeases(lease::Lessor& lessor) : lessor_(lessor) {}
  replica::StateMachine::Reply Go(apply::Context& context) override {
    for (size_t seen = 0; table_ < lease::Lessor::kShards; ++table_) {
      if (seen >= context.slice_keys) return std::nullopt;
      std::vector<int64_t> unused;
      lessor_.VisitShard(table_, [&](int64_t id, const lease::Lessor::Lease&) {
        ++seen;
        if (!lessor_.FirstKey(id, {}).has_value()) unused.push_back(id);
      });
      for (const int64_t id : unused) CHECK(lessor_.Remove(context.txn(), id).ok());
    }
    return std::string();
  }

 private:
  lease::Lessor& lessor_;
  size_t table_ = 0;
};

}  // namespace

void LearnLease(lease::Lessor& lessor, mvcc::WriteTxn& txn, int64_t id) {
  if (id != 0 && !lessor.Find(id).has_value()) CHECK(lessor.Grant(txn, id, lease::kMaxTtl).ok());
}

// Adds the versions of the kept pieces, and then those of the entry's.
class ImportApplier::Adding final : public apply::LongWork {
 public:
  Adding(ImportApplier& applier, const Import& piece) : applier_(applier), piece_(piece) {}

  replica::StateMachine::Reply Go(apply::Context& context) override {
    mvcc::WriteTxn& txn = context.txn();
    const std::vector<std::string>& kept = applier_.kept_;
    for (size_t work = 0; !reader_.rest().empty() || next_ <= kept.size();) {
      if (work >= context.slice_keys) return std::nullopt;
      if (reader_.rest().empty()) {
        reader_ = WireReader(next_ < kept.size() ? kept[next_] : piece_.versions);
        ++next_;
        continue;
      }
      const mvcc::Change change = ReadVersion(reader_);
      LearnLease(applier_.lessor_, txn, change.kv.lease);
      if (Status s = txn.Import(change); !s.ok()) return context.store_failure = s;
      work += 1 + change.kv.value.size() / kImportBytesForAKey;
    }
    txn.SkipTo(piece_.through);
    applier_.DropKept(txn);
    return applier_.Progress(context);
  }

 private:
  ImportApplier& applier_;
  const Import piece_;
  size_t next_ = 0;  // the piece to read after reader_
  WireReader reader_{{}};
};

Status ImportApplier::Load(mvcc::Store& store) {
  Status read = store.VisitRecords(kImportBaseKey, [this](std::string_view, std::string_view base) {
    base_ = static_cast<int64_t>(WireReader(base).Varint());
  });
  if (!read.ok()) return read;
  return store.VisitRecords(
      kKeptPrefix, [this](std::string_view, std::string_view piece) { kept_.emplace_back(piece); });
}

Result<std::string> ImportApplier::Apply(apply::Context& context, std::string_view body) {
  const std::optional<Import> piece = codec::Parse<Import>(body);
  if (!piece.has_value()) return command::Malformed();
  const bool first = piece->after == 1 && piece->kept == 0;
  if (piece->after != context.revision() || (piece->kept != 0 && piece->kept != kept_.size()) ||
      (!first && piece->base != base_)) {
    return Progress(context);
  }
  if (!IsInOrder(*piece)) return command::Malformed();
  mvcc::WriteTxn& txn = context.txn();
  if (first) {
    base_ = piece->base;
    txn.SetRecord(kImportBaseKey, codec::Encode(base_));
  }
  if (piece->kept == 0) DropKept(txn);
  if (piece->through != 0) return context.Do(std::make_unique<Adding>(*this, *piece));
  txn.AddRecord(OrderedKey(kKeptPrefix, uint64_t{kept_.size()}), piece->versions);
  kept_.emplace_back(piece->versions);
  return Progress(context);
}

bool ImportApplier::IsInOrder(const Import& piece) const {
  int64_t last = piece.after;
  const auto continues = [&](std::string_view versions) {
    for (WireReader reader(versions); !reader.rest().empty();) {
      const mvcc::Change change = ReadVersion(reader);
      if (!reader.ok() || change.revision.main <= piece.after || change.revision.main < last) {
        return false;
      }
      last = change.revision.main;
    }
    return true;
  };
  if (piece.kept != 0 && !continues(kept_.back())) return false;
  if (!continues(piece.versions)) return false;
  return piece.through == 0 ? !piece.versions.empty() : piece.through >= last;
}

void ImportApplier::DropKept(mvcc::WriteTxn& txn) {
  for (size_t i = 0; i < kept_.size(); ++i) txn.EraseRecord(OrderedKey(kKeptPrefix, uint64_t{i}));
  kept_.clear();
}

std::string ImportApplier::Progress(const apply::Context& context) const {
  return codec::Encode(Imported{base_, context.revision(), kept_.size()});
}

Result<std::string> ImportApplier::End(apply::Context& context) {
  DropKept(context.txn());
  return context.Do(std::make_unique<ForgettingLeases>(lessor_));
}

}  // namespace cairn::sharding

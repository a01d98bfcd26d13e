#include "src/services/primary/pair/invariants.h"

#include <variant>

#include "src/services/primary/pair/records.h"

namespace cairn::primary {
namespace {

std::optional<Piece> PieceIn(const mvcc::Audit::Record& record) {
  const std::optional<Batch> batch = DecodeBatch(record.value);
  if (!batch || !std::holds_alternative<Piece>(*batch)) return std::nullopt;
  return std::get<Piece>(*batch);
}

bool HasWholeCheckpoint(const mvcc::Audit& audit, const Keys& keys) {
  bool begun = false;
  for (const auto& [key, record] : audit.Under(keys.log_folder())) {
    const std::optional<Piece> piece = PieceIn(record);
    if (!piece) continue;
    begun = begun || piece->index == 0;
    if (begun && piece->last) return true;
  }
  return false;
}

void AuditBatch(mvcc::Audit& audit, const Keys& keys, uint64_t number) {
  const std::string key = keys.Batch(number);
  const auto require = [&](bool holds, const char* rule) { audit.Require(holds, rule, key); };
  const mvcc::Audit::Record* batch = audit.Find(key);
  const mvcc::Audit::Record* previous = audit.Find(keys.Batch(number - 1));
  if (batch == nullptr) {
    require(previous == nullptr, "the log is cut only at its beginning");
    if (!audit.Touched(keys.Batch(number + 1)))
      require(HasWholeCheckpoint(audit, keys), "a cut leaves a whole checkpoint");
    return;
  }
  require(batch->version == 1 && batch->lease == 0,
          "a batch is written once, and outlives its writer");
  require(DecodeBatch(batch->value).has_value(), "each batch can be decoded");
  if (number == 1)
    return require(HasWholeCheckpoint(audit, keys), "the log begins with a checkpoint");
  require(previous != nullptr, "the log has no gap");
  const std::optional<Piece> piece = PieceIn(*batch);
  if (previous == nullptr || !piece || piece->index == 0) return;
  const std::optional<Piece> before = PieceIn(*previous);
  require(before && !before->last && before->index + 1 == piece->index,
          "the pieces of a checkpoint follow each other");
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit) {
  constexpr std::string_view kPairs = "cairn/pair/";
  for (const auto& [key, before] : audit.Changed(kPairs)) {
    const Keys keys(key.substr(kPairs.size(), key.find('/', kPairs.size()) - kPairs.size()));
    if (const std::optional<uint64_t> number = keys.NumberOf(key)) {
      AuditBatch(audit, keys, *number);
      audit.Require(*number == 1 || audit.Has(keys.primary()), "only a primary changes the log",
                    key);
    } else if (const auto* holder = audit.Find(key); holder != nullptr && key == keys.primary()) {
      audit.Require(holder->version == 1 && holder->lease != 0,
                    "a primary has a lease, and nobody overwrites it", key);
    }
  }
}

}  // namespace cairn::primary

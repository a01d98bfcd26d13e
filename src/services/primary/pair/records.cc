#include "src/services/primary/pair/records.h"

#include <charconv>

#include "src/base/fields.h"

namespace cairn::primary {
namespace {

constexpr size_t kNumberDigits = 20;
// The first byte of a batch. A later format takes other values.
constexpr uint8_t kRecordsBatch = 1;
constexpr uint8_t kPieceBatch = 2;

}  // namespace

std::string Keys::Batch(uint64_t number) const {
  const std::string digits = std::to_string(number);
  return log_folder().append(kNumberDigits - digits.size(), '0').append(digits);
}

std::optional<uint64_t> Keys::NumberOf(std::string_view key) const {
  const std::string log = log_folder();
  if (key.size() != log.size() + kNumberDigits || !key.starts_with(log)) return std::nullopt;
  uint64_t number = 0;
  const char* const end = key.data() + key.size();
  const auto [stop, error] = std::from_chars(key.data() + log.size(), end, number);
  if (error != std::errc() || stop != end) return std::nullopt;
  return number;
}

void Fields(auto& io, Is<Record> auto& v) {
  io(codec::Fixed(v.time), v.key, v.input, v.failure, codec::Fixed(v.answer_hash));
  io.Check(v.time >= 0);
}
void Fields(auto& io, Is<Piece> auto& v) { io(v.index, v.last, codec::Rest(v.bytes)); }

void AppendRecord(const Record& record, std::string* batch) {
  if (batch->empty()) batch->push_back(kRecordsBatch);
  codec::Append(batch, record);
}

std::string EncodePiece(const Piece& piece) { return codec::Encode(kPieceBatch, piece); }

std::optional<Batch> DecodeBatch(std::string_view bytes) {
  WireReader reader(bytes);
  const uint8_t kind = reader.U8();
  if (kind == kPieceBatch) return codec::Parse<Piece>(reader.rest());
  std::vector<Record> records;
  if (kind != kRecordsBatch || !codec::Read(reader, codec::Rest(records)) || records.empty())
    return std::nullopt;
  return records;
}

}  // namespace cairn::primary

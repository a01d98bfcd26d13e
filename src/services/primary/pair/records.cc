#include "src/services/primary/pair/records.h"

#include <charconv>

#include "src/base/wire.h"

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

void AppendRecord(const Record& record, std::string* batch) {
  WireWriter writer(batch);
  if (batch->empty()) writer.U8(kRecordsBatch);
  writer.U64(static_cast<uint64_t>(record.time));
  writer.String(record.key);
  writer.String(record.input);
  writer.String(record.failure);
  writer.U64(record.answer_hash);
}

std::string EncodePiece(const Piece& piece) {
  std::string batch;
  WireWriter writer(&batch);
  writer.U8(kPieceBatch);
  writer.Varint(piece.index);
  writer.U8(piece.last ? 1 : 0);
  writer.Bytes(piece.bytes);
  return batch;
}

std::optional<Batch> DecodeBatch(std::string_view bytes) {
  WireReader reader(bytes);
  const uint8_t kind = reader.U8();
  if (kind == kPieceBatch) {
    const Piece piece{reader.Varint(), reader.U8() != 0, reader.rest()};
    return reader.ok() ? std::optional<Batch>(piece) : std::nullopt;
  }
  if (kind != kRecordsBatch) return std::nullopt;
  std::vector<Record> records;
  do {
    records.push_back({static_cast<int64_t>(reader.U64()), reader.String(), reader.String(),
                       reader.String(), reader.U64()});
    if (!reader.ok() || records.back().time < 0) return std::nullopt;
  } while (!reader.done());
  return records;
}

}  // namespace cairn::primary

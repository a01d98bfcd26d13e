// The keys of a pair, and the batches of its log (docs/reference/formats/records.md#pairs).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace cairn::primary {

class Keys {
 public:
  explicit Keys(const std::string& name) : folder_("cairn/pair/" + name + "/") {}

  const std::string& folder() const { return folder_; }
  std::string primary() const { return folder_ + "primary"; }
  // It need not exist. Whoever may write it may send requests.
  std::string requests() const { return folder_ + "requests"; }
  std::string log_folder() const { return folder_ + "log/"; }
  // The first batch has the number 1.
  std::string Batch(uint64_t number) const;
  // Nothing if the key is not that of a batch.
  std::optional<uint64_t> NumberOf(std::string_view key) const;

 private:
  const std::string folder_;
};

// One request that the primary has given to the program.
struct Record {
  int64_t time = 0;           // nanoseconds since 1970
  std::string_view key = {};  // empty: the client has sent none
  std::string_view input = {};
  // Why the program gave no answer. Then the request has no effect, and is not replayed.
  std::string_view failure = {};
  uint64_t answer_hash = 0;

  friend bool operator==(const Record&, const Record&) = default;
};

// A record whose failure begins like this stands for a checkpoint, and not for a request.
inline constexpr std::string_view kSavingFailed = "was asked for its state and ";
inline constexpr std::string_view kLoadingFailed = "was given its state and ";

// A part of a checkpoint. A checkpoint counts only if all its pieces follow each other.
struct Piece {
  uint64_t index = 0;
  bool last = false;
  std::string_view bytes = {};

  friend bool operator==(const Piece&, const Piece&) = default;
};

// The views point into the encoded batch.
using Batch = std::variant<std::vector<Record>, Piece>;

// An empty `batch` becomes one of records.
void AppendRecord(const Record& record, std::string* batch);
std::string EncodePiece(const Piece& piece);
// Nothing if it is malformed, or of a later format.
std::optional<Batch> DecodeBatch(std::string_view bytes);

}  // namespace cairn::primary

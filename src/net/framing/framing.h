// The two directions of a connection whose frames are a little text, and then bulk data that must not
// be copied on its way out. The protocol says what is in them, and when it reads and writes.
#pragma once

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <cstddef>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "src/base/bytes.h"
#include "src/env/network.h"

namespace cairn::framing {

// Takes from the front of `bytes` until `text` has `size` bytes. Returns whether it has.
inline bool Gather(std::string& text, size_t size, std::string_view& bytes) {
  if (text.size() >= size) return true;
  const std::string_view part = bytes.substr(0, size - text.size());
  text.append(part);
  bytes.remove_prefix(part.size());
  return text.size() == size;
}

// The same for memory of a known size. `missing` shrinks to the part that is not filled yet.
inline bool Fill(std::span<char>& missing, std::string_view& bytes) {
  const size_t size = bytes.copy(missing.data(), missing.size());
  bytes.remove_prefix(size);
  missing = missing.subspan(size);
  return missing.empty();
}

// The frames that a connection still has to send. It sets no limit on them.
template <class Loan = std::monostate>
class Outbox {
 public:
  // `append` gets a std::string*, and only adds to it.
  void AddText(const auto& append) {
    if (parts_.empty() || !parts_.back().data.empty() || parts_.back().text.size() > kJoinedBytes)
      parts_.emplace_back();
    std::string& text = parts_.back().text;
    const size_t before = text.size();
    append(&text);
    text_bytes_ += text.size() - before;
  }
  // `loan` is destroyed once the stream has taken all of `data`.
  void AddData(SharedBytes data, Loan loan = {}) {
    if (parts_.empty() || !parts_.back().data.empty()) parts_.emplace_back();
    data_bytes_ += data.size();
    parts_.back().data = std::move(data);
    parts_.back().loan = std::move(loan);
  }
  void Clear() {
    parts_.clear();
    sent_of_first_ = text_bytes_ = data_bytes_ = 0;
  }

  // False: the stream is full, and the rest waits for OnWritable.
  bool WriteTo(env::Stream& stream) {
    while (!empty()) {
      absl::InlinedVector<std::string_view, 8> pieces;
      size_t size = 0, skip = sent_of_first_;
      for (auto at = parts_.begin(); at != parts_.end() && pieces.size() < kMostPieces; ++at) {
        for (const std::string_view piece : {std::string_view(at->text), at->data.view()}) {
          const size_t skipped = std::min(skip, piece.size());
          skip -= skipped;
          if (skipped < piece.size()) size += pieces.emplace_back(piece.substr(skipped)).size();
        }
      }
      const size_t taken = stream.Write(pieces);
      Drop(taken);
      if (taken < size) return false;
    }
    return true;
  }

  bool empty() const { return parts_.empty(); }
  size_t bytes() const { return text_bytes_ + data_bytes_ - sent_of_first_; }
  // In these two, a part that is half sent counts in full, because it still has its memory.
  size_t text_bytes() const { return text_bytes_; }
  size_t data_bytes() const { return data_bytes_; }

 private:
  static constexpr size_t kJoinedBytes = 64 << 10;
  static constexpr size_t kMostPieces = 256;  // of one write

  struct Part {
    std::string text;  // of any number of frames
    SharedBytes data;  // follows the text
    Loan loan;
  };

  void Drop(size_t sent) {
    for (sent_of_first_ += sent; !empty(); parts_.pop_front()) {
      const Part& first = parts_.front();
      if (sent_of_first_ < first.text.size() + first.data.size()) return;
      sent_of_first_ -= first.text.size() + first.data.size();
      text_bytes_ -= first.text.size();
      data_bytes_ -= first.data.size();
    }
  }

  std::deque<Part> parts_;
  size_t sent_of_first_ = 0;
  size_t text_bytes_ = 0, data_bytes_ = 0;
};

}  // namespace cairn::framing

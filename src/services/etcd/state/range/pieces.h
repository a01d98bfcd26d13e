// Pieces: an answer in many strings, while it is made or sent. No piece ever has to move because
// the answer grows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

namespace cairn::etcd {

class Pieces {
 public:
  static constexpr size_t kPieceBytes = 64 << 10;

  // Returns the string to append to. A new piece starts when the last one is full. Valid until the
  // next call.
  std::string* Tail() {
    if (pieces_.empty() || closed_ || pieces_.back().size() >= kPieceBytes) Open();
    return &pieces_.back();
  }
  // Leaves room for something that is not known yet, see Fill.
  size_t Reserve() {
    Open();
    closed_ = true;
    return pieces_.size() - 1;
  }
  void Fill(size_t place, std::string bytes) { pieces_[place] = std::move(bytes); }
  void Add(std::string piece) {
    pieces_.push_back(std::move(piece));
    closed_ = true;
  }

  // The total size. This visits all pieces, but there are few compared with the bytes in them.
  uint64_t bytes() const {
    uint64_t sum = 0;
    for (const std::string& piece : pieces_) sum += piece.size();
    return sum;
  }
  bool empty() const { return pieces_.empty(); }
  std::string TakeFirst() {
    std::string first = std::move(pieces_.front());
    pieces_.pop_front();
    return first;
  }
  // Everything in one string, for a short answer.
  std::string Join() {
    std::string all;
    all.reserve(bytes());
    for (const std::string& piece : pieces_) all += piece;
    pieces_.clear();
    return all;
  }

 private:
  void Open() {
    pieces_.emplace_back();
    closed_ = false;
  }
  std::deque<std::string> pieces_;
  bool closed_ = false;  // nothing more is appended to the last piece
};

}  // namespace cairn::etcd

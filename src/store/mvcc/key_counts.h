// KeyCounts: the number of live keys in a range, without a walk over all of them.
//
// Fences, which are keys too, cut all keys into pieces. The number of live keys in a piece is
// either known exactly or not at all. To count a range, the store adds up the whole pieces in it.
// It walks only over the two pieces that the range cuts. With pieces of 512 keys, this takes a
// microsecond for every 100,000 keys, and two short walks.
//
// At first there are no pieces, and new and deleted keys cost nothing here. Pieces are made where
// someone has counted, because the same range is often counted again. The store walks over that
// range once more, in slices and at its newest revision, and calls Learn.
//
// Pieces grow and shrink with their keys. One that has grown too large is learned again, and an
// empty one joins its neighbour. There are at most kMostPieces, each with at least 1/8192 of all
// keys. So they take a few megabytes, whatever the store holds.
//
// On the store's thread.
#pragma once

#include <absl/container/btree_map.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::mvcc {

class KeyCounts {
 public:
  static constexpr size_t kMostPieces = 16384;

  // `piece_keys`: the number of keys in a new piece.
  explicit KeyCounts(size_t piece_keys) : piece_keys_(piece_keys) { pieces_.emplace("", kUnknown); }

  // The key was created (1) or deleted (-1).
  void Add(std::string_view key, int64_t n) {
    if (pieces_.size() > 1) AddToPiece(key, n);
  }

  // A part of a range whose count is known. An empty `to` means no end.
  struct Known {
    std::string from, to;
    int64_t keys = 0;
  };
  // Finds the first known pieces in [from, to) that follow one another, as one part. An empty `to`
  // means no end. No value if no whole piece in the range is known.
  std::optional<Known> Find(std::string_view from, std::string_view to) const;

  // Where the next walk must begin, so that the counts in [from, to) become known. That is before
  // `from` if `from` lies in a piece that must be cut. No value: nothing is left to learn, or there
  // is no room for more pieces.
  std::optional<std::string> NextToLearn(std::string_view from, std::string_view to,
                                         int64_t all_keys) const;
  // Takes over the result of a walk: there are `keys` live keys in [from, to).
  void Learn(std::string_view from, std::string_view to, int64_t keys);

  size_t piece_keys() const { return piece_keys_; }
  size_t pieces() const { return pieces_.size(); }

 private:
  static constexpr int64_t kUnknown = -1;
  // By the first key of each piece. A piece ends where the next one begins.
  using Pieces = absl::btree_map<std::string, int64_t, std::less<>>;

  void AddToPiece(std::string_view key, int64_t n);
  // The piece that contains `key`.
  Pieces::iterator PieceOf(std::string_view key);
  Pieces::const_iterator PieceOf(std::string_view key) const {
    return const_cast<KeyCounts*>(this)->PieceOf(key);
  }
  void JoinWithLeft(Pieces::iterator at);

  const size_t piece_keys_;
  Pieces pieces_;  // never empty: the first piece begins with the empty key
};

}  // namespace cairn::mvcc

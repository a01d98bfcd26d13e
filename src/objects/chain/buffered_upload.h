// BufferedUpload: cuts an upload into pieces, within its share of the memory, and joins their slices.
//
// An upload that waits for memory holds none but what is on its way to the disks. So there is no
// deadlock. One that fills its buffer slowly loses it when others wait (Tick).
//
// Where large bodies are coded, a piece is one row of a stripe. What fills no row goes to a chain.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/objects/chain/budget.h"
#include "src/objects/chain/extents.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/piece.h"

namespace cairn::objects {

class BufferedUpload final : public Upload {
 public:
  class Owner {
   public:
    // There are pieces without a slice, or no further piece will come.
    virtual void OnPieces(BufferedUpload& upload) = 0;
    virtual void OnDestroyed(BufferedUpload& upload) = 0;
    // The size of a buffer that leaves enough for the other uploads.
    virtual uint32_t FairBlocks() const = 0;

   protected:
    ~Owner() = default;
  };

  BufferedUpload(env::Executor& executor, Owner& owner, Budget& memory, uint64_t number,
                 std::optional<uint64_t> size);
  ~BufferedUpload() override;

  void Write(std::string_view bytes, std::vector<SharedBytes>* copied) override;
  bool HasRoom() const override;
  void AwaitRoom(env::Task task) override;
  Status status() const override { return status_; }
  void Finish(Done<std::vector<Slice>> done) override;

  uint64_t number() const { return number_; }
  // Whether the piece should share an append with those of other uploads.
  bool IsSmall(const Piece& piece) const;
  // It is large, and its further bytes come quickly.
  bool wants_rows() const;
  // The most that it has on the way to the disks.
  size_t window() const;
  bool has_all_bytes() const { return finishing_ || size_ == written_ || !status_.ok(); }
  bool has_written() const { return !holds_.empty(); }
  // In order. Those at the front are dropped once they are durable.
  const std::deque<std::shared_ptr<Piece>>& pieces() const { return pieces_; }

  // The size of its further pieces, if they are rows. 0: they are not. Nothing: the owner does not
  // know yet, so the upload waits.
  void SetRowBlocks(std::optional<uint32_t> blocks);
  void OnDurable(Piece& piece, const std::shared_ptr<ExtentHold>& hold);
  // A piece has lost its slice.
  void OnReturned() { owner_.OnPieces(*this); }
  void Fail(Status why);
  void Tick();

 private:
  bool is_small() const;
  // The bytes that no buffer has had yet. 0 may mean that their number is unknown.
  uint64_t Rest() const;
  uint32_t BlocksForRest() const;
  bool NextIsRow() const;
  uint32_t NextBlocks() const;
  bool InWindow() const;
  bool MayAllocate() const;
  // Whether so many bytes must wait for their buffer.
  bool MustKeep(size_t bytes) const;
  void Keep(std::string_view bytes, std::vector<SharedBytes>* copied);
  void PlaceKept();
  void Place(std::string_view bytes, std::vector<SharedBytes>* copied);
  void OpenBuffer(Budget::Loan loan);
  void Submit();
  void SubmitLast();
  // Submits the whole blocks of the buffer, and keeps the rest outside it.
  void Park();
  void DropPieces();
  void Notify();

  Owner& owner_;
  Budget& memory_;
  const uint64_t number_;
  const std::optional<uint64_t> size_;
  uint64_t written_ = 0;
  uint64_t placed_ = 0;  // the same, without kept_
  Status status_;

  std::optional<uint32_t> row_blocks_ = 0;
  bool has_rows_ = false;
  std::shared_ptr<Piece> buffer_;           // being filled
  std::optional<uint32_t> length_at_tick_;  // of that buffer
  std::string tail_;                        // less than a block, while there is no buffer
  std::string kept_;                        // what follows it, while there is none for a row
  uint32_t pace_blocks_ = kMaxFrameBlocks;  // what the client is likely to send in good time
  Budget::Ticket ticket_;

  std::deque<std::shared_ptr<Piece>> pieces_;
  size_t bytes_in_flight_ = 0;
  std::vector<Slice> slices_;
  std::vector<std::shared_ptr<ExtentHold>> holds_;

  bool finishing_ = false;
  env::Task on_room_;
  Done<std::vector<Slice>> on_finished_;
  env::TurnTask notify_;
};

}  // namespace cairn::objects

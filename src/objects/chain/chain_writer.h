// ChainWriter: sends the pieces of all uploads to open extents, once a turn. A large upload has
// a stripe or a chain to itself. Small ones share appends to a chain.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "src/objects/chain/budget.h"
#include "src/objects/chain/buffered_upload.h"
#include "src/objects/chain/extent_supply.h"
#include "src/objects/chain/ticker.h"

namespace cairn::objects {

class ChainWriter final : private BufferedUpload::Owner {
 public:
  // `on_chain` gets each new chain. `local` may be null.
  ChainWriter(Port& port, LedgerClient& ledger, ServedDisks* local,
              absl::AnyInvocable<void(const Chain&)> on_chain);

  std::unique_ptr<Upload> Begin(std::optional<uint64_t> size);
  void Retire(ExtentId extent) { supply_.Retire(extent); }
  void OnSessionEnded();

 private:
  struct Sender {
    BufferedUpload* upload = nullptr;
    std::shared_ptr<OpenExtent> own;
    bool queued = false;
  };
  // The extents that one round of sending lacks.
  struct Lack {
    size_t stripes = 0;
    size_t chains = 0;
    bool shared = false;
  };

  void OnPieces(BufferedUpload& upload) override;
  void OnDestroyed(BufferedUpload& upload) override;
  uint32_t FairBlocks() const override;

  // Tells each upload whether its pieces are rows.
  void AssignRows();
  void SendAll();
  // These return false if they lack an extent.
  bool Send(Sender& sender, Lack& lack);
  bool SendAlone(Sender& sender, const std::shared_ptr<Piece>& piece, bool coded);
  bool SendShared(const std::shared_ptr<Piece>& piece);
  void SendBatch();
  void TurnToOtherDisks();
  bool MayCode(const Sender& sender, const Piece& piece, size_t own_extents) const;
  // Why the piece's upload must fail, if so.
  Status Verdict(const Piece& piece) const;
  void GiveBack(Sender& sender);
  bool Tick();

  Port& port_;
  const LedgerClient& ledger_;
  Budget memory_;
  ExtentSupply supply_;
  std::map<uint64_t, Sender> senders_;
  uint64_t last_number_ = 0;
  std::vector<uint64_t> queue_;
  size_t own_extents_ = 0;
  std::shared_ptr<OpenExtent> shared_;
  std::vector<std::shared_ptr<Piece>> batch_;  // the next append to shared_
  size_t batch_bytes_ = 0;
  // Under load, shared_ takes turns with chains on the other disks.
  std::deque<std::shared_ptr<OpenExtent>> resting_;
  env::Time turn_began_;
  size_t turn_bytes_ = 0;
  bool has_sent_rows_ = false;  // in this round
  env::TurnTask assign_;
  env::TurnTask send_;
  Ticker ticker_;
};

}  // namespace cairn::objects

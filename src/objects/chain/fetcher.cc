#include "src/objects/chain/fetcher.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <bitset>
#include <cstring>
#include <utility>

#include "src/base/log.h"
#include "src/env/timer.h"
#include "src/objects/chain/served_disk.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kLeastTimeout = env::milliseconds(50);
constexpr env::Duration kMostTimeout = env::seconds(1);
constexpr env::Duration kShunFor = env::seconds(2);
constexpr uint32_t kSmallReadBlocks = 8;
// Each read earns this many second ones.
constexpr double kSpareReadsPerRead = 0.05;
// A repair's read may first wait for the pacer.
constexpr env::Duration kRepairReadHangsAfter = env::seconds(4);

}  // namespace

class Fetcher::FileFetch final : public Fetch, public std::enable_shared_from_this<FileFetch> {
 public:
  FileFetch(Fetcher& fetcher, std::shared_ptr<const Chain> chain, BlockRange blocks, OnBlocks done,
            bool urgent, std::optional<BlockRange> wanted)
      : fetcher_(fetcher),
        port_(fetcher.port_),
        chain_(std::move(chain)),
        blocks_(blocks),
        yields_(fetcher.for_repair() && !urgent),
        wanted_(wanted),
        done_(std::move(done)),
        timer_(port_.executor) {}

  void Begin() {
    began_ = port_.executor.Now();
    fetcher_.spare_reads_ = std::min(fetcher_.spare_reads_ + kSpareReadsPerRead, kMostSpareReads);
    const std::vector<Place>& places = chain_->places;
    // A later file of a fragment may be of another stripe.
    const bool in_order = fetcher_.for_repair() || HasFragments(*chain_);
    const size_t first = in_order ? 0 : chain_->extent.random;
    for (size_t i = 0; i < places.size(); ++i) {
      const Place& place = places[(first % places.size() + i) % places.size()];
      const bool preferred = !in_order && LocalDisk(place) != nullptr;
      const Source source{&place, fetcher_.IsShunned(place.disk) ? 2 : preferred ? 0 : 1, false};
      sources_.insert(std::ranges::upper_bound(sources_, source.rank, {}, &Source::rank), source);
    }
    AskNext();
  }

 private:
  struct Source {
    const Place* place;
    int rank;
    bool awaited;
  };

  uint32_t count() const { return blocks_.end - blocks_.begin; }
  CopyId file() const { return {chain_->extent, chain_->places[0].generation}; }

  ServedDisk* LocalDisk(const Place& place) const {
    return fetcher_.local_ != nullptr ? fetcher_.local_->Find(place.disk) : nullptr;
  }

  // Sets the timer for whatever comes next.
  void AskNext() {
    while (asked_ < sources_.size()) {
      if (asked_ == 1) ++port_.counters.second_reads;
      const size_t index = asked_++;
      if (Status status = Ask(index); !status.ok()) {
        NoteFailure(*sources_[index].place, std::move(status));
        continue;
      }
      sources_[index].awaited = true;
      if (asked_ < sources_.size()) return AwaitAnswer(port_.executor.Now());
    }
    if (std::ranges::none_of(sources_, &Source::awaited)) return timer_.Soon([this] { GiveUp(); });
    timer_.After(port_.options.give_up_after, [this] {
      Finish(Status(StatusCode::kUnavailable, "no copy of an extent answers"));
    });
  }

  void AwaitAnswer(env::Time asked) {
    timer_.After(fetcher_.Timeout(), [this, asked] {
      const bool may = fetcher_.MayAskAnother(sources_[asked_ - 1].place->disk, asked, 1);
      may ? AskNext() : AwaitAnswer(asked);
    });
  }

  Status Ask(size_t index) {
    const Place& place = *sources_[index].place;
    const CopyId copy{chain_->extent, place.generation};
    auto done = fetcher_.lifetime_.Guard([weak = weak_from_this(), index, fetcher = &fetcher_,
                                          from = place.disk,
                                          asked = port_.executor.Now()](Result<SharedBytes> bytes) {
      if (const auto self = weak.lock()) return self->OnAnswer(index, std::move(bytes));
      if (bytes.ok()) fetcher->OnLateAnswer(from, asked);
    });
    if (ServedDisk* disk = LocalDisk(place)) {
      return disk->Read(copy, blocks_, yields_, std::move(done));
    }
    fetcher_.caller_.Call(place.address, {place.disk, count() > kSmallReadBlocks}, FrameType::kRead,
                          EncodeFields(place.disk, copy, blocks_, yields_),
                          [done = std::move(done)](Result<Caller::Reply> reply) mutable {
                            if (!reply.ok()) return done(reply.status());
                            done(std::move(reply->blocks));
                          });
    return OkStatus();
  }

  void OnAnswer(size_t index, Result<SharedBytes> bytes) {
    if (done_ == nullptr) return;
    const Place& place = *sources_[index].place;
    sources_[index].awaited = false;
    if (!bytes.ok()) {
      NoteFailure(place, bytes.status());
    } else if (bytes->size() != BytesOf(count())) {
      NoteFailure(place, {StatusCode::kInternal, "a data node's answer has the wrong size"});
    } else if (VerifyStoredBlocks(file(), blocks_.begin, bytes->view())) {
      fetcher_.usual_latency_ += (port_.executor.Now() - began_ - fetcher_.usual_latency_) / 16;
      for (size_t i = 0; i < index; ++i) {
        if (sources_[i].awaited) fetcher_.Shun(sources_[i].place->disk);
      }
      return Finish(std::move(bytes));
    } else {
      NoteDamage(place);
      KeepGoodBlocks(blocks_.begin, bytes->view());
      if (kept_.count() == count()) return Finish(std::move(patchwork_.bytes));
    }
    AskNext();
  }

  void NoteFailure(const Place& place, Status why) {
    if (why.code() == StatusCode::kDataLoss) some_may_be_readable_ = true;
    if (why.code() == StatusCode::kDataLoss || why.code() == StatusCode::kNotFound) {
      return NoteDamage(place);
    }
    fetcher_.Shun(place.disk);
    unanswered_ = std::move(why);
  }

  void NoteDamage(const Place& place) {
    if (!wanted_) return;
    ++port_.counters.damaged_reads;
    if (!fetcher_.for_repair())
      return fetcher_.on_damage_({chain_->extent, place.generation}, place.disk, *wanted_);
    // A pull has no session with the ledger, which logs what other readers report.
    if (const auto left_out = fetcher_.damage_lines_.Allow(port_.executor.Now())) {
      log::Warn("a source of a new copy is damaged, unless its blocks were just freed",
                {{"node", place.address.text},
                 {"disk", log::Hex(place.disk.value)},
                 {"extent", chain_->extent.number},
                 {"left_out", *left_out}});
    }
  }

  void KeepGoodBlocks(uint32_t first, std::string_view bytes) {
    if (patchwork_.memory.empty()) patchwork_ = AllocateBlocks(count());
    for (uint32_t i = 0; i < BlocksIn(bytes.size()); ++i) {
      const std::string_view block = bytes.substr(BytesOf(i), kBlockBytes);
      const uint32_t index = first + i - blocks_.begin;
      if (kept_[index] || !VerifyStoredBlocks(file(), first + i, block)) continue;
      std::memcpy(patchwork_.memory.data() + BytesOf(index), block.data(), block.size());
      kept_[index] = true;
    }
  }

  void GiveUp() {
    // The other fragments are the quicker way.
    if (some_may_be_readable_ && count() > 1 && !HasFragments(*chain_)) return FetchBlockByBlock();
    if (!unanswered_.ok()) return Finish(Status(StatusCode::kUnavailable, unanswered_.message()));
    Finish(Status(StatusCode::kDataLoss, "no copy of the extent " +
                                             std::to_string(chain_->extent.number) +
                                             " has some of its blocks"));
  }

  // One bad sector, or a short file, fails a whole read.
  void FetchBlockByBlock() {
    if (kept_.count() == count()) return Finish(std::move(patchwork_.bytes));
    uint32_t block = blocks_.begin;
    while (kept_[block - blocks_.begin]) ++block;
    const auto done = [this, block](Result<SharedBytes> bytes) {
      if (!bytes.ok()) return Finish(std::move(bytes));
      KeepGoodBlocks(block, bytes->view());
      FetchBlockByBlock();
    };
    single_ = fetcher_.FromFiles(chain_, {block, block + 1}, done, !yields_, wanted_);
  }

  // It may destroy this object.
  void Finish(Result<SharedBytes> result) {
    timer_.Cancel();
    std::exchange(done_, nullptr)(std::move(result));
  }

  Fetcher& fetcher_;
  Port& port_;
  const std::shared_ptr<const Chain> chain_;
  const BlockRange blocks_;
  const bool yields_;  // to clients
  const std::optional<BlockRange> wanted_;
  OnBlocks done_;
  env::Timer timer_;
  env::Time began_;
  absl::InlinedVector<Source, 4> sources_;  // in the order in which they are asked
  size_t asked_ = 0;
  Status unanswered_;  // why a copy that may have the blocks did not give them
  bool some_may_be_readable_ = false;
  BlockBuffer patchwork_;  // the good blocks of bad answers
  std::bitset<kMaxFrameBlocks> kept_;
  std::shared_ptr<Fetch> single_;
};

Fetcher::Fetcher(Port& port, ServedDisks* local, Budget* memory, OnDamage on_damage)
    : port_(port),
      local_(local),
      memory_(memory),
      on_damage_(std::move(on_damage)),
      caller_(port) {}

Fetcher::Fetcher(Port& port, ServedDisks* local) : Fetcher(port, local, nullptr, nullptr) {}

std::shared_ptr<Fetcher::Fetch> Fetcher::FromFiles(std::shared_ptr<const Chain> chain,
                                                   BlockRange blocks, OnBlocks done, bool urgent,
                                                   std::optional<BlockRange> wanted) {
  auto fetch =
      std::make_shared<FileFetch>(*this, std::move(chain), blocks, std::move(done), urgent, wanted);
  fetch->Begin();
  return fetch;
}

// It follows the load. Otherwise second reads would double the work of disks that are all busy.
env::Duration Fetcher::Timeout() const {
  if (for_repair()) return kMostTimeout;
  return std::clamp(4 * usual_latency_, kLeastTimeout, kMostTimeout);
}

// If all disks are busy, second reads only make them slower. So those are rationed, unless the disk
// seems to hang.
bool Fetcher::MayAskAnother(DiskId disk, env::Time asked, uint32_t reads) {
  const env::Duration waited = port_.executor.Now() - asked;
  if (waited < Timeout()) return false;
  if (waited >= (for_repair() ? kRepairReadHangsAfter : kMostTimeout)) return true;
  if (spare_reads_ < reads) return IsShunned(disk);
  spare_reads_ -= reads;
  return true;
}

// A disk that was only busy for a moment would otherwise leave its reads to others for seconds.
void Fetcher::OnLateAnswer(DiskId disk, env::Time asked) {
  if (port_.executor.Now() - asked < 2 * Timeout()) shunned_.erase(disk);
}

bool Fetcher::IsShunned(DiskId disk) {
  const auto shunned = shunned_.find(disk);
  if (shunned == shunned_.end()) return false;
  if (port_.executor.Now() < shunned->second) return true;
  shunned_.erase(shunned);
  return false;
}

void Fetcher::Shun(DiskId disk) {
  if (disk != DiskId()) shunned_[disk] = port_.executor.Now() + kShunFor;
}

}  // namespace cairn::objects

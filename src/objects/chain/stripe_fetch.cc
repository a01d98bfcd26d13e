// The fetches that involve fragments. Each is made of fetches from single files.
#include <absl/algorithm/container.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <utility>

#include "src/env/timer.h"
#include "src/objects/chain/fetcher.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects {

class Fetcher::StripeFetch final : public Fetch {
 public:
  StripeFetch(Fetcher& fetcher, Target target, std::shared_ptr<const Chain> chain)
      : fetcher_(fetcher),
        target_(std::move(target)),
        chain_(std::move(chain)),
        soon_(fetcher.port_.executor) {}

  void Run(BlockRange blocks, OnBlocks done) {
    wanted_ = blocks;
    done_ = std::move(done);
    reading_.emplace(Get(blocks)).Start([this] {
      began_ ? Finish() : soon_.Soon([this] { Finish(); });
    });
    began_ = true;
  }

 private:
  static constexpr env::Duration kAskAgainWithin = env::milliseconds(2500);
  static constexpr size_t kMaxKnownCovers = 1024;

  // One way to get some blocks.
  struct Attempt {
    uint32_t key;
    DiskId disk;     // that it waits for, if that is only one
    uint32_t reads;  // that it causes
    Reading reading;
    int rank = 0;
    env::Time began = {};
    bool slow = false;
  };
  using Attempts = std::vector<Attempt>;
  using Given = std::map<uint32_t, SharedBytes>;  // by key

  // It may destroy this object.
  void Finish() { std::exchange(done_, nullptr)(reading_->result()); }
  env::Time now() const { return fetcher_.port_.executor.Now(); }

  Status Failure() const {
    if (!silence_.ok()) return silence_;
    return {StatusCode::kDataLoss, "too few fragments of the extent " +
                                       std::to_string(chain_->extent.number) +
                                       " have some of its blocks"};
  }

  std::vector<Place> PlacesOf(Fragment fragment) const {
    std::vector<Place> places;
    for (const Place& place : chain_->places) {
      if (Fragment::Of(place.generation) == fragment && !silent_.contains(place.disk))
        places.push_back(place);
    }
    return places;
  }

  // Each file may lack other blocks, so a failed range is halved.
  Reading Get(BlockRange blocks) {
    uint32_t middle = EndOfUnit(blocks.begin);
    if (middle >= blocks.end) {
      const Reading attempt =
          target_.fragment.scheme.coded() ? FromScheme(target_.fragment, blocks) : FromAny(blocks);
      Result<SharedBytes> bytes = co_await attempt;
      middle = std::midpoint(blocks.begin, blocks.end);
      if (bytes.ok() || middle == blocks.begin) co_return bytes;
    }
    std::vector<Reading> halves;
    halves.push_back(Get({blocks.begin, middle}));
    halves.push_back(Get({middle, blocks.end}));
    // After a failure, the second half waits. It is useless if the first has a lost block.
    const bool at_once = EndOfUnit(blocks.begin) < blocks.end;
    const Reading both = JoinBlocks(std::move(halves), blocks.end - blocks.begin, at_once);
    co_return co_await both;
  }

  // Blocks of one unit. Around a conversion or a restore, there are both copies and fragments.
  Reading FromAny(BlockRange blocks) {
    std::vector<Scheme> tried;
    for (const Place& place : chain_->places) {
      const Scheme scheme = Fragment::Of(place.generation).scheme;
      if (absl::c_linear_search(tried, scheme)) continue;
      tried.push_back(scheme);
      const Fragment wanted{scheme, scheme.IndexOf(blocks.begin)};
      const BlockRange own{scheme.ColumnOf(blocks.begin), scheme.ColumnOf(blocks.end - 1) + 1};
      Result<SharedBytes> bytes = co_await FromScheme(wanted, own);
      if (bytes.ok() && !HasFiller(chain_->extent, blocks.begin, bytes->view())) co_return bytes;
    }
    co_return Failure();
  }

  // Asks the wanted fragment. If that is bad, slow or away, any k others will do.
  Reading FromScheme(Fragment wanted, BlockRange blocks) {
    Attempts ways;
    if (const std::vector<Place> own = PlacesOf(wanted); !own.empty())
      ways.push_back({0, own[0].disk, 1, FromPlaces(own, blocks, /*is_live=*/true)});
    if (wanted.scheme.coded()) ways.push_back({1, {}, wanted.scheme.data, Decode(wanted, blocks)});
    const env::Routine<Given> gathering = Gather(std::move(ways), 1);
    const Given given = co_await gathering;
    if (given.empty()) co_return Failure();
    co_return given.begin()->second;
  }

  // Around a packing or a restore, the files of parity may have different layouts.
  Reading Decode(Fragment wanted, BlockRange blocks) {
    const SharedBytes unchecked;
    if (wanted == target_.fragment)
      co_return co_await DecodeBy(*target_.layout, unchecked, wanted.index, blocks);
    std::vector<Place> packed;
    for (uint32_t index = wanted.scheme.data; index < wanted.scheme.width(); ++index)
      absl::c_copy(PlacesOf({wanted.scheme, index, true}), std::back_inserter(packed));
    for (std::vector<SharedBytes> tried; !packed.empty();) {
      Attempts covers;
      for (const Place& place : packed)
        covers.push_back({static_cast<uint32_t>(covers.size()), place.disk, 1, CoverOf(place)});
      const env::Routine<Given> gathering = Gather(std::move(covers), 1);
      const Given given = co_await gathering;
      if (given.empty()) break;
      packed.erase(packed.begin() + given.begin()->first);
      const SharedBytes cover = given.begin()->second;
      const std::optional<std::vector<BlockRange>> covered = DecodeCover(cover.view());
      if (!covered || absl::c_linear_search(tried, cover)) continue;
      tried.push_back(cover);
      const Layout layout(wanted.scheme, *covered);
      Result<SharedBytes> bytes = co_await DecodeBy(layout, cover, wanted.index, blocks);
      if (bytes.ok()) co_return bytes;
    }
    const Layout plain(wanted.scheme);
    co_return co_await DecodeBy(plain, unchecked, wanted.index, blocks);
  }

  // Unless `cover` is empty, only parity that names it is used.
  Reading DecodeBy(const Layout& layout, const SharedBytes& cover, uint32_t wanted,
                   BlockRange blocks) {
    const uint32_t count = blocks.end - blocks.begin, k = layout.scheme().data;
    const std::vector<BlockRange> columns = layout.ColumnsAt(wanted, {&blocks, 1});
    if (CountBlocks(columns) != count) co_return Failure();
    Attempts others;
    for (uint32_t index = 0; index < layout.scheme().width(); ++index) {
      if (index == wanted) continue;
      const std::vector<Place> places = PlacesOf(layout.FragmentAt(index));
      if (layout.Length(index) <= columns[0].begin) {
        others.push_back({index, {}, 0, JoinBlocks({}, count)});
      } else if (!places.empty()) {
        others.push_back({index, places[0].disk, 1, Columns(layout, cover, index, columns[0])});
      }
    }
    if (others.size() < k) co_return Failure();
    Budget::Loan memory;
    if (fetcher_.memory_ != nullptr) memory = fetcher_.memory_->Take(BytesOf(count) * k);
    const env::Routine<Given> gathering = Gather(std::move(others), k);
    const Given given = co_await gathering;
    if (given.size() < k) co_return Failure();
    co_return ComputeFragment(chain_->extent, layout.FragmentAt(wanted), blocks.begin, given);
  }

  // What another fragment has in these columns.
  Reading Columns(const Layout& layout, const SharedBytes& cover, uint32_t index,
                  BlockRange columns) {
    const Fragment fragment = layout.FragmentAt(index);
    const std::vector<Place> all_places = PlacesOf(fragment);
    std::vector<Place> places;
    for (const Place& place : all_places) {
      Result<SharedBytes> own = cover;
      if (fragment.packed && !cover.empty()) own = co_await CoverOf(place);
      if (own.ok() && *own == cover) places.push_back(place);
    }
    if (places.empty()) co_return Failure();
    // A reader's places may be older than a packing, which has freed the dead blocks of the data.
    const bool is_live = fragment.is_parity() || fetcher_.for_repair();
    std::vector<Reading> parts;
    for (const BlockRange blocks : layout.BlocksAt(index, {&columns, 1}))
      parts.push_back(FromPlaces(places, blocks, is_live));
    const Reading all = JoinBlocks(std::move(parts), columns.end - columns.begin);
    co_return co_await all;
  }

  // NOLINTBEGIN(performance-unnecessary-value-param): these routines outlast their arguments
  Reading CoverOf(Place place) {
    const CopyId file{chain_->extent, place.generation};
    if (const auto known = fetcher_.covers_.find(file); known != fetcher_.covers_.end())
      co_return known->second;
    const Reading reading = FromPlaces({place}, {0, 1}, /*is_live=*/true);
    const Result<SharedBytes> block = co_await reading;
    if (!block.ok()) co_return block;
    if (fetcher_.covers_.size() >= kMaxKnownCovers) fetcher_.covers_.clear();
    co_return fetcher_.covers_[file] = SharedBytes::Copy(CoverIn(block->view()));
  }

  // The files have the same content.
  Reading FromPlaces(std::vector<Place> places, BlockRange blocks, bool is_live) {
    const auto files = std::make_shared<Chain>();
    files->extent = chain_->extent;
    files->places = std::move(places);
    for (bool again = false;; again = true) {
      const env::Future<Result<SharedBytes>> answer;
      const auto fetch = fetcher_.FromFiles(files, blocks, answer.Setter(), target_.urgent,
                                            is_live ? std::optional(wanted_) : std::nullopt);
      Result<SharedBytes> bytes = co_await answer;
      if (bytes.ok() || bytes.status().code() == StatusCode::kDataLoss) co_return bytes;
      // A machine that has restarted resets its old connection. Without its fragment, this read
      // might wait for dead ones.
      if (!again && now() - made_ < kAskAgainWithin) continue;
      silence_ = bytes.status();
      for (const Place& place : files->places) {
        if (files->places.size() == 1 || fetcher_.IsShunned(place.disk)) silent_.insert(place.disk);
      }
      co_return bytes;
    }
  }
  // NOLINTEND(performance-unnecessary-value-param)

  // Those that cost nothing come first, and those of shunned disks last.
  Attempts Ranked(Attempts attempts) {
    for (Attempt& one : attempts)
      one.rank = one.reads == 0 ? 0 : fetcher_.IsShunned(one.disk) ? 2 : 1;
    Attempts ranked;
    ranked.reserve(attempts.size());
    for (const int rank : {0, 1, 2}) {
      for (Attempt& one : attempts) {
        if (one.rank == rank) ranked.push_back(std::move(one));
      }
    }
    return ranked;
  }

  // Starts the attempts in their order, until `needed` have succeeded or all have ended. A further one
  // starts for each that fails or is slow.
  env::Routine<Given> Gather(Attempts all, size_t needed) {
    env::Task wake;
    env::Timer timeout(fetcher_.port_.executor);
    Attempts attempts = Ranked(std::move(all));  // they must end with the two above
    const auto notify = [&wake] {
      if (wake) std::exchange(wake, nullptr)();
    };
    for (size_t asked = 0;;) {
      Given given;
      size_t running = 0, expected = 0;
      for (size_t i = 0; i < asked; ++i) {
        Attempt& one = attempts[i];
        if (one.reading.done() && one.reading.result().ok()) given[one.key] = *one.reading.result();
        running += one.reading.done() ? 0 : 1;
        expected += one.reading.done() || one.slow ? 0 : 1;
      }
      if (given.size() >= needed || (running == 0 && asked == attempts.size())) {
        for (const Attempt& one : attempts) {
          if (one.slow && !one.reading.done()) fetcher_.Shun(one.disk);
        }
        co_return given;
      }
      if (given.size() + expected < needed && asked < attempts.size()) {
        if (asked == needed) ++fetcher_.port_.counters.second_reads;
        attempts[asked].began = now();
        attempts[asked++].reading.Start(notify);
        continue;
      }
      if (MarkSlow(attempts, asked)) continue;
      if (asked < attempts.size()) timeout.After(fetcher_.Timeout(), notify);
      const env::Future<> woken;
      wake = woken.Setter();
      co_await woken;
    }
  }

  // Returns whether the next attempt should start in place of one of the first `asked`.
  bool MarkSlow(Attempts& attempts, size_t asked) {
    for (size_t i = 0; i < asked && asked < attempts.size(); ++i) {
      Attempt& one = attempts[i];
      if (one.slow || one.reading.done()) continue;
      one.slow = fetcher_.MayAskAnother(one.disk, one.began, attempts[asked].reads);
      if (one.slow) return true;
    }
    return false;
  }

  Fetcher& fetcher_;
  const Target target_;
  const std::shared_ptr<const Chain> chain_;
  const env::Time made_ = now();
  BlockRange wanted_;
  OnBlocks done_;
  bool began_ = false;
  env::Timer soon_;
  std::set<DiskId> silent_;  // they are not waited for twice
  Status silence_;
  std::optional<Reading> reading_;
};

bool HasFragments(const Chain& chain) {
  return absl::c_any_of(chain.places,
                        [](const Place& place) { return IsFragment(place.generation); });
}

Fetcher::Reading JoinBlocks(std::vector<Fetcher::Reading> parts, uint32_t count, bool at_once) {
  for (Fetcher::Reading& part : parts) {
    if (at_once) part.Start();
  }
  std::vector<SharedBytes> pieces;
  for (const Fetcher::Reading& part : parts) {
    Result<SharedBytes> bytes = co_await part;
    if (!bytes.ok()) co_return bytes;
    if (pieces.empty() || !pieces.back().TryExtend(*bytes)) pieces.push_back(*std::move(bytes));
  }
  if (!pieces.empty() && pieces[0].size() == BytesOf(count)) co_return std::move(pieces[0]);
  BlockBuffer joined = AllocateBlocks(count);
  auto end = joined.memory.begin();
  for (const SharedBytes& piece : pieces) end = absl::c_copy(piece.view(), end);
  std::fill(end, joined.memory.end(), '\0');
  co_return std::move(joined.bytes);
}

std::shared_ptr<Fetcher::Fetch> Fetcher::Start(std::shared_ptr<const Chain> chain,
                                               BlockRange blocks, OnBlocks done) {
  return StartFor({}, std::move(chain), blocks, std::move(done));
}

Fetcher::Reading Fetcher::Read(Target target, std::shared_ptr<const Chain> chain,
                               BlockRange blocks) {
  const env::Future<Result<SharedBytes>> answer;
  const auto fetch = StartFor(std::move(target), std::move(chain), blocks, answer.Setter());
  co_return co_await answer;
}

std::shared_ptr<Fetcher::Fetch> Fetcher::StartFor(Target target, std::shared_ptr<const Chain> chain,
                                                  BlockRange blocks, OnBlocks done) {
  if (!HasFragments(*chain) && !target.fragment.scheme.coded())
    return FromFiles(std::move(chain), blocks, std::move(done), target.urgent, blocks);
  auto fetch = std::make_shared<StripeFetch>(*this, std::move(target), std::move(chain));
  fetch->Run(blocks, std::move(done));
  return fetch;
}

}  // namespace cairn::objects

// The fetches that involve fragments. Each is made of fetches from single files.
#include <absl/algorithm/container.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <utility>

#include "src/env/routine.h"
#include "src/library/node/timer.h"
#include "src/objects/chain/fetcher.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects {

class Fetcher::StripeFetch final : public Fetch {
 public:
  using Reading = env::Routine<Result<SharedBytes>>;

  StripeFetch(Fetcher& fetcher, std::shared_ptr<const Chain> chain, bool urgent)
      : fetcher_(fetcher),
        chain_(std::move(chain)),
        urgent_(urgent),
        soon_(fetcher.port_.executor) {}

  void Run(Reading reading, OnBlocks done) {
    done_ = std::move(done);
    reading_.emplace(std::move(reading)).Start([this] {
      began_ ? Finish() : soon_.Soon([this] { Finish(); });
    });
    began_ = true;
  }

  // The blocks of a fragment, or of the extent. Each file may lack others, so a failed range is halved.
  Reading Get(Fragment wanted, BlockRange blocks) {
    uint32_t middle = EndOfUnit(blocks.begin);
    const bool in_one_unit = middle >= blocks.end;
    if (in_one_unit) {
      const Reading attempt = wanted.scheme.coded() ? FromScheme(wanted, blocks) : FromAny(blocks);
      Result<SharedBytes> bytes = co_await attempt;
      middle = std::midpoint(blocks.begin, blocks.end);
      if (bytes.ok() || middle == blocks.begin) co_return bytes;
    }
    Reading first = Get(wanted, {blocks.begin, middle}), second = Get(wanted, {middle, blocks.end});
    if (!in_one_unit) second.Start();
    const Result<SharedBytes> head = co_await first;
    if (!head.ok()) co_return head;
    const Result<SharedBytes> tail = co_await second;
    if (!tail.ok()) co_return tail;
    BlockBuffer both = AllocateBlocks(blocks.end - blocks.begin);
    absl::c_copy(tail->view(), absl::c_copy(head->view(), both.memory.data()));
    co_return std::move(both.bytes);
  }

  // Makes blocks of a fragment from whole copies.
  Reading Encode(Fragment wanted, BlockRange columns, std::span<const BlockRange> live) {
    std::map<uint32_t, Reading> units;
    for (uint32_t index = 0; index < wanted.scheme.data; ++index) {
      if (!wanted.is_parity() && index != wanted.index) continue;
      const uint32_t first = wanted.scheme.BlockAt(index, columns.begin);
      const BlockRange blocks{first, first + columns.end - columns.begin};
      units.try_emplace(index, WithFillers(blocks, CommonBlocks({&blocks, 1}, live)))
          .first->second.Start();
    }
    std::map<uint32_t, SharedBytes> data;
    for (const auto& unit : units) {
      Result<SharedBytes> bytes = co_await unit.second;
      if (!bytes.ok() || !wanted.is_parity()) co_return bytes;
      data[unit.first] = *std::move(bytes);
    }
    co_return ComputeFragment(chain_->extent, wanted, columns.begin, data);
  }

 private:
  static constexpr env::Duration kAskAgainWithin = env::milliseconds(2500);

  // The files with the same content.
  struct Source {
    uint32_t index = 0;
    std::vector<Place> places = {};
    std::shared_ptr<Fetch> fetch = nullptr;  // while it is awaited
    bool slow = false;
    bool asked_again = false;
    Budget::Loan memory = {};
  };

  // It may destroy this object.
  void Finish() { std::exchange(done_, nullptr)(reading_->result()); }

  Status Failure() const {
    if (!silence_.ok()) return silence_;
    return {StatusCode::kDataLoss, "too few fragments of the extent " +
                                       std::to_string(chain_->extent.number) +
                                       " have some of its blocks"};
  }

  Reading WithFillers(BlockRange blocks, std::vector<BlockRange> live) {
    std::vector<env::Future<Result<SharedBytes>>> answers(live.size());
    std::vector<std::shared_ptr<Fetch>> fetches(live.size());
    for (size_t i = 0; i < live.size(); ++i)
      fetches[i] = fetcher_.FromFiles(chain_, live[i], answers[i].Setter(), urgent_);
    if (!live.empty() && live[0] == blocks) co_return co_await answers[0];
    BlockBuffer buffer = AllocateBlocks(blocks.end - blocks.begin);
    MakeFillers(chain_->extent, blocks.begin, buffer.memory);
    for (size_t i = 0; i < live.size(); ++i) {
      const Result<SharedBytes> bytes = co_await answers[i];
      if (!bytes.ok()) co_return bytes;
      absl::c_copy(bytes->view(), &buffer.memory[BytesOf(live[i].begin - blocks.begin)]);
    }
    co_return std::move(buffer.bytes);
  }

  // Blocks of one unit. Around a conversion or a restore, there are both copies and fragments.
  Reading FromAny(BlockRange blocks) {
    std::vector<Scheme> tried;
    for (const Place& place : chain_->places) {
      const Scheme scheme = Fragment::Of(place.generation).scheme;
      if (absl::c_linear_search(tried, scheme)) continue;
      tried.push_back(scheme);
      const Fragment wanted{scheme, scheme.IndexOf(blocks.begin)};
      const BlockRange columns{scheme.ColumnOf(blocks.begin), scheme.ColumnOf(blocks.end - 1) + 1};
      Result<SharedBytes> bytes = co_await FromScheme(wanted, columns);
      if (bytes.ok() && !HasFiller(chain_->extent, blocks.begin, bytes->view())) co_return bytes;
    }
    co_return Failure();
  }

  // In the order in which they are asked.
  std::vector<Source> SourcesOf(Fragment wanted) {
    std::vector<Source> sources;
    for (const Place& place : chain_->places) {
      const Fragment fragment = Fragment::Of(place.generation);
      if (fragment.scheme != wanted.scheme || silent_.contains(place.disk)) continue;
      const auto same = std::ranges::find(sources, fragment.index, &Source::index);
      (same != sources.end() ? *same : sources.emplace_back(Source{fragment.index}))
          .places.push_back(place);
    }
    const auto rank = [&](const Source& source) {
      return std::pair(fetcher_.IsShunned(source.places[0].disk), source.index != wanted.index);
    };
    absl::c_stable_sort(sources,
                        [&](const Source& a, const Source& b) { return rank(a) < rank(b); });
    return sources;
  }

  // Asks the wanted fragment. If that is bad, slow or away, any k others will do.
  Reading FromScheme(Fragment wanted, BlockRange columns) {
    std::vector<Source> sources = SourcesOf(wanted);
    std::map<uint32_t, SharedBytes> given;
    env::Task wake;
    node::Timer patience(fetcher_.port_.executor);
    const auto expects_enough = [&] {
      size_t expected = given.size();
      for (const Source& source : sources) {
        if (source.fetch && !source.slow)
          expected += source.index == wanted.index ? wanted.scheme.data : 1;
      }
      return expected >= wanted.scheme.data;
    };
    for (size_t asked = 0; !given.contains(wanted.index) && given.size() < wanted.scheme.data;) {
      for (; asked < sources.size() && !expects_enough(); ++asked) {
        if (asked == 1) ++fetcher_.port_.counters.second_reads;
        if (asked > 0 && fetcher_.memory_ != nullptr)
          sources[asked].memory = fetcher_.memory_->Take(BytesOf(columns.end - columns.begin));
        Ask(&sources[asked], columns, &given, &wake);
        patience.After(fetcher_.Patience(), [&] {
          for (Source& source : sources) source.slow = source.fetch != nullptr;
          std::exchange(wake, nullptr)();
        });
      }
      if (absl::c_none_of(sources, [](const Source& s) { return s.fetch != nullptr; }))
        co_return Failure();
      const env::Future<> woken;
      wake = woken.Setter();
      co_await woken;
    }
    for (const Source& source : sources) {
      if (source.fetch && source.slow) fetcher_.Shun(source.places[0].disk);
    }
    if (given.contains(wanted.index)) co_return given[wanted.index];
    co_return ComputeFragment(chain_->extent, wanted, columns.begin, given);
  }

  void Ask(Source* source, BlockRange columns, std::map<uint32_t, SharedBytes>* given,
           env::Task* wake) {
    const auto files = std::make_shared<Chain>();
    files->extent = chain_->extent;
    files->places = source->places;
    const auto done = [this, source, columns, given, wake](Result<SharedBytes> bytes) {
      source->fetch.reset();
      if (bytes.ok()) {
        (*given)[source->index] = *std::move(bytes);
      } else if (bytes.status().code() != StatusCode::kDataLoss) {
        // A machine that has restarted resets its old connection. Without its fragment, this read
        // might wait for dead ones.
        const bool early = fetcher_.port_.executor.Now() - made_ < kAskAgainWithin;
        if (early && !std::exchange(source->asked_again, true))
          return Ask(source, columns, given, wake);
        silence_ = bytes.status();
        for (const Place& place : source->places) {
          if (source->places.size() == 1 || fetcher_.IsShunned(place.disk))
            silent_.insert(place.disk);
        }
      }
      std::exchange(*wake, nullptr)();
    };
    source->fetch = fetcher_.FromFiles(files, columns, done, urgent_);
  }

  Fetcher& fetcher_;
  const std::shared_ptr<const Chain> chain_;
  const bool urgent_;
  const env::Time made_ = fetcher_.port_.executor.Now();
  OnBlocks done_;
  bool began_ = false;
  node::Timer soon_;
  std::set<DiskId> silent_;  // they are not waited for twice
  Status silence_;
  std::optional<Reading> reading_;
};

bool HasFragments(const Chain& chain) {
  return absl::c_any_of(chain.places,
                        [](const Place& place) { return IsFragment(place.generation); });
}

std::shared_ptr<Fetcher::Fetch> Fetcher::Start(std::shared_ptr<const Chain> chain,
                                               BlockRange blocks, OnBlocks done) {
  return StartFor({}, std::move(chain), blocks, std::move(done));
}

std::shared_ptr<Fetcher::Fetch> Fetcher::StartFor(const Target& target,
                                                  std::shared_ptr<const Chain> chain,
                                                  BlockRange blocks, OnBlocks done) {
  const Fragment wanted = Fragment::Of(target.generation);
  const bool from_copies = !HasFragments(*chain);
  if (from_copies && !wanted.scheme.coded())
    return FromFiles(std::move(chain), blocks, std::move(done), target.urgent);
  auto fetch = std::make_shared<StripeFetch>(*this, std::move(chain), target.urgent);
  fetch->Run(from_copies ? fetch->Encode(wanted, blocks, target.live) : fetch->Get(wanted, blocks),
             std::move(done));
  return fetch;
}

}  // namespace cairn::objects

#include "src/objects/backup/block_mover.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <deque>
#include <numeric>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/env/side_loop.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kFillTimeout = env::seconds(4), kFillRetry = env::milliseconds(50);
constexpr env::Duration kStripeFillAbandonedAfter = env::seconds(60);
// A disk that is slow writes the rows that wait for it at once.
constexpr size_t kOpenFillRows = 4;
constexpr size_t kMostStripeFills = 32;
// A backup or a refill has this many threads on a member.
constexpr size_t kMostMovers = 4;

using FillAnswer = env::Future<Result<Caller::Reply>>;

FillAnswer SendFill(Caller& caller, const Place& file, FrameType type, const FillCall& call) {
  FillAnswer answer;
  caller.Call(file.address, {file.disk, /*bulk=*/true}, type, EncodeFields(call), answer.Setter(),
              call.stored);
  return answer;
}

FillCall FillCallFor(const FillTarget& target, const Place& file, FillCall::Step step,
                     uint32_t number) {
  return {file.disk, {target.extent, file.generation}, target.filling, step, number};
}

Result<std::vector<BlockRange>> FilledBlocks(const Result<Caller::Reply>& reply) {
  if (!reply.ok()) return reply.status();
  std::vector<BlockRange> blocks;
  if (DecodeFields(reply->fields, &blocks)) return blocks;
  return Status(StatusCode::kInternal, "a data node's answer is malformed");
}

env::Routine<Result<std::vector<BlockRange>>> SendFillWithRetries(Caller& caller,
                                                                  env::Executor& executor,
                                                                  const Place& file, FrameType type,
                                                                  const FillCall& call) {
  for (const env::Time deadline = executor.Now() + kFillTimeout;;) {
    const FillAnswer answer = SendFill(caller, file, type, call);
    const Result<Caller::Reply> reply = co_await answer;
    if (reply.status().code() != StatusCode::kUnavailable || executor.Now() >= deadline)
      co_return FilledBlocks(reply);
    co_await env::Sleep(executor, kFillRetry);
  }
}

// Takes the data of `blocks` from the front of `data`.
void StoreBlocks(ExtentId extent, BlockRange blocks, std::string_view* data, char* to) {
  const std::span<char> memory(to, BytesOf(blocks.end - blocks.begin));
  const size_t bytes = size_t{blocks.end - blocks.begin} * kBlockDataBytes;
  FillBlocks(memory, 0, data->substr(0, bytes));
  StampBlocks(extent, blocks.begin, memory);
  data->remove_prefix(bytes);
}

// `all` has the blocks from the first of `ranges` to the last.
SharedBytes WithoutGaps(SharedBytes all, const std::vector<BlockRange>& ranges) {
  if (ranges.size() == 1) return all;
  BlockBuffer dense = AllocateBlocks(CountBlocks(ranges));
  char* to = dense.memory.data();
  for (const BlockRange range : ranges) {
    to = std::copy_n(all.data() + BytesOf(range.begin - ranges[0].begin),
                     BytesOf(range.end - range.begin), to);
  }
  return std::move(dense.bytes);
}

// Removes up to `count` blocks from the front of `ranges`.
std::vector<BlockRange> TakeFirstBlocks(uint32_t count, std::vector<BlockRange>* ranges) {
  std::vector<BlockRange> first;
  for (const BlockRange range : *ranges) {
    const uint32_t taken = std::min(count, range.end - range.begin);
    AppendRange({range.begin, range.begin + taken}, &first);
    count -= taken;
  }
  *ranges = BlocksWithout(*ranges, first);
  return first;
}

}  // namespace

std::vector<BlockRange> RangesIn(const BlockRuns& runs) {
  std::vector<BlockRange> ranges;
  for (const auto& [first, run] : runs) AppendRange({first, first + BlocksIn(run.size())}, &ranges);
  return ranges;
}

env::Routine<Status> OrderFill(Caller& caller, env::Executor& executor, const FillTarget& target,
                               FillCall::Step step) {
  const FrameType type =
      step == FillCall::Step::kAppend ? FrameType::kFillBlocks : FrameType::kFill;
  std::deque<FillCall> calls;
  std::deque<env::Routine<Result<std::vector<BlockRange>>>> orders;
  for (const Place& file : target.files) {
    const FillCall& call = calls.emplace_back(FillCallFor(target, file, step, 0));
    orders.emplace_back(SendFillWithRetries(caller, executor, file, type, call)).Start();
  }
  Status outcome;
  for (const auto& order : orders) {
    const Result<std::vector<BlockRange>> answer = co_await order;
    if (outcome.ok()) outcome = answer.status();
  }
  co_return outcome;
}

// Gathers a *row*, which has one unit for each fragment of data, and sends it with its parity.
class BlockMover::StripeFill {
 public:
  StripeFill(Caller& caller, FillTarget target) : caller_(caller), target_(std::move(target)) {}

  env::Routine<Status> Add(FillPortion& portion) {
    if (!given_.empty() && !portion.blocks.empty() && portion.blocks[0].begin < given_.back().end)
      co_return Invalid("the blocks of a refill must rise");
    const uint32_t row_blocks = scheme_.data * kUnitBlocks;
    std::string_view data = portion.data;
    for (BlockRange rest : portion.blocks) {
      while (rest.begin < rest.end) {
        const uint32_t first = rest.begin / row_blocks * row_blocks;
        Status sent = first != first_ ? SendRow() : OkStatus();
        if (sent.ok()) sent = co_await AwaitRows(kOpenFillRows);
        if (!sent.ok()) co_return sent;
        if (in_row_.empty()) row_ = AllocateBlocks(row_blocks);
        first_ = first;
        const BlockRange blocks{rest.begin, std::min(rest.end, first + row_blocks)};
        StoreBlocks(target_.extent, blocks, &data, &row_.memory[BytesOf(blocks.begin - first)]);
        AppendRange(blocks, &in_row_);
        AppendRange(blocks, &given_);
        rest.begin = blocks.end;
      }
    }
    if (!portion.last) co_return OkStatus();
    if (Status s = SendRow(); !s.ok()) co_return s;
    for (const Place& file : target_.files) {
      const FillCall last = FillCallFor(target_, file, FillCall::Step::kAppendLast, appends_ + 1);
      open_.push_back(SendFill(caller_, file, FrameType::kFillBlocks, last));
    }
    portion.given = given_;
    co_return co_await AwaitRows(0);
  }

  const FillTarget& target() const { return target_; }

  uint32_t calls = 0;
  env::Time heard;

 private:
  // It ends when at most `open_rows` are unanswered.
  env::Routine<Status> AwaitRows(size_t open_rows) {
    Status status;
    while (status.ok() && open_.size() > open_rows * scheme_.width()) {
      const FillAnswer answer = std::move(open_.front());
      open_.pop_front();
      const Result<Caller::Reply> reply = co_await answer;
      status = reply.status();
    }
    co_return status;
  }

  Status SendRow() {
    if (in_row_.empty()) return OkStatus();
    const std::vector<BlockRange> columns = ColumnsOf(scheme_, in_row_);
    const uint32_t begin = columns.front().begin, count = columns.back().end - begin;
    std::map<uint32_t, SharedBytes> data;
    auto next = in_row_.begin();
    for (uint32_t index = 0; index < scheme_.data; ++index) {
      const uint32_t first = scheme_.BlockAt(index, begin);
      for (uint32_t block = first; block < first + count; ++block) {
        while (next != in_row_.end() && next->end <= block) ++next;
        if (next != in_row_.end() && next->begin <= block) continue;
        MakeFillers(target_.extent, block,
                    row_.memory.subspan(BytesOf(block - first_), kBlockBytes));
      }
      data[index] = row_.bytes.Slice(BytesOf(first - first_), BytesOf(count));
    }
    const Result<std::vector<SharedBytes>> parity =
        ComputeParity(target_.extent, {scheme_, scheme_.data}, begin, data);
    if (!parity.ok()) return parity.status();
    ++appends_;
    for (uint32_t index = 0; index < scheme_.width(); ++index) {
      SharedBytes blocks = index < scheme_.data ? data.at(index) : (*parity)[index - scheme_.data];
      const Place& file = target_.files[index];
      FillCall call = FillCallFor(target_, file, FillCall::Step::kAppend, appends_);
      call.blocks = columns;
      call.stored = WithoutGaps(std::move(blocks), columns);
      open_.push_back(SendFill(caller_, file, FrameType::kFillBlocks, call));
    }
    in_row_.clear();
    return OkStatus();
  }

  Caller& caller_;
  const FillTarget target_;
  const Scheme scheme_ = target_.scheme();
  uint32_t appends_ = 0;  // the number of the last; OrderFill has made the first
  uint32_t first_ = 0;    // block of `row_`
  BlockBuffer row_;
  std::vector<BlockRange> in_row_, given_;
  std::deque<FillAnswer> open_;
};

BlockMover::BlockMover(Port& port)
    : port_(port), fetcher_(port, nullptr), caller_(port), abandoned_(port.executor) {}

BlockMover::~BlockMover() = default;

env::Routine<Status> BlockMover::Fetch(const Chain& sources, const std::vector<BlockRange>& wanted,
                                       bool narrows, BlockRuns* runs) {
  struct Asked {
    BlockRange blocks;
    env::Future<Result<SharedBytes>> bytes;
    std::shared_ptr<Fetcher::Fetch> fetch;
  };
  if (sources.places.empty()) co_return OkStatus();
  const auto chain = std::make_shared<const Chain>(sources);
  // A fetch across units would join them by copying.
  const uint32_t step = HasFragments(sources) ? kUnitBlocks : kMaxFrameBlocks;
  std::deque<Asked> asked;
  const auto ask = [&](BlockRange blocks) {
    Asked& one = asked.emplace_back();
    one.blocks = blocks;
    one.fetch = fetcher_.Start(chain, blocks, one.bytes.Setter());
  };
  for (BlockRange rest : wanted) {
    while (rest.begin < rest.end) {
      const uint32_t end = std::min(rest.end, (rest.begin / step + 1) * step);
      ask({std::exchange(rest.begin, end), end});
    }
  }
  Status silence;
  for (; !asked.empty(); asked.pop_front()) {
    const Asked& first = asked.front();
    Result<SharedBytes> bytes = co_await first.bytes;
    const uint32_t middle = std::midpoint(first.blocks.begin, first.blocks.end);
    if (bytes.ok()) {
      runs->emplace(first.blocks.begin, *std::move(bytes));
    } else if (bytes.status().code() != StatusCode::kDataLoss) {
      silence = bytes.status();
    } else if (narrows && middle > first.blocks.begin) {
      ask({first.blocks.begin, middle});
      ask({middle, first.blocks.end});
    }
  }
  co_return silence;
}

env::Routine<Status> BlockMover::Append(FillPortion& portion) {
  return portion.target.scheme().coded() ? AppendToStripe(portion) : AppendToCopy(portion);
}

env::Routine<Result<SharedBytes>> BlockMover::BlocksFor(const FillPortion& portion) {
  if (portion.blocks.empty()) co_return SharedBytes();
  BlockBuffer all = AllocateBlocks(CountBlocks(portion.blocks));
  char* to = all.memory.data();
  if (portion.kept_at.empty()) {
    std::string_view data = portion.data;
    for (const BlockRange range : portion.blocks) {
      StoreBlocks(portion.target.extent, range, &data, to);
      to += BytesOf(range.end - range.begin);
    }
    co_return std::move(all.bytes);
  }
  const Chain sources{portion.target.extent, portion.kept_at};
  BlockRuns runs;
  (void)co_await Fetch(sources, portion.blocks, /*narrows=*/false, &runs);
  if (RangesIn(runs) != portion.blocks)
    co_return Status(StatusCode::kAborted, "the extent's copies have changed");
  for (const auto& run : runs) to = absl::c_copy(run.second.view(), to);
  co_return std::move(all.bytes);
}

// It keeps nothing between portions. Each begins with the empty append 0, and has two more.
env::Routine<Status> BlockMover::AppendToCopy(FillPortion& portion) {
  const Result<SharedBytes> stored = co_await BlocksFor(portion);
  if (!stored.ok()) co_return stored.status();
  const FillTarget& target = portion.target;
  const Place& file = target.files[0];
  const auto step = portion.last ? FillCall::Step::kAppendLast : FillCall::Step::kAppend;
  const Status taken = co_await OrderFill(caller_, port_.executor, target, FillCall::Step::kAppend);
  if (!taken.ok()) co_return taken;
  FillCall head = FillCallFor(target, file, FillCall::Step::kAppend, 2 * portion.number + 1);
  FillCall tail = FillCallFor(target, file, step, head.number + 1);
  tail.blocks = portion.blocks;
  head.blocks = TakeFirstBlocks(kMaxFrameBlocks, &tail.blocks);
  const size_t split = BytesOf(CountBlocks(head.blocks));
  if (split > 0) head.stored = stored->Slice(0, split);
  if (split < stored->size()) tail.stored = stored->Slice(split, stored->size() - split);
  const FillAnswer first = SendFill(caller_, file, FrameType::kFillBlocks, head);
  const FillAnswer second = SendFill(caller_, file, FrameType::kFillBlocks, tail);
  Result<Caller::Reply> reply = co_await first;
  if (reply.ok()) reply = co_await second;
  const Result<std::vector<BlockRange>> given = FilledBlocks(reply);
  if (given.ok()) portion.given = *given;
  co_return given.status();
}

// A portion takes its stripe out of the map, so a repetition meanwhile finds none.
env::Routine<Status> BlockMover::AppendToStripe(FillPortion& portion) {
  const FillTarget& target = portion.target;
  std::unique_ptr<StripeFill> stripe;
  if (auto found = stripes_.extract(target.filling); !found.empty())
    stripe = std::move(found.mapped());
  if (portion.number == 0) stripe = std::make_unique<StripeFill>(caller_, target);
  if (stripe == nullptr || stripe->target().files != target.files ||
      portion.number > stripe->calls || stripes_.size() >= kMostStripeFills)
    co_return Status(StatusCode::kAborted, "the member has given the refill up");
  Status added;
  if (portion.number == stripe->calls) {
    ++stripe->calls;
    added = co_await stripe->Add(portion);
  } else if (portion.last) {
    added = Invalid("a repeated call of a refill must be the same");
  }
  // The failed row may be of an earlier call, so a repetition would not help.
  if (added.code() == StatusCode::kUnavailable || added.code() == StatusCode::kAlreadyExists)
    co_return Status(StatusCode::kAborted, added.message());
  if (!added.ok() || portion.last) co_return added;
  stripe->heard = port_.executor.Now();
  if (stripes_.empty()) abandoned_.After(kStripeFillAbandonedAfter, [this] { DropAbandoned(); });
  stripes_[target.filling] = std::move(stripe);
  co_return OkStatus();
}

void BlockMover::DropAbandoned() {
  std::erase_if(stripes_, [this](const auto& each) {
    return port_.executor.Now() - each.second->heard >= kStripeFillAbandonedAfter;
  });
  if (!stripes_.empty()) abandoned_.After(kStripeFillAbandonedAfter, [this] { DropAbandoned(); });
}

// All but `loop` are the loop's, once it has started.
struct BlockMovers::Runner {
  explicit Runner(std::unique_ptr<env::SideLoop> its_loop) : loop(std::move(its_loop)) {}
  ~Runner() { loop->Stop(); }

  env::Routine<> Perform(Work work, env::Executor& store_loop,
                         absl::AnyInvocable<void(Status)> done) {
    const Status outcome = co_await work(*mover);
    store_loop.Post([outcome, then = std::move(done)]() mutable { then(outcome); });
  }

  const std::unique_ptr<env::SideLoop> loop;
  std::unique_ptr<env::Network> network;  // null without TLS
  bridge::Routes routes;
  std::optional<Port> port;
  std::optional<BlockMover> mover;
  uint64_t last_work = 0;
  env::RoutineSet<uint64_t> running;
};

BlockMovers::BlockMovers(const Port& port, BackupLoops loops)
    : port_(port), loops_(std::move(loops)), runners_(std::min(loops_.count, kMostMovers)) {}

BlockMovers::~BlockMovers() = default;

Result<std::unique_ptr<BlockMovers::Runner>> BlockMovers::NewRunner() const {
  auto runner = std::make_unique<Runner>(loops_.source.NewLoop("backup-bytes"));
  const env::Env env = runner->loop->env();
  if (loops_.wrap) {
    auto network = loops_.wrap(env);
    if (!network.ok()) return network.status();
    runner->network = *std::move(network);
  }
  Port& port = runner->port.emplace(Port{
      env.executor, runner->network ? *runner->network : env.network, port_.options, port_.key});
  port.bridges->Follow([routes = &runner->routes] { return *routes; });
  runner->mover.emplace(port);
  runner->loop->Start();
  return runner;
}

env::Future<Status> BlockMovers::Run(uint64_t key, Work work) {
  env::Future<Status> ended;
  std::unique_ptr<Runner>& runner = runners_[key % runners_.size()];
  if (runner == nullptr) {
    Result<std::unique_ptr<Runner>> made = NewRunner();
    if (!made.ok()) {
      ended.Setter()(made.status());
      return ended;
    }
    runner = *std::move(made);
  }
  runner->loop->env().executor.Post(
      [own = runner.get(), job = std::move(work), roster = port_.roster, routes = loops_.routes(),
       store_loop = &port_.executor, done = ended.Setter()]() mutable {
        own->port->roster = std::move(roster);
        own->routes = std::move(routes);
        own->running.Start(++own->last_work,
                           own->Perform(std::move(job), *store_loop, std::move(done)));
      });
  return ended;
}

}  // namespace cairn::objects

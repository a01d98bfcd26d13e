#include "src/objects/chain/input_reads.h"

#include <algorithm>
#include <utility>

#include "src/env/timer.h"
#include "src/objects/chain/access.h"
#include "src/objects/chain/roster.h"
#include "src/objects/chain/served_disk.h"
#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kInputTimeout = env::milliseconds(500);  // before the next is asked too
constexpr env::Duration kInputShunFor = env::seconds(5);
constexpr size_t kMaxWantedRanges = 1024;

bool IsWellFormed(const InputRead& read) {
  const auto is_inside = [&](DataRange range) {
    return range.begin >= read.blocks.begin * kBlockDataBytes && range.begin < range.end &&
           range.end <= read.blocks.end * kBlockDataBytes;
  };
  return read.blocks.end <= kExtentBlocks &&
         read.blocks.end - read.blocks.begin <= kMaxFrameBlocks && !read.wanted.empty() &&
         read.wanted.size() <= kMaxWantedRanges && std::ranges::all_of(read.wanted, is_inside);
}

bool IsInput(const Permit& permit, DataRange range) {
  const auto found = std::ranges::upper_bound(permit.input, range.begin, {}, &DataRange::end);
  return found != permit.input.end() && found->begin <= range.begin && range.end <= found->end;
}

SharedBytes BlankUnwanted(const InputRead& read, const SharedBytes& blocks) {
  const uint32_t base = read.blocks.begin * kBlockDataBytes;
  if (read.wanted[0].begin == base && read.wanted[0].end == read.blocks.end * kBlockDataBytes)
    return blocks;
  BlockBuffer copy = AllocateBlocks(BlocksIn(blocks.size()));
  std::ranges::fill(copy.memory, '\0');
  for (const DataRange range : read.wanted) {
    std::vector<SharedBytes> pieces;
    size_t at = range.begin - base;
    SliceBlocks(blocks, at, range.end - range.begin, &pieces);
    for (const SharedBytes& piece : pieces)
      FillBlocks(copy.memory, std::exchange(at, at + piece.size()), piece.view());
  }
  StampBlocks(read.extent, read.blocks.begin, copy.memory);
  return std::move(copy.bytes);
}

}  // namespace

class InputClient::Fetch : public std::enable_shared_from_this<Fetch> {
 public:
  Fetch(InputClient& client, std::vector<Place> places, InputRead read, Fetcher::OnBlocks done)
      : client_(client),
        places_(std::move(places)),
        read_(std::move(read)),
        done_(std::move(done)),
        timer_(client.port_.executor) {}

  void AskNext() {
    if (asked_ > 0)
      client_.shunned_[places_[asked_ - 1].disk] = client_.port_.executor.Now() + kInputShunFor;
    if (asked_ == places_.size()) {
      const env::Duration rest = open_ > 0 ? client_.port_.options.give_up_after : env::Duration(0);
      return timer_.After(rest, [this] { Finish(failure_); });
    }
    const Place& place = places_[asked_++];
    ++open_;
    client_.caller_.Call(place.address, {place.disk, true}, FrameType::kReadInput,
                         EncodeFields(read_),
                         [weak = weak_from_this()](const Result<Caller::Reply>& reply) {
                           if (const auto self = weak.lock()) self->OnReply(reply);
                         });
    timer_.After(kInputTimeout, [this] { AskNext(); });
  }

 private:
  void OnReply(const Result<Caller::Reply>& reply) {
    if (done_ == nullptr) return;
    --open_;
    if (reply.ok() && reply->blocks.size() == BytesOf(read_.blocks.end - read_.blocks.begin) &&
        VerifyBlocks(read_.extent, read_.blocks.begin, reply->blocks.view())) {
      return Finish(reply->blocks);
    }
    // That node has asked all copies.
    if (reply.status().code() == StatusCode::kDataLoss) return Finish(reply.status());
    if (!reply.ok()) failure_ = {StatusCode::kUnavailable, reply.status().message()};
    AskNext();
  }

  // It may destroy this object.
  void Finish(Result<SharedBytes> result) {
    timer_.Cancel();
    std::exchange(done_, nullptr)(std::move(result));
  }

  InputClient& client_;
  const std::vector<Place> places_;
  const InputRead read_;
  Fetcher::OnBlocks done_;
  env::Timer timer_;
  size_t asked_ = 0, open_ = 0;
  Status failure_{places_.empty() ? StatusCode::kDataLoss : StatusCode::kUnavailable,
                  "no copy of an extent answers"};
};

bool InputClient::is_needed() const {
  Peer self;
  return Identify(port_, port_.key.token, &self) && self.kind == PeerKind::kWorker;
}

std::shared_ptr<void> InputClient::Start(const Chain& chain, InputRead read,
                                         Fetcher::OnBlocks done) {
  std::erase_if(shunned_, [this](const auto& disk) { return disk.second <= port_.executor.Now(); });
  std::vector<Place> places = chain.places;
  const auto first =
      static_cast<ptrdiff_t>(chain.extent.random % std::max<size_t>(places.size(), 1));
  std::rotate(places.begin(), places.begin() + first, places.end());
  std::stable_partition(places.begin(), places.end(),
                        [this](const Place& place) { return !shunned_.contains(place.disk); });
  auto fetch = std::make_shared<Fetch>(*this, std::move(places), std::move(read), std::move(done));
  fetch->AskNext();
  return fetch;
}

InputServer::InputServer(Port& port, ServedDisks& disks)
    : port_(port),
      memory_(port, port.options.memory_bytes / 8),
      fetcher_(port, &disks, &memory_, [&port, &disks](CopyId copy, DiskId disk, BlockRange) {
        if (disks.Find(disk) != nullptr) port.authority->ReportDamage(copy, disk);
      }) {}

env::Routine<CallAnswer> InputServer::Serve(const Peer& peer, const InputRead& read) {
  CallAnswer answer{Status(StatusCode::kInvalidArgument, "the read is malformed")};
  if (!IsWellFormed(read)) co_return answer;
  answer = co_await Try(peer, read, false);
  if (answer.status.ok() || answer.status.code() == StatusCode::kUnavailable) co_return answer;
  // Since the last permit, the worker may have got a task, or the copies may have moved.
  co_return co_await Try(peer, read, true);
}

env::Routine<CallAnswer> InputServer::Try(const Peer& peer, const InputRead& read, bool fresh) {
  const PermitRequest request{peer.token, PermitRequest::kInput, read.extent};
  const Authority::Granted permit = co_await port_.authority->Obtain(request, fresh);
  CallAnswer answer{permit.status()};
  if (!permit.ok()) co_return answer;
  for (const DataRange range : read.wanted) {
    if (IsInput(**permit, range)) continue;
    answer.status = fresh ? Deny(peer, {Deed::kFrame, FrameType::kReadInput})
                          : Status(StatusCode::kAborted, "the permit may be old");
    co_return answer;
  }
  Budget::Ticket ticket;
  const env::Future<Budget::Loan> lent;
  memory_.Await(BytesOf(read.blocks.end - read.blocks.begin), &ticket, lent.Setter());
  Budget::Loan loan = co_await lent;
  const env::Future<Result<SharedBytes>> fetched;
  const auto fetch =
      fetcher_.Start(std::make_shared<const Chain>(Chain{read.extent, (*permit)->places}),
                     read.blocks, fetched.Setter());
  const Result<SharedBytes> blocks = co_await fetched;
  answer.status = blocks.status();
  if (!blocks.ok()) co_return answer;
  answer.blocks = BlankUnwanted(read, *blocks);
  answer.loan = std::move(loan);
  co_return answer;
}

}  // namespace cairn::objects

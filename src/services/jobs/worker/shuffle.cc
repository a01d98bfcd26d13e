#include "src/services/jobs/worker/shuffle.h"

#include <algorithm>
#include <utility>

namespace cairn::jobs {
namespace {

// Each holds at most kFetchBytes.
constexpr size_t kFetchesAtOnce = 8;
constexpr int kComplaintsInBeat = 64;

}  // namespace

Shuffle::Shuffle(const AttemptTools& tools, WorkerJob& job, const jobspb::Attempt& attempt,
                 std::string path, env::Task on_complaint)
    : tools_(tools),
      job_(job),
      reducer_(attempt.task().index()),
      round_(attempt.round()),
      path_(std::move(path)),
      on_complaint_(std::move(on_complaint)),
      inputs_(job.briefing().maps()),
      missing_(inputs_.size()),
      rest_(tools.context.executor) {}

env::Future<Status> Shuffle::Gather() {
  env::Future<Status> gathered;
  gathered_ = gathered.Setter();
  Poll();
  return gathered;
}

void Shuffle::Poll() {
  const MapPlaces& places = job_.places();
  if (std::exchange(epoch_, places.epoch) != places.epoch) seen_changes_ = 0;
  while (seen_changes_ < places.changes.size()) Consider(places.changes[seen_changes_++]);
  Proceed();
}

// The first damage may have happened on the way, or on this disk.
void Shuffle::Discard(uint32_t map, const Status& why) {
  Input& input = inputs_.at(map);
  if (!input.own_path.empty() || std::exchange(input.damaged, input.attempt) == input.attempt) {
    Complain(map, {input.attempt, why.message(), true});
  }
  input = {.attempt = input.attempt, .damaged = input.damaged, .own_path = {}, .range = {}};
  ++missing_;
  Consider(map);
}

double Shuffle::fraction() const {
  return 1 - static_cast<double>(missing_) / static_cast<double>(inputs_.size() + 1);
}

std::vector<ReduceInput> Shuffle::inputs() const {
  std::vector<ReduceInput> all;
  all.reserve(inputs_.size());
  for (const Input& input : inputs_) {
    all.push_back({input.own_path.empty() ? path_ : input.own_path, input.range});
  }
  return all;
}

void Shuffle::AddComplaints(jobspb::Beat::Running* to) const {
  for (const auto& [map, complaint] : complaints_) {
    if (to->complaints_size() == kComplaintsInBeat) return;
    jobspb::Beat::Running::Complaint& added = *to->add_complaints();
    added.set_map(map);
    added.set_attempt(complaint.attempt);
    added.set_message(complaint.message);
  }
}

// Within a round, all files of a map have the same checksum. So their ranges may be mixed.
const MapPlaces::Place* Shuffle::PlaceOf(uint32_t map) const {
  const MapPlaces& places = job_.places();
  const auto found = places.of_map.find(map);
  return places.round == round_ && found != places.of_map.end() ? &found->second : nullptr;
}

void Shuffle::Consider(uint32_t map) {
  const MapPlaces::Place* place = PlaceOf(map);
  if (place == nullptr || inputs_[map].complete) return;
  const bool ready = place->state() == MapPlaces::Place::READY;
  if (!ready || place->attempt() != inputs_[map].attempt) {
    fetching_.erase(map);
    complaints_.erase(map);
  }
  if (ready) wanted_.insert(map);
  if (place->state() != MapPlaces::Place::GIVEN_UP) return;
  inputs_[map].range = {};
  Complete(map);
}

void Shuffle::Proceed() {
  while (!wanted_.empty() && fetching_.size() < kFetchesAtOnce) {
    const uint32_t map = wanted_.extract(wanted_.begin()).value();
    const MapPlaces::Place* place = PlaceOf(map);
    if (place == nullptr || place->state() != MapPlaces::Place::READY) continue;
    if (inputs_[map].complete || fetching_.contains(map)) continue;
    const auto complaint = complaints_.find(map);
    if (complaint == complaints_.end() || !complaint->second.final) Begin(*place);
  }
  if (missing_ == 0 && gathered_) std::exchange(gathered_, nullptr)(OkStatus());
}

void Shuffle::Begin(const MapPlaces::Place& place) {
  const uint32_t map = place.map();
  inputs_[map].attempt = place.attempt();
  const KeptMapFile* kept = job_.FindMapFile(place.attempt());
  const bool own = kept != nullptr && kept->checksum == place.checksum();
  const auto source = unreachable_.find(place.address());
  if (!own && source != unreachable_.end() && source->second.resting) {
    return Postpone(place, source->second);
  }
  fetching_.emplace(map, own ? UseOwn(map, *kept) : Fetch(place)).first->second.Start([this, map] {
    const Status status = fetching_.extract(map).mapped().result();
    status.ok() ? Proceed() : std::exchange(gathered_, nullptr)(status);
  });
}

env::Routine<Status> Shuffle::UseOwn(uint32_t map, const KeptMapFile& kept) {
  const std::string path = kept.path;  // `kept` may go during the wait
  const auto read = [&files = tools_.files, kept, reducer = reducer_]() -> Result<MapRange> {
    const Result<std::unique_ptr<env::File>> file = files.Open(kept.path, env::OpenMode::kRead);
    return file.ok() ? kept.ReadRange(**file, reducer) : file.status();
  };
  const Result<MapRange> range = co_await tools_.Run(read);
  Input& input = inputs_[map];
  if (range.ok()) {
    input.own_path = path;
    input.range = *range;
    Complete(map);
  } else {
    Complain(map, {input.attempt, range.status().message(), true});
  }
  co_return OkStatus();
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the job's places may change during a wait
env::Routine<Status> Shuffle::Fetch(MapPlaces::Place place) {
  Input& input = inputs_[place.map()];
  do {
    const env::Time began = tools_.context.executor.Now();
    const env::Future<Result<objects::Caller::Reply>> called;
    tools_.context.caller.Call({place.address()}, {}, kFetchFrame,
                               objects::EncodeFields(job_.briefing().job(), place.attempt(),
                                                     place.checksum(), reducer_, input.copied),
                               called.Setter());
    const Result<objects::Caller::Reply> reply = co_await called;
    if (!reply.ok()) {
      OnFailure(place, began, reply.status());
      co_return OkStatus();
    }
    unreachable_.erase(place.address());
    complaints_.erase(place.map());
    MapRange range{input.range.offset};
    const bool valid = objects::DecodeFields(reply->fields, &range.bytes, &range.checksum);
    if (!valid || (input.copied > 0 && range != input.range) ||
        (reply->blocks.empty() && range.bytes > 0)) {
      input.copied = 0;
      Complain(place.map(), {place.attempt(), "its worker's answer does not fit", true});
      co_return OkStatus();
    }
    if (range != input.range) {
      range.offset = std::exchange(copy_bytes_, copy_bytes_ + range.bytes);
      input.range = range;
    }
    const size_t size = std::min<uint64_t>(reply->blocks.size(), range.bytes - input.copied);
    if (size == 0) break;
    auto write = [&files = tools_.files, path = path_, offset = range.offset + input.copied,
                  piece = reply->blocks.Slice(0, size)] {
      return WritePieces(files, path, offset, {&piece, 1});
    };
    const Status written = co_await tools_.Run(std::move(write));
    if (!written.ok()) co_return written;
    input.copied += size;
  } while (input.copied < input.range.bytes);
  Complete(place.map());
  co_return OkStatus();
}

void Shuffle::OnFailure(const MapPlaces::Place& place, env::Time began, const Status& why) {
  if (why.code() == StatusCode::kNotFound || why.code() == StatusCode::kDataLoss) {
    Complain(place.map(), {place.attempt(), why.message(), true});
  } else {
    Unreachable& source =
        unreachable_.try_emplace(place.address(), Unreachable{began, {}}).first->second;
    source.message = "cannot fetch it from " + place.address() + ": " + why.message();
    source.resting = true;
    Postpone(place, source);
  }
}

// A dead worker may have thousands of files, so all of them wait when one has failed.
void Shuffle::Postpone(const MapPlaces::Place& place, const Unreachable& source) {
  const WorkerContext& context = tools_.context;
  if (context.executor.Now() - source.since >= context.options.timeout) {
    Complain(place.map(), {place.attempt(), source.message});
  }
  if (postponed_.empty()) {
    rest_.After(context.options.retry, [this] {
      for (auto& [address, rested] : unreachable_) rested.resting = false;
      wanted_.merge(std::exchange(postponed_, {}));
      Proceed();
    });
  }
  postponed_.insert(place.map());
}

void Shuffle::Complain(uint32_t map, Complaint complaint) {
  if (complaints_.insert_or_assign(map, std::move(complaint)).second) on_complaint_();
}

void Shuffle::Complete(uint32_t map) {
  complaints_.erase(map);
  inputs_[map].complete = true;
  --missing_;
}

}  // namespace cairn::jobs

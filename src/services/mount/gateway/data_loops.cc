#include "src/services/mount/gateway/data_loops.h"

#include <utility>

#include "src/services/mount/wire/side_channel.h"

namespace cairn::mount {
namespace {

// For the side loop. It passes the result to `done` on the owner's loop.
template <class T>
objects::Done<T> Returning(env::SideObjects::Owner owner, objects::Done<T>* done) {
  return [owner = std::move(owner), done](Result<T> result) {
    owner.Post([done, given = std::move(result)]() mutable {
      std::exchange(*done, nullptr)(std::move(given));
    });
  };
}

// Runs `make(done)` on a side loop. The caller's `done` never leaves the caller's loop.
template <class T, class Make>
DataLoops::Transfer RunAside(env::SideObjects& loop, objects::Done<T> done, Make make) {
  struct Waiting {
    objects::Done<T> done;
    std::shared_ptr<const env::SideObjects::Handle> handle;
  };
  auto waiting = std::make_shared<Waiting>();
  waiting->done = std::move(done);
  waiting->handle = loop.Add(
      [home = &waiting->done, run = std::move(make)](env::SideObjects::Owner owner) mutable {
        return run(Returning(std::move(owner), home));
      });
  return waiting;
}

}  // namespace

DataLoops::DataLoops(const std::vector<Loop>& loops, size_t side_bytes, OnAccepted on_accepted)
    : side_bytes_(side_bytes), on_accepted_(std::move(on_accepted)) {
  for (const Loop& loop : loops) sides_.emplace_back(loop, loops.front().writer.env.executor);
}

// The first loop binds the address, and the others join it.
Result<env::Address> DataLoops::Listen(const env::Address& address) {
  env::Address bound = address;
  for (Side& side : sides_) {
    auto listener = side.loop.network.Listen(
        bound, [this, &side](std::unique_ptr<env::Stream> s) { Accept(side, std::move(s)); });
    if (!listener.ok()) return listener.status();
    bound = side.listeners.emplace_back(*std::move(listener))->BoundTo();
  }
  return bound;
}

void DataLoops::StopListening() {
  listening_ = false;
  sides_.front().listeners.clear();
  for (Side& side : sides_) side.objects.side().Post([&side] { side.listeners.clear(); });
}

// On the loop of `side`. The stream stays there, and only its number travels.
void DataLoops::Accept(Side& side, std::unique_ptr<env::Stream> stream) {
  env::Executor& executor = side.objects.side();
  Accepted accepted{stream->PeerName(), stream->PeerCommonName(), nullptr};
  const uint64_t number = ++side.last_stream;
  side.unopened[number] = std::move(stream);
  const auto open = [&side, &executor, number](wire::FrameStream::Handler& handler) {
    return std::make_unique<wire::Channel>(
        executor, std::move(side.unopened.extract(number).mapped()), handler);
  };
  if (&side == &sides_.front()) {
    accepted.open = open;
    return on_accepted_(accepted);
  }
  accepted.open = [&side, open](wire::FrameStream::Handler& handler) {
    return std::make_unique<wire::SideChannel>(side.objects, open, handler);
  };
  side.objects.home().Post([this, &side, number, passed = std::move(accepted)] {
    if (listening_) return on_accepted_(passed);
    side.objects.side().Post([&side, number] { side.unopened.erase(number); });
  });
}

DataLoops::Side& DataLoops::Choose(size_t bytes) {
  if (bytes < side_bytes_ || sides_.size() == 1) return sides_.front();
  chosen_ = chosen_ % (sides_.size() - 1) + 1;
  return sides_[chosen_];
}

DataLoops::Transfer DataLoops::Write(std::vector<SharedBytes> pieces, Tenant tenant,
                                     SegmentWrite::Done done) {
  Side& side = Choose(wire::SizeOf(pieces));
  if (&side == &sides_.front())
    return std::make_shared<SegmentWrite>(first(), pieces, tenant, std::move(done));
  return RunAside(side.objects, std::move(done),
                  [&side, bytes = std::move(pieces), tenant](SegmentWrite::Done then) {
                    return std::make_unique<SegmentWrite>(side.loop.writer, bytes, tenant,
                                                          std::move(then));
                  });
}

DataLoops::Transfer DataLoops::Read(std::vector<Source> sources, SourceRead::Done done) {
  size_t bytes = 0;
  for (const Source& source : sources) {
    if (const auto* slice = std::get_if<objects::Slice>(&source)) bytes += slice->length;
  }
  Side& side = Choose(bytes);
  if (&side == &sides_.front())
    return std::make_shared<SourceRead>(first(), std::move(sources), std::move(done));
  return RunAside(side.objects, std::move(done),
                  [&side, from = std::move(sources)](SourceRead::Done then) mutable {
                    return std::make_unique<SourceRead>(side.loop.writer, std::move(from),
                                                        std::move(then));
                  });
}

}  // namespace cairn::mount

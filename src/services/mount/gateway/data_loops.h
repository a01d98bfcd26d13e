// DataLoops: lets the mount port use all data loops. The port's state stays on the first one, and
// the others do for it what touches bytes: they run connections, reads and writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/env/side_objects.h"
#include "src/services/mount/gateway/transfers.h"
#include "src/services/mount/wire/channel.h"

namespace cairn::mount {

// Use it on the first loop. Make it before the loops start, and destroy it after they have stopped.
class DataLoops {
 public:
  struct Loop {
    objects::Writer writer;
    env::Network& network;  // with the mount port's TLS
  };
  struct Accepted {
    std::string address;
    std::string common_name;  // in the peer's certificate
    // Call it exactly once.
    std::function<std::unique_ptr<wire::FrameStream>(wire::FrameStream::Handler&)> open;
  };
  using OnAccepted = std::function<void(const Accepted&)>;
  // Destroying it cancels the transfer.
  using Transfer = std::shared_ptr<const void>;

  // A transfer of less than `side_bytes` is not worth two messages, and stays on the first loop.
  DataLoops(const std::vector<Loop>& loops, size_t side_bytes, OnAccepted on_accepted);

  const objects::Writer& first() const { return sides_.front().loop.writer; }
  // Before the loops start.
  Result<env::Address> Listen(const env::Address& address);
  void StopListening();

  // As SegmentWrite and SourceRead.
  Transfer Write(std::vector<SharedBytes> pieces, Tenant tenant, SegmentWrite::Done done);
  Transfer Read(std::vector<Source> sources, SourceRead::Done done);

 private:
  struct Side {
    Side(const Loop& given, env::Executor& first)
        : loop(given), objects(first, given.writer.env.executor) {}

    const Loop loop;
    env::SideObjects objects;
    // These three belong to `loop`.
    std::vector<std::unique_ptr<env::Listener>> listeners;
    std::map<uint64_t, std::unique_ptr<env::Stream>> unopened;
    uint64_t last_stream = 0;
  };

  void Accept(Side& side, std::unique_ptr<env::Stream> stream);
  Side& Choose(size_t bytes);

  std::deque<Side> sides_;
  const size_t side_bytes_;
  const OnAccepted on_accepted_;
  size_t chosen_ = 0;
  bool listening_ = true;
};

}  // namespace cairn::mount

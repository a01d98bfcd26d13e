// Links: the links of one protocol between this member and the others. It begins one when it is
// needed, and ends it when it is idle. Without links it sends nothing and has no timer.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/types.h"
#include "src/env/timer.h"
#include "src/net/relay/link.h"
#include "src/net/transport/transport.h"

namespace cairn::relay {

class Links {
 public:
  class Maker {
   public:
    virtual std::unique_ptr<Link> MakeOutgoing(NodeId to, uint64_t id, Link::SendFrame send) = 0;
    virtual std::unique_ptr<Link> MakeIncoming(NodeId from, uint64_t id, Link::SendFrame send) = 0;

   protected:
    ~Maker() = default;
  };

  // Outgoing ends send frames of `kind`, and incoming ones of the next kind. The references must
  // outlive this object.
  Links(env::Executor& executor, transport::Sender& sender, uint8_t kind, Maker& maker)
      : executor_(executor), sender_(sender), kind_(kind), maker_(maker) {}

  // The top 24 bits of a link's id, if the highest is set. The others are random.
  using Label = uint32_t;
  static Label LabelOf(uint64_t id) { return id >> 63 != 0 ? static_cast<Label>(id >> 40) : 0; }

  // The outgoing end, which is not broken. A broken one is never destroyed inside this call. Each
  // label has its own.
  Link& To(NodeId member, Label label = 0);
  void OnFrame(NodeId from, uint8_t kind, std::string_view payload);
  // Whether other members wait for answers from this one.
  bool busy() const;

 private:
  struct Outgoing {
    uint64_t id = 0;
    std::unique_ptr<Link> link;
  };

  Link::SendFrame SenderTo(NodeId member, uint8_t kind);
  void TickLater();
  void Tick();

  env::Executor& executor_;
  transport::Sender& sender_;
  const uint8_t kind_;
  Maker& maker_;
  std::map<std::pair<NodeId, Label>, Outgoing> outgoing_;
  std::vector<std::unique_ptr<Link>> replaced_;
  std::map<std::pair<NodeId, uint64_t>, std::unique_ptr<Link>> incoming_;
  env::Timer timer_{executor_};
};

}  // namespace cairn::relay

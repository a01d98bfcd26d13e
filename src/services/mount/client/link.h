// Link: the mount's session and lease, over the connections to one gateway after another.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/retry.h"
#include "src/base/rotation.h"
#include "src/services/mount/client/context.h"
#include "src/services/mount/wire/channel.h"

namespace cairn::mount {

class GatewaySession {
 public:
  class Events {
   public:
    // Frames that were sent before are lost, except requests from Ask. False: `applied` is wrong.
    virtual bool OnLinked(uint64_t applied) = 0;
    // The lease is valid.
    virtual void OnRenewed() = 0;
    // False: it breaks the protocol.
    virtual bool OnConfirmed(uint64_t number) = 0;
    virtual void OnGranted(wire::Granted&& granted) = 0;
    virtual void OnRevoke(const wire::Revoke& revoke) = 0;
    virtual void OnFlush(uint64_t number) = 0;
    // Requests from Ask get no answer. A new session follows, unless the link is leaving.
    virtual void OnSessionEnded(std::string_view why) = 0;
    // Each Alive gives the pause's number, or 0 without a pause. It precedes OnRenewed.
    virtual void OnPause(uint64_t number) = 0;
    // The mount has been refused for long. The link keeps trying, and OnLinked ends this.
    virtual void OnDenied(const wire::Farewell& farewell) = 0;
    // The link has given up.
    virtual void OnFailed(const Status& why) = 0;
    // Whether a lock is wanted.
    virtual bool IsWaiting() const = 0;

   protected:
    ~Events() = default;
  };

  GatewaySession(Context& context, env::Network& network, Events& events);

  void Start();
  // Asks to end the session. OnSessionEnded follows if that works.
  void Leave();
  void Close();
  void GiveUpSite(const std::string& why);
  void SetGateways(std::vector<env::Address> gateways);

  bool linked() const { return data_ != nullptr; }
  const env::Address& address() const { return address_; }
  const wire::Identity& identity() const { return identity_; }
  SessionId session() const { return session_; }
  bool read_only() const { return read_only_; }
  Ino root() const { return root_; }
  bool squashed() const { return squashed_; }
  const wire::Space& space() const { return space_; }

  // Whether so much of the lease remains that the cache may answer.
  bool HasLease() const;
  // The kernel may keep an answer this long. It ends well before the lease does.
  env::Duration cache_timeout() const;
  // A longer time for the same, under a valid lease. It ends no later than the last cache_timeout
  // under this lease would.
  env::Duration long_timeout() const;
  env::Duration lease() const { return lease_; }

  // These do nothing without a link.
  void Send(const wire::Frame& frame);
  void SendChange(uint64_t number, std::string_view frame, std::span<const SharedBytes> data);

  // Sends the request over each link, until `done` gets its answer.
  template <class Answer, class Question, class Done>
  void Ask(Question question, Done done) {
    question.call = ++last_call_;
    AddQuestion(std::move(question),
                [done = std::move(done)](wire::Frame& frame, SharedBytes& data) mutable {
                  auto* answer = std::get_if<Answer>(&frame);
                  if (answer != nullptr) done(*answer, data);
                  return answer != nullptr;
                });
  }

 private:
  // False: the answer has the wrong type.
  using OnAnswer = absl::AnyInvocable<bool(wire::Frame&, SharedBytes&)>;
  struct OpenQuestion {
    wire::Frame frame;
    OnAnswer on_answer;
  };
  struct Receiver final : wire::Channel::Handler {
    explicit Receiver(GatewaySession& owner) : link(owner) {}
    void OnFrame(wire::Frame&& frame, SharedBytes data) override;
    void OnEnd(const Status& why) override { link.TryNext(why); }
    GatewaySession& link;
  };

  uint32_t WantedVersion() const;
  void Connect();
  void Join(const wire::Welcome& welcome);
  // For a frame that moves so many bytes of a file.
  wire::FrameStream& ChooseConnection(size_t bytes);
  void Disconnect();
  void TryNext(const Status& why, env::Duration pause = {});
  void Fail(const Status& why);
  void Tick();
  void SendKeepAlive();
  void EndSession(const std::string& why);

  // False: the frame breaks the protocol.
  bool OnFrame(wire::Frame& frame, SharedBytes& data);
  bool OnWelcome(const wire::Welcome& welcome);
  void OnFarewell(const wire::Farewell& farewell);
  void OnDenial(const wire::Farewell& farewell);
  void OnAlive(const wire::Alive& alive);
  bool OnAnswerTo(uint64_t call, wire::Frame& frame, SharedBytes& data);

  void AddQuestion(wire::Frame frame, OnAnswer on_answer);
  void SendQuestion(uint64_t call, const wire::Frame& frame);

  Context& context_;
  env::Network& network_;
  Events& events_;
  Receiver receiver_{*this};
  std::unique_ptr<wire::Channel> control_;
  std::unique_ptr<wire::Channel> data_;
  std::vector<std::unique_ptr<wire::FrameStream>> extra_;  // data connections on the side loops
  size_t next_extra_ = 0;
  bool started_ = false;  // a lease has been valid
  bool leaving_ = false;
  bool closed_ = false;
  env::Time start_deadline_;

  std::vector<env::Address> gateways_;
  Rotation<env::Address> rotation_{gateways_};  // failures since the last renewal
  env::Address address_;                        // of the current one
  int silences_allowed_ = 1;                    // in units of ClientOptions::silence
  EndpointErrors errors_;                       // for a start that fails
  std::string password_;
  std::optional<env::Time> denied_since_;

  wire::Identity identity_;
  SessionId session_;
  bool read_only_ = false;
  Ino root_;
  bool squashed_ = false;
  wire::Space space_;
  env::Duration lease_{0};
  env::Time lease_until_;    // by BootTime, with the margin
  uint64_t keep_alive_ = 0;  // the call that is open
  env::Time keep_alive_sent_;

  // Time is counted in ticks, so that a pause of this process is not blamed on the gateway.
  int silent_ticks_ = 0;
  int stalled_ticks_ = 0;  // of the data connection
  uint64_t last_change_ = 0;
  uint64_t confirmed_ = 0;

  uint64_t last_call_ = 0;
  absl::btree_map<uint64_t, OpenQuestion> questions_;
  size_t open_reads_ = 0;
  std::deque<uint64_t> unsent_reads_;
};

}  // namespace cairn::mount

#include "src/objects/client/session.h"

#include <absl/container/flat_hash_map.h>

#include <set>
#include <utility>

#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/objects/cipher/key_stream.h"
#include "src/objects/client/client.h"
#include "src/objects/client/damage_reports.h"
#include "src/objects/client/inspections.h"
#include "src/objects/client/keyring.h"
#include "src/store/lease/query.h"

namespace cairn::objects {
namespace {

Status NoSession() { return {StatusCode::kUnavailable, "this writer has no session in the store"}; }

Chain ChainOfReply(ExtentId extent, const pb::LedgerReply& reply) {
  Chain chain{extent, {}};
  chain.places.reserve(reply.chain_size());
  for (const pb::LedgerReply::Place& place : reply.chain()) {
    chain.places.push_back({DiskId(place.disk()), place.generation(), {place.address()}});
  }
  return chain;
}

class StoreSession final : public Session {
 public:
  StoreSession(env::Executor& executor, Client& client, SessionOptions options)
      : executor_(executor), client_(client), options_(std::move(options)) {
    client_.SetSession(this);
    Open();
    ScheduleTick();
  }
  ~StoreSession() override { client_.SetSession(nullptr); }

  void SetExtents(Extents* extents) override { extents_ = extents; }
  void SetPlacement(std::string node, bool never_alone) override {
    options_.node = std::move(node);
    options_.never_alone = never_alone;
  }
  SessionId id() const override { return id_; }
  bool is_plain() const override { return has_opened_ && !keyring_.is_encrypted(); }
  Keyring* keyring() override { return keyring_.is_encrypted() ? &keyring_ : nullptr; }
  Status CheckKeys() const override { return keyring_.status(); }

  std::unique_ptr<Held> Hold() override {
    if (id_ == SessionId()) return nullptr;
    const Handle handle{id_, ++last_handle_};
    // Its release shuts out lower handles that are not used yet, so it gives them a moment.
    return std::make_unique<HeldHandle>(handle, lifetime_.Guard([this, handle] {
      After(options_.retry, [this, handle] { ReleaseHandle(handle); });
    }));
  }

  void Pin(const pb::SliceList& list, Done<std::unique_ptr<Held>> done) override {
    std::unique_ptr<Held> held = Hold();
    if (held == nullptr) {
      return After({}, [done = std::move(done)]() mutable { done(NoSession()); });
    }
    pb::LedgerCommand command;
    command.mutable_pin()->set_session(id_.value);
    command.mutable_pin()->set_handle(held->handle().number);
    *command.mutable_pin()->mutable_list() = list;
    Propose(command, [held = std::move(held),
                      done = std::move(done)](const Result<pb::LedgerReply>& reply) mutable {
      if (!reply.ok()) return done(reply.status());
      done(std::move(held));
    });
  }

  void Create(ExtentWish wish, Done<Chain> done) override {
    if (id_ == SessionId()) return waiting_.push_back({std::move(wish), std::move(done)});
    const Handle handle{id_, ++last_handle_};
    const uint64_t random = executor_.random().Next();
    pb::LedgerCommand command;
    pb::LedgerCommand::CreateExtent& create = *command.mutable_create_extent();
    create.set_session(id_.value);
    create.set_handle(handle.number);
    create.set_random(random);
    create.set_node(options_.node);
    create.set_never_alone(options_.never_alone);
    for (const DiskId disk : wish.avoid) create.add_avoid(disk.value);
    for (const DiskId disk : wish.beside) create.add_beside(disk.value);
    create.set_stripe(wish.stripe);
    Propose(command, [this, handle, random,
                      done = std::move(done)](const Result<pb::LedgerReply>& reply) mutable {
      done(OnCreated(handle, random, reply));
    });
  }

  uint32_t usable_disks() const override { return usable_disks_; }

  void Seal(ExtentId extent, uint32_t blocks) override {
    if (open_.erase(extent) == 0) return;
    pb::LedgerCommand command;
    command.mutable_seal()->set_session(id_.value);
    command.mutable_seal()->set_extent(extent.number);
    command.mutable_seal()->set_blocks(blocks);
    Repeat(id_, command);
  }

  void Release(ExtentId extent) override {
    open_.erase(extent);
    if (const auto held = handles_.extract(extent)) ReleaseHandle({id_, held.mapped()});
  }

  void Locate(ExtentId extent, Done<Chain> done) override {
    client_.Inspect(EncodeInspection(Inspection::kLocate, {&extent, 1}),
                    lifetime_.Guard([this, extent, done = std::move(done)](
                                        const Result<std::string>& bytes) mutable {
                      const Result<pb::LedgerReply> reply = DecodeLedgerReply(bytes);
                      if (!reply.ok()) return done(reply.status());
                      done(ChainWithKey(extent, *reply));
                    }));
  }

  void ReportDamage(CopyId copy, DiskId disk, BlockRange wanted) override {
    damage_.Add(copy, disk, wanted);
  }

 private:
  class HeldHandle final : public Held {
   public:
    HeldHandle(Handle handle, env::Task release) : handle_(handle), release_(std::move(release)) {}
    ~HeldHandle() override { release_(); }
    Handle handle() const override { return handle_; }

   private:
    const Handle handle_;
    env::Task release_;
  };
  struct Waiting {
    ExtentWish wish;
    Done<Chain> done;
  };
  using OnReply = absl::AnyInvocable<void(const Result<pb::LedgerReply>&)>;

  void After(env::Duration delay, env::Task task) {
    executor_.Schedule(executor_.Now() + delay, lifetime_.Guard(std::move(task)));
  }

  void Propose(const pb::LedgerCommand& command, OnReply done) {
    client_.Propose(
        EncodeCommand(command),
        lifetime_.Guard([done = std::move(done)](const Result<std::string>& bytes) mutable {
          done(DecodeLedgerReply(bytes));
        }));
  }

  // For commands that are never refused. The manager cleans up after a session that has ended.
  void Repeat(SessionId session, const pb::LedgerCommand& command) {
    if (session != id_) return;
    Propose(command, [this, session, command](const Result<pb::LedgerReply>& reply) {
      if (reply.ok()) return;
      After(options_.retry, [this, session, command] { Repeat(session, command); });
    });
  }

  void ReleaseHandle(Handle handle) {
    pb::LedgerCommand command;
    command.mutable_release()->set_session(handle.session.value);
    command.mutable_release()->add_handles(handle.number);
    Repeat(handle.session, command);
  }

  // A session that is opened with an unknown outcome holds nothing, and expires.
  void Open() {
    pb::LedgerCommand command;
    command.mutable_open_session()->set_ttl_seconds(static_cast<uint32_t>(options_.ttl.count()));
    command.mutable_open_session()->set_knows_encryption(true);
    Propose(command, [this](const Result<pb::LedgerReply>& reply) {
      if (reply.ok()) {
        id_ = SessionId(reply->session());
        has_opened_ = true;
        keyring_.OnSession(id_, reply->keys());
      } else {
        After(options_.retry, [this] { Open(); });
      }
      for (Waiting& waiting : std::exchange(waiting_, {})) {
        if (reply.ok()) {
          Create(std::move(waiting.wish), std::move(waiting.done));
        } else {
          After({}, [done = std::move(waiting.done)]() mutable { done(NoSession()); });
        }
      }
    });
  }

  Result<Chain> ChainWithKey(ExtentId extent, const pb::LedgerReply& reply) {
    Chain chain = ChainOfReply(extent, reply);
    chain.key = reply.extent_key();
    if (reply.key() == 0 || chain.key.size() == kCipherKeyBytes) return chain;
    if (Status s = keyring_.Need(reply.key()); !s.ok()) return s;
    chain.key = keyring_.keys().Derive(reply.key(), extent);
    return chain;
  }

  Result<Chain> OnCreated(Handle handle, uint64_t random, const Result<pb::LedgerReply>& reply) {
    if (handle.session != id_) return NoSession();
    if (reply.ok()) {
      const ExtentId extent{reply->extent(), random};
      handles_[extent] = handle.number;
      open_.insert(extent);
      usable_disks_ = reply->usable_disks();
      Result<Chain> chain = ChainWithKey(extent, *reply);
      if (!chain.ok()) Release(extent);
      return chain;
    }
    const Status status = reply.status();
    if (status.outcome_unknown()) After(options_.retry, [this, handle] { ReleaseHandle(handle); });
    if (status.code() == StatusCode::kAborted) KeepAlive();
    if (status.reason() == Reason::kNoSpace || status.code() == StatusCode::kFailedPrecondition)
      return status;
    return Status(StatusCode::kUnavailable, status.message());
  }

  void ScheduleTick() {
    After(options_.keep_alive, [this] {
      KeepAlive();
      Review();
      if (keyring_.is_encrypted()) keyring_.Refresh();
      ScheduleTick();
    });
  }

  void KeepAlive() {
    if (id_ == SessionId() || std::exchange(asking_, true)) return;
    const lease::Query query{command::QueryKind::kKeepAlive, static_cast<int64_t>(id_.value)};
    client_.AskLeader(lease::Encode(query), lifetime_.Guard([this](const Result<std::string>& ttl) {
      asking_ = false;
      if (ttl.ok() && lease::DecodeKeepAliveAnswer(*ttl) == 0) OnEnded();
    }));
  }

  void OnEnded() {
    log::Warn("this writer's session in the object store has ended; it opens another");
    id_ = SessionId();
    handles_.clear();
    open_.clear();
    Open();
    if (extents_ != nullptr) extents_->OnSessionEnded();
  }

  // Only sealed extents are repaired.
  void Review() {
    if (open_.empty() || std::exchange(reviewing_, true)) return;
    const std::vector<ExtentId> open(open_.begin(), open_.end());
    client_.Inspect(EncodeInspection(Inspection::kReview, open),
                    lifetime_.Guard([this, open](const Result<std::string>& verdicts) {
                      reviewing_ = false;
                      if (!verdicts.ok() || verdicts->size() != open.size()) return;
                      for (size_t i = 0; i < open.size(); ++i) {
                        if ((*verdicts)[i] == 1 && extents_ != nullptr) extents_->Retire(open[i]);
                      }
                    }));
  }

  env::Executor& executor_;
  Client& client_;
  SessionOptions options_;
  Keyring keyring_{client_, options_};
  bool has_opened_ = false;
  Extents* extents_ = nullptr;
  SessionId id_;  // 0 while Open is tried
  uint64_t last_handle_ = 0;
  uint32_t usable_disks_ = 0;
  absl::flat_hash_map<ExtentId, uint64_t> handles_;  // of the extents that it holds
  std::set<ExtentId> open_;                          // those that are not sealed
  std::vector<Waiting> waiting_;                     // for Open
  DamageReports damage_{executor_, client_, options_.retry};
  bool asking_ = false, reviewing_ = false;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<Session> Session::Make(env::Executor& executor, Client& client,
                                       SessionOptions options) {
  return std::make_unique<StoreSession>(executor, client, std::move(options));
}

}  // namespace cairn::objects

#include "src/objects/remote/remote.h"

#include <utility>

#include "src/objects/chain/new_extents.h"
#include "src/objects/client/batching_client.h"
#include "src/objects/remote/member_link.h"

namespace cairn::objects {
namespace {

class RemoteClient final : public BatchingClient {
 public:
  RemoteClient(env::Executor& executor, const ClientOptions& options, MemberLink& link)
      : BatchingClient(executor, options), link_(link) {}

  void Attach(replica::Replica&, mvcc::Store&, mvcc::SortedFiles*,
              const membership::MajorityClock&) override {}
  void SetServes(bool) override {}
  void Detach() override {}
  bool serves() const override { return link_.has_member(); }

  void Read(catalogpb::Read read, Done<catalogpb::ReadReply> done) override {
    if (!BeginRead(read, done)) return;
    link_.Call(FrameType::kCatalogRead, read.SerializeAsString(),
               [this, done = std::move(done)](const Result<std::string>& bytes) mutable {
                 EndRead();
                 if (!bytes.ok()) return done(bytes.status());
                 catalogpb::ReadReply reply;
                 if (reply.ParseFromString(*bytes)) return done(std::move(reply));
                 done(Status(StatusCode::kInternal, "a member's answer is malformed"));
               });
  }
  void Propose(std::string command, Done<std::string> done) override {
    link_.Call(FrameType::kPropose, std::move(command), std::move(done));
  }
  void AskLeader(std::string query, Done<std::string> done) override {
    link_.Call(FrameType::kAskLeader, std::move(query), std::move(done));
  }
  void Inspect(std::string question, Done<std::string> done) override {
    link_.Call(FrameType::kInspect, std::move(question), std::move(done));
  }
  void ReadStore(StoreReadFunction, Done<std::string> done) override {
    link_.Refuse({StatusCode::kUnimplemented, "only a member can look at the store"},
                 std::move(done));
  }

 private:
  MemberLink& link_;
};

class LinkedRemote final : public Remote {
 public:
  LinkedRemote(const env::Env& env, RemoteOptions options)
      : env_(env),
        on_contact_(std::move(options.on_contact)),
        node_(options.session.node),
        port_{env.executor, env.network, options.port, options.token.key},
        link_(port_, options.token, options.use, options.client.timeout,
              [this](Contact now) { OnVisit(std::move(now)); }),
        client_(env.executor, options.client, link_),
        server_(port_) {
    if (options.use == PeerKind::kDataNode) return;
    session_ = Session::Make(env.executor, client_, std::move(options.session));
    extents_ = NewExtents(port_, *session_, &server_);
    session_->SetExtents(extents_.get());
  }
  ~LinkedRemote() override {
    if (session_) session_->SetExtents(nullptr);
  }

  Writer writer() override { return {env_, client_, *session_, *extents_, &port_}; }
  Client& client() override { return client_; }
  DataNode& server() override { return server_; }
  Port& port() override { return port_; }
  const Contact& contact() const override { return contact_; }
  Status status() const override { return link_.status(); }

 private:
  void OnVisit(Contact now) {
    if (now == contact_) return;
    contact_ = std::move(now);
    if (session_)
      session_->SetPlacement(node_.empty() ? contact_.near : node_, contact_.never_alone);
    if (on_contact_) on_contact_(contact_);
  }

  const env::Env env_;
  const std::function<void(const Contact&)> on_contact_;
  const std::string node_;
  Contact contact_;
  Port port_;
  MemberLink link_;
  RemoteClient client_;
  DataNode server_;
  std::unique_ptr<Session> session_;
  std::unique_ptr<Extents> extents_;
};

}  // namespace

std::unique_ptr<Remote> Remote::Make(const env::Env& env, RemoteOptions options) {
  return std::make_unique<LinkedRemote>(env, std::move(options));
}

}  // namespace cairn::objects

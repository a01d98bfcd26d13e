#include "src/operations/trust/recorded_keys.h"

#include "proto/cairn/ledger.pb.h"
#include "src/cluster/background/report.h"
#include "src/env/timer.h"
#include "src/net/tls/admitted.h"
#include "src/net/tls/network.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/disks/calls.h"

namespace cairn::pki {
namespace {

// The others' Keepers look at the record twice a second.
constexpr env::Duration kUntilOthersAdmit = env::seconds(1);
constexpr env::Duration kHandshakeTimeout = env::seconds(3);
// The cluster's identity and a trust::Recall. Its id will not do: two restores of one backup share that.
constexpr char kCertificatesFile[] = "certificates";

// Ends with the handshake, and sends nothing.
class HolderProbe final : public env::StreamHandler {
 public:
  HolderProbe(env::Executor& executor, std::unique_ptr<env::Stream> stream)
      : timer_(executor), stream_(std::move(stream)) {
    timer_.After(kHandshakeTimeout, [this] { Tell(); });
    stream_->Start(this);
  }

  void OnConnected() override {
    found_ = tls::PeerHolderId(*stream_);
    End();
  }
  void OnData(std::string_view /*bytes*/) override {}
  void OnWritable() override {}
  void OnClosed(const Status& /*why*/) override { End(); }

  env::Future<std::string> holder;

 private:
  // The routine destroys the stream's network, which no event of the stream may do.
  void End() {
    timer_.After({}, [this] { Tell(); });
  }
  void Tell() { holder.Setter()(std::string(found_)); }

  env::Timer timer_;
  const std::unique_ptr<env::Stream> stream_;
  std::string found_;
};

}  // namespace

std::optional<Admitted> AdmittedBy(const trust::Record& record) {
  if (!record.only_recorded) return std::nullopt;
  Admitted admitted;
  for (const auto& [key, name] : trust::ClientsOf(record))
    admitted.clients.insert(tls::HolderId(key, name));
  for (const auto& [key, name] : trust::PeersOf(record))
    admitted.peers.insert(tls::HolderId(key, name));
  return admitted;
}

env::Routine<> AwaitAdmitted(Parts& parts, const trust::Record& record) {
  if (!record.only_recorded) co_return;
  const trust::Bulletin bulletin = trust::BulletinOf(record);
  const std::optional<Admitted> admitted = AdmittedBy(record);
  const NodeId self = parts.host.self();
  const Status followed =
      co_await parts.InFolder(&Folder::Follow, bulletin, admitted, self, parts.own);
  background::LogFailure("admit a new key")(followed);  // Keeper repeats it
  if (record.members.size() > 1) co_await env::Sleep(parts.env.executor, kUntilOthersAdmit);
}

RecordedKeys::RecordedKeys(Parts& parts)
    : parts_(parts),
      runner_(parts.env.executor, "", env::milliseconds(500)),
      begin_(runner_, "begin to admit only recorded keys", "",
             std::bind_front(&RecordedKeys::BeginLists, this)),
      recall_(runner_, "keep the record of users' certificates", "",
              std::bind_front(&RecordedKeys::RecallCertificates, this)),
      logins_(runner_, "renew the secret of login tokens", "",
              std::bind_front(&RecordedKeys::RenewLogins, this)),
      welcome_(runner_, "admit the keys of new members", "",
               std::bind_front(&RecordedKeys::WelcomeNewcomers, this)) {
  runner_.ReportTo(parts.host.board());
}

// Other warnings tell of a cluster that does not serve. So the jobs only try again if the log fails them.
env::Routine<Status> RecordedKeys::BeginLists(background::Job& job) {
  const trust::Change begin = trust::AdmitOnlyRecorded();
  if (!parts_.HasLeader() || parts_.Stored().only_recorded || !parts_.WouldAlter(begin)) {
    awaited_.clear();
    co_return OkStatus();
  }
  trust::Names awaited;
  if (parts_.host.stores().Find(objects::kStoreName) != nullptr) {
    const auto asked = parts_.Ask(objects::calls::kTokens);
    const Result<objects::pb::Tokens> all = co_await asked;
    if (!all.ok() || !parts_.HasState()) co_return OkStatus();
    for (const objects::pb::TokenRecord& token : all->tokens()) {
      if (token.cluster() != 0) awaited.insert(token.name());
    }
  }
  for (const trust::Node& node : parts_.Stored().nodes) awaited.erase(node.name);
  for (const auto& [key, made] : parts_.Stored().hand_made) awaited.erase(made.node);
  awaited_ = std::move(awaited);
  if (awaited_.empty()) {
    const Result<trust::Record> begun = co_await parts_.Submit(begin);
    background::LogFailure("begin to admit only recorded keys")(begun);
  } else {
    job.PauseFor(env::seconds(3));
  }
  co_return OkStatus();
}

env::Routine<Status> RecordedKeys::RecallCertificates(background::Job& /*job*/) {
  if (!parts_.HasLeader() || !parts_.host.group().versions().Allows(trust::kRecordedKeys))
    co_return OkStatus();
  const uint64_t identity = parts_.host.identity();
  if (identity == 0) co_return OkStatus();
  const std::string name = kCertificatesFile;
  if (remembered_.empty()) {
    const Result<std::string> bytes = co_await parts_.ReadFile(name);
    const auto earlier = codec::Parse<std::pair<uint64_t, trust::Recall>>(bytes.ok() ? *bytes : "");
    // Either also waits until this member has caught up, so the file never goes back.
    const auto change =
        earlier && earlier->first != identity ? parts_.Submit(earlier->second) : parts_.Read();
    const Result<trust::Record> changed = co_await change;
    if (!changed.ok()) co_return OkStatus();
  }
  const trust::Record& record = parts_.Stored();
  const std::string bytes =
      codec::Encode(identity, trust::Recall{record.certificates, record.hand_made, record.logins});
  if (bytes == remembered_) co_return OkStatus();
  const Status written = co_await parts_.InFolder(&Folder::Update, name, bytes);
  if (written.ok()) remembered_ = bytes;
  co_return written;
}

env::Routine<Status> RecordedKeys::RenewLogins(background::Job& /*job*/) {
  if (!parts_.HasLeader() || !parts_.host.group().versions().Allows(trust::kRecordedKeys) ||
      parts_.Stored().logins_renewed == parts_.Stored().former.size())
    co_return OkStatus();
  trust::RenewLogins renew{std::string(2 * auth::kSecretBytes, '\0')};
  parts_.env.executor.FillSecret(renew.secret);
  const Result<trust::Record> renewed = co_await parts_.Submit(renew);
  background::LogFailure("renew the secret of login tokens")(renewed);
  co_return OkStatus();
}

env::Routine<Status> RecordedKeys::WelcomeNewcomers(background::Job& job) {
  job.PauseFor(env::seconds(1));
  if (!newcomers_) newcomers_ = co_await parts_.InFolder(&Folder::ReadNewcomers);
  if (!parts_.HasState()) co_return OkStatus();
  const trust::Record& record = parts_.Stored();
  const ClusterId cluster = parts_.cluster().id();
  const uint64_t edition = record.edition;
  Newcomers next;
  std::map<NodeId, std::string> unasked;
  for (const membership::Member& member : parts_.cluster().Members()) {
    if (member.id == parts_.host.self() || member.peer_urls.empty() ||
        (record.cluster == cluster && record.KnowsKeysOf(member.id)))
      continue;
    const auto known = newcomers_->find(member.id);
    if (known != newcomers_->end()) next.insert(*known);
    // Once it has run, its address no longer vouches for another key. Before that, its predecessor may
    // have answered.
    if (known == newcomers_->end() || member.name.empty() || member.joining)
      unasked[member.id] = member.peer_urls.front();
  }
  for (const auto& each : unasked) {
    const std::string holder = co_await HolderAt(each.second);
    if (!holder.empty()) next[each.first] = holder;
  }
  if (next == *newcomers_) co_return OkStatus();
  // One that has told its keys stays until the files have them.
  const FolderState state = co_await parts_.InFolder(&Folder::State);
  if (state.cluster != cluster || state.edition != edition)
    next.insert(newcomers_->begin(), newcomers_->end());
  const Status written = co_await parts_.InFolder(&Folder::Welcome, next);
  if (written.ok()) newcomers_ = next;
  co_return written;
}

env::Routine<std::string> RecordedKeys::HolderAt(std::string url) {
  const Result<membership::Url> parsed = membership::ParseUrl(url);
  if (!parsed.ok() || !parsed->tls()) co_return "";
  tls::Settings settings;
  settings.ca_file = parts_.PathOf("peer-ca.pem");
  settings.cert_file = parts_.PathOf("peer.pem");
  settings.key_file = parts_.PathOf("peer.key");
  settings.protocols.emplace_back("cairn-peer");
  const auto network = tls::Wrap(parts_.env, settings);
  if (!network.ok()) co_return "";
  HolderProbe probe(parts_.env.executor, (*network)->Connect(parsed->ToAddress()));
  co_return co_await probe.holder;
}

}  // namespace cairn::pki

#include "src/services/zookeeper/admin/admin_server.h"

#include <absl/strings/match.h>
#include <absl/strings/numbers.h>

#include <boost/json/parse.hpp>
#include <utility>

#include "src/base/audit.h"
#include "src/base/text.h"
#include "src/services/zookeeper/admin/json.h"
#include "src/services/zookeeper/admin/restore.h"
#include "src/services/zookeeper/admin/tree_pages.h"
#include "src/services/zookeeper/api/authentication.h"
#include "src/services/zookeeper/api/service.h"
#include "src/services/zookeeper/api/wall_clock.h"

namespace cairn::zookeeper {
namespace {

using figures::Failure;
using figures::Success;

std::optional<size_t> PercentageIn(std::string_view body) {
  boost::system::error_code error;
  const boost::json::value json = boost::json::parse({body.data(), body.size()}, error);
  const auto* field = json.is_object() ? json.get_object().if_contains("percentage") : nullptr;
  if (field == nullptr) return std::nullopt;
  const auto percentage = field->to_number<size_t>(error);
  return error || percentage > 100 ? std::nullopt : std::optional(percentage);
}

class AdminServerImpl final : public AdminServer {
 public:
  AdminServerImpl(const env::Env& env, const http::Options& options, const Admin& admin,
                  Facts& facts)
      : executor_(env.executor),
        files_(env.files),
        admin_(admin),
        facts_(facts),
        http_(http::Server::Create(env, options)) {
    const std::string& top = admin.settings.path;
    for (const std::string& prefix : {top, top + "/"}) {
      if (prefix.empty()) continue;
      http_->HandleHttp(prefix,
                        [this, prefix](const http::HttpRequest& request, http::HttpCall call) {
                          Answer(MainPageName(request.path.substr(prefix.size())), request, call);
                        });
    }
    for (const std::string& path : {top + "/restore", top + "/rest"}) {
      http_->HandleHttpUpload(path, [this](const http::HttpRequest& request, http::HttpCall call) {
        Answer("restore", request, call);
      });
    }
    facts_.ObserveService([this](Service* service) { OnService(service); });
  }
  ~AdminServerImpl() override { facts_.ObserveService(nullptr); }

  Result<env::Address> Listen(const env::Address& address) override {
    return http_->Listen(address);
  }

 private:
  void OnService(Service* service) {
    hash_.reset();
    snapshot_.reset();
    restore_.reset();
    service_ = service;
    if (service == nullptr) return;
    hash_.emplace(*service);
    snapshot_.emplace(*service, [this](int64_t zxid) {
      log::Info("sent a snapshot of ZooKeeper's tree", {{"zxid", "0x" + log::Hex(zxid)}});
      log::Warn("this backup leaves out the default store and all named stores",
                {{"what-to-do", "`cairn backup` saves the whole cluster"}});
      last_snapshot_ = {{"zxid", log::Hex(zxid)}, {"timestamp", UnixMillis(executor_) / 1000}};
      admin_.snapshot_sent();
    });
  }

  void Answer(std::string_view name, const http::HttpRequest& request, http::HttpCall call) {
    if (std::ranges::count(admin_.settings.pages_off, name) > 0) {
      return Reply(call, Failure(503, name, "this page is switched off"));
    }
    constexpr std::array<std::string_view, 9> kPrivate = {
        "connection_stat_reset", "connections", "dump",  "hash",
        "initial_configuration", "stat_reset",  "stats", "watches",
        "watches_by_path"};
    const bool closed = service_ != nullptr && service_->copy.machine.rights().closed();
    const bool changes = name == "snapshot" || name == "restore" || name == "shed_connections";
    if (changes || (closed && std::ranges::count(kPrivate, name) > 0)) {
      const audit::Kind kind = changes ? audit::Kind::kChange : audit::Kind::kAccess;
      const auto refusal = RefuseAllButSuper(name, request.metadata[0]);
      audit::Write(refusal ? audit::Kind::kRefusal : kind,
                   {.service = "zookeeper",
                    .call = name,
                    .user = refusal ? "" : "super",
                    .certificate = request.common_name,
                    .peer = request.peer,
                    .error = refusal ? "only the super user may do this" : ""});
      if (refusal) return Reply(call, *refusal);
    }
    const bool readable =
        service_ != nullptr && service_->sound() && service_->copy.machine.started();
    if ((name == "hash" || name == "snapshot" || name == "restore") && !readable) {
      return Reply(call, Failure(503, name, figures::kNotServing));
    }
    if (name == "hash") return Hash(std::string(request.query), call);
    if (name == "snapshot") return Snapshot(request.query, call);
    if (name == "restore") return BeginRestore(request, call);
    if (name == "last_snapshot") return Reply(call, Success(name, last_snapshot_));
    if (name == "shed_connections") return Reply(call, Shed(name, request));
    Reply(call, MakeAdminPage(name, admin_, facts_));
  }

  // ZooKeeper asks for all permissions on "/". But everybody has those by default.
  std::optional<AdminPage> RefuseAllButSuper(std::string_view name,
                                             const std::string& header) const {
    if (admin_.options.super_digest.empty()) {
      return Failure(403, name, "only the super user may do this; set --zookeeper-super-digest");
    }
    if (!absl::StartsWithIgnoreCase(header, "digest ")) {
      return Failure(401, name, "send the super user as `Authorization: digest USER:PASSWORD`");
    }
    const std::string_view credentials = Trim(std::string_view(header).substr(header.find(' ')));
    if (IsSuperDigest(admin_.options, credentials)) return std::nullopt;
    return Failure(403, name, "this is not the name and password of the super user");
  }

  void Hash(const std::string& query, http::HttpCall call) {
    if (query.empty()) return hash_->Answer(std::nullopt, call);
    const std::string number = query.substr(query.find('=') + 1);
    int64_t zxid = 0;
    const bool read = number.starts_with("0x") ? absl::SimpleHexAtoi(number, &zxid)
                                               : absl::SimpleAtoi(number, &zxid);
    if (query.starts_with("zxid=") && read && zxid >= 0) return hash_->Answer(zxid, call);
    Reply(call, Failure(400, "hash", "the only parameter is zxid=NUMBER"));
  }

  void Snapshot(std::string_view query, http::HttpCall call) {
    if (std::ranges::count(Split(query, '&'), std::string_view("streaming=false")) == 0)
      return snapshot_->Answer(call);
    Reply(call,
          Failure(400, "snapshot", "a member keeps no such files; leave out streaming=false"));
  }

  void BeginRestore(const http::HttpRequest& request, http::HttpCall call) {
    if (request.method != "POST") {
      return Reply(
          call, Failure(405, "restore", "POST the snapshot, as `curl --data-binary @FILE` does"));
    }
    if (restore_ && !restore_->finished()) return Reply(call, Failure(429, "restore", kPageBusy));
    restore_ = Restore::Begin(files_, admin_.settings.data_dir, *service_, call);
  }

  AdminPage Shed(std::string_view name, const http::HttpRequest& request) {
    if (request.method != "POST") return Failure(405, name, "use POST");
    const std::optional<size_t> percentage = PercentageIn(request.body);
    if (!percentage) return Failure(400, name, R"(send {"percentage": N}, with N from 0 to 100)");
    const size_t shed = facts_.ShedConnections(*percentage);
    log::Info("closed connections of ZooKeeper's clients on request",
              {{"connections", shed}, {"asked-by", request.peer}});
    return Success(name, {{"connections_shed", shed}, {"percentage_requested", *percentage}});
  }

  env::Executor& executor_;
  env::FileSystem& files_;
  const Admin& admin_;
  Facts& facts_;
  const std::unique_ptr<http::Server> http_;
  figures::Fields last_snapshot_{{"zxid", "-1"}, {"timestamp", -1}};
  // These exist while the store is open here.
  Service* service_ = nullptr;
  std::optional<HashPage> hash_;
  std::optional<SnapshotPage> snapshot_;
  std::shared_ptr<Restore> restore_;  // the last one
};

}  // namespace

std::unique_ptr<AdminServer> AdminServer::Create(const env::Env& env, http::Options options,
                                                 const Admin& admin, Facts& facts) {
  options.metadata = {"authorization"};
  options.site_field = options.site_domain = "";
  // A snapshot sends each node in one piece.
  options.connection_budget_bytes =
      std::max(options.connection_budget_bytes, 2 * admin.options.max_frame_bytes);
  options.server_budget_bytes = 3 * options.connection_budget_bytes;
  return std::make_unique<AdminServerImpl>(env, options, admin, facts);
}

}  // namespace cairn::zookeeper

#include "src/operations/logs/console_audit.h"

#include <memory>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/env/worker.h"
#include "src/operations/logs/audit_log.h"
#include "src/operations/logs/audit_reader.h"

namespace cairn::console {
namespace {

class AuditPages {
 public:
  AuditPages(env::Executor& executor, env::FileSystem& files, std::string folder)
      : executor_(executor), files_(files), folder_(std::move(folder)) {}

  // One page of the lines of a `kind`, or of all, that fit the `filter`.
  ConsoleAnswer Call(const ConsoleRequest& request) {
    constexpr size_t kMostFilterBytes = 256;
    if (folder_.empty()) co_return JsonObject().End();
    logging::AuditQuery query{logging::AuditFilesOf(folder_, request.Get("kind")),
                              request.Get("filter"), request.Get("from")};
    if (query.filter.size() > kMostFilterBytes) co_return Invalid("the filter is too long");
    const env::Future<Result<std::string>> read;
    Start(std::move(query), read.Setter());
    co_return co_await read;
  }

 private:
  void Start(logging::AuditQuery query, std::function<void(Result<std::string>)> done) {
    if (worker_ == nullptr) worker_ = executor_.NewWorker("audit-read", env::Priority::kOrdinary);
    env::OnWorker(
        *worker_, [this, asked = std::move(query)] { return Read(asked); }, std::move(done));
  }

  // The lines go as texts, because a damaged one is no JSON.
  Result<std::string> Read(const logging::AuditQuery& query) const {
    Result<logging::AuditPage> page = logging::ReadAuditPage(files_, query);
    if (!page.ok()) return page.status();
    for (std::string& line : page->lines) line = Quoted(line);
    JsonObject json;
    json.Text("folder", folder_).Text("next", page->next).Text("reached", page->reached);
    return json.List("lines", page->lines).End();
  }

  env::Executor& executor_;
  env::FileSystem& files_;
  const std::string folder_;
  std::unique_ptr<env::Worker> worker_;  // uses the others, so it ends first
};

}  // namespace

void AddAuditCalls(env::FileSystem& files, const config::LogConfig& config, ConsoleCalls& calls) {
  constexpr ConsoleCall kAudit{"audit", "kind filter from", Level::kRoot, audit::Kind::kAccess};
  const auto pages =
      std::make_shared<AuditPages>(calls.host.executor(), files, config.audit_folder);
  calls.Add(kAudit, std::bind_front(&AuditPages::Call, pages));
}

}  // namespace cairn::console

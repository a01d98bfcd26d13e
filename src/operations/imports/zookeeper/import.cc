#include "src/operations/imports/zookeeper/import.h"

#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/operations/imports/zookeeper/copier.h"
#include "src/services/zookeeper/import/target.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace importing {
namespace {

constexpr int kMostComparisons = 4;
constexpr env::Duration kReportEvery = env::seconds(1);

class Importer {
 public:
  Importer(const env::Env& env, const RunTurn& turn, const ImportOptions& options)
      : executor_(env.executor),
        turn_(turn),
        options_(options),
        source_("the source", env, turn, SourceOptions(), [this] { return WatchSource(); }),
        target_("the target", env, turn, options.target,
                [this] { return BeginImport(target_, source_.last_zxid()); }) {}

  Status Follow() {
    for (std::string said;;) {
      const env::Time began = executor_.Now();
      if (Status s = Sync(); !s.ok()) return s;
      const int64_t zxid = source_.last_zxid();
      // The root is always written, to notice if another run has taken over.
      changed_.insert("/");
      Status copied = missed_ || !watching_ ? Compare().status()
                                            : copier_.CopyNodes(std::exchange(changed_, {}));
      if (!copied.ok()) return copied;
      const std::string line = "copied up to zxid 0x" + log::Hex(zxid) + "; " + Lag(began);
      if (line != said && MaybeReport(line)) said = line;
      const env::Time next = executor_.Now() + kReportEvery;
      while (changed_.empty() && executor_.Now() < next) turn_(next - executor_.Now());
    }
  }

  Status Finish() {
    std::string restless;
    if (Status s = Sync(); !s.ok()) return s;
    for (int i = 0; i < kMostComparisons; ++i) {
      const Result<Copier::Counts> counts = Compare();
      if (!counts.ok()) return counts.status();
      if (Status s = Sync(); !s.ok()) return s;
      restless = changed_.empty() ? counts->last_corrected : *changed_.rbegin();
      if (restless.empty() && !missed_) return End(*counts);
    }
    return {StatusCode::kAborted,
            restless.empty() ? "the connection to the source keeps breaking; run this again"
                             : "the source still changes, for example " + Quoted(restless) +
                                   "; stop its writers, and run this again"};
  }

 private:
  Client::Options SourceOptions() {
    Client::Options options = options_.source;
    // A recursive watch does not report what happens between two connections.
    options.on_state = [this](Client::State) { missed_ = true; };
    options.on_event = [this](EventType type, const std::string& path) {
      missed_ |= changed_.size() >= options_.max_changed_paths;
      if (missed_) return;
      changed_.insert(path);
      if (type != EventType::kDataChanged) changed_.emplace(ParentOf(path));
    };
    return options;
  }

  Status WatchSource() {
    if (!watching_) return OkStatus();
    const Result<Error> error = source_.Ask(call::AddWatch("/", /*recursive=*/true));
    if (!error.ok() || *error == Error::kOk) return error.status();
    if (*error != Error::kUnimplemented) return source_.Refusal(*error, "a watch");
    options_.say("the source has no recursive watches, so the trees are compared again and again");
    watching_ = false;
    return OkStatus();
  }

  // Afterwards the events of all earlier changes have arrived, and reads show these changes.
  Status Sync() {
    const Result<Error> error = source_.Ask(call::Sync());
    return !error.ok() || *error == Error::kOk ? error.status() : source_.Refusal(*error, "a sync");
  }

  Result<Copier::Counts> Compare() {
    missed_ = false;
    changed_.clear();
    const auto describe = [](const Copier::Counts& counts) {
      return std::to_string(counts.nodes) + " nodes, " + std::to_string(counts.corrected) +
             " copied or deleted";
    };
    reported_ = executor_.Now();
    auto all = copier_.CopyTree(
        [&](const Copier::Counts& counts) { MaybeReport("comparing: " + describe(counts)); });
    if (all.ok()) options_.say("compared: " + describe(*all));
    reported_ = executor_.Now() - kReportEvery;
    return all;
  }

  Status End(const Copier::Counts& counts) {
    if (Status s = EndImport(target_, source_.last_zxid()); !s.ok()) return s;
    options_.say("both trees are equal: " + std::to_string(counts.nodes) + " nodes, without " +
                 std::to_string(counts.ephemerals) +
                 " ephemeral ones. Clients can switch to Cairn now");
    return OkStatus();
  }

  std::string Lag(env::Time complete_until) const {
    if (watching_ && !missed_ && changed_.empty()) return "up to date";
    const std::string time =
        std::to_string((executor_.Now() - complete_until) / env::milliseconds(1)) + " ms behind";
    return watching_ && !missed_ ? std::to_string(changed_.size()) + " nodes and " + time : time;
  }

  bool MaybeReport(const std::string& line) {
    if (executor_.Now() < reported_ + kReportEvery) return false;
    reported_ = executor_.Now();
    options_.say(line);
    return true;
  }

  env::Executor& executor_;
  const RunTurn& turn_;
  const ImportOptions& options_;
  std::set<std::string> changed_;  // in the source, since they were last read
  bool missed_ = true;             // changed_ may be incomplete
  bool watching_ = true;           // false: the source is older than 3.6
  env::Time reported_;
  Side source_, target_;
  Copier copier_{source_, target_};
};

}  // namespace
}  // namespace importing

Status Import(const env::Env& env, const importing::RunTurn& turn, const ImportOptions& options) {
  importing::Importer importer(env, turn, options);
  return options.finish ? importer.Finish() : importer.Follow();
}

}  // namespace cairn::zookeeper

// The import removes what the source lacks. The target lets it write only to buckets that it has made,
// and lets nobody else write there until it is finished. But people often leave a store because it is
// failing, so the import asks before it removes a locked version or a large share.
#include "src/operations/imports/s3/import_command.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/imports/s3/left_out.h"
#include "src/operations/imports/s3/minio_policy.h"
#include "src/operations/imports/s3/pass.h"
#include "src/operations/imports/s3/users_command.h"
#include "src/services/frontend/client/output.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/import.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3_import {
namespace {

constexpr std::array<const char*, 5> kImportedSettings = {"tagging", "cors", "lifecycle",
                                                          "encryption", "policy"};
constexpr int kMostCatchUps = 5, kMostComparisons = 2;
constexpr uint64_t kMostImportThreads = 64;

using BucketTimes = std::map<std::string, int64_t>;

Result<BucketTimes> BucketsOf(backup::S3Client& store) {
  const auto list = XmlOf(store.Call({"GET", "/"}), "ListAllMyBucketsResult");
  if (!list.ok()) return list.status();
  BucketTimes times;
  if (const s3::XmlElement* buckets = list->Child("Buckets")) {
    for (const s3::XmlElement& bucket : buckets->children) {
      times.emplace(bucket.TextOf("Name").value_or(""),
                    s3::ParseXmlMillis(bucket.TextOf("CreationDate").value_or("")).value_or(0));
    }
  }
  return times;
}

std::string VersionsAndSize(uint64_t versions, uint64_t bytes) {
  return monitor::Counted(versions, "version", "versions") + " with " + monitor::Size(bytes);
}

void TellOfBucket(const std::string& bucket, const std::string& text) {
  frontend::Complain(monitor::Printable(bucket + ": " + text), 0);
}

// In a small bucket, a few ordinary deletions are more than a tenth.
bool IsLargeShare(uint64_t part, uint64_t all) {
  constexpr uint64_t kFew = 3;
  return part > all / (part > kFew ? 10 : 2);
}

class S3Import {
 public:
  explicit S3Import(const frontend::Invocation& call) : call_(call) {}

  Status ReadFlags() {
    url_ = call_.operands[0];
    while (url_.ends_with('/')) url_.pop_back();
    if ((!url_.starts_with("http://") && !url_.starts_with("https://")) ||
        std::ranges::count(url_, '/') != 2 || url_.find_first_of("@,") != std::string::npos) {
      return Invalid("give the source as http://HOST:PORT or https://HOST, and buckets after it");
    }
    // Everybody who may see the bucket gets this, so it is not the address itself.
    id_ = Hex(s3::Hash(s3::Algorithm::kMd5, url_).view());
    options_.empties = call_.Is("rm");
    options_.threads = s3::ParseNumber(call_.Get("parallel")).value_or(0);
    if (options_.threads < 1 || options_.threads > kMostImportThreads)
      return Invalid("--parallel must be a number from 1 to 64");
    const std::string skipped = Join(call_.All("skip"), ",");
    for (const std::string_view name : SplitList(skipped)) {
      if (name != "quota" && std::find(kImportedSettings.begin(), kImportedSettings.end(), name) ==
                                 kImportedSettings.end()) {
        return Invalid("--skip takes tagging, cors, lifecycle, encryption, policy and quota");
      }
      skipped_.emplace(name);
    }
    options_.may_weaken_locks = call_.On("yes");
    options_.may_decrypt = skipped_.contains("encryption");
    return OkStatus();
  }

  Status Run() {
    if (Status s = Connect(); !s.ok()) return s;
    if (Status s = ChooseBuckets(); !s.ok()) return s;
    if (!copies()) return GiveUp();
    if (Status s = RecognizeSource(); !s.ok()) return s;
    std::vector<std::string> unequal;
    for (const std::string& bucket : buckets_) {
      const Status imported = Import(bucket);
      if (imported.ok()) continue;
      if (imported.code() == StatusCode::kUnavailable) return imported;
      TellOfBucket(bucket, imported.message());
      unequal.push_back(bucket);
    }
    if (!unequal.empty()) {
      return Invalid("not equal yet: " + monitor::Listed(unequal) +
                     "; the same command goes on from here");
    }
    if (call_.Is("finish")) return OpenAll();
    if (!buckets_.empty()) {
      frontend::Say(
          "The copies are read-only. Stop the writers of the source, and run this again "
          "as `cairn import-s3 finish`.");
    }
    return OkStatus();
  }

 private:
  enum class State : uint8_t { kMissing, kRunning, kFinished, kOther };

  struct BucketProgress {
    Removals allowed;            // for the next pass
    uint64_t unasked = 0;        // versions that were allowed since the last question
    bool trusts_source = false;  // it still has its objects, so a missing setting was deleted
    std::set<std::string> told;
  };

  bool copies() const { return !call_.Is("keep") && !call_.Is("rm"); }
  Side TargetOf(const std::string& bucket) const {
    return {*target_, bucket, {{s3::kImportSource, id_}}};
  }

  Status Connect() {
    s3::GatewayLink::Options link{
        .run_turn = nullptr,
        .gives_up = [] { return false; },
        .note = [](const std::string& text) { frontend::Complain(text, 0); },
        .endpoints = Join(call_.All("endpoint-url"), ","),
        .judge = JudgeImportAnswer};
    auto target =
        backup::S3Client::Make({call_.environment.begin(), call_.environment.end()}, link);
    if (!target.ok()) return target.status();
    target_ = *std::move(target);
    if (!copies()) return OkStatus();
    constexpr std::string_view kPrefix = "SOURCE_";
    std::vector<std::string> variables;
    for (const std::string& variable : call_.environment) {
      if (variable.starts_with(kPrefix)) variables.push_back(variable.substr(kPrefix.size()));
    }
    link.endpoints = url_;
    link.foreign = true;
    auto source = backup::S3Client::Make(std::move(variables), link);
    if (!source.ok()) {
      return Invalid(absl::StrReplaceAll(
          source.status().message(), {{"AWS_ENDPOINT_URL", "the URL"}, {"AWS_", "SOURCE_AWS_"}}));
    }
    source_ = *std::move(source);
    return OkStatus();
  }

  Status RecognizeSource() {
    const auto answer = source_->Call({"GET", "/"});
    if (!answer.ok()) return answer.status();
    server_ = absl::AsciiStrToLower(std::string(answer->Header("server").value_or("")));
    if (call_.On("from-minio") || server_.starts_with("minio")) server_ = "minio";
    if (buckets_.empty()) return OkStatus();
    if (server_ != "minio") {
      frontend::Complain("the source's users, access keys, quotas and objects' ACLs are left out",
                         0);
      return OkStatus();
    }
    frontend::Complain(
        "MinIO does not list an object a/b while any version of the object a exists. Such "
        "objects are neither copied nor compared; if your programs make them, copy them by name "
        "after `finish`",
        0);
    frontend::Complain(
        "users, groups, their policies and their keys move with `cairn import-s3 users`. MinIO's "
        "configuration is left out, such as identity providers, targets of events and tiers",
        0);
    return OkStatus();
  }

  Result<State> StateOf(const std::string& bucket) const {
    // With our header, no policy of the bucket is in the way.
    auto head = target_->Call(TargetOf(bucket).For("HEAD", "", {}));
    if (head.status().code() == StatusCode::kFailedPrecondition)
      head = target_->Call({"HEAD", "/" + bucket});
    if (head.status().code() == StatusCode::kNotFound) return State::kMissing;
    if (head.status().code() == StatusCode::kFailedPrecondition) return State::kOther;
    if (!head.ok()) return head.status();
    if (head->Header(s3::kImportSource) != id_) return State::kOther;
    return head->Header(s3::kImportFinished) == "true" ? State::kFinished : State::kRunning;
  }

  Status ChooseBuckets() {
    const Result<BucketTimes> here = BucketsOf(*target_);
    if (!here.ok()) return here.status();
    if (!target_->Call({"GET", "/_cairn/health"}).ok())
      return Invalid("--endpoint-url or AWS_ENDPOINT_URL must be a gateway of Cairn");
    const Result<BucketTimes> there = copies() ? BucketsOf(*source_) : BucketTimes();
    if (!there.ok()) return there.status();
    created_ = *there;
    copy_created_ = *here;
    std::set<std::string> names(call_.operands.begin() + 1, call_.operands.end());
    const bool all = names.empty();
    for (const auto& [name, time] : all ? *here : BucketTimes()) names.insert(name);
    for (const auto& [name, time] : all ? *there : BucketTimes()) names.insert(name);
    for (const std::string& name : names) {
      const Result<State> state = StateOf(name);
      if (!state.ok()) return state.status();
      if (*state == State::kFinished) {
        frontend::Say(name + ": its import is finished already, so it stays as it is");
      } else if (*state == State::kRunning || created_.contains(name)) {
        buckets_.push_back(name);
      } else if (!all) {
        return Invalid(
            (copies() ? "the source has no bucket " : "this source has no import into ") +
            Quoted(name));
      }
    }
    if (buckets_.empty()) frontend::Say("no bucket of " + url_ + " is left to import");
    return OkStatus();
  }

  Status Create(const Side& target) const {
    if (!created_.contains(target.bucket))
      return Invalid("the source no longer has it; use `cairn import-s3 rm` or `keep` for it");
    s3::ClientRequest create = target.For("PUT", "", {});
    create.headers.emplace_back(s3::kImportTime, s3::XmlTime(created_.at(target.bucket)));
    const Status made = target_->Call(std::move(create)).status();
    if (made.reason() != Reason::kS3InvalidBucketState) return made;
    return Invalid("it exists here, and does not come from " + url_ +
                   "; remove it, or name the other buckets");
  }

  Result<std::string> PolicyOf(const Side& source) {
    Result<std::string> text = source.Setting("policy");
    if (!text.ok() || text->empty() || server_ == "cairn") return text;
    if (server_ != "minio" &&
        (text->find(":user/") != text->npos || text->find(":role/") != text->npos))
      TellOnce(source.bucket,
               "its policy names users or roles. Here it applies to this cluster's users and roles "
               "of those names, whatever their account; check it, or give --skip=policy");
    if (server_ == "amazons3") return text;
    if (server_ != "minio") {
      TellOnce(
          source.bucket,
          "its policy is judged by Amazon's rules here: a Deny for * also binds the owner, and "
          "versions have actions of their own. For a MinIO behind a proxy, give --from-minio");
      return text;
    }
    const Result<TranslatedPolicy> translated = TranslateMinioPolicy(*text);
    if (!translated.ok()) return translated.status();
    for (const std::string& change : translated->changes)
      TellOnce(source.bucket, "its policy is rewritten to mean what it does at MinIO: " + change);
    return translated->text;
  }

  void TellOnce(const std::string& bucket, const std::string& text) {
    if (progress_.told.insert(text).second) TellOfBucket(bucket, text);
  }

  Status CopySetting(const Side& source, const Side& target, const std::string& name) {
    const Result<std::string> document = name == "policy" ? PolicyOf(source) : source.Setting(name);
    if (!document.ok()) return document.status();
    const Result<std::string> present = target.Setting(name);
    if (!present.ok() || *present == *document) return present.status();
    if (document->empty()) {
      if (!progress_.trusts_source) return OkStatus();
      TellOfBucket(target.bucket, "removing its " + name + ", which the source no longer has");
    }
    const char* method = document->empty() ? "DELETE" : "PUT";
    return target_->Call(target.For(method, "", {{name, ""}}), *document).status();
  }

  Status CopySettings(Side& source, const Side& target) {
    const Result<std::string> versioning = source.Setting("versioning");
    if (!versioning.ok()) return versioning.status();
    s3::XmlElement root;
    if (!versioning->empty() && s3::ParseXml(*versioning, "VersioningConfiguration", &root))
      return Invalid("the source does not tell its versioning as S3 does");
    source.versioned = !root.TextOf("Status").value_or("").empty();
    if (source.versioned) {
      const auto set = target_->Call(
          target.For("PUT", "", {{"versioning", ""}}),
          s3::XmlWriter("VersioningConfiguration").Text("Status", *root.TextOf("Status")).Finish());
      if (!set.ok()) return set.status();
      if (Status s = CopySetting(source, target, "object-lock"); !s.ok()) return s;
    } else if (const auto present = target.Setting("versioning"); !present.ok()) {
      return present.status();
    } else if (present->find("<Status>") != std::string::npos) {
      return Invalid("the source has made it anew; use `cairn import-s3 rm` or `keep` for it");
    }
    for (const std::string name : kImportedSettings) {
      const Status s = skipped_.contains(name) ? OkStatus() : CopySetting(source, target, name);
      if (!s.ok()) return {s.code(), s.message() + "; --skip=" + name + " leaves this setting out"};
    }
    return OkStatus();
  }

  // The quota waits for the end, because MinIO may have let the bucket grow beyond it.
  void ReadQuota(const Side& source) {
    if (server_ != "minio" || skipped_.contains("quota")) return;
    const Result<uint64_t> quota = QuotaAtMinio(source);
    if (!quota.ok())
      return TellOfBucket(source.bucket, "any quota is left out: " + quota.status().message());
    if (*quota == 0) return;
    quotas_[source.bucket] = *quota;
    if (!call_.Is("finish"))
      TellOfBucket(source.bucket, "its quota of " + monitor::Size(*quota) + " comes with `finish`");
  }

  Result<PassCounts> Pass(const Side& source, const Side& target, const std::string& doing) {
    options_.on_progress = [&](const PassCounts& counts) {
      TellOfBucket(target.bucket, doing + "; looked at " +
                                      VersionsAndSize(counts.versions, counts.bytes) + ", copied " +
                                      VersionsAndSize(counts.copied, counts.copied_bytes));
    };
    options_.on_failure = [&](const std::string& key, const Status& why) {
      TellOfBucket(target.bucket + "/" + key, why.message());
    };
    options_.on_removal = [&](const ListedVersion& copy) {
      TellOfBucket(target.bucket + "/" + copy.key,
                   "removed" + (copy.id.empty() ? "" : " the version " + copy.id) +
                       ", as the source no longer has it");
    };
    options_.may_remove =
        call_.On("yes") ? Removals{UINT64_MAX, UINT64_MAX} : std::exchange(progress_.allowed, {});
    Result<PassCounts> counts = RunImportPass(source, target, options_);
    if (!counts.ok()) return counts;
    if (counts->copied > 0) options_.on_progress(*counts);
    if (counts->removed > 0)
      frontend::Say(target.bucket + ": removed " +
                    monitor::Counted(counts->removed, "version", "versions"));
    if (counts->failed > 0)
      return Invalid(monitor::Counted(counts->failed, "key has", "keys have") + " failed");
    if (Status s = AllowRemovals(target.bucket, *counts); !s.ok()) return s;
    return counts;
  }

  // Decides whether the next pass may remove what this one has withheld.
  Status AllowRemovals(const std::string& bucket, const PassCounts& counts) {
    const Removals& wanted = counts.withheld;
    if (wanted.versions == 0) return OkStatus();
    progress_.unasked += wanted.versions;
    if (wanted.locked > 0 || IsLargeShare(progress_.unasked, counts.present)) {
      TellOfBucket(
          bucket,
          "the source lacks " + monitor::Grouped(wanted.versions) + " of the copy's " +
              monitor::Counted(counts.present, "version", "versions") + " (" +
              monitor::Grouped(wanted.locked) + " locked), such as " +
              Quoted(counts.withheld_example) +
              (options_.doubts_overwrites ? "; by the bucket's date, it has made it anew" : ""));
      if (!client::ConfirmAlways(call_, "Remove them from the copy too?").ok()) {
        return Invalid(
            "they are kept, because the source may be damaged. If so, end with `cairn import-s3 "
            "keep`; if they were deleted on purpose, give --yes");
      }
      progress_.unasked = 0;
    }
    progress_.allowed = wanted;
    return OkStatus();
  }

  Status Import(const std::string& bucket) {
    using Depth = PassOptions::Depth;
    Side source{*source_, bucket};
    const Side target = TargetOf(bucket);
    if (Status s = Create(target); !s.ok()) return s;
    progress_ = BucketProgress();
    // Some stores change a bucket's date with its settings, so the date alone proves nothing.
    options_.doubts_overwrites =
        copy_created_.contains(bucket) && copy_created_.at(bucket) != created_.at(bucket);
    if (Status s = CopySettings(source, target); !s.ok()) return s;
    for (const std::string& text : WhatIsLeftOut(source, server_ == "minio"))
      TellOfBucket(bucket, text);
    ReadQuota(source);
    options_.depth = Depth::kLists;
    uint64_t behind = UINT64_MAX;
    for (int i = 0; i < kMostCatchUps && behind > 0; ++i) {
      const Result<PassCounts> counts = Pass(source, target, i == 0 ? "copying" : "catching up");
      if (!counts.ok()) return counts.status();
      if (counts->differing >= std::exchange(behind, counts->differing)) break;
    }
    progress_.trusts_source = true;
    options_.depth = call_.On("compare-bytes") ? Depth::kBytes : Depth::kDetails;
    for (int i = 1;; ++i) {
      if (Status s = CopySettings(source, target); !s.ok()) return s;
      const Result<PassCounts> counts = Pass(source, target, "comparing");
      if (!counts.ok()) return counts.status();
      if (counts->differing == 0) {
        if (counts->with_classes > 0) {
          TellOfBucket(bucket, "the storage class of " +
                                   monitor::Counted(counts->with_classes, "version", "versions") +
                                   " is left out, because Cairn has only STANDARD");
        }
        frontend::Say(bucket + ": equal, " + VersionsAndSize(counts->versions, counts->bytes));
        return OkStatus();
      }
      if (i < kMostComparisons) continue;
      return Invalid("the source still changes: the last pass found " +
                     monitor::Counted(counts->differing, "changed key", "changed keys") +
                     ", such as " + Quoted(counts->example));
    }
  }

  // A gateway of 0.5.0 refuses the header, and that of a data node ignores it.
  Status GiveQuota(const std::string& bucket, uint64_t quota) const {
    s3::ClientRequest request = TargetOf(bucket).For("PUT", "", {});
    request.headers.emplace_back(s3::kImportQuota, std::to_string(quota));
    const auto answer = target_->Call(std::move(request));
    if (!answer.ok() && answer.status().reason() != Reason::kS3NotImplemented)
      return answer.status();
    const auto present =
        s3::ParseNumber(answer.ok() ? answer->Header(s3::kImportQuota).value_or("") : "");
    if (present == quota) {
      frontend::Say(bucket + ": its quota is " + monitor::Size(quota));
    } else {
      TellOfBucket(bucket, std::string("its quota is left out, because ") +
                               (present ? "it has another here" : "this gateway cannot set one") +
                               "; run `cairn bucket quota " + bucket + " " + std::to_string(quota) +
                               "`");
    }
    return OkStatus();
  }

  Status OpenAll() const {
    for (const auto& [bucket, quota] : quotas_) {
      if (Status s = GiveQuota(bucket, quota); !s.ok()) return s;
    }
    for (const std::string& bucket : buckets_) {
      s3::ClientRequest request = TargetOf(bucket).For("PUT", "", {});
      request.headers.emplace_back(s3::kImportFinished, "true");
      if (const Status s = target_->Call(std::move(request)).status(); !s.ok()) {
        // The answer to an earlier attempt may have been lost.
        const Result<State> state = StateOf(bucket);
        if (!state.ok() || *state != State::kFinished) return s;
      }
      frontend::Say(bucket + ": finished, and open for writes");
    }
    return OkStatus();
  }

  Status GiveUp() {
    if (buckets_.empty()) return OkStatus();
    const std::string question =
        (options_.empties ? "Remove the copies of " : "End the import, without a comparison, of ") +
        monitor::Listed(buckets_) + "?";
    if (Status s = client::ConfirmAlways(call_, question); !s.ok()) return s;
    if (!options_.empties) {
      frontend::Complain("the source's quotas are left out; see `cairn bucket quota`", 0);
      return OpenAll();
    }
    for (const std::string& bucket : buckets_) {
      const Side target = TargetOf(bucket);
      if (Status s = Pass(target, target, "removing").status(); !s.ok()) return s;
      if (Status s = target_->Call(target.For("DELETE", "", {})).status(); !s.ok()) return s;
      frontend::Say(bucket + ": removed");
    }
    return OkStatus();
  }

  const frontend::Invocation& call_;
  std::string url_, id_;  // of the source
  std::set<std::string> skipped_;
  std::string server_;  // what the source calls itself, in lower case
  BucketProgress progress_;
  PassOptions options_;
  std::unique_ptr<backup::S3Client> source_, target_;
  BucketTimes created_;  // all buckets of the source
  BucketTimes copy_created_;
  std::vector<std::string> buckets_;
  std::map<std::string, uint64_t> quotas_;
};

Result<int> RunS3Import(const frontend::Invocation& call) {
  S3Import work(call);
  if (Status s = work.ReadFlags(); !s.ok()) return s;
  const Status done = work.Run();
  return done.ok() ? 0 : frontend::Complain(done.message(), frontend::kFailed);
}

}  // namespace

frontend::Command ImportS3Command() {
  constexpr std::string_view kOperands = "URL [BUCKET...]";
  return {
      "import-s3",
      frontend::Task::kObjects,
      "copy the buckets of a running MinIO or other S3 store",
      R"(It keeps versions, times, ETags, tags, locks, policies, lifecycle and CORS rules, and
MinIO's quotas. It names what it leaves out, and only reads the source. Run it again to go on, or to
catch up, which also removes what the source no longer has. The copies are read-only until `finish`.

It needs the variables that `cairn key create` prints. The source's key is in
SOURCE_AWS_ACCESS_KEY_ID and SOURCE_AWS_SECRET_ACCESS_KEY. `users` needs neither: EXPORT is the file
of `mc admin cluster iam export`. See docs/operating/migration.md#moving-from-minio.)",
      {{"", kOperands, "copy all buckets, or these, and compare", RunS3Import},
       {"finish", kOperands, "copy and compare once more; if all are equal, allow writes",
        RunS3Import},
       {"keep", kOperands, "allow writes without asking the source", RunS3Import},
       {"rm", kOperands, "remove the copies of an unfinished import", RunS3Import},
       {"users", "EXPORT FOLDER",
        "turn MinIO's users, policies and keys into files for `cairn apply`", RunUsersImport}},
      {{"",
        {{"endpoint-url", "URLS", "S3's gateways, with commas; default: AWS_ENDPOINT_URL"},
         {"parallel", "N", "how many keys are copied at once", "8"},
         {"compare-bytes", "", "at the end, read all bytes again on both sides"},
         {"from-minio", "", "the source is a MinIO, although a proxy hides that"},
         {"skip", "LIST",
          "leave out a bucket's tagging, cors, lifecycle, encryption, policy or quota"},
         {"yes", "", "do not ask, even before removing locks, locked versions or a large share"}}},
       {"users",
        {{"root-user", "NAME",
          "MinIO's root user; without it, root's service accounts are left out"}}}},
      "cairn import-s3 http://127.0.0.1:9100 photos --endpoint-url=http://127.0.0.1:9000",
      "0 if it is done, and all buckets were equal. 1 if not, also while the source changes. 2 if "
      "the command line is wrong."};
}

}  // namespace cairn::s3_import

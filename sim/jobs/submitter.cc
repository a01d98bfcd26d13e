#include "sim/jobs/submitter.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "src/services/jobs/api/api.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::sim::batch {
namespace {

bool MayPass(jobspb::Trouble::Kind kind) {
  // A put that seemed to fail may replace an input late, with the same bytes.
  return kind == jobspb::Trouble::UNAVAILABLE || kind == jobspb::Trouble::BUSY ||
         kind == jobspb::Trouble::CHANGED;
}

}  // namespace

std::string Submitter::Describe() const {
  return fmt::format("{} is {}; {}", plan_->Folder(), info_.ShortDebugString(), last_answer_);
}

// ---- Requests

void Submitter::Insist(const s3::ClientRequest& request, const std::string& body,
                       const std::function<bool(const s3::ClientAnswer&)>& take) {
  if (random().Chance(0.1)) member_ = random().Below(shared_.options.members);
  // A large job's objects take a while on a slow network.
  const env::Duration sending = env::seconds(static_cast<int64_t>(body.size() / 100'000));
  const bucket::Caller::Manner manner{member_, 2 * shared_.options.request_timeout + sending};
  caller_.Call(request, body, manner, [=, this](const s3::ClientAnswer& answer) {
    last_answer_ = fmt::format("{} {} gets {} {}", request.method, request.path, answer.status,
                               Quoted(answer.body.substr(0, 200)));
    if (take(answer)) return;
    member_ = random().Below(shared_.options.members);
    process_.Schedule(process_.Now() + env::milliseconds(100),
                      [=, this] { Insist(request, body, take); });
  });
}

void Submitter::CallJobs(const s3::ClientRequest& request, const std::string& body,
                         const OnJob& then) {
  Insist(request, body, [this, then](const s3::ClientAnswer& reply) {
    if (reply.Header("content-type") != jobs::kApiContentType) return false;
    const jobspb::Answer answer = jobs::DecodeAnswer(reply.body).value();
    if (MayPass(answer.trouble().kind())) return false;
    if (answer.jobs_size() == 1) {
      then(answer.jobs(0));
    } else {
      shared_.violations.Report("calls", Describe());
    }
    return true;
  });
}

void Submitter::WriteAll(Files objects, bool deletes, const Then& then) {
  if (objects.empty()) return then();
  const auto first = objects.extract(objects.begin());
  const char* method = deletes && first.mapped().empty() ? "DELETE" : "PUT";
  Insist({method, PathOfKey(first.key())}, first.mapped(),
         [this, rest = std::move(objects), deletes, then](const s3::ClientAnswer& answer) {
           if (answer.status / 100 != 2) return false;
           WriteAll(rest, deletes, then);
           return true;
         });
}

void Submitter::List(const OnNames& then) {
  const std::string prefix = plan_->OutputPrefix();
  Insist({"GET", fmt::format("/{}", bucket_), {{"list-type", "2"}, {"prefix", prefix}}}, "",
         [then, prefix](const s3::ClientAnswer& answer) {
           if (answer.status != 200) return false;
           std::vector<std::string> names = bucket::Elements(answer.body, "Key");
           for (std::string& name : names) name.erase(0, prefix.size());
           then(names);
           return true;
         });
}

// ---- One job

Files Submitter::Inputs() const {
  Files objects;
  for (const auto& [name, bytes] : plan_->InputFiles())
    objects[plan_->Folder() + "in/" + name] = bytes;
  if (!plan_->shipped.empty()) objects[plan_->Folder() + "shipped"] = plan_->shipped;
  return objects;
}

void Submitter::Next() {
  plan_ = nullptr;
  if (stopping_) return;
  plan_ = &shared_.plans.emplace_back(Plan::Draw(shared_.plans.size(), shared_.buffers, random()));
  shared_.plans.back().bucket = bucket_;
  info_.Clear();
  seen_.clear();
  output_.clear();
  WriteAll(Inputs(), /*deletes=*/false, [this] { Submit(); });
}

void Submitter::Submit() {
  jobspb::Submission submission;
  submission.set_token("token of " + plan_->Folder());
  *submission.mutable_properties() = jobs::ListOfProperties(plan_->AllProperties());
  const auto submitted = [this](const jobspb::JobInfo& info) {
    info_ = info;
    Files changes;
    if (plan_->changes_input) {
      changes = Inputs();
      for (auto& [key, bytes] : changes) bytes = random().Chance(0.5) ? "" : "changed\n";
      changes[plan_->Folder() + "in/later"] = "added\n";
      ++shared_.counts["changed inputs"];
    }
    WriteAll(std::move(changes), /*deletes=*/true, [this] { Watch(); });
  };
  CallJobs({"POST", std::string(jobs::kApiPath)}, submission.SerializeAsString(), submitted);
}

void Submitter::Watch() {
  s3::ClientRequest request{"GET", fmt::format("{}/{}", jobs::kApiPath, info_.id())};
  if (plan_->killed && info_.state() == jobspb::Job::RUNNING && random().Chance(0.6)) {
    request.method = "DELETE";
  } else {
    request.query = {{"wait", ""}};
  }
  CallJobs(request, "", [this, method = request.method](const jobspb::JobInfo& info) {
    info_ = info;
    const bool ended = info.state() > jobspb::Job::RUNNING && method == "GET";
    if (!ended && random().Chance(0.6)) return Watch();
    List([this, ended](const std::vector<std::string>& names) {
      if (!seen_.empty() && seen_ != names) {
        return shared_.violations.Report("whole", "the output has changed: " + Describe());
      }
      seen_ = names;
      ended ? Collect(names) : Watch();
    });
  });
}

void Submitter::Collect(std::vector<std::string> names) {
  if (names.empty()) return CheckOutput();
  const std::string name = std::move(names.back());
  names.pop_back();
  const auto take = [this, name, names](const s3::ClientAnswer& answer) {
    if (answer.status != 200) return false;
    const std::string md5 = Hex(s3::Hash(s3::Algorithm::kMd5, answer.body).view());
    if (answer.Header("etag") != Quoted(md5)) {
      shared_.violations.Report("output", "the ETag is not the MD5: " + Describe());
    }
    output_[name] = answer.body;
    Collect(names);
    return true;
  };
  Insist({"GET", PathOfKey(plan_->OutputPrefix() + name)}, "", take);
}

void Submitter::CheckOutput() {
  Counts& counts = shared_.counts;
  ++counts["jobs"];
  if (info_.state() == jobspb::Job::FAILED) ++counts["failed jobs"];
  if (info_.state() == jobspb::Job::KILLED) ++counts["killed jobs"];
  const auto is_skipped = [](const std::string& name) { return name.starts_with("_skipped"); };
  if (std::ranges::any_of(seen_, is_skipped)) ++counts["jobs that skipped"];
  plan_->Check(info_, output_, shared_.violations);
  Next();
}

}  // namespace cairn::sim::batch

#include "sim/s3/historian.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <vector>

namespace cairn::sim::bucket {
namespace {

constexpr char kHistory[] = "/history";
constexpr char kChronicle[] = "/history/chronicle";
// Each pass deletes whatever has the tag, and removes nothing for good.
constexpr char kRules[] =
    "<LifecycleConfiguration><Rule><Status>Enabled</Status>"
    "<Filter><Tag><Key>expire</Key><Value>yes</Value></Tag></Filter>"
    "<Expiration><Date>1971-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>";

}  // namespace

void Historian::Next() {
  if (!set_up_) return SetUp(0);
  if (stopping_) return Finish("");
  const uint64_t kind = random().Below(100);
  const Then pause = [this] { Pause(); };
  if (kind < 40) return RaceRule(/*rounds=*/8);
  if (kind < 70 || versions_.empty()) return AddVersion(/*marker=*/kind % 4 == 0);
  if (kind < 80) return List(pause);
  const auto back = random().Chance(0.5) ? 0 : random().Below(versions_.size());
  const std::string version = std::next(versions_.rbegin(), static_cast<ptrdiff_t>(back))->first;
  kind < 90 ? Remove(version) : Read(version, pause);
}

void Historian::SetUp(size_t step) {
  const std::vector<std::pair<s3::NamedValues, std::string>> steps = {
      {{}, ""},
      {{{"versioning", ""}},
       "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
      {{{"lifecycle", ""}}, kRules}};
  set_up_ = step == steps.size();
  if (set_up_) return Next();
  Insist({"PUT", kHistory, steps[step].first}, steps[step].second,
         [this, step](const s3::ClientAnswer& answer) {
           answer.status == 200 ? SetUp(step + 1) : Report(answer.body);
         });
}

// Without an answer, there may be one more version, at any later time.
void Historian::AddVersion(bool marker) {
  std::string content(marker ? 0 : random().Between(1, 9000), '\0');
  random().Fill(content);
  Try({marker ? "DELETE" : "PUT", kChronicle}, content,
      [this, marker, content](const s3::ClientAnswer& answer) {
        if (answer.status / 100 != 2) return Pause();
        const std::string version(answer.Header("x-amz-version-id").value_or(""));
        if (version.empty() || (!versions_.empty() && version <= versions_.rbegin()->first)) {
          return Report("the new version " + version + " is not the newest");
        }
        versions_[version] = marker ? std::nullopt : std::optional(content);
        ++setting_.counts["versions"];
        Pause();
      });
}

void Historian::Remove(const std::string& version) {
  Insist({"DELETE", kChronicle, {{"versionId", version}}}, "", [this, version](const auto&) {
    versions_.erase(version);
    removed_.insert(version);
    ++setting_.counts["removed versions"];
    List([this] { Pause(); });
  });
}

void Historian::Read(const std::string& version, const Then& then) {
  Insist({"GET", kChronicle, {{"versionId", version}}}, "",
         [this, version, then](const s3::ClientAnswer& answer) {
           const std::optional<std::string>& content = versions_.at(version);
           const bool right = content ? answer.body == *content : answer.status == 405;
           right ? then() : Report(fmt::format("{} gives {}", version, answer.status));
         });
}

void Historian::List(const Then& then) {
  Insist({"GET", kHistory, {{"versions", ""}, {"prefix", "chronicle"}}}, "",
         [this, then](const s3::ClientAnswer& answer) {
           const std::vector<std::string> listed = Elements(answer.body, "VersionId");
           const std::vector<std::string> latest = Elements(answer.body, "IsLatest");
           const auto is_listed = [&](const std::string& id) {
             return std::ranges::count(listed, id) > 0;
           };
           if (!std::ranges::is_sorted(listed, std::greater<>()))
             return Report("the order is wrong");
           if (!latest.empty() && (latest[0] != "true" || std::ranges::count(latest, "true") > 1)) {
             return Report("the newest version is not the one latest");
           }
           if (std::ranges::any_of(removed_, is_listed)) return Report("a removed version is back");
           for (const auto& [version, content] : versions_) {
             if (!is_listed(version)) return Report(version + " is not listed");
           }
           then();
         });
}

// The rule may find an object, but must not delete it once it is replaced or has lost its tag. That
// takes luck, so one round follows the other at once.
void Historian::RaceRule(int rounds) {
  if (rounds == 0) return After(env::milliseconds(50), [this] { CheckSaved(); });
  const std::string path = fmt::format("{}/race{}", kHistory, ++races_);
  const bool untags = random().Chance(0.5);
  const auto on_saved = [this, path, rounds](const s3::ClientAnswer& second) {
    const bool saved = second.status / 100 == 2;
    if (saved) saved_.push_back(path);
    RaceRule(saved ? rounds - 1 : 0);
  };
  const auto save = [this, path, untags, on_saved](const s3::ClientAnswer& found) {
    if (found.status == 404) ++setting_.counts["expired objects"];
    if (untags) return Try({"DELETE", path, {{"tagging", ""}}}, "", on_saved);
    Try({"PUT", path}, "stays", on_saved);
  };
  Try({"PUT", path, {}, {{"x-amz-tagging", "expire=yes"}}}, untags ? "stays" : "goes",
      [this, path, save](const s3::ClientAnswer& first) {
        if (first.status != 200) return RaceRule(0);
        if (!random().Chance(0.05)) return save({});
        After(env::milliseconds(300), [this, path, save] { Try({"GET", path}, "", save); });
      });
}

void Historian::CheckSaved() {
  if (saved_.empty()) return Pause();
  Insist({"GET", saved_.back()}, "", [this](const s3::ClientAnswer& answer) {
    if (answer.body != "stays") return Report(saved_.back() + " has expired without the tag");
    saved_.pop_back();
    CheckSaved();
  });
}

void Historian::Finish(const std::string& after) {
  const auto next = versions_.upper_bound(after);
  if (next != versions_.end()) {
    return Read(next->first, [this, version = next->first] { Finish(version); });
  }
  List([this] {
    Insist({"DELETE", kHistory, {{"lifecycle", ""}}}, "", [this](const auto&) { idle_ = true; });
  });
}

}  // namespace cairn::sim::bucket

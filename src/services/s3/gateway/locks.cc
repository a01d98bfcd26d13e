// A client relies on a lock, so an element that is not known is never ignored.
#include "src/services/s3/gateway/locks.h"

#include <absl/strings/match.h>

#include <algorithm>
#include <initializer_list>
#include <string>
#include <utility>

#include "src/base/text.h"
#include "src/objects/catalog/locks.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

using catalogpb::Lock;

MaybeError CheckChildren(const XmlElement& parent, std::initializer_list<std::string_view> known) {
  for (const XmlElement& child : parent.children) {
    if (std::ranges::count(known, child.name) > 0 && parent.Child(child.name) == &child) continue;
    return Error{ErrorCode::kMalformedXML, parent.name + " cannot have this " + child.name};
  }
  return std::nullopt;
}

std::string_view WordIn(const XmlElement& parent, std::string_view name) {
  return Trim(parent.TextOf(name).value_or(""));
}

Lock::Mode LockModeOf(std::string_view text) {
  if (text == "GOVERNANCE") return Lock::GOVERNANCE;
  return text == "COMPLIANCE" ? Lock::COMPLIANCE : Lock::NONE;
}

MaybeError ReadRetention(std::string_view mode, std::string_view date, ErrorCode code, Lock* lock) {
  lock->set_mode(LockModeOf(mode));
  lock->set_until(ParseXmlMillis(date).value_or(0));
  if ((mode.empty() && date.empty()) || (lock->mode() != Lock::NONE && lock->until() > 0))
    return std::nullopt;
  return Error{code,
               "a retention needs the mode GOVERNANCE or COMPLIANCE, and a date like "
               "2030-01-02T03:04:05Z"};
}

MaybeError ReadLegalHold(std::string_view status, ErrorCode code, Lock* lock) {
  if (status != "ON" && status != "OFF") return Error{code, "a legal hold is ON or OFF"};
  lock->set_legal_hold(status == "ON");
  return std::nullopt;
}

// This only catches a client's mistake, so the gateway's own clock will do.
MaybeError CheckRetentionIsAhead(const catalogpb::Write& write, int64_t now_ms) {
  const int64_t until = write.lock().until();
  if (until == 0 || until > now_ms || !write.caller().import_source().empty()) return std::nullopt;
  return Error{ErrorCode::kInvalidArgument, "the date of a retention must be in the future"};
}

MaybeError ReadLockRule(const XmlElement& root, catalogpb::LockRule* rule) {
  if (auto error = CheckChildren(root, {"ObjectLockEnabled", "Rule"})) return error;
  if (WordIn(root, "ObjectLockEnabled") != "Enabled") {
    return Error{ErrorCode::kMalformedXML,
                 "ObjectLockEnabled must be Enabled; it cannot be undone"};
  }
  const XmlElement* written = root.Child("Rule");
  if (written == nullptr || written->children.empty()) return std::nullopt;
  if (auto error = CheckChildren(*written, {"DefaultRetention"})) return error;
  const XmlElement& retention = written->children.front();
  if (auto error = CheckChildren(retention, {"Mode", "Days", "Years"})) return error;
  rule->set_mode(LockModeOf(WordIn(retention, "Mode")));
  if (rule->mode() == Lock::NONE || retention.children.size() != 2) {
    return Error{ErrorCode::kMalformedXML,
                 "DefaultRetention needs the Mode GOVERNANCE or COMPLIANCE, and Days or Years"};
  }
  const bool in_days = retention.Child("Days") != nullptr;
  const uint64_t count = ParseNumber(WordIn(retention, in_days ? "Days" : "Years")).value_or(0);
  if (count < 1 || count > (in_days ? objects::kMaxLockDays : objects::kMaxLockYears)) {
    return Error{ErrorCode::kInvalidRetentionPeriod, "a retention lasts from 1 day to 100 years"};
  }
  const auto period = static_cast<uint32_t>(count);
  in_days ? rule->set_days(period) : rule->set_years(period);
  return std::nullopt;
}

MaybeError ReadLockDocument(std::string_view document, bool retention, Lock* lock) {
  constexpr ErrorCode kCode = ErrorCode::kMalformedXML;
  const std::string name = retention ? "Retention" : "LegalHold";
  XmlElement root;
  if (auto error = ParseXml(document, name, &root)) {
    root = {};
    // Some clients name the root after its type.
    if (ParseXml(document, "ObjectLock" + name, &root)) return error;
  }
  if (!retention) return ReadLegalHold(WordIn(root, "Status"), kCode, lock);
  if (auto error = CheckChildren(root, {"Mode", "RetainUntilDate"})) return error;
  return ReadRetention(WordIn(root, "Mode"), WordIn(root, "RetainUntilDate"), kCode, lock);
}

}  // namespace

MaybeError ReadLockHeaders(const Request& request, int64_t now_ms, catalogpb::Write* write) {
  constexpr ErrorCode kCode = ErrorCode::kInvalidArgument;
  const auto header = [&](std::string_view name) {
    return std::string(request.Header(name).value_or(""));
  };
  write->set_bypass_governance(
      absl::EqualsIgnoreCase(header("x-amz-bypass-governance-retention"), "true"));
  const std::string enabled = header("x-amz-bucket-object-lock-enabled");
  if (absl::EqualsIgnoreCase(enabled, "true")) {
    write->mutable_lock();
  } else if (!enabled.empty() && !absl::EqualsIgnoreCase(enabled, "false")) {
    return Error{kCode, "x-amz-bucket-object-lock-enabled must be true or false"};
  }
  if (const std::string status = header("x-amz-object-lock-legal-hold"); !status.empty()) {
    if (auto error = ReadLegalHold(status, kCode, write->mutable_lock())) return error;
  }
  const std::string mode = header("x-amz-object-lock-mode"),
                    date = header("x-amz-object-lock-retain-until-date");
  if (mode.empty() && date.empty()) return std::nullopt;
  if (auto error = ReadRetention(mode, date, kCode, write->mutable_lock())) return error;
  return CheckRetentionIsAhead(*write, now_ms);
}

void AddLockFields(const Lock& lock, http::AnswerFields& fields) {
  if (lock.mode() != Lock::NONE) {
    fields.Add("x-amz-object-lock-mode", Lock::Mode_Name(lock.mode()));
    fields.Add("x-amz-object-lock-retain-until-date", XmlTime(lock.until()));
  }
  if (lock.has_legal_hold())
    fields.Add("x-amz-object-lock-legal-hold", lock.legal_hold() ? "ON" : "OFF");
}

env::Routine<> GetLockRule(Call& call) {
  const catalogpb::ReadReply reply = co_await ReadBucket(call);
  if (!reply.buckets(0).has_lock()) {
    co_return call.Fail(ErrorCode::kObjectLockConfigurationNotFoundError,
                        "the bucket has no object lock");
  }
  const catalogpb::LockRule& rule = reply.buckets(0).lock();
  XmlWriter xml("ObjectLockConfiguration");
  xml.Text("ObjectLockEnabled", "Enabled");
  if (rule.mode() != Lock::NONE) {
    xml.Open("Rule").Open("DefaultRetention").Text("Mode", Lock::Mode_Name(rule.mode()));
    xml.Number(rule.days() != 0 ? "Days" : "Years", rule.days() + rule.years());
  }
  call.ReplyXml(xml);
}

env::Routine<> PutLockRule(Call& call) {
  catalogpb::Write write = call.NewWrite();
  const auto parse = [&write](const XmlElement& root) {
    return ReadLockRule(root, write.mutable_set_lock_rule());
  };
  co_await ReadXml(call, "ObjectLockConfiguration", parse);
  co_await call.Write(std::move(write));
  call.Reply(200);
}

env::Routine<> GetLock(Call& call) {
  const catalogpb::ReadReply found = co_await ReadHead(call);
  if (!found.object_lock()) co_return call.Fail(catalogpb::NO_OBJECT_LOCK);
  const Lock& lock = found.object().lock();
  const bool retention = call.operation() == OperationNamed("GetObjectRetention");
  if (retention ? lock.mode() == Lock::NONE : !lock.has_legal_hold()) {
    co_return call.Fail(ErrorCode::kNoSuchObjectLockConfiguration, "the version has no such lock");
  }
  XmlWriter xml(retention ? "Retention" : "LegalHold");
  if (retention) {
    xml.Text("Mode", Lock::Mode_Name(lock.mode())).Text("RetainUntilDate", XmlTime(lock.until()));
  } else {
    xml.Text("Status", lock.legal_hold() ? "ON" : "OFF");
  }
  call.ReplyXml(xml);
}

env::Routine<> PutLock(Call& call) {
  catalogpb::Write write = call.NewWrite();
  if (auto error = ReadVersion(call.request().Query("versionId"), write.mutable_set_lock()))
    co_return call.Fail(*error);
  const auto parse = [&](std::string_view document) {
    const bool retention = call.operation() == OperationNamed("PutObjectRetention");
    if (auto error = ReadLockDocument(document, retention, write.mutable_lock())) return error;
    return CheckRetentionIsAhead(write, call.context().executor.UnixNanos() / 1'000'000);
  };
  co_await ReadDocument(call, parse);
  co_await call.Write(std::move(write));
  call.Reply(200);
}

}  // namespace cairn::s3

#include "src/store/auth/login/jwt.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <utility>
#include <vector>

#include "src/base/json.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/store/auth/login/base64.h"

namespace cairn::auth {
namespace {

// After this time a token is read again, because the wall clock may have been set meanwhile.
constexpr env::Duration kLongestTrust = std::chrono::minutes(1);
// Longer than most tokens live, so a client whose token has just expired is no stranger.
constexpr env::Duration kKnownFor = std::chrono::hours(24);
constexpr double kNanosPerSecond = 1e9;
// From here on a double is more than a uint64_t holds.
constexpr double kTwoTo64 = 18446744073709551616.0;

using Object = google::protobuf::Struct;
using google::protobuf::Value;

// Not set: this is not the encoded text of a JSON object.
std::optional<Object> ReadObject(std::string_view encoded) {
  const std::optional<std::string> json = FromBase64(encoded);
  Object object;
  if (!json || !google::protobuf::util::JsonStringToMessage(*json, &object).ok()) {
    return std::nullopt;
  }
  return object;
}

const Value* Find(const Object& object, const char* name) {
  const auto found = object.fields().find(name);
  return found == object.fields().end() ? nullptr : &found->second;
}

// Not set: there is no such text.
std::optional<std::string> TextOf(const Object& object, const char* name) {
  const Value* const value = Find(object, name);
  if (value == nullptr || value->kind_case() != Value::kStringValue) return std::nullopt;
  return value->string_value();
}

// Reads a number that may be missing. False: it is something else.
bool ReadNumber(const Object& object, const char* name, std::optional<double>* to) {
  const Value* const value = Find(object, name);
  if (value == nullptr) return true;
  *to = value->number_value();
  return value->kind_case() == Value::kNumberValue;
}

// The same for a revision, which is never below zero.
bool ReadRevision(const Object& object, const char* name, std::optional<uint64_t>* to) {
  std::optional<double> number;
  if (!ReadNumber(object, name, &number) || number.value_or(0) < 0) return false;
  if (number) *to = *number < kTwoTo64 ? static_cast<uint64_t>(*number) : UINT64_MAX;
  return true;
}

}  // namespace

Result<std::string> Jwt::Issue(const Caller& caller, uint64_t revision) {
  if (!key_.CanSign()) {
    return Status(StatusCode::kFailedPrecondition, Reason::kOther,
                  "this member cannot issue tokens, because --auth-token names no priv-key");
  }
  const env::Duration end = env::Duration(executor_.UnixNanos()) + life_;
  const int64_t end_seconds = std::chrono::floor<env::seconds>(end).count();
  if (issued_end_ != end_seconds) issued_.clear();
  issued_end_ = end_seconds;
  JsonObject json;
  json.Number("exp", end_seconds).Number("revision", revision).Number("user_since", caller.since);
  json.Text("username", caller.name);
  if (!realm_.empty()) json.Text("cairn_store", realm_);
  const std::string claims = json.End();
  std::string& token = issued_[claims];
  if (token.empty()) {
    const std::string header = JsonObject().Text("alg", key_.method()).Text("typ", "JWT").End();
    token = ToBase64(header) + "." + ToBase64(claims);
    token += "." + ToBase64(key_.Sign(token));
  }
  return token;
}

std::optional<Claims> Jwt::Read(std::string_view token) const {
  const std::vector<std::string_view> parts = Split(token, '.');
  if (parts.size() != 3) return std::nullopt;
  const std::optional<std::string> signature = FromBase64(parts[2]);
  // Comes first, so that nobody without the key reaches the JSON parser.
  const std::string_view text = token.substr(0, parts[0].size() + 1 + parts[1].size());
  if (!signature || !key_.Verify(text, *signature)) return std::nullopt;
  const std::optional<Object> header = ReadObject(parts[0]);
  const std::optional<Object> claims = ReadObject(parts[1]);
  if (!header || !claims) return std::nullopt;
  // A reader must refuse extensions that it does not know (RFC 7515, "crit").
  if (TextOf(*header, "alg") != key_.method() || Find(*header, "crit") != nullptr) {
    return std::nullopt;
  }
  if (TextOf(*claims, "cairn_store").value_or("") != realm_) return std::nullopt;
  std::optional<std::string> user = TextOf(*claims, "username");
  std::optional<uint64_t> since;
  std::optional<uint64_t> revision;
  std::optional<double> end;
  std::optional<double> begin;
  if (!user || user->empty() || !ReadRevision(*claims, "user_since", &since) ||
      !ReadRevision(*claims, "revision", &revision) || !revision ||
      !ReadNumber(*claims, "exp", &end) || !ReadNumber(*claims, "nbf", &begin)) {
    return std::nullopt;
  }
  const double now = static_cast<double>(executor_.UnixNanos()) / kNanosPerSecond;
  if ((begin && now < *begin) || (end && now >= *end)) return std::nullopt;
  env::Duration valid_for = kLongestTrust;
  if (end && *end - now < static_cast<double>(kLongestTrust / env::seconds(1))) {
    valid_for = env::Duration(static_cast<int64_t>((*end - now) * kNanosPerSecond));
  }
  return Claims{.user = *std::move(user),
                .since = since,
                .revision = *revision,
                .valid_for = valid_for,
                .known_for = kKnownFor};
}

}  // namespace cairn::auth

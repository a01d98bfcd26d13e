#include "src/services/s3/gateway/rights.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/membership/ip_address.h"
#include "src/objects/catalog/policy.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/policy_document.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

using catalogpb::Action;

// Each proxy appends its client. So the last address that is not a proxy's is the caller's.
void ResolveProxiedCaller(const Request& request, const std::vector<std::string>& proxies,
                          catalogpb::Caller* caller) {
  const auto has_caller = [caller](const std::string& network) {
    return membership::IsInNetwork(caller->address(), network);
  };
  if (std::ranges::none_of(proxies, has_caller)) return;
  std::vector<std::string_view> hops;
  for (const http::Field& field : request.raw.fields) {
    if (field.name == "x-forwarded-proto") caller->set_tls(field.value == "https");
    if (field.name != "x-forwarded-for") continue;
    for (const std::string_view hop : Split(field.value, ',')) hops.push_back(Trim(hop));
  }
  for (; !hops.empty() && std::ranges::any_of(proxies, has_caller); hops.pop_back()) {
    caller->set_address(membership::IpAddressBytes(hops.back()));
  }
}

// A form has it in a field.
std::optional<std::string_view> CannedAclOf(const Request& request) {
  const auto field = FindValue(request.link_headers, "acl");
  return field ? field : request.Header("x-amz-acl");
}

}  // namespace

void IfPublic(Call& call, env::Task then) {
  catalogpb::Read read = QuestionOf(call);
  read.set_action(read.key().empty() ? Action::ListBucket : Action::GetObject);
  read.clear_caller();
  read.mutable_caller()->set_anonymous(true);
  read.mutable_caller()->set_tls(true);
  read.mutable_caller()->set_signing(catalogpb::Caller::UNSIGNED);
  call.TryRead(std::move(read),
               [&call, then = std::move(then)](const catalogpb::ReadReply& reply) mutable {
                 if (reply.outcome() == catalogpb::OK) return then();
                 call.Fail(ErrorCode::kAccessControlListNotSupported,
                           "public-read needs a bucket policy that lets everybody read this; set "
                           "that first, for example with `mc anonymous set download ALIAS/" +
                               call.request().bucket + "`; see docs/using/s3-policies.md");
               });
}

void DescribeSignature(const Credentials& credentials, int64_t now_ms, catalogpb::Caller* caller) {
  using enum Credentials::Form;
  const Credentials::Form form = credentials.form;
  caller->set_signature_v2(form == kHeaderV2 || form == kQueryV2 || form == kPolicyV2);
  if (form == kHeader || form == kHeaderV2) return caller->set_signing(catalogpb::Caller::HEADER);
  caller->set_signing(form == kQuery || form == kQueryV2 ? catalogpb::Caller::LINK
                                                         : catalogpb::Caller::FORM);
  // Version 2 does not say when it was signed, so it counts as older than any limit.
  caller->set_signature_age(std::max<int64_t>(now_ms - credentials.signed_at * 1000, 0));
}

void DescribeCaller(const Request& request, const GatewayOptions& options,
                    catalogpb::Caller* caller) {
  caller->set_address(membership::IpAddressBytes(request.raw.peer));
  caller->set_tls(request.raw.encrypted);
  caller->set_signing(catalogpb::Caller::UNSIGNED);
  ResolveProxiedCaller(request, options.trusted_proxies, caller);
  const auto add = [caller](std::string_view service, std::string_view name,
                            std::optional<std::string_view> value) {
    if (value.value_or("").empty()) return;
    catalogpb::Header& fact = *caller->add_facts();
    fact.mutable_name()->append(service).append(name);
    fact.set_value(std::string(*value));
  };
  add("aws:", "referer", request.Header("referer"));
  add("s3:", "delimiter", request.Query("delimiter"));
  if (const auto limit = ParseNumber(request.Query("max-keys").value_or("")))
    add("", objects::kMaxKeys, std::to_string(std::min<uint64_t>(*limit, INT64_MAX)));
  for (const std::string_view name : kHeadersOfConditions) {
    const auto value = name == "x-amz-acl" ? CannedAclOf(request) : request.Header(name);
    if (!value) continue;
    // One source has many spellings.
    CopySource source;
    const bool copies = name == "x-amz-copy-source" && !ParseCopySource(*value, &source);
    add("s3:", name, copies ? source.bucket + "/" + source.key : std::string(*value));
  }
}

catalogpb::Read QuestionOf(const Call& call) {
  catalogpb::Read read = call.NewRead();
  // The operation itself refuses a bad version.
  std::ignore = ReadVersion(call.request().Query("versionId"), read.mutable_may());
  return read;
}

void ScreenCall(Call& call, bool anonymous, env::Task then) {
  const Request& request = call.request();
  const auto overrides = [](const auto& parameter) {
    return parameter.first.starts_with("response-");
  };
  if (anonymous && std::ranges::any_of(request.query, overrides)) {
    return call.Fail(ErrorCode::kInvalidRequest, "the parameters response-* need a signature");
  }
  if (!objects::IsChange(RowOf(call.operation()).action)) return then();
  const bool publishes = CannedAclOf(request) == "public-read";
  if (!anonymous && !publishes) return then();
  if (!anonymous && call.operation() == OperationNamed("CreateBucket"))
    return IfPublic(call, std::move(then));
  call.Read(QuestionOf(call),
            [&call, publishes, then = std::move(then)](const catalogpb::ReadReply&) mutable {
              publishes ? IfPublic(call, std::move(then)) : then();
            });
}

env::Routine<> GetBucketPolicy(Call& call) {
  catalogpb::Read read = call.NewRead();
  read.set_get_policy(true);
  const catalogpb::ReadReply reply = co_await call.Read(std::move(read));
  if (reply.policy().empty())
    co_return call.Fail(ErrorCode::kNoSuchBucketPolicy, "the bucket has no policy");
  call.Reply(200, call.Fields().Add("Content-Type", "application/json"), reply.policy());
}

env::Routine<> ChangeBucketPolicy(Call& call) {
  catalogpb::Write write = call.NewWrite();
  catalogpb::Policy* policy = write.mutable_set_policy();
  const auto parse = [&](std::string_view text) {
    return ParseBucketPolicy(text, call.request().bucket, policy);
  };
  if (call.operation() == OperationNamed("PutBucketPolicy")) co_await ReadDocument(call, parse);
  co_await call.Write(std::move(write));
  call.Reply(204);
}

env::Routine<> GetBucketPolicyStatus(Call& call) {
  const catalogpb::ReadReply reply = co_await ReadBucket(call);
  XmlWriter xml("PolicyStatus");
  call.ReplyXml(xml.Bool("IsPublic", reply.buckets(0).is_public()));
}

RightsWatch::RightsWatch(Call& call, OnLost on_lost)
    : call_(call), on_lost_(std::move(on_lost)), timer_(call.context().executor) {
  AskLater();
}

// A transfer goes on while the store does not answer.
void RightsWatch::AskLater() {
  const auto on_reply = [this](const Result<catalogpb::ReadReply>& reply) {
    if (call_.ended()) return;
    const catalogpb::Outcome outcome = reply.ok() ? reply->outcome() : catalogpb::OK;
    const bool lost =
        outcome == catalogpb::ACCESS_DENIED || outcome == catalogpb::NO_SUCH_ACCESS_KEY;
    lost ? on_lost_(outcome) : AskLater();
  };
  timer_.After(env::seconds(2), [this, on_reply] {
    if (!call_.ended()) call_.context().client.Read(QuestionOf(call_), lifetime_.Guard(on_reply));
  });
}

env::Routine<> AddInitialKey(GatewayContext& context) {
  catalogpb::Write write;
  write.mutable_caller()->set_is_operator(true);
  catalogpb::AccessKey& key = *write.mutable_add_access_key();
  key.set_id(context.options.initial_key);
  key.set_secret(context.options.initial_secret);
  key.set_name(key.id());
  key.set_account("default");
  key.set_chosen(true);
  key.set_initial(true);
  for (;;) {
    const env::Future<Result<catalogpb::WriteReply>> applied;
    context.client.Write(write, applied.Setter());
    const Result<catalogpb::WriteReply> reply = co_await applied;
    if (reply.ok()) context.awaits_initial_key = false;
    if (reply.ok() && reply->outcome() == catalogpb::OK) co_return;
    if (reply.ok()) break;
    co_await env::Sleep(context.executor, env::seconds(1));
  }
  log::Warn(
      "--s3-initial-key has no effect: a cluster takes one such key, and never changes it; use "
      "`cairn key`",
      {{"id", key.id()}});
}

}  // namespace cairn::s3

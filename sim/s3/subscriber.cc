#include "sim/s3/subscriber.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/events.h"

namespace cairn::sim::bucket {
namespace {

std::string EventRuleFor(std::string_view webhook) {
  return fmt::format(
      "<QueueConfiguration><Queue>arn:minio:sqs::{}:webhook</Queue><Event>s3:ObjectCreated:*"
      "</Event><Event>s3:ObjectRemoved:*</Event></QueueConfiguration>",
      webhook);
}

// Empty: the JSON has no such field.
std::string TextInJson(std::string_view json, std::string_view name) {
  const std::string mark = fmt::format(R"("{}":")", name);
  const size_t at = json.find(mark);
  if (at == std::string_view::npos) return "";
  json.remove_prefix(at + mark.size());
  return std::string(json.substr(0, json.find('"')));
}

}  // namespace

std::string Subscriber::WebhooksCommand() {
  catalogpb::Batch batch;
  batch.set_strict_rights(true);
  for (const bool dead : {true, false}) {
    catalogpb::Write& write = *batch.add_writes();
    write.mutable_caller()->set_is_operator(true);
    catalogpb::Webhook& webhook = *write.mutable_events()->mutable_set_webhook();
    webhook.set_name(dead ? "dead" : "live");
    webhook.set_url(fmt::format("http://{}:{}/hook", kHost, dead ? 81 : 80));
    webhook.set_limit(dead ? 3 : 24);
    webhook.set_drops(dead);
  }
  return objects::EncodeBatch(batch);
}

bool Subscriber::HasGotAll(const mvcc::Store& files) {
  return std::ranges::all_of(objects::ReadWebhooks(files), [](const catalogpb::EventQueue& queue) {
    return queue.webhook().drops() || objects::LengthOf(queue) == 0;
  });
}

Subscriber::Subscriber(env::sim::Process& process, Setting setting)
    : Errand(process, std::move(setting)), server_(http::Server::Create(process.env(), {})) {
  server_->HandleHttp("/hook", std::bind_front(&Subscriber::Receive, this));
  CHECK(server_->Listen({fmt::format("{}:80", kHost)}).ok());
}

// The rules are refused until the webhooks exist, which may be after an upgrade.
void Subscriber::SetUp() {
  Try({"PUT", "/watched"}, "", [this](const s3::ClientAnswer&) {
    const std::string rules = "<NotificationConfiguration>" + EventRuleFor("dead") +
                              EventRuleFor("live") + "</NotificationConfiguration>";
    Try({"PUT", "/watched", {{"notification", ""}}}, rules, [this](const s3::ClientAnswer& answer) {
      set_up_ = answer.status == 200;
      Pause();
    });
  });
}

void Subscriber::Next() {
  idle_ = stopping_;
  if (idle_) return;
  if (!set_up_) return SetUp();
  const std::string key = std::to_string(random().Below(3));
  const std::vector<std::string>& earlier = keys_[key].acknowledged;
  const bool deletes = !earlier.empty() && !earlier.back().empty() && random().Chance(0.3);
  const std::string change = deletes ? "" : std::to_string(++puts_);
  s3::ClientRequest request{deletes ? "DELETE" : "PUT", "/watched/" + key};
  if (!deletes) request.headers.emplace_back("x-amz-meta-put", change);
  Try(std::move(request), "", [this, key, change](const s3::ClientAnswer& answer) {
    if (answer.status / 100 == 2) keys_[key].acknowledged.push_back(change);
    Pause();
  });
}

void Subscriber::Receive(const http::HttpRequest& request, http::HttpCall call) {
  if (!stopping_ && random().Chance(0.25)) return call.Reply(500, "text/plain", "not now");
  const std::string key = TextInJson(request.body, "key");
  auto& confirmed = keys_[key].confirmed;
  const auto [at, first] = confirmed.emplace(TextInJson(request.body, "sequencer"),
                                             TextInJson(request.body, "X-Amz-Meta-Put"));
  ++setting_.counts[first ? "posted events" : "repeated events"];
  if (first && std::next(at) != confirmed.end())
    setting_.violations.Report("events", "an event of the key " + key + " was overtaken");
  // Some answers come after the sender has given up.
  After(!stopping_ && random().Chance(0.05) ? env::seconds(2) : env::milliseconds(10),
        [call]() mutable { call.Reply(200, "text/plain", ""); });
}

// Changes whose answer was lost may have events too, anywhere in between.
void Subscriber::Check() const {
  for (const auto& [name, key] : keys_) {
    size_t found = 0;
    for (const auto& [sequencer, change] : key.confirmed) {
      if (found < key.acknowledged.size() && key.acknowledged[found] == change) ++found;
    }
    if (found == key.acknowledged.size()) continue;
    setting_.violations.Report(
        "events", fmt::format("change {} of the key {} has no event in its place", found, name));
  }
}

}  // namespace cairn::sim::bucket

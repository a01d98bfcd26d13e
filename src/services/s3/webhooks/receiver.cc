#include "src/services/s3/webhooks/receiver.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>

#include "src/base/invalid.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/limits.h"
#include "src/services/frontend/client/http_fetch.h"

namespace cairn::s3 {

Result<Receiver> ReceiverOf(const catalogpb::Webhook& webhook) {
  const std::string &url = webhook.url(), &token = webhook.token();
  const Result<client::WebUrl> parsed = client::ParseWebUrl(url);
  if (!parsed.ok() || parsed->host.find('@') != std::string::npos) {
    return Invalid(
        "the URL must be like https://example.com/path, without blanks and #; give a password as "
        "the token \"Basic BASE64\"");
  }
  if (!std::ranges::all_of(token, [](char c) { return absl::ascii_isprint(c); }))
    return Invalid("the token must be one line of ASCII");
  std::string head = absl::StrCat("POST ", parsed->path, " HTTP/1.1\r\nHost: ", parsed->host,
                                  "\r\nUser-Agent: cairn\r\n");
  if (!token.empty()) {
    const bool has_scheme = token.find(' ') != std::string::npos;
    absl::StrAppend(&head, "Authorization: ", has_scheme ? "" : "Bearer ", token, "\r\n");
  }
  return Receiver{parsed->server, head + "Content-Type: application/json\r\nContent-Length: "};
}

Status BadQueueLimit() {
  return Invalid("the queue's limit must be from 1 to " + std::to_string(objects::kMaxQueueLimit));
}

Status CheckWebhook(const catalogpb::Webhook& webhook) {
  const std::string& name = webhook.name();
  const auto fits = [](char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '.';
  };
  if (name.empty() || name.size() > objects::kMaxNameBytes || !std::ranges::all_of(name, fits))
    return Invalid("a webhook's name has 1 to 128 letters, digits, '_', '-' and '.'");
  if (webhook.limit() > objects::kMaxQueueLimit) return BadQueueLimit();
  if (webhook.ByteSizeLong() > objects::kMaxWebhookBytes)
    return Invalid("a webhook's URL and token must fit into 8 KiB together");
  const Result<Receiver> receiver = ReceiverOf(webhook);
  if (!receiver.ok() || webhook.ca_file().empty()) return receiver.status();
  if (receiver->server.tls() && webhook.ca_file().starts_with('/')) return OkStatus();
  return Invalid("the receiver's CA needs an https:// URL, and an absolute path on the members");
}

}  // namespace cairn::s3

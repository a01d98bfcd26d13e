// `cairn webhook`, and its steps for other commands.
#pragma once

#include <cstdint>

#include "proto/cairn/events.pb.h"
#include "src/base/status.h"
#include "src/services/frontend/command.h"

namespace cairn::s3 {

frontend::Command WebhookCommand();

enum class WebhookState : uint8_t { kMissing, kDiffers, kSame };
Result<WebhookState> CompareWebhook(frontend::RootClient& cluster,
                                    const catalogpb::Webhook& webhook);
// Makes it, or replaces its settings. Waiting events stay.
Status SetWebhook(frontend::RootClient& cluster, const catalogpb::Webhook& webhook);

}  // namespace cairn::s3

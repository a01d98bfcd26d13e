#include "src/legacy/start/old_members.h"

#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/version/version.h"

namespace cairn::legacy {
namespace {

constexpr env::Duration kListenForOldMembers = env::seconds(3);

}  // namespace

// The time counts from a turn of its own, because this one may have read whole stores.
OldMembers::OldMembers(env::Env env, const config::Config& config, ClusterId cluster, bool has_data,
                       Done done)
    : env_(env), cluster_(cluster), has_data_(has_data), done_(std::move(done)), options_() {
  timer_.Soon([this, urls = config.listen_peer_urls] { Listen(urls); });
}

void OldMembers::Listen(const std::vector<membership::Url>& urls) {
  log::Info("listening for members of a release before 0.3");
  for (const membership::Url& url : urls) {
    auto listener =
        env_.network.Listen(url.ToAddress(), [this](std::unique_ptr<env::Stream> stream) {
          transport::Incoming::Owner* const owner = this;
          callers_.push_back(std::make_unique<transport::Incoming>(env_.executor, options_,
                                                                   std::move(stream), owner));
          callers_.back()->Start();
        });
    if (!listener.ok()) {
      found_ = listener.status();
      return FinishAfter(env::Duration(0));
    }
    listeners_.push_back(*std::move(listener));
  }
  FinishAfter(kListenForOldMembers);
}

bool OldMembers::OnHello(transport::Incoming& from, const transport::Hello& hello) {
  from.Close();
  if (hello.cluster != cluster_ || hello.channel >= transport::kIntroductionChannel) return false;
  const auto [lowest, highest] = hello.formats;
  if (highest < version::kObjects.value) {
    found_ = {StatusCode::kFailedPrecondition,
              "member " + Quoted(hello.name) +
                  " still runs a release before 0.3, so this one does not start. Nothing was "
                  "changed. Upgrade every member to 0.3 first, one after another. Or stop all "
                  "members, and then start this program on each"};
  }
  // A member with data and a program after 0.3 has listened already. A witness speaks no version 1.
  const bool has_listened = lowest == version::kFirst.value && highest > version::kObjects.value;
  if (!found_.ok() || (has_listened && !has_data_)) FinishAfter(env::Duration(0));
  return false;
}

void OldMembers::FinishAfter(env::Duration wait) {
  timer_.After(wait, [this] {
    listeners_.clear();
    callers_.clear();
    done_(found_);
  });
}

}  // namespace cairn::legacy

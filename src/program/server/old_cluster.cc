#include "src/program/server/old_cluster.h"

#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/membership/lineage.h"
#include "src/cluster/version/version.h"

namespace cairn::server {
namespace {

constexpr env::Duration kListenForOldCluster = env::seconds(3);

bool WritesServedFormat(const transport::Hello& hello) {
  return hello.lineage && hello.lineage->format >= version::kOldestServed.value;
}

}  // namespace

Result<bool> MayBeOfOldCluster(env::Env env, const std::string& data_dir) {
  membership::LineageFile file(env, data_dir + "/member");
  if (Status s = file.Load(); !s.ok()) return s;
  return file.get().format < version::kOldestServed.value;
}

// A later program raises the version itself. A witness records none, and a blank member knows none.
Status CheckNotOfOldCluster(const transport::Hello& hello) {
  const version::Version highest(hello.formats.highest);
  if (highest > version::kOldestServed || WritesServedFormat(hello)) return OkStatus();
  const bool is_witness = hello.formats.lowest > version::kFirst.value;
  if (hello.lineage && (is_witness || hello.lineage->blank)) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "member " + Quoted(hello.name) +
              (highest < version::kOldestServed ? " still runs a release before 0.5.0"
                                                : " runs in a cluster below format version 6") +
              ", so this one does not start. Nothing was changed. Upgrade every member to 0.5.0 "
              "first, and wait until `cairn status` shows format version 6. Or stop all members, "
              "and then start this release on each"};
}

// The time counts from a turn of its own, because this one may have worked on the disk for long.
OldCluster::OldCluster(env::Env env, const std::vector<membership::Url>& peer_urls,
                       ClusterId cluster, Done done)
    : env_(env), cluster_(cluster), done_(std::move(done)), options_() {
  timer_.Soon([this, peer_urls] { Listen(peer_urls); });
}

void OldCluster::Listen(const std::vector<membership::Url>& urls) {
  log::Info("listening for members below format version 6");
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
  FinishAfter(kListenForOldCluster);
}

// A single old member does not count once the others have raised the version. They refuse it.
bool OldCluster::OnHello(transport::Incoming& from, const transport::Hello& hello) {
  from.Close();
  if (hello.cluster != cluster_ || hello.channel >= transport::kIntroductionChannel) return false;
  if (WritesServedFormat(hello)) {
    found_ = OkStatus();
    FinishAfter(env::Duration(0));
    raised_ = true;
  } else if (found_.ok() && !raised_) {
    found_ = CheckNotOfOldCluster(hello);
  }
  return false;
}

void OldCluster::FinishAfter(env::Duration wait) {
  timer_.After(wait, [this] {
    listeners_.clear();
    callers_.clear();
    done_(found_);
  });
}

}  // namespace cairn::server

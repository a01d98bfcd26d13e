#include "src/services/zookeeper/wiring/host_members.h"

#include <algorithm>

#include "src/cluster/membership/commands.h"

namespace cairn::zookeeper {

std::optional<membership::Url> HostMembers::OwnPeerUrl() {
  const std::optional<membership::Member> own = host_.group().cluster().Find(self_);
  if (!own || !host_.group().damage().ok()) return std::nullopt;
  for (const std::string& text : own->peer_urls) {
    const Result<membership::Url> url = membership::ParseUrl(text);
    if (url.ok() && !url->port.empty()) return *url;
  }
  return std::nullopt;
}

// There is no port for elections. Java's clients refuse a line that repeats the port for peers.
std::string HostMembers::OwnAddress() {
  const std::optional<membership::Url> url = OwnPeerUrl();
  if (!url) return "";
  // Curator replaces a wildcard by the host for peers. On another machine, it would then call
  // itself.
  const bool wildcard = advertise_.starts_with("0.0.0.0:") || advertise_.starts_with("[::]:");
  const bool local = url->host == "localhost" || url->host == "::1" ||
                     url->host.starts_with("127.") || url->host == "0.0.0.0" || url->host == "::";
  return url->text.substr(url->text.rfind('/') + 1) + ":0:participant" +
         (advertise_.empty() || (wildcard && local) ? "" : ";" + advertise_);
}

void HostMembers::Add(std::string_view peer_address, bool learner, env::Time deadline, Done done) {
  const std::optional<membership::Url> own = OwnPeerUrl();
  const std::string url = (own && own->tls() ? "https://" : "http://") + std::string(peer_address);
  for (const membership::Member& present : host_.group().cluster().Members()) {
    if (std::ranges::count(present.peer_urls, url) == 0) continue;
    if (present.is_learner == learner) return Answer(present.id, std::move(done));
    if (present.is_learner) {
      return Change(present.id, membership::PromoteCommand(present.id), deadline, std::move(done));
    }
    return Answer(Status(StatusCode::kInvalidArgument, "a voter cannot become a learner"),
                  std::move(done));
  }
  const NodeId id = membership::MemberId({url}, "", executor_.UnixNanos());
  Change(id, membership::AddCommand(id, {url}, learner), deadline, std::move(done));
}

void HostMembers::Remove(NodeId member, env::Time deadline, Done done) {
  Change(member, membership::RemoveCommand(member), deadline,
         [member, then = std::move(done)](const Result<NodeId>& outcome) mutable {
           const bool was_gone = outcome.status().code() == StatusCode::kNotFound;
           then(was_gone ? Result<NodeId>(member) : outcome);
         });
}

void HostMembers::Change(NodeId member, const std::string& command, env::Time deadline, Done done) {
  host_.group().replica().ProposeConfChange(
      command, deadline,
      [member, then = std::move(done)](const Result<std::string>& reply) mutable {
        then(reply.ok() ? Result<NodeId>(member) : reply.status());
      });
}

void HostMembers::Answer(Result<NodeId> outcome, Done done) {
  executor_.Post([known = std::move(outcome), then = std::move(done)]() mutable { then(known); });
}

}  // namespace cairn::zookeeper

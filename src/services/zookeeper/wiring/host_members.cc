#include "src/services/zookeeper/wiring/host_members.h"

#include <algorithm>
#include <functional>

#include "src/cluster/member/store_handle.h"
#include "src/cluster/membership/commands.h"

namespace cairn::zookeeper {
namespace {

// These two run on the first group's loop. So no entry comes between a look at the members and the
// proposal that follows from it.

void ChangeMember(member::StoreCopy& first, NodeId id, const std::string& command,
                  env::Time deadline, const Members::Done& done) {
  first.replica().ProposeConfChange(command, deadline,
                                    [id, done](const Result<std::string>& reply) {
                                      done(reply.ok() ? Result<NodeId>(id) : reply.status());
                                    });
}

void AddMember(const std::string& url, bool learner, env::Time deadline, member::StoreCopy& first,
               const Members::Done& done) {
  for (const membership::Member& present : member::KeyStoreCopy::Of(first).cluster().Members()) {
    if (std::ranges::count(present.peer_urls, url) == 0) continue;
    if (present.is_learner == learner) return done(present.id);
    if (!present.is_learner)
      return done(Status(StatusCode::kInvalidArgument, "a voter cannot become a learner"));
    return ChangeMember(first, present.id, membership::PromoteCommand(present.id), deadline, done);
  }
  const NodeId id = membership::MemberId({url}, "", first.env().executor.UnixNanos());
  ChangeMember(first, id, membership::AddCommand(id, {url}, learner), deadline, done);
}

}  // namespace

std::optional<membership::Url> HostMembers::OwnPeerUrl() {
  const std::optional<membership::Member> own = host_.cluster().Find(host_.self());
  if (!own || !host_.cluster().serves) return std::nullopt;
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
  member::StoreHandle(host_, kFirstGroup)
      .Post<NodeId>(deadline, std::bind_front(AddMember, url, learner, deadline), std::move(done));
}

void HostMembers::Remove(NodeId member, env::Time deadline, Done done) {
  const auto remove = [member, deadline](member::StoreCopy& first, const Done& back) {
    ChangeMember(first, member, membership::RemoveCommand(member), deadline, back);
  };
  const auto answer = [member, then = std::move(done)](const Result<NodeId>& outcome) {
    const bool was_gone = outcome.status().code() == StatusCode::kNotFound;
    then(was_gone ? Result<NodeId>(member) : outcome);
  };
  member::StoreHandle(host_, kFirstGroup).Post<NodeId>(deadline, remove, answer);
}

}  // namespace cairn::zookeeper

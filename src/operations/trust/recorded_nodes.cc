#include "src/operations/trust/recorded_nodes.h"

#include "proto/cairn/ledger.pb.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/disks/calls.h"

namespace cairn::pki {

// Each member that has the node tokens ends removed nodes, so none needs to lead.
RecordedNodes::RecordedNodes(Parts& parts, const Keeper& keeper)
    : parts_(parts),
      keeper_(keeper),
      ending_(
          runner_, "revoke the keys of removed nodes", "",
          [this](background::Job& job) {
            job.PauseFor({});  // such a key must not stay valid for a backoff
            return calls_.EndRemovedNodes();
          },
          [this] { return parts_.HasLeader() && HasTokens(); }) {
  runner_.ReportTo(parts.host.board());
}

bool RecordedNodes::HasTokens() const {
  const placement::StoreRecord* const files = parts_.host.stores().Find(objects::kStoreName);
  return files != nullptr && files->IsHolder(parts_.host.self());
}

std::vector<NodeCertificates::Node> RecordedNodes::Nodes() const {
  std::vector<Node> nodes;
  if (!parts_.HasState()) return nodes;
  for (const trust::Node& node : parts_.Stored().nodes)
    nodes.push_back({node.identity, node.name, node.key, node.address, node.edition});
  return nodes;
}

env::Future<Result<objects::pb::Tokens>> RecordedNodes::Tokens() {
  return parts_.Ask(objects::calls::kTokens);
}

env::Routine<Status> RecordedNodes::Note(const Node& node) {
  const trust::NoteNode note{{node.identity, node.name, node.key, node.address, node.edition}};
  const Result<trust::Record> noted = co_await parts_.Submit(note);
  co_return noted.status();
}

env::Routine<Status> RecordedNodes::End(const Node& node) {
  const trust::EndNode end{node.identity};
  const Result<trust::Record> ended = co_await parts_.Submit(end);
  co_return ended.status();
}

env::Routine<Result<NodeFiles>> RecordedNodes::Sign(const tls::Signed& node) {
  tls::Signed wanted = node;
  wanted.lifetime_seconds = parts_.own.lifetime;
  co_return co_await parts_.InFolder(&Folder::SignNode, wanted);
}

}  // namespace cairn::pki

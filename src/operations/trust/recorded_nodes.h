// RecordedNodes: gives NodeCertificates the record and the folder, and has it end removed nodes.
#pragma once

#include "src/operations/trust/keeper.h"
#include "src/operations/trust/node_certificates.h"

namespace cairn::pki {

class RecordedNodes final : private NodeCertificates::Member {
 public:
  RecordedNodes(Parts& parts, const Keeper& keeper);

  NodeCertificates& calls() { return calls_; }

 private:
  using Node = NodeCertificates::Node;

  std::optional<uint64_t> Edition() const override { return keeper_.Edition(); }
  std::vector<Node> Nodes() const override;
  env::Routine<Status> Note(const Node& node) override;
  env::Routine<Status> End(const Node& node) override;
  env::Routine<Result<NodeFiles>> Sign(const tls::Signed& node) override;
  env::Future<Result<std::string>> Read(const std::string& name) override {
    return parts_.ReadFile(name);
  }
  env::Future<Result<objects::pb::Tokens>> Tokens() override;

  bool HasTokens() const;

  Parts& parts_;
  const Keeper& keeper_;
  NodeCertificates calls_{*this};
  background::Runner runner_{parts_.env.executor, "", env::seconds(3)};
  background::Job ending_;
};

}  // namespace cairn::pki

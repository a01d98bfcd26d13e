// The master key on a member: the check at its start, and the call that rotates it.
#pragma once

#include <string>
#include <utility>

#include "src/base/lifetime.h"
#include "src/objects/node/node.h"
#include "src/services/common/service.h"

namespace cairn::s3 {

// The request is empty, and the answer a line for the operator. It may be repeated.
inline constexpr char kRotateKeyCall[] = "/cairnpb.Objects/RotateKey";

// Ok without a file.
Status CheckMasterKeyFile(const frontend::Process& process, const objects::NodeOptions& node);

class KeyRotation {
 public:
  // `node` outlives this object.
  KeyRotation(const env::Env& env, objects::Node& node, std::string file)
      : env_(env), node_(node), file_(std::move(file)) {}

  frontend::RootCall AsRootCall();

 private:
  using Answer = frontend::RootCall::Answer;

  void Begin(env::Time deadline, const Answer& answer, bool has_waited);
  void Rotate(member::GroupMember& files, env::Time deadline, const Answer& answer,
              bool has_waited);

  const env::Env env_;
  objects::Node& node_;
  const std::string file_;
  Lifetime lifetime_;
};

}  // namespace cairn::s3

// The master key on a member: the check at its start, and the call that rotates it.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/node/node.h"
#include "src/services/common/service.h"

namespace cairn::s3 {

// The request is empty, and the answer a line for the operator. It may be repeated.
inline constexpr char kRotateKeyCall[] = "/cairnpb.Objects/RotateKey";

// Ok without a file.
Status CheckMasterKeyFile(const frontend::Process& process, const objects::NodeOptions& node);

class KeyRotation {
 public:
  // `node` outlives this object. With disks or clients, it `has_data_loop`.
  KeyRotation(const env::Env& env, objects::Node& node, std::string file, bool has_data_loop)
      : env_(env),
        node_(node),
        file_(std::move(file)),
        has_keyring_(has_data_loop && !file_.empty()) {}

  frontend::RootCall AsRootCall();

 private:
  using Answer = frontend::RootCall::Answer;

  struct Request {
    env::Time deadline;
    Answer answer;
    objects::DataKeys in_memory = {};
    bool has_waited = false;
  };

  void FetchKeys(Request request);
  void Begin(const Request& request);
  void Rotate(member::GroupMember& files, Request request);

  const env::Env env_;
  objects::Node& node_;
  const std::string file_;
  const bool has_keyring_;
  std::vector<Request> fetching_;
  Lifetime lifetime_;
};

}  // namespace cairn::s3

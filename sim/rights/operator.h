// Operator: closes the cluster, and changes the user's rights. Destroy it only with its process.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "sim/connection.h"
#include "sim/rights/judge.h"

namespace cairn::sim::rights {

// A message whose fields, from number 1 on, are these.
std::string MessageOf(std::initializer_list<std::string_view> fields);
std::string TokenIn(std::string_view answer);

class Operator {
 public:
  // Adds the users, and closes the cluster.
  Operator(env::sim::Process& process, Judge& judge);

  // These need an idle operator.
  void RevokeForAWhile();
  void RemoveUser();
  bool idle() const { return steps_.empty(); }

 private:
  struct Step {
    std::string method, request;
    bool revokes = false;
  };
  void Grant();
  void Try();
  void OnAnswer(const Status& status, std::string_view answer);

  env::sim::Process& process_;
  Judge& judge_;
  std::deque<Step> steps_;
  uint64_t done_ = 0;
  std::string token_;
  std::optional<Connection> connection_;
};

}  // namespace cairn::sim::rights

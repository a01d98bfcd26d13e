// StartTrial: reads and checks again what a start with the same command line would, while the
// member runs. It changes nothing. One thread at a time may use it.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/net/tls/trial.h"
#include "src/operations/status/restart_watch.h"

namespace cairn::cli {

class StartTrial {
 public:
  // Those of main().
  StartTrial(std::vector<std::string> arguments, std::vector<std::string> environment)
      : arguments_(std::move(arguments)), environment_(std::move(environment)) {}

  // A RestartWatch::Trial.
  std::optional<status::StartFault> operator()(const cairnpb::Report& report);

 private:
  std::vector<std::string> arguments_, environment_;
  tls::OwnChain own_chain_;
  // Peers may trust other CAs or names than this member does. So its own rules stand for theirs
  // only once they have accepted its own certificate.
  bool accepts_itself_ = false;
};

}  // namespace cairn::cli

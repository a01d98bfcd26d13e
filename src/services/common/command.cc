#include "src/services/common/command.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstdio>
#include <utility>

namespace cairn::frontend {

int Complain(const std::string& message, int exit_status) {
  std::fprintf(stderr, "cairn: %s\n", message.c_str());
  return exit_status;
}

void Say(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

Flag SplitFlag(std::string_view argument) {
  argument.remove_prefix(std::min(argument.size(), argument.find_first_not_of('-')));
  const size_t equals = argument.find('=');
  Flag flag{std::string(argument.substr(0, equals)), std::nullopt};
  if (equals != std::string_view::npos) flag.value = argument.substr(equals + 1);
  return flag;
}

Status WithClientFlags(const Status& error) {
  Status renamed(
      error.code(), error.reason(),
      absl::StrReplaceAll(error.message(), {{"--trusted-ca-file", "--cacert"},
                                            {"--client-cert-file", "--cert"},
                                            {"--client-key-file", "--key"},
                                            {"--initial-advertise-peer-urls", "--endpoints"}}));
  return error.outcome_unknown() ? Status::OutcomeUnknown(std::move(renamed)) : renamed;
}

}  // namespace cairn::frontend

#include "src/env/posix/question.h"

#include <unistd.h>

#include <iostream>

namespace cairn::env::posix {

// A shell gives each command at its prompt a process group. Those of a script share the script's.
// `ssh -t` and `docker exec -it` give it a session, with a terminal that it controls.
bool CanAsk() {
  const pid_t self = ::getpid(), foreground = ::tcgetpgrp(STDIN_FILENO);
  return ::isatty(STDIN_FILENO) != 0 && ::isatty(STDERR_FILENO) != 0 && ::getpgrp() == self &&
         (foreground < 0 ? ::getsid(0) != self : foreground == self);
}

bool Agrees(const std::string& question) {
  std::cerr << question << " [y/N] " << std::flush;
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "y" || answer == "yes";
}

}  // namespace cairn::env::posix

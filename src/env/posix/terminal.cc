#include "src/env/posix/terminal.h"

#include <unistd.h>

namespace cairn::env::posix {

std::optional<std::string> AskForSecret(const std::string& prompt) {
  const char* typed = ::isatty(STDIN_FILENO) != 0 ? ::getpass(prompt.c_str()) : nullptr;
  if (typed == nullptr) return std::nullopt;
  return typed;
}

}  // namespace cairn::env::posix

#include "src/env/posix/terminal.h"

#include <sys/ioctl.h>
#include <unistd.h>

namespace cairn::env::posix {

std::optional<std::string> AskForSecret(const std::string& prompt) {
  const char* typed = ::isatty(STDIN_FILENO) != 0 ? ::getpass(prompt.c_str()) : nullptr;
  if (typed == nullptr) return std::nullopt;
  return typed;
}

std::optional<size_t> TerminalRows() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return std::nullopt;
  return size.ws_row;
}

}  // namespace cairn::env::posix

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

std::optional<size_t> TerminalColumns() {
  winsize size{};
  if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0) return std::nullopt;
  return size.ws_col;
}

}  // namespace cairn::env::posix

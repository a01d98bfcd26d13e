#include "src/services/frontend/config/spelling.h"

#include <algorithm>

namespace cairn::config {
namespace {

// A typo adds, drops or replaces a letter, or swaps two neighbours.
bool IsWithinTypos(std::string_view a, std::string_view b, size_t typos) {
  while (!a.empty() && !b.empty() && a.front() == b.front()) {
    a.remove_prefix(1);
    b.remove_prefix(1);
  }
  if (a.empty() || b.empty()) return a.size() + b.size() <= typos;
  if (typos == 0) return false;
  const auto fits_after = [&](size_t of_a, size_t of_b) {
    return IsWithinTypos(a.substr(of_a), b.substr(of_b), typos - 1);
  };
  const bool swapped = a.size() > 1 && b.size() > 1 && a[0] == b[1] && a[1] == b[0];
  return fits_after(1, 0) || fits_after(0, 1) || fits_after(1, 1) || (swapped && fits_after(2, 2));
}

}  // namespace

std::string DidYouMean(std::string_view word, std::span<const std::string_view> names,
                       std::string_view prefix) {
  // With more typos, a short word would resemble names that have nothing to do with it.
  const size_t most = std::min<size_t>((word.size() + 1) / 4, 2);
  for (size_t typos = 1; typos <= most; ++typos) {
    for (const std::string_view name : names) {
      if (IsWithinTypos(word, name, typos))
        return " (did you mean " + std::string(prefix) + std::string(name) + "?)";
    }
  }
  return "";
}

}  // namespace cairn::config

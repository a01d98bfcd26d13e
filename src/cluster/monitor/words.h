// Values as people read them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::monitor {

// Replaces invalid UTF-8, and characters that control a terminal or the direction of text, by '?'.
std::string Printable(std::string_view text);

std::string Grouped(uint64_t number);                                               // "12,345"
std::string Counted(uint64_t number, std::string_view one, std::string_view many);  // "2 keys"
std::string Rounded(double number);                         // "0.25", "12.3", "1,234"
std::string Size(uint64_t bytes);                           // "1.5 MiB"
std::string Span(uint64_t seconds);                         // "3 min"
std::string Listed(const std::vector<std::string>& names);  // "a, b and c"
std::string Ago(int64_t time_ms, int64_t now_ms);           // "3 min ago"
// "The store a has" or "The stores a, b, c and 5 more have".
std::string TheStoresHave(std::vector<std::string> names);

}  // namespace cairn::monitor

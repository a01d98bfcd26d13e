// Files of settings, as editors and Windows save them.
#pragma once

#include <string>
#include <string_view>

namespace cairn::config {

// Converts to UTF-8 without a byte-order mark, with plain line feeds. Text copied from web pages
// may have no-break spaces around keys and values; they become plain blanks.
std::string PlainText(std::string_view text);

}  // namespace cairn::config

// The Content-Security-Policy of every page that this server sends. A page may use only files and
// answers of this server, cannot turn text into markup, and cannot be shown inside another page.
#pragma once

#include <string_view>

namespace cairn::http {

inline constexpr std::string_view kPagePolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

inline bool IsPage(std::string_view content_type) { return content_type.starts_with("text/html"); }

}  // namespace cairn::http

// The files in the folders `page` of the console, the services and the operations. Their names must differ. The
// build puts them into the program (embed.cmake), and the manual too, by paths like docs/README.md.
#pragma once

#include <string_view>

namespace cairn::console {

// The content of the file with this name. Empty if there is none.
std::string_view PageFile(std::string_view name);

}  // namespace cairn::console

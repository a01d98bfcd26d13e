// Reads a small zip archive into memory.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::s3_import {

// The contents of files, by their names.
using FileTexts = std::map<std::string, std::string>;

inline constexpr size_t kMostUnpackedBytes = 64 << 20;

// The names lose their folders. An error says what is wrong with "it".
Result<FileTexts> UnpackZip(std::string_view archive);

}  // namespace cairn::s3_import

// The parts of a source's bucket that S3's calls do not copy.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/operations/imports/s3/side.h"

namespace cairn::s3_import {

// A sentence for each such part that the bucket has.
std::vector<std::string> WhatIsLeftOut(const Side& source, bool is_minio);
// In bytes; 0: it has none. An error says why it is left out.
Result<uint64_t> QuotaAtMinio(const Side& source);

}  // namespace cairn::s3_import

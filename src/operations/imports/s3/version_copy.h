// Copies one version. It appears whole or not at all, and only after its bytes were checked.
#pragma once

#include <cstdint>
#include <functional>

#include "src/operations/imports/s3/side.h"

namespace cairn::s3_import {

// It becomes the latest version of its key. `on_read` gets numbers of bytes.
Status CopyVersion(const Side& source, const Side& target, const ListedVersion& version,
                   const VersionDetails& details, const std::function<void(uint64_t)>& on_read);

}  // namespace cairn::s3_import

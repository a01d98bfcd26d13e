// `cairn import-s3`: copies the buckets of a running S3 store.
#pragma once

#include "src/services/common/command.h"

namespace cairn::backup {

frontend::Command ImportS3Command();

}  // namespace cairn::backup

// `cairn import-s3`: copies the buckets of a running S3 store.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::s3_import {

frontend::Command ImportS3Command();

}  // namespace cairn::s3_import

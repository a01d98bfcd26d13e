// `cairn import-s3 users EXPORT FOLDER`.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::s3_import {

Result<int> RunUsersImport(const frontend::Invocation& call);

}  // namespace cairn::s3_import

// `cairn key`: operators manage all access keys, and other users their own.
#pragma once

#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/env/executor.h"
#include "src/services/frontend/command.h"

namespace cairn::s3 {

frontend::Command KeyCommand();

void DrawIdAndSecret(env::Executor& executor, catalogpb::AccessKey* key);
// Its id and secret as AWS's variables, for a shell or for the client file's access-key-file.
std::string ExportsOfKey(const catalogpb::AccessKey& key);

}  // namespace cairn::s3

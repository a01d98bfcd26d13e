// What `cairn store create` sends to a member: a backup of etcd as it is, or one store out of
// a backup of `cairn backup`.
#pragma once

#include <absl/functional/function_ref.h>

#include <string>
#include <string_view>

#include "proto/cairn/stores.pb.h"
#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/frontend/command.h"

namespace cairn::stores {

using SendBytes = absl::FunctionRef<Status(std::string_view bytes)>;

Status SendWholeFile(env::File& file, SendBytes send);

// The request gets the store's quota, port and copies, unless it has its own. Returns a line for the
// user, which says what is left out.
Result<std::string> SendStoreBackup(env::FileSystem& files, const frontend::Invocation& call,
                                    bool volume, cairnpb::StoreRequest* request, SendBytes send);

}  // namespace cairn::stores

// What most libraries of the server read (cmake/compile_time.cmake).
#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_set.h>
#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>
#include <absl/time/time.h>
#include <google/protobuf/extension_set.h>
#include <google/protobuf/generated_enum_reflection.h>
#include <google/protobuf/generated_message_bases.h>
#include <google/protobuf/generated_message_reflection.h>
#include <google/protobuf/message.h>
#include <google/protobuf/repeated_field.h>
#include <google/protobuf/unknown_field_set.h>

#include "core.h"
// The large units all read these, so a change of one compiles most of the program anyway.
#include "src/base/fields.h"
#include "src/base/log.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/net/http/server.h"

// The functions of libfuse. They are loaded when a mount begins, so members run without the library.
#pragma once

#define FUSE_USE_VERSION 35
#include <fuse_lowlevel.h>

#include "src/base/status.h"

// Without their prefix "fuse_".
// clang-format off
#define CAIRN_LIBFUSE_FUNCTIONS(F)                                                           \
  F(add_direntry) F(lowlevel_notify_inval_entry) F(lowlevel_notify_inval_inode)              \
  F(lowlevel_notify_store) F(opt_free_args) F(reply_attr) F(reply_buf) F(reply_create)       \
  F(reply_entry) F(reply_err) F(reply_iov) F(reply_lock) F(reply_none) F(reply_open)         \
  F(reply_statfs) F(reply_write) F(reply_xattr) F(req_getgroups) F(session_destroy)          \
  F(session_fd) F(session_mount) F(session_process_buf) F(session_unmount)                   \
  F(add_direntry_plus)
// clang-format on

namespace cairn::mount {

struct Libfuse {
#define CAIRN_DECLARE(name) decltype(&fuse_##name) name = nullptr;  // NOLINT(*-macro-parentheses)
  CAIRN_LIBFUSE_FUNCTIONS(CAIRN_DECLARE)
#undef CAIRN_DECLARE
  // Newer headers make a macro of its name.
  fuse_session* (*session_new)(fuse_args*, const fuse_lowlevel_ops*, size_t, void*) = nullptr;
};

// The library stays loaded. An error says what to install.
Result<Libfuse> LoadLibfuse();

}  // namespace cairn::mount

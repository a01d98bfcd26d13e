// Credentials: the current contexts of one port. Changed files are used without a restart. All loops
// of the port share this object, so they have the same files and accept each other's tickets.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/net/tls/context.h"

namespace cairn::tls {

class Credentials {
 public:
  // The message of an error names the flag and the file.
  static Result<std::unique_ptr<Credentials>> Load(const env::Env& env, const Settings& settings);
  // The files that Load would use now, with its errors. It makes none.
  static Result<FileContents> Try(env::FileSystem& system, const Settings& settings);

  const Settings& settings() const { return settings_; }
  // For a handshake that begins now. Reads the files again if the last time was a second ago. Files
  // that cannot be used are logged, and the earlier ones stay in use. The lists of keys and
  // the other files do not hold each other up.
  std::shared_ptr<const Context> For(Role role, const env::Executor& caller);
  // The files that the contexts were made of.
  FileContents InUse(const env::Executor& caller);

 private:
  Credentials(env::FileSystem& system, const Settings& settings)
      : system_(system), settings_(settings) {}
  Status MakeOwnFiles() const;
  Status UseFirst();
  Result<FileContents> Read() const;
  Result<KeyIds> ReadRevoked() const;
  KeyIds ReadKept() const;
  Status Use(FileContents files);
  void Refresh(env::Time now);

  env::FileSystem& system_;
  const Settings settings_;
  std::mutex mutex_;  // guards the rest
  env::Time next_poll_;
  FileContents files_;
  uint64_t trust_ = 0;  // of the contexts
  std::string last_error_;
  std::shared_ptr<const Context> accepting_;  // null without a certificate
  std::shared_ptr<const Context> dialling_;
};

}  // namespace cairn::tls

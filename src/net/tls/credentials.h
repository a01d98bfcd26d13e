// Credentials: the current contexts of one network. Changed files are used without a restart.
#pragma once

#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/net/tls/context.h"

namespace cairn::tls {

class Credentials {
 public:
  // The message of an error names the flag and the file.
  static Result<std::unique_ptr<Credentials>> Load(const env::Env& env, const Settings& settings);

  const Settings& settings() const { return settings_; }
  // For a handshake that begins now. Reads the files again if the last time was a second ago. Files
  // that cannot be used are logged, and the earlier ones stay in use.
  const std::shared_ptr<const Context>& ForAccepting();
  const std::shared_ptr<const Context>& ForDialling();
  // The files that these were made of.
  const FileContents& InUse() {
    Refresh();
    return files_;
  }

 private:
  Credentials(const env::Env& env, const Settings& settings) : env_(env), settings_(settings) {}
  Status MakeOwnFiles() const;
  Result<FileContents> Read() const;
  Status Use(FileContents files);
  void Refresh();

  const env::Env env_;
  const Settings settings_;
  env::Time next_look_;
  FileContents files_;
  std::string last_error_;
  std::shared_ptr<const Context> accepting_;  // null without a certificate
  std::shared_ptr<const Context> dialling_;
};

}  // namespace cairn::tls

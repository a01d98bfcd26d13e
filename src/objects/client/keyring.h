// Keyring: a member's data keys. It follows both the store and the file with the master keys, so
// neither a rotation nor a corrected file needs a restart. Use it on the data loop.
// Outside the members it has no keys, and knows only whether the store is encrypted.
#pragma once

#include <cstdint>
#include <string>

#include "src/base/lifetime.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/client/session.h"

namespace cairn::objects {

class Keyring {
 public:
  // Both outlive this object.
  Keyring(Client& client, const SessionOptions& options) : client_(client), options_(options) {}

  // `wrapped` has come with the new session.
  void OnSession(SessionId session, const pb::WrappedKeys& wrapped);
  // Reads the store's keys and the file again.
  void Refresh();

  bool is_encrypted() const { return !wrapped_.keys().empty(); }
  // PermissionDenied: it cannot unwrap the store's keys. It keeps those that it has.
  const Status& status() const { return status_; }
  const DataKeys& keys() const { return keys_; }
  // Whether keys() has this one. Unavailable: it is being fetched, so ask again soon.
  Status Need(uint64_t id);

 private:
  void Unwrap();
  void Announce(const MasterKeys& masters);

  Client& client_;
  const SessionOptions& options_;
  SessionId session_;
  pb::WrappedKeys wrapped_;
  DataKeys keys_;
  Status status_;
  std::string announced_;  // the last command, unless it has failed
  bool refreshing_ = false;
  Lifetime lifetime_;
};

}  // namespace cairn::objects

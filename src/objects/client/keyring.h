// Keyring: a member's data keys. It follows both the store and the file with the master keys, so
// neither a rotation nor a corrected file needs a restart. Use it on the data loop.
// Outside the members it has no keys, and knows only whether the store is encrypted.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "src/base/lifetime.h"
#include "src/env/guarded.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/client/session.h"

namespace cairn::objects {

// Each key that a member's file has ended with. A rotation takes such a key, and a keyring may learn
// of the rotation only after the key has left the file. All data loops share this, because the
// rotation asks only one session of each member.
class LastMasters {
 public:
  void Add(const MasterKey& master);
  std::optional<MasterKey> Find(uint64_t id);

 private:
  env::Guarded<std::map<uint64_t, MasterKey>> by_id_;
};

class Keyring {
 public:
  // Both outlive this object.
  Keyring(Client& client, const SessionOptions& options);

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

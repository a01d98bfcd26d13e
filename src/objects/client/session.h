// Session: one writer's standing in the ledger. It keeps its lease alive, and opens another session
// when that has ended. Use it on the data loop. No callback runs inside the call that takes it, nor
// after the session is destroyed.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "src/env/executor.h"
#include "src/env/file.h"
#include "src/objects/chain/extents.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

class Client;
class Keyring;
class LastMasters;

struct SessionOptions {
  std::string node;          // whose disks come first in a chain; may be empty
  bool never_alone = false;  // of two machines, one is not enough: --witness-after=never
  // What a writer holds is freed this long after its death. Uploads fail if it is cut off for longer.
  env::seconds ttl{20};
  env::Duration keep_alive = env::seconds(2);
  env::Duration retry = env::milliseconds(200);
  std::string master_key_file{};     // empty: there is none
  env::FileSystem* files = nullptr;  // to read that; null: a member gives it each extent's key
  // Needed with `files`. All sessions of a member have the same one.
  LastMasters* last_masters = nullptr;
  std::string name{};  // of this process, for the status
};

// A draft or a pin. Destroying this releases it, even if a command for it is still on its way. A
// draft that was taken stays with its new owner. It may outlive the session.
class Held {
 public:
  virtual ~Held() = default;
  virtual Handle handle() const = 0;
};

class Session : public LedgerClient {
 public:
  // `client` outlives the session, and is told the session's id.
  static std::unique_ptr<Session> Make(env::Executor& executor, Client& client,
                                       SessionOptions options);
  // `extents` hears when the session ends. Null removes it.
  virtual void SetExtents(Extents* extents) = 0;
  // Changes these two of its options.
  virtual void SetPlacement(std::string node, bool never_alone) = 0;

  // 0: there is none at the moment.
  virtual SessionId id() const = 0;
  // The store is not encrypted, so commands may have plain bytes. False before the first session.
  virtual bool is_plain() const { return true; }
  // Null unless the store is encrypted. Valid in this turn.
  virtual Keyring* keyring() { return nullptr; }
  // A handle for a draft (Ledger::FindDraft). Use it at once. Null: there is no session now.
  virtual std::unique_ptr<Held> Hold() = 0;
  // Keeps the bytes and pages of a list that was read earlier, for a download that takes long. It
  // costs one command. NotFound: the list has left the trash.
  virtual void Pin(const pb::SliceList& list, Done<std::unique_ptr<Held>> done) = 0;
};

}  // namespace cairn::objects

// The settings and counters of a mount. The simulator makes the sizes small.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/env/network.h"
#include "src/env/side_objects.h"
#include "src/env/time.h"
#include "src/services/mount/client/kernel.h"
#include "src/services/mount/wire/frames.h"

namespace cairn::mount {

// A further thread of the mount. It runs a data connection of its own.
struct SideLoop {
  env::SideObjects& objects;  // its home is the client's loop
  env::Network& network;      // as the client's, but for this loop
};

struct ClientOptions {
  std::string name{};      // of the file system
  std::string path{};      // of the folder to mount, as NormalPath gives it
  std::string snapshot{};  // the name of the one to mount; it needs `read_only`
  // Mount ports, tried in this order. For TLS they have tls::kPrefix, and the network comes from
  // tls::Wrap.
  std::vector<env::Address> gateways{};
  std::string user{};  // empty: no login, or the name in the certificate
  std::string password{};
  std::function<std::string()> new_password{};  // asked after each refusal, if set
  std::string host{};                           // how `cairn fs status` names this mount
  uint32_t operator_uid = 0;                    // may remove subtrees, as root may
  bool read_only = false;
  bool sync_close = true;  // `close` of a changed file waits until the whole journal is durable
  bool dirsync = false;    // all changes but writes and file locks are durable before their reply
  // They outlive the client, and take the reads and writes of at least `side_bytes` in turn.
  std::vector<SideLoop*> side_loops{};
  size_t side_bytes = 64 << 10;

  env::Duration start_timeout = env::seconds(10);
  env::Duration silence = env::milliseconds(1000);  // after this, a gateway is left for the next
  // While the user is refused for longer than this, calls get EACCES instead of waiting.
  env::Duration denial_timeout = env::seconds(10);
  // Most signals have handlers, and programs do not expect EINTR from a file. So a signal ends a
  // call only once it has waited this long. A wait for a file lock ends at once.
  env::Duration interrupt_after = env::seconds(3);

  // A thread in the kernel that is not blocked is taken to finish its step within this time.
  env::Duration drop_timeout = env::milliseconds(200);

  env::Duration journal_delay = env::milliseconds(5);
  size_t journal_bytes = wire::kMaxUnconfirmedBytes;

  // A revoked lock still serves calls for up to `hold`, until it is unused for `hold_gap`.
  env::Duration hold = env::milliseconds(5);
  env::Duration hold_gap = env::microseconds(300);
  env::Duration exclusive_idle = env::seconds(10);  // then a lock becomes shared
  env::Duration pin = env::seconds(5);              // after the last use of an inode
  size_t max_locks = 500'000;
  size_t max_names = 2'000'000;    // cached entries of directories
  size_t max_prolonged = 1 << 18;  // answers within one lease; see cache_gate.h
  size_t recent_stems = 32'768;    // see offsets.h

  size_t first_ask_ahead = 64;  // locks; it doubles
  size_t max_ask_ahead = 1024;
  size_t max_scouted = 4096;  // names, in one go
  uint32_t list_page = wire::kMaxListed;
  uint32_t read_block_bytes = 1 << 20;
  size_t read_ahead_blocks = 8;

  // For checkers: the request has made this change in the cache. Its reply may come later.
  std::function<void(Request, const Item&)> on_change{};
};

struct ClientStats {
  uint64_t calls = 0;
  uint64_t calls_that_waited = 0;
  uint64_t items = 0;
  uint64_t lock_requests = 0;
  uint64_t revocations = 0;
  uint64_t links = 0;  // that were welcomed
  uint64_t sessions_lost = 0;
  uint64_t items_lost = 0;  // unconfirmed when their session ended
  uint64_t names_dropped = 0;
  uint64_t pages_dropped = 0;  // counts files
  uint64_t sizes_stored = 0;
};

}  // namespace cairn::mount

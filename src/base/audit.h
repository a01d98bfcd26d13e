// The audit log: who changed something, was refused, or used data
// (docs/operating/security.md#the-audit-log). Services do not know where the lines go; the process
// sets the sink once.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::audit {

enum class Kind : uint8_t {
  kChange,  // of users, rights, members or settings, or a backup; no stranger may cause such a line
  kRefusal,  // the sink limits their rate
  kAccess,   // to data
};

// Empty fields are left out, and the sink cuts long ones. Never put a secret into one.
struct Event {
  std::string_view service;
  std::string_view call;
  std::string_view user = {};  // in a refusal, this may be a mere claim
  std::string_view access_key = {};
  std::string_view certificate = {};
  std::string_view peer = {};
  std::string_view target = {};   // a store, volume, file system or bucket
  std::string_view key = {};      // or a path
  std::string_view request = {};  // a JSON object
  std::string_view error = {};
};

// What only a service can tell about one of its calls.
struct Details {
  bool changes = true;
  std::string request = {};  // a JSON object
  std::string error = {};    // one that is inside the answer
};

class Sink {
 public:
  // From any thread. It never waits for a disk.
  virtual void Write(Kind kind, const Event& event) = 0;

 protected:
  ~Sink() = default;
};

// Do not change these while other threads run.
inline Sink* sink = nullptr;
inline bool logs_access = false;

// Ask this before work that only a line needs.
inline bool Wants(Kind kind) { return kind == Kind::kAccess ? logs_access : sink != nullptr; }

inline void Write(Kind kind, const Event& event) {
  if (Wants(kind)) sink->Write(kind, event);
}

}  // namespace cairn::audit

// What logins mean for a replacement of the CAs: how long it waits for their clients, and when it may
// begin by itself. Times are seconds since 1970.
#pragma once

#include <cstdint>
#include <string>

#include "src/cluster/trust/record.h"

namespace cairn::trust {

// Running clients ask every 10 s.
inline constexpr int64_t kUsualWaitSeconds = 60;

// The users of the valid certificates that are logins, or of those that are not.
Names UsersOf(const Record& record, bool logins, int64_t now);
// The users of the logins whose clients have not shown a certificate of the latest CA.
Names LateUsers(const Record& record, int64_t now);
// How much longer the present phase waits for those.
int64_t SecondsToWait(const Record& record, int64_t now);

// Why a replacement that nobody has asked for could do harm, as the end of a sentence. Empty: it locks
// nobody out, and waits for no machine that is off.
std::string HarmOfUnasked(const Record& record, const membership::Cluster& cluster, int64_t now);
// The names of the removed members. Their workers have these too, and may be off with them.
Names RemovedMachines(const Record& record);

}  // namespace cairn::trust

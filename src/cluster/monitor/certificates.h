// The rules for certificates that end (docs/operating/monitoring.md#certificates).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/promises.h"
#include "src/cluster/monitor/risks.h"

namespace cairn::monitor {

// How long before its end a certificate gets a note.
int64_t NoticeMs(int64_t lifetime_ms);

Risks RisksOfCertificates(const std::string& name, const cairnpb::Machine& machine, int64_t now_ms);
// The same rules, for all members and witnesses.
std::vector<Evidence> EvidenceOfCertificates(const cairnpb::Report& report);

}  // namespace cairn::monitor

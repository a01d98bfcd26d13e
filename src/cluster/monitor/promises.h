// Promises: what the operator relies on, and the call that gives evidence for it.
//
// No news is not good news. A promise that applies warns as soon as its evidence is missing or old,
// so a check that hangs, or that nobody has wired in, cannot look healthy.
// docs/internals/adding.md#a-duty says how to add one.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/env/time.h"

namespace cairn::monitor {

// Add only at the end: members tell each other how many of these they know.
enum class Promise {
  kRestart,
  kCertificates,
  kBackup,
  kStandby,
  kOnlySite,
  kStoreRoom,
  kBucketRoom,
  kFileRoom,
  kUserCertificates,
};

struct Evidence;

// A member that can give evidence: any but a witness.
struct Teller {
  std::string name;
  const cairnpb::Vitals* vitals;  // null: it has sent no fresh ones
};
using Tellers = std::vector<Teller>;

// A row of the table in promises.cc.
struct PromiseRule {
  enum class From {
    kEachMember,  // each must give evidence, and the worst counts
    kAnyMember,   // the freshest evidence for each subject counts
  };

  Promise promise;
  const char* name;
  const char* text;
  From from;
  // Evidence is old beyond this age. The first one is awaited for as long.
  uint64_t fresh_seconds;
  // Null: always. A promise also applies whenever there is evidence for it.
  bool (*applies)(const cairnpb::Report&) = nullptr;
  // Of the problem, unless the evidence has its own.
  const char* code;
  const char* advice;
  const char* page;
  // The texts of its evidence say how old that is, so they also serve for old and missing evidence.
  // Otherwise such a problem gets the code `evidence_old` or `evidence_missing`.
  bool texts_tell_age = false;
  // Evidence that follows from a member's other vitals.
  std::vector<Evidence> (*of_member)(const Teller&) = nullptr;
  // Evidence that follows from the report. It counts only if no member gives any.
  std::vector<Evidence> (*of_report)(const cairnpb::Report&) = nullptr;
};

// In the order of Promise.
std::span<const PromiseRule> PromiseRules();

struct Evidence {
  Promise promise;
  // KEPT, AT_RISK (a note) or BROKEN (a warning). PENDING: the first check has not ended.
  cairnpb::Promise::State state = cairnpb::Promise::KEPT;
  std::string subject = {};  // tells the evidence for one promise apart, such as "--cert-file"
  // Whole sentences. Unless the promise is kept, they are the text of the problem, so they name the
  // member if it matters.
  std::string text;
  env::Duration age{0};                           // since the check, or since it is awaited
  std::optional<uint64_t> fresh_seconds = {};     // in place of the promise's
  std::optional<uint64_t> used = {}, limit = {};  // of a quota; see room.h
  // In place of the promise's.
  std::string code = {}, advice = {}, command = {}, page = {};
};

// For Running::Describe, which runs every second: check elsewhere, and tell the last result here.
// Vitals keep only the few worst pieces of evidence for each promise.
void AddEvidence(const Evidence& evidence, cairnpb::Vitals* vitals);

}  // namespace cairn::monitor

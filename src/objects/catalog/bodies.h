// Bodies: turns the bodies of an entry's writes into the ledger's lists.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "proto/cairn/objects.pb.h"
#include "src/objects/extent.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

// Whether a record that is written now with these bytes has no plain one.
bool IsEncrypted(const Ledger& ledger, std::string_view data, const pb::SliceList& list);

// The bodies are well-formed.
class Bodies {
 public:
  Bodies(Ledger& ledger, SessionId session) : ledger_(ledger), session_(session) {}

  SessionId session() const { return session_; }
  // With its data and its draft. A draft that is gone counts as empty, and Fill refuses it.
  uint64_t SizeOf(const catalogpb::Body& body);
  // Adds all but the data to `list`. This is a write's last check and its first change. `list` must
  // be empty unless the body has only slices. After a refusal, nobody owns more than before.
  catalogpb::Outcome Fill(const catalogpb::Body& body, pb::SliceList* list);
  catalogpb::Outcome Stage(const catalogpb::Body& body, catalogpb::WriteReply* reply);

 private:
  // Stops at `max_slices`. After a refusal, `list` may have grown.
  catalogpb::Outcome Extend(const catalogpb::Body& body, size_t max_slices, pb::SliceList* list);

  Ledger& ledger_;
  const SessionId session_;
  std::vector<Slice> slices_;
};

}  // namespace cairn::objects

// Deferred work: what a write leaves to later entries, so that its own stays short. It waits in two
// queues. Any member may propose the command Sweep, which does some of it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {

class CatalogRecords;
class Ledger;

// `completed`: an object names all bytes of the parts.
void DropPartsLater(CatalogRecords& records, uint64_t bucket, const catalogpb::Upload& upload,
                    bool completed);
void ForgetCompletionLater(CatalogRecords& records, uint64_t bucket, uint64_t upload, int64_t now);
// `key` is that of its record. It goes after a week without a record.
void ForgetProducerLater(CatalogRecords& records, const std::string& key, int64_t now);

// Whether a Sweep with this time would do something. Outside of entries.
bool HasDeferredWork(mvcc::Store& store, int64_t now);
// For a Sweep that only drops parts and uploads. Nothing: any time will do. Outside of entries.
std::optional<int64_t> TimeThatForgetsNothing(mvcc::Store& store);
// The command Sweep. It must be all of its entry, because it lists `store` as it was before.
void DoDeferredWork(mvcc::Store& store, CatalogRecords& records, Ledger& ledger, int64_t now);

}  // namespace cairn::objects

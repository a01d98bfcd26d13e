#include "src/services/mount/tree/item.h"

#include "src/services/mount/tree/record_fields.h"

namespace cairn::mount {

void Encode(const Item& item, WireWriter& to) { WriteFields(item, to); }

bool Decode(WireReader& from, Item* item) { return ReadFields(from, item); }

}  // namespace cairn::mount

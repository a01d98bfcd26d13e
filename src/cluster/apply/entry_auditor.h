// EntryAuditor: lets a simulator see the state between any two entries, although a replica applies
// many of them in one turn.
#pragma once

#include "src/store/mvcc/store.h"

namespace cairn::apply {

class EntryAuditor {
 public:
  virtual ~EntryAuditor() = default;
  // An Applier has ended an entry in this store. The auditor must change nothing.
  virtual void AfterEntry(const mvcc::Store& store) = 0;
};

// Null in servers. Only a program with one thread may set it.
inline EntryAuditor* entry_auditor = nullptr;

}  // namespace cairn::apply

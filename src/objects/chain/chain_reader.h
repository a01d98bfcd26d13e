// ChainReader: reads the slices of all downloads, a little ahead of their clients.
//
// No download waits for memory: it may always hold a few blocks. Beyond those it gets a fair share
// of what is free. When memory is short, idle downloads lose what they have read ahead.
#pragma once

#include <list>
#include <memory>
#include <vector>

#include "src/objects/chain/budget.h"
#include "src/objects/chain/extents.h"
#include "src/objects/chain/fetcher.h"
#include "src/objects/chain/input_reads.h"
#include "src/objects/chain/locator.h"

namespace cairn::objects {

class ChainReader {
 public:
  // `local` may be null.
  ChainReader(Port& port, LedgerClient& ledger, ServedDisks* local);

  std::unique_ptr<Download> Begin(std::vector<Slice> slices);
  void Remember(const Chain& chain) { locator_.Remember(std::make_shared<const Chain>(chain)); }

 private:
  class Read;
  class SliceDownload;

  void ReclaimMemory();

  Port& port_;
  Budget memory_;
  Locator locator_;
  Fetcher fetcher_;
  InputClient input_{port_};
  std::list<SliceDownload*> downloads_;
  env::Time next_reclaim_;
};

}  // namespace cairn::objects

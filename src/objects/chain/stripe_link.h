// The link of an extent that is a stripe from its birth. The writer computes the parity, and sends
// each fragment to its disk, as to a chain of one.
#pragma once

#include <memory>

#include "src/base/check.h"
#include "src/objects/chain/chain_link.h"
#include "src/objects/stripe.h"

namespace cairn::objects {

// Of an extent that has just been made.
inline Scheme SchemeOf(const Chain& chain) {
  CHECK(!chain.places.empty());
  return Fragment::Of(chain.places.front().generation).scheme;
}

// A *row* has one unit for each fragment of data. Whole copies have none.
inline uint32_t RowBlocksOf(Scheme scheme) {
  return scheme.coded() ? scheme.data * kUnitBlocks : 0;
}

// As OpenChain, for places in the order of their fragments. Each append is one whole row.
// It is durable only when all fragments have it.
std::unique_ptr<ChainLink> OpenStripe(Port& port, ServedDisks* local, const Chain& stripe,
                                      ChainLink::Events& events);

}  // namespace cairn::objects

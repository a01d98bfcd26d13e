// The Raft core: the protocol without log, network, clock or thread. You give cairn::raft::RawNode
// events, and it says what to write, send and apply. docs/using/library.md#the-raft-core is its
// tutorial.
//
// If you would rather write a state machine only, use cairn/node.h.
#pragma once

#include "src/raft/codec.h"                    // messages as bytes
#include "src/raft/conf_change/conf_change.h"  // configurations as bytes
#include "src/raft/raw_node.h"                 // RawNode, its events and its Ready

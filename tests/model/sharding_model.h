// The protocol of a sharded store: tickets, the feed, transactions, reads, watches, a lease's end,
// users, compactions, and replacing shards. Leaders change and gateways die at any step. Deposed
// leaders go on answering, and their lost entries are sent again.
//
// There are too many orders to try all, so each history is a random walk. It is then replayed in the
// order of its revisions, which must explain every answer and respect real time.
//
// It models the rules, not the code. sim/sharding runs the code.
#pragma once

#include <cstdint>
#include <string_view>

namespace cairn::sharding::model {

// Each breaks one rule. Some history must then fail.
enum class Bug : uint8_t {
  kNone,
  // Tickets and the feed
  kWriteJoinsEarlierTicket,
  kRootReusesRevisions,
  kRootUnconfirmed,
  kTicketPassesFeed,
  kFeedForgottenOnSend,
  kRevisionInAnotherTerm,
  kItemInAnotherTerm,
  kCommandPassesLostItem,
  // Transactions
  kCommitAfterHorizon,
  kNoHorizon,
  kReleaseWhenUnknown,
  kReleaseHitsNextTry,
  kWritePassesPart,
  kPartPassesPart,
  kCommitIgnoresLease,
  kCommitIgnoresUsers,
  // Reads and watches
  kCloseSkipsGate,
  kCloseSkipsFeed,
  kCloseUnconfirmed,
  kWatchSkipsQuietShard,
  // Replacing shards
  kNowWithAnotherList,
  kCopySkipsClose,
  kImportLosesTombstones,
  kSealedShardCloses,
  kSealedShardWrites,
  kCommitPassesSeal,
  kCommitAfterUnseal,
  kItemPassesSeal,
  kMergeSealsTwice,
  kSwitchSkipsItem,
  kEnd,
};

struct Walks {
  uint64_t histories = 0;
  // These show that the histories were not empty.
  uint64_t commits = 0, events = 0, switches = 0, unseals = 0;
  std::string_view failure;  // of the last history; empty: all have passed
};

// Stops at the first failure. History number N is the same in each call.
Walks Walk(Bug bug, uint64_t histories);

}  // namespace cairn::sharding::model

// The C interface to Cairn's Raft (C99). docs/using/library.md#c-and-python explains it. It has two
// faces:
//
//   cairn_node_*  the ready node, with log, network and timers; the rules of cairn/node.h hold
//   cairn_core_*  the protocol alone; the rules of docs/using/library.md#the-raft-core hold
//
// Conventions:
//
//   - A function that can fail returns an outcome. Its last argument `out` gets the answer, or the
//     message of the failure, in place of what it held. `out` may be NULL, other pointers may not.
//   - The library copies what it keeps. What it passes to a callback is valid during that call.
//   - Fill a struct of options with zeros, and set `struct_size` to its size. A field that is 0 or
//     NULL has its default.
//   - No exception leaves the library. Without memory it ends the process.
#ifndef CAIRN_RAFT_H_
#define CAIRN_RAFT_H_

#include <stddef.h>
#include <stdint.h>

// A program works with every library of the same major and at least the same minor version. Minor
// versions add functions, and fields at the ends of the structs of options, info and ready.
#define CAIRN_RAFT_VERSION_MAJOR 1
#define CAIRN_RAFT_VERSION_MINOR 1
#define CAIRN_RAFT_VERSION (CAIRN_RAFT_VERSION_MAJOR * 1000 + CAIRN_RAFT_VERSION_MINOR)

#ifdef __cplusplus
#define CAIRN_NOEXCEPT noexcept
extern "C" {
#else
#define CAIRN_NOEXCEPT
#endif

// The CAIRN_RAFT_VERSION of the library in use.
uint32_t cairn_raft_version(void) CAIRN_NOEXCEPT;

// After every failure but CAIRN_UNKNOWN, the call has had no effect and never will.
typedef int32_t cairn_outcome;
enum {
  CAIRN_OK = 0,
  CAIRN_UNKNOWN = 1,      // it may have taken effect, or may still do so, at most once
  CAIRN_UNAVAILABLE = 2,  // no majority was reached in time
  CAIRN_BUSY = 3,         // too many calls are unanswered
  CAIRN_REFUSED = 4,      // the group's present state does not allow it
  CAIRN_INVALID = 5,      // a wrong argument or option
  CAIRN_STOPPED = 6,      // the node does not run
  CAIRN_DAMAGED = 7,      // the data directory is damaged
  CAIRN_FAILED = 8        // the disk, the system or your own code has failed
};

// Bytes of any length, for one thread at a time. A zero follows them, so a message is a C string.
typedef struct cairn_buffer cairn_buffer;
cairn_buffer* cairn_buffer_new(void) CAIRN_NOEXCEPT;
void cairn_buffer_free(cairn_buffer* buffer) CAIRN_NOEXCEPT;
void cairn_buffer_append(cairn_buffer* buffer, const void* data, size_t size) CAIRN_NOEXCEPT;
// Valid until the buffer changes.
const char* cairn_buffer_data(const cairn_buffer* buffer) CAIRN_NOEXCEPT;
size_t cairn_buffer_size(const cairn_buffer* buffer) CAIRN_NOEXCEPT;

// ---- The ready node ----
//
// Any thread may call a node. All callbacks run on the node's own thread, one at a time, and must
// not block. There, calls that would wait return CAIRN_INVALID.

typedef struct cairn_node cairn_node;
typedef struct cairn_tls cairn_tls;  // see cairn/raft_tls.h

typedef struct cairn_member {
  uint64_t id;
  const char* address;  // "host:port"
  int32_t voter;        // only in cairn_node_info
} cairn_member;

// A voter or learner, as its leader sees it.
typedef struct cairn_follower {
  uint64_t id;
  uint64_t match_index;  // it is known to have the log up to here on its disk
  uint64_t lag;          // the entries of the leader's log beyond that
  int32_t connected;
  int32_t needs_snapshot;  // the leader's log is cut beyond what it has
} cairn_follower;

// What one node knows. The group may be further.
typedef struct cairn_node_info {
  uint64_t leader;  // 0: none is known
  uint64_t term;
  uint64_t commit_index;
  uint64_t applied_index;
  uint64_t snapshot_index;  // the newest durable snapshot covers the log up to here
  uint64_t first_index;     // the log is cut below it
  const cairn_member* members;
  size_t member_count;
  int32_t voting;        // 0 for a learner, and while a node that began without data catches up
  cairn_outcome health;  // CAIRN_OK while the node runs
  const char* error;     // why it has stopped
  // Since version 1.1; only at the leader.
  const cairn_follower* followers;
  size_t follower_count;
} cairn_node_info;

// Looks at the state, and appends its answer. Anything but 0 fails this read.
typedef int (*cairn_reader)(void* context, cairn_buffer* answer);
// Gets the end of a call that does not wait: the answer, or the message of the failure.
typedef void (*cairn_done)(void* context, cairn_outcome outcome, const cairn_buffer* out);
typedef void (*cairn_observer)(void* context, const cairn_node_info* info);

// Since version 1.1: a snapshot that is being saved or loaded.
typedef struct cairn_stream cairn_stream;
// Anything but 0: the disk has failed or the node stops, so end the saving.
int cairn_stream_write(cairn_stream* to, const void* data, size_t size) CAIRN_NOEXCEPT;
// Returns less than `size` only at the end.
size_t cairn_stream_read(cairn_stream* from, void* data, size_t size) CAIRN_NOEXCEPT;

// cairn::NodeOptions in cairn/node.h describes the fields.
typedef struct cairn_node_options {
  size_t struct_size;
  uint64_t id;
  const char* directory;
  const cairn_member* members;  // this node included
  size_t member_count;

  // The state machine, which must be deterministic and at first empty. Each function returns 0.
  // Anything else stops the node.
  void* context;
  int (*apply)(void* context, uint64_t index, const void* command, size_t size,
               cairn_buffer* answer);
  int (*snapshot)(void* context, cairn_buffer* state);
  int (*restore)(void* context, const void* state, size_t size);

  // The rest is optional.
  cairn_observer on_change;
  const char* listen;
  const char* group;
  uint32_t election_timeout_ms;   // 1000
  uint32_t request_timeout_ms;    // 5000
  uint64_t snapshot_after_bytes;  // 64 MiB

  // Since version 1.1. These four replace `snapshot` and `restore`, as cairn::StreamingStateMachine
  // describes. `freeze` sets *frozen to a view of the present state. `save` gets it at most once,
  // on another thread. `release` always follows, on the node's thread.
  int (*freeze)(void* context, void** frozen);
  int (*save)(void* context, void* frozen, cairn_stream* to);
  void (*release)(void* context, void* frozen);
  int (*load)(void* context, cairn_stream* from);
  const cairn_tls* tls;
} cairn_node_options;

// Since version 1.1. cairn::CallOptions in cairn/node.h describes the fields.
typedef struct cairn_call_options {
  size_t struct_size;
  uint64_t client;
  uint64_t number;
  uint64_t timeout_ms;
} cairn_call_options;

// Starts a node without waiting for the others. After a failure *node is NULL.
cairn_outcome cairn_node_start(const cairn_node_options* options, cairn_node** node,
                               cairn_buffer* out) CAIRN_NOEXCEPT;
// Ends all calls, and releases directory and port. Later calls return CAIRN_STOPPED.
void cairn_node_stop(cairn_node* node) CAIRN_NOEXCEPT;
// Stops and frees a node, or NULL. Do not call it in a callback, or while others use the node.
void cairn_node_free(cairn_node* node) CAIRN_NOEXCEPT;

// Replicates a command, from any node. CAIRN_OK: it is durable on a majority and applied here.
cairn_outcome cairn_node_propose(cairn_node* node, const void* command, size_t size,
                                 cairn_buffer* out) CAIRN_NOEXCEPT;
// A linearizable read, from any node.
cairn_outcome cairn_node_read(cairn_node* node, cairn_reader reader, void* context,
                              cairn_buffer* out) CAIRN_NOEXCEPT;
// Reads the present state, however old. It needs no other node.
cairn_outcome cairn_node_read_stale(cairn_node* node, cairn_reader reader, void* context,
                                    cairn_buffer* out) CAIRN_NOEXCEPT;
// These two do not wait. CAIRN_OK: `done` runs exactly once. Otherwise it never runs.
cairn_outcome cairn_node_propose_async(cairn_node* node, const void* command, size_t size,
                                       cairn_done done, void* context,
                                       cairn_buffer* out) CAIRN_NOEXCEPT;
cairn_outcome cairn_node_read_async(cairn_node* node, cairn_reader reader, cairn_done done,
                                    void* context, cairn_buffer* out) CAIRN_NOEXCEPT;
// Since version 1.1: the same with options. They wait if `done` is NULL.
cairn_outcome cairn_node_propose_with(cairn_node* node, const cairn_call_options* options,
                                      const void* command, size_t size, cairn_done done,
                                      void* context, cairn_buffer* out) CAIRN_NOEXCEPT;
cairn_outcome cairn_node_read_with(cairn_node* node, const cairn_call_options* options,
                                   cairn_reader reader, cairn_done done, void* context,
                                   cairn_buffer* out) CAIRN_NOEXCEPT;
// Since version 1.1: makes an id for cairn_call_options, which is valid at all nodes.
cairn_outcome cairn_node_new_client(cairn_node* node, uint64_t* client,
                                    cairn_buffer* out) CAIRN_NOEXCEPT;
// Since version 1.1: waits until a durable snapshot has all that this node has applied.
cairn_outcome cairn_node_take_snapshot(cairn_node* node, cairn_buffer* out) CAIRN_NOEXCEPT;

// Changes of the members, from any node. A promotion waits for the learner to catch up.
cairn_outcome cairn_node_add_learner(cairn_node* node, uint64_t id, const char* address,
                                     cairn_buffer* out) CAIRN_NOEXCEPT;
cairn_outcome cairn_node_promote(cairn_node* node, uint64_t id, cairn_buffer* out) CAIRN_NOEXCEPT;
cairn_outcome cairn_node_remove(cairn_node* node, uint64_t id, cairn_buffer* out) CAIRN_NOEXCEPT;
// Since version 1.1: records a member's new address, before or after it has moved there.
cairn_outcome cairn_node_change_address(cairn_node* node, uint64_t id, const char* address,
                                        cairn_buffer* out) CAIRN_NOEXCEPT;
// At the leader: hands leadership to the voter `id`, or with 0 to any other.
cairn_outcome cairn_node_transfer_leadership(cairn_node* node, uint64_t id,
                                             cairn_buffer* out) CAIRN_NOEXCEPT;
// Calls `observer` once, on the calling thread.
void cairn_node_inspect(cairn_node* node, cairn_observer observer, void* context) CAIRN_NOEXCEPT;

// Sends the log lines of all nodes, from `least` up, to `logger`; with NULL to stderr. It may run
// on several threads at once. Set it while no node runs.
enum { CAIRN_LOG_DEBUG = 0, CAIRN_LOG_INFO = 1, CAIRN_LOG_WARNING = 2, CAIRN_LOG_ERROR = 3 };
typedef void (*cairn_logger)(void* context, int32_t level, const char* line);
void cairn_set_logger(int32_t least, cairn_logger logger, void* context) CAIRN_NOEXCEPT;

// ---- The core ----
//
// It has no thread, clock, file, socket or callback. One thread at a time uses it. A call that
// contradicts what the core has given out ends the process with a message.

typedef struct cairn_core cairn_core;

typedef struct cairn_entry_id {
  uint64_t term;
  uint64_t index;
} cairn_entry_id;

enum { CAIRN_ENTRY_COMMAND = 0, CAIRN_ENTRY_EMPTY = 1, CAIRN_ENTRY_CONF = 2 };
typedef struct cairn_entry {
  cairn_entry_id id;
  int32_t type;
  const void* data;
  size_t size;
} cairn_entry;

// Carry the bytes whole to cairn_core_receive at `to`. They may be lost, repeated and reordered.
typedef struct cairn_message {
  uint64_t to;
  const void* data;
  size_t size;
} cairn_message;

typedef struct cairn_hard_state {
  uint64_t term;
  uint64_t vote;
  uint64_t commit;
} cairn_hard_state;

// The members of a group. It holds no pointer, so you can copy and store it as it is.
enum { CAIRN_CONF_CAPACITY = 128 };  // 64 members, and as many that they replace
enum { CAIRN_VOTER = 1, CAIRN_OUTGOING_VOTER = 2, CAIRN_LEARNER = 4, CAIRN_NEXT_LEARNER = 8 };
typedef struct cairn_conf {
  uint32_t count;
  int32_t auto_leave;
  uint64_t ids[CAIRN_CONF_CAPACITY];
  uint8_t roles[CAIRN_CONF_CAPACITY];  // in a joint configuration a member may have two
} cairn_conf;

// Describes a state: its last entry, and the configuration as of that entry.
typedef struct cairn_snapshot {
  cairn_entry_id last;
  cairn_conf conf;
} cairn_snapshot;

typedef struct cairn_core_options {
  size_t struct_size;
  uint64_t id;
  uint64_t seed;             // for election timeouts: draw a new one for each start
  uint32_t heartbeat_ticks;  // 1
  uint32_t election_ticks;   // ten heartbeats
  cairn_conf conf;           // as of `applied`; at first the voters that the group begins with

  // What is durable. All 0 for a new node.
  cairn_hard_state hard_state;
  cairn_entry_id base;         // the log is cut up to this entry
  const cairn_entry* entries;  // the whole log; only those of CAIRN_ENTRY_CONF need their data
  size_t entry_count;
  uint64_t applied;  // the state machine holds the log up to here; at least base.index
  uint64_t plea;     // a random number if this node has lost its log, until it is `readmitted`
} cairn_core_options;

// One write to the log. Safety rests on one rule: send `messages` only when this write and all
// earlier ones are durable. Then call cairn_core_appended with `id` and `term`.
typedef struct cairn_write {
  uint64_t id;
  uint64_t term;
  const cairn_hard_state* hard_state;  // NULL: unchanged
  const cairn_entry_id* reset;         // not NULL: drop the log, and begin again after this entry
  const cairn_entry* entries;          // they replace everything from the first one's index on
  size_t entry_count;
  const cairn_message* messages;
  size_t message_count;
  int32_t must_sync;  // 0: it needs no sync of its own
} cairn_write;

typedef struct cairn_read {
  uint64_t id;
  uint64_t index;  // answer once the state machine has applied this entry
} cairn_read;

typedef struct cairn_log_read {
  uint64_t id;
  uint64_t first;
  uint64_t last;
  size_t max_bytes;  // stop after the entry that reaches this
} cairn_log_read;

// What to do, in this order.
typedef struct cairn_ready {
  int32_t promises_lost;   // the disk has lost acknowledged entries: stop, and start with `plea`
  const cairn_conf* conf;  // not NULL: connect to these members
  const cairn_message* messages;  // send at once
  size_t message_count;
  const cairn_write* write;      // may be NULL
  const cairn_entry* committed;  // apply, then call cairn_core_applied
  size_t committed_count;
  const cairn_read* reads;
  size_t read_count;
  const uint64_t* dropped_reads;  // ask again later, with new ids
  size_t dropped_read_count;
  const cairn_log_read* log_reads;  // answer with cairn_core_log_read_done
  size_t log_read_count;
  const uint64_t* snapshot_requests;  // call cairn_core_offer_snapshot for each of these nodes
  size_t snapshot_request_count;
  const cairn_snapshot* fetch;  // not NULL: get this state, then call cairn_core_install
  uint64_t fetch_from;
  int32_t readmitted;  // note durably that the rejoin request is over
} cairn_ready;

// What a leader knows of a member.
typedef struct cairn_peer {
  uint64_t id;
  uint64_t match;  // it holds the log up to here
  int32_t active;
  int32_t needs_snapshot;
} cairn_peer;

typedef struct cairn_core_info {
  uint64_t leader;  // 0: none is known
  uint64_t term;
  uint64_t first_index;
  uint64_t last_index;
  uint64_t commit_index;
  uint64_t applied_index;
  const cairn_peer* peers;  // only at the leader
  size_t peer_count;
  cairn_conf conf;  // in force
} cairn_core_info;

enum { CAIRN_ADD_VOTER = 0, CAIRN_ADD_LEARNER = 1, CAIRN_REMOVE = 2 };
typedef struct cairn_change {
  int32_t kind;
  uint64_t id;
} cairn_change;

// After a failure *core is NULL.
cairn_outcome cairn_core_new(const cairn_core_options* options, cairn_core** core,
                             cairn_buffer* out) CAIRN_NOEXCEPT;
void cairn_core_free(cairn_core* core) CAIRN_NOEXCEPT;

// Events. After any number of them, call cairn_core_ready until it returns NULL.
void cairn_core_tick(cairn_core* core) CAIRN_NOEXCEPT;
cairn_outcome cairn_core_receive(cairn_core* core, const void* message, size_t size,
                                 cairn_buffer* out) CAIRN_NOEXCEPT;
// At the leader. The command is committed as the entry *id, or never.
cairn_outcome cairn_core_propose(cairn_core* core, const void* command, size_t size,
                                 cairn_entry_id* id, cairn_buffer* out) CAIRN_NOEXCEPT;
cairn_outcome cairn_core_change_members(cairn_core* core, const cairn_change* changes, size_t count,
                                        cairn_entry_id* id, cairn_buffer* out) CAIRN_NOEXCEPT;
// Asks for a linearizable read. Never use an id twice, not even after a restart.
void cairn_core_read(cairn_core* core, uint64_t id) CAIRN_NOEXCEPT;
void cairn_core_campaign(cairn_core* core) CAIRN_NOEXCEPT;
void cairn_core_transfer_leadership(cairn_core* core, uint64_t to) CAIRN_NOEXCEPT;

// NULL: nothing is to do. Everything in the result is valid until this function is called again.
const cairn_ready* cairn_core_ready(cairn_core* core) CAIRN_NOEXCEPT;
void cairn_core_appended(cairn_core* core, uint64_t write_id, uint64_t term) CAIRN_NOEXCEPT;
void cairn_core_applied(cairn_core* core, uint64_t index) CAIRN_NOEXCEPT;
// At least one entry, from the first that was asked for.
void cairn_core_log_read_done(cairn_core* core, uint64_t id, const cairn_entry* entries,
                              size_t count) CAIRN_NOEXCEPT;

// The log on disk is cut up to `index`, which the state machine holds durably.
void cairn_core_compact(cairn_core* core, uint64_t index) CAIRN_NOEXCEPT;
cairn_outcome cairn_core_offer_snapshot(cairn_core* core, uint64_t to,
                                        const cairn_snapshot* snapshot,
                                        cairn_buffer* out) CAIRN_NOEXCEPT;
// CAIRN_OK: replace the state; a write with `reset` follows. CAIRN_REFUSED: drop the snapshot.
cairn_outcome cairn_core_install(cairn_core* core, const cairn_snapshot* snapshot,
                                 cairn_buffer* out) CAIRN_NOEXCEPT;
// The snapshot up to `index` does not reach `to`, which may be this node.
void cairn_core_snapshot_failed(cairn_core* core, uint64_t to, uint64_t index) CAIRN_NOEXCEPT;

// The result is valid until this function is called again.
const cairn_core_info* cairn_core_inspect(cairn_core* core) CAIRN_NOEXCEPT;
// The configuration in an entry of CAIRN_ENTRY_CONF. Keep it with the state that applies the entry.
cairn_outcome cairn_entry_conf(const cairn_entry* entry, cairn_conf* conf,
                               cairn_buffer* out) CAIRN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // CAIRN_RAFT_H_

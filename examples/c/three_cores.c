// Three cores add numbers up. One restarts from its log, one catches up by a snapshot, one leaves.
// Disk, network and clock are yours to write; here they are arrays, calls and a loop.
//
//   cc three_cores.c $(pkg-config --cflags --libs cairn-c) -o three_cores && ./three_cores
#include <cairn/raft.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MAX_ENTRIES = 64, MAX_ENTRY_BYTES = 128 };

typedef struct {
  cairn_snapshot at;
  uint64_t sum;
} state;

typedef struct {
  cairn_core* core;  // NULL: the node is down
  state applied;
  cairn_read read;  // confirmed, and not answered yet; id 0: none

  // The disk.
  cairn_hard_state hard_state;
  state base;  // the log begins after it
  uint64_t last_index;
  cairn_entry log[MAX_ENTRIES];  // by index
  char data[MAX_ENTRIES][MAX_ENTRY_BYTES];
} node;

static node nodes[4];  // by id
static cairn_buffer* out;

static void must(cairn_outcome outcome) {
  if (outcome == CAIRN_OK) return;
  fprintf(stderr, "%s\n", cairn_buffer_data(out));
  exit(1);
}

static void start(uint64_t id) {
  node* n = &nodes[id];
  const cairn_entry_id base = n->base.at.last;
  const cairn_core_options options = {.struct_size = sizeof options,
                                      .id = id,
                                      .conf = n->base.at.conf,
                                      .hard_state = n->hard_state,
                                      .base = base,
                                      .entries = &n->log[base.index + 1],
                                      .entry_count = n->last_index - base.index,
                                      .applied = base.index};
  n->applied = n->base;
  must(cairn_core_new(&options, &n->core, out));
}

static void crash(uint64_t id) {
  cairn_core_free(nodes[id].core);
  nodes[id].core = NULL;
}

static void send_all(const cairn_message* messages, size_t count) {
  for (size_t i = 0; i < count; ++i) {
    cairn_core* to = nodes[messages[i].to].core;
    if (to != NULL) must(cairn_core_receive(to, messages[i].data, messages[i].size, out));
  }
}

static void write_and_sync(node* n, const cairn_write* write) {
  if (write->hard_state != NULL) n->hard_state = *write->hard_state;
  if (write->reset != NULL) {
    n->base = n->applied;
    n->last_index = write->reset->index;
  }
  for (size_t i = 0; i < write->entry_count; ++i) {
    cairn_entry entry = write->entries[i];
    if (entry.id.index >= MAX_ENTRIES || entry.size > MAX_ENTRY_BYTES) abort();
    n->last_index = entry.id.index;
    entry.data = memcpy(n->data[n->last_index], entry.data, entry.size);
    n->log[n->last_index] = entry;
  }
}

static void apply(node* n, const cairn_entry* entry) {
  if (entry->type == CAIRN_ENTRY_COMMAND) n->applied.sum += *(const uint8_t*)entry->data;
  if (entry->type == CAIRN_ENTRY_CONF) must(cairn_entry_conf(entry, &n->applied.at.conf, out));
  n->applied.at.last = entry->id;
  cairn_core_applied(n->core, entry->id.index);
}

static void fetch(uint64_t id, const cairn_snapshot* wanted, const node* from) {
  if (from->core == NULL || from->base.at.last.index != wanted->last.index) {
    cairn_core_snapshot_failed(nodes[id].core, id, wanted->last.index);
  } else if (cairn_core_install(nodes[id].core, wanted, out) == CAIRN_OK) {
    nodes[id].applied = from->base;
    printf("node %" PRIu64 " installs a snapshot\n", id);
  }
}

static void handle_ready(uint64_t id) {
  node* n = &nodes[id];
  for (const cairn_ready* ready; (ready = cairn_core_ready(n->core)) != NULL;) {
    if (ready->promises_lost) abort();
    send_all(ready->messages, ready->message_count);
    if (ready->write != NULL) {
      // What these messages promise is true only when the write is durable.
      write_and_sync(n, ready->write);
      send_all(ready->write->messages, ready->write->message_count);
      cairn_core_appended(n->core, ready->write->id, ready->write->term);
    }
    for (size_t i = 0; i < ready->committed_count; ++i) apply(n, &ready->committed[i]);
    if (ready->read_count > 0) n->read = ready->reads[0];  // it asks for one at a time
    for (size_t i = 0; i < ready->log_read_count; ++i) {
      const cairn_log_read* r = &ready->log_reads[i];
      cairn_core_log_read_done(n->core, r->id, &n->log[r->first], r->last - r->first + 1);
    }
    for (size_t i = 0; i < ready->snapshot_request_count; ++i) {
      must(cairn_core_offer_snapshot(n->core, ready->snapshot_requests[i], &n->base.at, out));
    }
    if (ready->fetch != NULL) fetch(id, ready->fetch, &nodes[ready->fetch_from]);
  }
  if (n->read.id != 0 && n->read.index <= n->applied.at.last.index) {
    printf("node %" PRIu64 " reads %" PRIu64 "\n", id, n->applied.sum);
    n->read.id = 0;
  }
}

static void let_time_pass(void) {
  for (int tick = 0; tick < 50; ++tick) {
    for (uint64_t id = 1; id <= 3; ++id) {
      if (nodes[id].core == NULL) continue;
      cairn_core_tick(nodes[id].core);
      handle_ready(id);
    }
  }
}

static void add(uint8_t number) {
  cairn_entry_id entry;
  must(cairn_core_propose(nodes[1].core, &number, sizeof number, &entry, out));
  let_time_pass();
}

int main(void) {
  out = cairn_buffer_new();
  for (uint64_t id = 1; id <= 3; ++id) {
    nodes[id].base.at.conf = (cairn_conf){3, 0, {1, 2, 3}, {CAIRN_VOTER, CAIRN_VOTER, CAIRN_VOTER}};
    start(id);
  }
  cairn_core_campaign(nodes[1].core);
  let_time_pass();
  add(20);

  crash(3);
  add(22);
  nodes[1].base = nodes[1].applied;
  cairn_core_compact(nodes[1].core, nodes[1].base.at.last.index);
  crash(2);
  start(2);
  start(3);
  let_time_pass();
  for (uint64_t id = 1; id <= 3; ++id) {
    cairn_core_read(nodes[id].core, id);
    let_time_pass();
  }

  cairn_core_transfer_leadership(nodes[1].core, 2);
  let_time_pass();
  cairn_entry_id entry;
  must(cairn_core_change_members(nodes[2].core, &(cairn_change){CAIRN_REMOVE, 1}, 1, &entry, out));
  let_time_pass();
  printf("node %" PRIu64 " leads %" PRIu32 " members\n", cairn_core_inspect(nodes[3].core)->leader,
         nodes[3].applied.at.conf.count);

  for (uint64_t id = 1; id <= 3; ++id) crash(id);
  cairn_buffer_free(out);
  return 0;
}

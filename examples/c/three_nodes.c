// Three ready nodes in one process keep the highest bid. The leader stops and returns.
//
//   cc three_nodes.c $(pkg-config --cflags --libs cairn-c) -o three_nodes
//   ./three_nodes data 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
#include <cairn/raft.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// ---- The state machine. Its context is the highest bid. ----

static int apply(void* context, uint64_t index, const void* command, size_t size,
                 cairn_buffer* answer) {
  uint64_t* highest = context;
  uint64_t bid = 0;
  (void)index;
  if (size == sizeof bid) memcpy(&bid, command, size);
  if (bid > *highest) *highest = bid;
  cairn_buffer_append(answer, highest, sizeof *highest);
  return 0;
}

static int snapshot(void* context, cairn_buffer* state) {
  cairn_buffer_append(state, context, sizeof(uint64_t));
  return 0;
}

static int restore(void* context, const void* state, size_t size) {
  if (size != sizeof(uint64_t)) return 1;
  memcpy(context, state, size);
  return 0;
}

// ---- The nodes, by id ----

static cairn_member members[3];
static cairn_node* nodes[4];
static uint64_t states[4];
static cairn_buffer* out;

// Whether to try again. After CAIRN_UNKNOWN that is safe only because a repeated bid does no harm.
static int again(cairn_outcome outcome) {
  if (outcome == CAIRN_OK) return 0;
  fprintf(stderr, "%s\n", cairn_buffer_data(out));
  if (outcome != CAIRN_UNAVAILABLE && outcome != CAIRN_UNKNOWN) exit(1);
  return 1;
}

static void start(const char* folder, uint64_t id) {
  char directory[4096];
  snprintf(directory, sizeof directory, "%s/%" PRIu64, folder, id);
  states[id] = 0;
  const cairn_node_options options = {.struct_size = sizeof options,
                                      .id = id,
                                      .directory = directory,
                                      .members = members,
                                      .member_count = 3,
                                      .context = &states[id],
                                      .apply = apply,
                                      .snapshot = snapshot,
                                      .restore = restore};
  while (again(cairn_node_start(&options, &nodes[id], out))) continue;
}

static void bid_at(uint64_t id, uint64_t bid) {
  while (again(cairn_node_propose(nodes[id], &bid, sizeof bid, out))) continue;
}

static uint64_t read_at(uint64_t id) {
  uint64_t highest = 0;
  while (again(cairn_node_read(nodes[id], snapshot, &states[id], out))) continue;
  memcpy(&highest, cairn_buffer_data(out), sizeof highest);
  return highest;
}

static void note_leader(void* leader, const cairn_node_info* info) {
  *(uint64_t*)leader = info->voting ? info->leader : 0;
}

int main(int argc, char** argv) {
  if (argc != 5) {
    fprintf(stderr, "usage: three_nodes FOLDER ADDRESS ADDRESS ADDRESS\n");
    return 2;
  }
  out = cairn_buffer_new();
  cairn_set_logger(CAIRN_LOG_ERROR, NULL, NULL);
  for (uint64_t id = 1; id <= 3; ++id) members[id - 1] = (cairn_member){id, argv[id + 1], 0};
  for (uint64_t id = 1; id <= 3; ++id) start(argv[1], id);

  // Only when all three vote can the group spare one.
  uint64_t leader = 0;
  for (uint64_t id = 1; id <= 3; ++id) {
    do {
      bid_at(id, 10 * id);
      cairn_node_inspect(nodes[id], note_leader, &leader);
    } while (leader == 0);
  }
  printf("the highest bid is %" PRIu64 "; the leader stops\n", read_at(1));
  cairn_node_free(nodes[leader]);
  bid_at(leader % 3 + 1, 42);
  start(argv[1], leader);
  for (uint64_t id = 1; id <= 3; ++id) {
    printf("node %" PRIu64 " reads %" PRIu64 "\n", id, read_at(id));
  }

  for (uint64_t id = 1; id <= 3; ++id) cairn_node_free(nodes[id]);
  cairn_buffer_free(out);
  return 0;
}

// A program of the release 3de5e2a0 with the names that version 1.1 added to cairn/raft.h and
// cairn/raft_tls.h. It must compile and run with every later release. Never change it.
// cairn_raft.py beside it makes the calls, and so has the layout of the structs.
#include <cairn/raft.h>
#include <cairn/raft_tls.h>

static int freeze(void* context, void** frozen) { return (*frozen = context) == NULL; }
static int save(void* context, void* frozen, cairn_stream* to) {
  return context != frozen || cairn_stream_write(to, frozen, 1);
}
static void release(void* context, void* frozen) { (void)context, (void)frozen; }
static int load(void* context, cairn_stream* from) {
  return cairn_stream_read(from, context, 1) != 1;
}

int is_behind(const cairn_node_info* info) {
  const cairn_follower* first = info->followers;
  return info->follower_count > 0 && first->id > first->match_index + first->lag &&
         first->connected && first->needs_snapshot;
}

int call(cairn_node* node, cairn_reader reader, cairn_done done, cairn_buffer* out) {
  cairn_call_options options = {
      .struct_size = sizeof options, .client = 0, .number = 1, .timeout_ms = 0};
  return cairn_node_new_client(node, &options.client, out) ||
         cairn_node_propose_with(node, &options, "a", 1, done, NULL, out) ||
         cairn_node_read_with(node, &options, reader, done, NULL, out) ||
         cairn_node_take_snapshot(node, out) || cairn_node_change_address(node, 2, "a:1", out);
}

int main(void) {
  cairn_tls* tls = cairn_tls_new("a", "b", "c");
  const cairn_node_options without_id = {.struct_size = sizeof without_id,
                                         .freeze = freeze,
                                         .save = save,
                                         .release = release,
                                         .load = load,
                                         .tls = tls};
  cairn_node* node = NULL;
  const cairn_outcome outcome = cairn_node_start(&without_id, &node, NULL);
  cairn_tls_free(tls);
  return outcome != CAIRN_INVALID || cairn_raft_version() < 1001 || CAIRN_RAFT_VERSION < 1001;
}

#include "src/services/zookeeper/wiring/console_calls.h"

#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/tree/acl.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/tree/reader.h"

namespace cairn::zookeeper {
namespace {

std::vector<std::string> AclAsJson(std::string_view stored) {
  std::string shown;
  JuteWriter writer(&shown);
  ShowAcl(stored, /*administrator=*/false, writer);
  std::vector<std::string> entries;
  JuteReader reader(shown);
  for (size_t n = reader.Count(); n > 0; --n) {
    const AclEntry entry = ReadAclEntry(reader);
    JsonObject row;
    row.Text("scheme", entry.scheme).Text("id", entry.id).Number("may", entry.permissions);
    entries.push_back(row.End());
  }
  return entries;
}

Status AddPageOfChildren(mvcc::Store& store, const console::ConsoleRequest& request,
                         JsonObject* to) {
  constexpr size_t kPage = 200, kMostBytes = 256 << 10;
  const KeySpan all = ChildKeys(request.Get("key"));
  const std::string from = all.from + request.Get("after") + '\0';
  const auto scan = store.Scan({.keys = {from, all.to}, .keys_only = true});
  if (!scan.ok()) return scan.status();
  std::vector<std::string> names;
  Result<bool> more = true;
  while (names.empty() && more.ok() && *more) {
    more = (*scan)->Step(kPage, kMostBytes, [&](const mvcc::KeyValue& child) {
      names.push_back(Quoted(child.key.substr(all.from.size())));
    });
  }
  if (more.ok()) to->List("children", names).Bool("more", *more);
  return more.status();
}

// The console keeps no password, so it has no identity that an ACL could name.
Result<std::string> NodeAsJson(bool skip_acl, const console::ConsoleRequest& request,
                               member::StoreCopy& group) {
  const Rights& rights = static_cast<Machine&>(group.kind_applier()).rights();
  const Caller caller{.super = skip_acl, .user = request.user};
  const std::string path = request.Get("key");
  if (!IsValidPath(path)) return Invalid(Quoted(path) + " is not the path of a node");
  if (!rights.closed() && !request.root)
    return console::NoRight("see this: until `cairn user close`, only root has");
  if (!rights.MayRead(caller, path)) return console::NoRight("read this node");
  JsonObject json;
  Reader reader(group.store());
  Node node;
  bool permitted = false;
  const Reader::Found found = reader.Read(path, {}, &node, [&](const NodeRecord& record) {
    permitted = Permits(record.acl, caller, kMayRead);
    json.Bytes("data", record.data.value_or("")).List("acl", AclAsJson(record.acl));
  });
  if (found == Reader::Found::kFailed) return reader.failure();
  if (found != Reader::Found::kYes) return Status(StatusCode::kNotFound, "there is no such node");
  if (!permitted) return console::NoRight("read this node here: its ACL lacks world:anyone");
  json.Number("created_ms", node.ctime).Number("changed_ms", node.mtime);
  json.Number("version", node.version).Number("child_count", node.counters.children);
  if (node.owner != 0) json.Text("session", log::Hex(static_cast<uint64_t>(node.owner)));
  if (node.swept) json.Number("ttl_ms", node.ttl_ms);
  if (Status s = AddPageOfChildren(group.store(), request, &json); !s.ok()) return s;
  return json.End();
}

}  // namespace

void AddNodeCalls(bool skip_acl, console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kNodes{"nodes", "key after", console::Level::kRead,
                                        audit::Kind::kAccess};
  calls.Add(kNodes, [&host = calls.host, skip_acl](const console::ConsoleRequest& request) {
    return console::ReadStore(host, std::string(kStoreName), kStoreName, request.deadline,
                              std::bind_front(NodeAsJson, skip_acl, request));
  });
}

}  // namespace cairn::zookeeper

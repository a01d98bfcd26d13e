#include "src/services/zookeeper/api/sasl_super.h"

#include <functional>
#include <set>

#include "src/services/zookeeper/tree/acl.h"
#include "src/services/zookeeper/tree/operation.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

// Beyond this, the request gets no more ids, and may be refused.
constexpr size_t kMaxLentBytes = 2 * kMaxAclBytes;

class LentIds {
 public:
  explicit LentIds(Reader& reader) : reader_(reader) {}

  void AddFromAcl(std::string_view acl) {
    JuteReader r(acl);
    for (size_t n = r.Count(); n > 0 && bytes_ < kMaxLentBytes; --n) {
      const AclEntry entry = ReadAclEntry(r);
      if (entry.scheme == "sasl" && ids_.emplace(entry.id).second) bytes_ += entry.id.size();
    }
  }
  // If the read fails, so does the one that applies the request.
  void AddFromNode(std::string_view path) {
    Node node;
    reader_.Read(path, {}, &node, [this](const NodeRecord& record) { AddFromAcl(record.acl); });
  }
  void GiveTo(Caller* caller) const {
    for (const std::string& id : ids_) caller->identities.push_back({"sasl", id});
  }

 private:
  Reader& reader_;
  std::set<std::string, std::less<>> ids_;
  size_t bytes_ = 0;
};

}  // namespace

std::string LendSaslIds(std::string_view request, Reader& reader, Caller* caller) {
  const Request head = ReadRequest(request);
  LentIds lent(reader);
  std::string frame, acl;
  JuteWriter w(&frame);
  const size_t length = w.BeginFrame();
  JuteReader r(head.body);
  do {
    const MultiHeader next = head.op == Op::kMulti ? ReadMultiHeader(r) : MultiHeader{head.op};
    const Operation operation = ReadOperation(next.op, r);
    if (next.done || !r.ok()) break;
    lent.AddFromNode(operation.path);
    if (operation.path.starts_with('/')) lent.AddFromNode(ParentOf(operation.path));
    lent.AddFromAcl(operation.acl);  // a later operation of a multi may meet it
    const bool settles = IsCreation(operation.op) || operation.op == Op::kSetAcl;
    if (!settles || !SettleAcl(operation.acl, *caller, &acl) || acl.empty()) continue;
    const auto before = static_cast<size_t>(operation.acl.data() - request.data());
    w.Bytes(request.substr(0, before));
    w.Bytes(acl);
    request.remove_prefix(before + operation.acl.size());
  } while (head.op == Op::kMulti);
  w.Bytes(request);
  w.EndFrame(length);
  lent.GiveTo(caller);
  return frame;
}

}  // namespace cairn::zookeeper

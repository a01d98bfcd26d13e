#include "src/services/zookeeper/client/calls.h"

#include <algorithm>

namespace cairn::zookeeper {
namespace call {
namespace {

struct Encoded {
  std::string_view bytes;
};

void Put(JuteWriter w, bool v) { w.Bool(v); }
void Put(JuteWriter w, int32_t v) { w.Int(v); }
void Put(JuteWriter w, int64_t v) { w.Long(v); }
void Put(JuteWriter w, Data v) { w.Buffer(v); }
void Put(JuteWriter w, Encoded v) { w.Bytes(v.bytes); }
void Put(JuteWriter w, const Stat& v) { Write(w, v); }

template <class... Fields>
Call Make(Op op, const Fields&... fields) {
  Call made{op};
  (Put(JuteWriter(&made.body), fields), ...);
  return made;
}

}  // namespace

Call Create(std::string_view path, Data data, CreateMode mode, std::string_view acl) {
  return Make(mode == CreateMode::kContainer ? Op::kCreateContainer : Op::kCreate, path, data,
              Encoded{acl}, static_cast<int32_t>(mode));
}

Call Delete(std::string_view path, int32_t version) { return Make(Op::kDelete, path, version); }

Call SetData(std::string_view path, Data data, int32_t version) {
  return Make(Op::kSetData, path, data, version);
}

Call SetAcl(std::string_view path, std::string_view acl, int32_t version) {
  return Make(Op::kSetAcl, path, Encoded{acl}, version);
}

Call Check(std::string_view path, int32_t version) { return Make(Op::kCheck, path, version); }

Call Multi(std::span<const Call> calls) {
  Call multi{Op::kMulti};
  JuteWriter w(&multi.body);
  for (const Call& part : calls) {
    Write(w, MultiHeader{part.op, false, Error::kSystemError});
    w.Bytes(part.body);
  }
  Write(w, kMultiEnd);
  return multi;
}

Call Exists(std::string_view path, bool watch) { return Make(Op::kExists, path, watch); }
Call GetData(std::string_view path, bool watch) { return Make(Op::kGetData, path, watch); }
Call GetChildren(std::string_view path, bool watch) { return Make(Op::kGetChildren2, path, watch); }
Call GetAcl(std::string_view path) { return Make(Op::kGetAcl, path); }
Call CountDescendants(std::string_view path) { return Make(Op::kGetAllChildrenNumber, path); }
Call Sync() { return Make(Op::kSync, Data("/")); }

Call AddWatch(std::string_view path, bool recursive) {
  return Make(Op::kAddWatch, path, recursive ? 1 : 0);
}

Call ImportBegin(int64_t zxid) { return Make(Op::kImportBegin, zxid); }
Call ImportEnd(int64_t zxid) { return Make(Op::kImportEnd, zxid); }

Call ImportNode(std::string_view path, Data data, std::string_view acl, const Stat& stat) {
  return Make(Op::kImportNode, path, data, Encoded{acl}, stat);
}

}  // namespace call

std::vector<std::string> ReadSortedNames(JuteReader& reader) {
  std::vector<std::string> names(reader.Count());
  for (std::string& name : names) name = reader.String();
  std::ranges::sort(names);
  return names;
}

}  // namespace cairn::zookeeper

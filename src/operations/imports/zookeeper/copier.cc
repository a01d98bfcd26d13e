#include "src/operations/imports/zookeeper/copier.h"

#include <algorithm>
#include <tuple>

#include "src/base/quoted.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper::importing {
namespace {

// A reader without the permission ADMIN gets "user:x". A copy of that would lock the user out.
bool HasHiddenDigest(std::string_view acl) {
  JuteReader reader(acl);
  for (size_t n = reader.Count(); n > 0; --n) {
    const AclEntry entry = ReadAclEntry(reader);
    if (entry.scheme == "digest" && entry.id.ends_with(":x")) return true;
  }
  return false;
}

void AddChildren(const std::string& parent, const std::vector<std::string>& names,
                 const std::vector<std::string>& except, std::vector<std::string>* to) {
  for (const std::string& name : names) {
    std::string path = (parent == "/" ? "" : parent) + "/" + name;
    if (path != kConfigPath && !std::ranges::binary_search(except, name))
      to->push_back(std::move(path));
  }
}

}  // namespace

Result<Copier::Nodes> Copier::ReadAcls(Side& side, std::span<const std::string> paths) {
  std::vector<Call> calls(paths.size());
  std::ranges::transform(paths, calls.begin(), call::GetAcl);
  const auto answers = side.Ask(calls);
  if (!answers.ok()) return answers.status();
  Nodes nodes;
  for (size_t i = 0, bytes = 0; i < paths.size() && bytes < kBatchBytes; ++i) {
    std::optional<Node>& node = nodes.emplace_back();
    Error error = (*answers)[i].error;
    if (error == Error::kNoNode) continue;
    JuteReader reader((*answers)[i].body);
    node.emplace().acl = ReadAcl(reader);
    bytes += static_cast<uint32_t>(ReadStat(reader).data_length);
    if (error == Error::kOk && !reader.ok()) error = Error::kMarshalling;
    if (HasHiddenDigest(node->acl)) error = Error::kNoAuth;
    if (error != Error::kOk) return side.Refusal(error, "to show " + Quoted(paths[i]));
  }
  return nodes;
}

Result<Copier::Nodes> Copier::Read(Side& side, std::span<const std::string> paths,
                                   bool with_children) {
  Result<Nodes> nodes = ReadAcls(side, paths);
  if (!nodes.ok()) return nodes;
  paths = paths.first(nodes->size());
  std::vector<Call> calls;
  for (const std::string& path : paths) calls.push_back(call::GetData(path));
  const auto answers = side.Ask(calls);
  if (!answers.ok()) return answers.status();
  for (size_t i = 0; i < paths.size(); ++i) {
    std::optional<Node>& node = (*nodes)[i];
    Error error = (*answers)[i].error;
    if (error == Error::kNoNode) node.reset();
    if (!node) continue;
    JuteReader reader((*answers)[i].body);
    node->data = reader.Buffer();
    node->stat = ReadStat(reader);
    if (error == Error::kOk && !reader.ok()) error = Error::kMarshalling;
    if (error != Error::kOk) return side.Refusal(error, "to show " + Quoted(paths[i]));
  }
  if (!with_children) return nodes;
  if (Status s = ReadChildren(side, paths, *nodes); !s.ok()) return s;
  return nodes;
}

Status Copier::ReadChildren(Side& side, std::span<const std::string> paths, Nodes& nodes) {
  std::vector<size_t> parents;
  std::vector<Call> calls;
  for (size_t i = 0; i < paths.size(); ++i) {
    if (!nodes[i] || nodes[i]->stat.num_children == 0) continue;
    parents.push_back(i);
    calls.push_back(call::GetChildren(paths[i]));
  }
  const auto answers = side.Ask(calls);
  if (!answers.ok()) return answers.status();
  for (size_t i = 0; i < parents.size(); ++i) {
    const Answer& answer = (*answers)[i];
    JuteReader reader(answer.body);
    nodes[parents[i]]->children = ReadSortedNames(reader);
    if (reader.ok() || answer.error == Error::kNoNode) continue;
    return side.Refusal(answer.error, "to list " + Quoted(paths[parents[i]]));
  }
  return OkStatus();
}

bool Copier::Equal(const std::string& path, const Node& a, const Node& b) {
  const auto fields = [](const Stat& s) {
    // Ephemeral children count as deleted in the target. That leaves this sum as it is.
    const uint32_t twice_created =
        static_cast<uint32_t>(s.cversion) + static_cast<uint32_t>(s.num_children);
    return std::tuple(s.czxid, s.mzxid, s.pzxid, s.ctime, std::max(s.ctime, s.mtime), s.version,
                      s.aversion, twice_created);
  };
  // Each side counts its own usage of a quota.
  const bool usage = path.starts_with("/zookeeper/quota/") && path.ends_with("/zookeeper_stats");
  return fields(a.stat) == fields(b.stat) && a.acl == b.acl && (usage || a.data == b.data);
}

Result<Copier::Counts> Copier::CopyTree(absl::FunctionRef<void(const Counts&)> progress) {
  Counts counts;
  in_target_ = {"/"};
  while (!in_target_.empty() || !only_in_source_.empty()) {
    if (Status s = CompareBatch(/*in_target=*/only_in_source_.empty(), counts); !s.ok()) return s;
    progress(counts);
  }
  if (Status s = DeleteSurplus(); !s.ok()) return s;
  return counts;
}

Status Copier::CompareBatch(bool in_target, Counts& counts) {
  // Depth first, which keeps the lists short.
  Paths& from = in_target ? in_target_ : only_in_source_;
  Paths paths(from.rbegin(), from.rbegin() + std::min(from.size(), kBatchNodes));
  Result<Nodes> originals = Read(source_, paths, /*with_children=*/true);
  if (!originals.ok()) return originals.status();
  paths.resize(originals->size());
  const Result<Nodes> copies =
      in_target ? Read(target_, paths, /*with_children=*/true) : Nodes(paths.size());
  if (!copies.ok()) return copies.status();
  paths.resize(copies->size());
  from.resize(from.size() - paths.size());
  std::vector<Call> writes;
  for (size_t i = 0; i < paths.size(); ++i) {
    std::optional<Node>& original = (*originals)[i];
    const std::optional<Node>& copy = (*copies)[i];
    if (original && original->stat.ephemeral_owner != 0) {
      ++counts.ephemerals;
      original.reset();
    }
    if (copy) AddChildren(paths[i], copy->children, {}, &in_target_);
    if (original) {
      ++counts.nodes;
      AddChildren(paths[i], original->children, copy ? copy->children : Paths(), &only_in_source_);
      if (copy && Equal(paths[i], *original, *copy)) continue;
      writes.push_back(call::ImportNode(paths[i], original->data, original->acl, original->stat));
    } else {
      if (!copy) continue;
      surplus_.insert(paths[i]);
    }
    ++counts.corrected;
    counts.last_corrected = paths[i];
  }
  return Write(writes);
}

Status Copier::CopyNodes(const std::set<std::string>& paths) {
  Paths parents_first(paths.begin(), paths.end());
  std::erase(parents_first, kConfigPath);
  if (Status s = CopyEach(parents_first); !s.ok()) return s;
  return DeleteSurplus();
}

Status Copier::CopyEach(const Paths& paths) {
  for (size_t at = 0; at < paths.size();) {
    const auto batch = std::span(paths).subspan(at, std::min(kBatchNodes, paths.size() - at));
    const Result<Nodes> nodes = Read(source_, batch, /*with_children=*/false);
    if (!nodes.ok()) return nodes.status();
    at += nodes->size();
    std::vector<Call> writes;
    for (size_t i = 0; i < nodes->size(); ++i) {
      if (const auto& node = (*nodes)[i]; node && node->stat.ephemeral_owner == 0) {
        writes.push_back(call::ImportNode(batch[i], node->data, node->acl, node->stat));
      } else {
        surplus_.insert(batch[i]);
      }
    }
    if (Status s = Write(writes); !s.ok()) return s;
  }
  return OkStatus();
}

// Children go first. A deletion changes the parent's pzxid, so the parents are copied again.
Status Copier::DeleteSurplus() {
  std::set<std::string> parents;
  while (!surplus_.empty()) {
    std::vector<Call> calls;
    while (!surplus_.empty() && calls.size() < kBatchNodes) {
      const std::string path = std::move(surplus_.extract(--surplus_.end()).value());
      calls.push_back(call::Delete(path));
      parents.erase(path);
      parents.emplace(ParentOf(path));
    }
    if (Status s = Write(calls); !s.ok()) return s;
  }
  Status copied = CopyEach({parents.begin(), parents.end()});
  surplus_.clear();  // parents that the source has lost meanwhile
  return copied;
}

Status Copier::Write(const std::vector<Call>& calls) {
  const auto answers = target_.Ask(calls);
  if (!answers.ok()) return answers.status();
  for (size_t i = 0; i < calls.size(); ++i) {
    const Error error = (*answers)[i].error;
    if (error == Error::kOk || error == Error::kNoNode || error == Error::kNotEmpty) continue;
    return target_.Refusal(error, "to change " + Quoted(JuteReader(calls[i].body).String()));
  }
  return OkStatus();
}

}  // namespace cairn::zookeeper::importing

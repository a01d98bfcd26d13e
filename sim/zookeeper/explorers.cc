// Programs that ignore the meaning of their replies. The checkers verify them.
#include <array>

#include "sim/zookeeper/program.h"

namespace cairn::sim::zk {
namespace {

class Scribbler final : public Program {
 public:
  using Program::Program;

 private:
  void Begin() override {
    const double writes = random().Double();
    for (uint64_t n = random().Below(8); n > 0; --n)
      Ask(random().Chance(writes) ? AnyWrite() : AnyRead());
    Ask(AnyRead(), [this](const Reply&) {
      ++setting().rounds;
      RestartSoon();
    });
    // It leaves while its writes are on their way.
    if (random().Chance(0.1)) Wait(env::milliseconds(1), [this] { Move(); });
  }
  void OnEvent() override {}

  // "/a-b" sorts between "/a" and its children.
  std::string_view AnyPath() {
    static constexpr std::array kPaths = {"/a", "/a/b", "/a/c", "/a/b/d", "/a-b", "/a-b/e"};
    return kPaths[random().Below(kPaths.size())];
  }
  int32_t AnyVersion() {
    return random().Chance(0.7) ? zookeeper::kAnyVersion : static_cast<int32_t>(random().Below(3));
  }

  zookeeper::Call AnyRead() {
    const std::string_view path = AnyPath();
    const bool watch = random().Chance(0.5);
    const uint64_t kind = random().Below(100);
    if (kind < 30) return call::GetData(path, watch);
    if (kind < 55) return call::Exists(path, watch);
    if (kind < 85) return call::GetChildren(path, watch);
    if (kind < 92) return call::GetAcl(path);
    return kind < 99 ? call::Sync() : call::AddWatch(path, /*recursive=*/watch);
  }

  zookeeper::Call AnyWrite() {
    const std::string_view path = AnyPath();
    const uint64_t kind = random().Below(100);
    if (kind < 65) return AnyChange();
    if (kind < 75) return call::Create(path, "", zookeeper::CreateMode::kContainer);
    if (kind < 80) {
      std::string acl;
      zookeeper::JuteWriter w(&acl);
      w.Count(1);
      const int32_t denied = random().Chance(0.5) ? 0 : zookeeper::kMayWrite << random().Below(3);
      Write(w, zookeeper::AclEntry{zookeeper::kMayAll & ~denied, "world", "anyone"});
      return call::SetAcl(path, acl, AnyVersion());
    }
    std::vector<zookeeper::Call> parts(random().Between(1, 3));
    for (zookeeper::Call& part : parts)
      part = random().Chance(0.2) ? call::Check(path, AnyVersion()) : AnyChange();
    return call::Multi(parts);
  }

  zookeeper::Call AnyChange() {
    using enum zookeeper::CreateMode;
    const std::string_view path = AnyPath();
    std::string bytes(random().Below(60), '\0');
    random().Fill(bytes);
    const zookeeper::Data data = random().Chance(0.1) ? zookeeper::Data() : zookeeper::Data(bytes);
    const uint64_t kind = random().Below(100);
    if (kind < 30) return call::SetData(path, data, AnyVersion());
    if (kind < 60) return call::Delete(path, AnyVersion());
    return call::Create(path, data,
                        kind < 83   ? kPersistent
                        : kind < 98 ? kEphemeral
                                    : kEphemeralSequential);
  }
};

class Surveyor final : public Program {
 public:
  using Program::Program;

 private:
  void Begin() override {
    open_ = 0;
    Visit("/");
  }

  void Visit(const std::string& path) {
    ++open_;
    Ask(call::GetData(path));
    Ask(call::GetAcl(path));
    Ask(call::GetChildren(path), [this, in = path == "/" ? path : path + "/"](const Reply& reply) {
      zookeeper::JuteReader reader(reply.body);
      for (const std::string& name : ReadSortedNames(reader)) {
        if (name != "zookeeper") Visit(in + name);
      }
      if (--open_ == 0) ++setting().rounds;
    });
  }

  size_t open_ = 0;  // nodes that are being read
};

}  // namespace

std::unique_ptr<Program> MakeScribbler(const Program::Setting& setting) {
  return std::make_unique<Scribbler>(setting);
}
std::unique_ptr<Program> MakeSurveyor(const Program::Setting& setting) {
  return std::make_unique<Surveyor>(setting);
}

}  // namespace cairn::sim::zk

#include "sim/stripes/gateway.h"

#include <algorithm>
#include <list>
#include <map>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/sim/process.h"
#include "src/objects/chain/new_extents.h"
#include "src/objects/cipher/key_stream.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/slices.h"

namespace cairn::sim::uploads {

namespace pb = stripes::pb;

struct Gateway::Program final : objects::LedgerClient {
  using OnChain = objects::Done<objects::Chain>;

  Program(Gateway& owner, const env::Env& env, uint64_t id)
      : gateway(owner),
        site(owner.site_),
        session(id),
        port{env.executor, env.network, owner.options_, stripes::SiteKey()} {}

  void Create(objects::ExtentWish wish, OnChain done) override {
    pb::LedgerCommand command;
    pb::LedgerCommand::CreateExtent& create = *command.mutable_create_extent();
    create.set_session(session);
    create.set_handle(++last_handle);
    create.set_random(port.executor.random().Next());
    create.set_stripe(wish.stripe);
    for (const objects::DiskId disk : wish.avoid) create.add_avoid(disk.value);
    for (const objects::DiskId disk : wish.beside) create.add_beside(disk.value);
    Ask([this, command, then = std::move(done)]() mutable {
      const Result<pb::LedgerReply> reply = site.Try(command);
      if (!reply.ok()) return Answer(std::move(then), reply.status());
      handles[reply->extent()] = command.create_extent().handle();
      disks = reply->usable_disks();
      Answer(std::move(then), ChainOf({reply->extent(), command.create_extent().random()}));
    });
  }
  uint32_t usable_disks() const override { return disks; }
  void Seal(objects::ExtentId extent, uint32_t blocks) override {
    pb::LedgerCommand command;
    command.mutable_seal()->set_session(session);
    command.mutable_seal()->set_extent(extent.number);
    command.mutable_seal()->set_blocks(blocks);
    Tell(command);
  }
  void Release(objects::ExtentId extent) override {
    pb::LedgerCommand command;
    command.mutable_release()->set_session(session);
    command.mutable_release()->add_handles(handles.at(extent.number));
    Tell(command);
  }
  void Locate(objects::ExtentId extent, OnChain done) override {
    Ask([this, extent, then = std::move(done)]() mutable {
      Answer(std::move(then), ChainOf(extent));
    });
  }
  void ReportDamage(objects::CopyId copy, objects::DiskId disk, objects::BlockRange) override {
    Tell(objects::DamageCommand(copy, disk));
  }

  void Ask(env::Task request) {
    gateway.requests_.emplace_back(lifetime.Guard(std::move(request)));
  }
  // It arrives even if this process dies.
  void Tell(const pb::LedgerCommand& command) {
    gateway.requests_.emplace_back([&to = site, command] { to.Apply(command); });
  }
  void Answer(OnChain done, Result<objects::Chain> chain) {
    port.executor.Post([this, then = std::move(done), answer = std::move(chain)]() mutable {
      env::Executor& executor = port.executor;
      executor.Schedule(executor.Now() + env::sim::Upto(executor.random(), env::milliseconds(3)),
                        [last = std::move(then), answer]() mutable { last(answer); });
    });
  }

  objects::Chain ChainOf(objects::ExtentId extent) const {
    objects::Chain chain{extent, {}};
    for (const pb::Copy& copy : objects::ReadableCopies(site.extents()[extent.number]))
      chain.places.push_back(objects::PlaceOf(copy, site.nodes()));
    if (gateway.encrypts_)
      chain.key.assign(objects::kCipherKeyBytes, static_cast<char>(extent.random));
    return chain;
  }

  // As S3's gateway does: a part at a time, while there is room.
  void Pump(Body& body, objects::Upload& upload) {
    if (body.sent == body.stop_at) return;
    if (body.sent == body.bytes.size())
      return upload.Finish([&body](Result<Slices> slices) { body.result = std::move(slices); });
    const auto again = [this, &body, &upload] { Pump(body, upload); };
    if (!upload.HasRoom()) return upload.AwaitRoom(again);
    const size_t size = std::min(body.part_bytes, body.stop_at - body.sent);
    const std::string_view part = std::string_view(body.bytes).substr(body.sent, size);
    std::vector<SharedBytes> copied;
    upload.Write(part, &copied);
    for (const SharedBytes& piece : copied) body.copied += piece.view();
    body.sent += part.size();
    port.executor.Schedule(port.executor.Now() + body.gap, again);
  }

  Gateway& gateway;
  stripes::Site& site;
  const uint64_t session;
  uint64_t last_handle = 0;
  std::map<uint64_t, uint64_t> handles;  // by extent
  uint32_t disks = 0;
  objects::Port port;
  std::unique_ptr<objects::Extents> extents = objects::NewExtents(port, *this, nullptr);
  std::list<std::unique_ptr<objects::Upload>> uploads;
  std::unique_ptr<objects::Download> download;
  Lifetime lifetime;
};

Gateway::Gateway(stripes::Site& site, objects::PortOptions options, bool encrypts)
    : site_(site), host_(site.world().AddHost("gateway")), options_(options), encrypts_(encrypts) {
  Restart(env::sim::CrashKind::kPower);
}

Gateway::~Gateway() {
  host_.Kill(env::sim::CrashKind::kPower);
  site_.world().RunFor(env::milliseconds(1));
}

void Gateway::Restart(env::sim::CrashKind kind) {
  host_.Kill(kind);
  site_.world().RunFor(env::milliseconds(1));
  pb::LedgerCommand command;
  command.mutable_open_session()->set_ttl_seconds(10);
  const uint64_t session = site_.Apply(command).session();
  env::sim::Process& process = host_.Start([](env::sim::Process&) {});
  program_ = std::make_unique<Program>(*this, process.env(), session);
  process.OnDeath([this] {
    pb::LedgerCommand::Release& release = *old_sessions_.emplace_back().mutable_release();
    release.set_session(program_->session);
    for (const auto& [extent, handle] : program_->handles) release.add_handles(handle);
    // A dead process says nothing more.
    const size_t sent = requests_.size();
    program_.reset();
    requests_.resize(sent);
  });
}

void Gateway::EndOldSessions() {
  for (const pb::LedgerCommand& release : std::exchange(old_sessions_, {})) site_.Apply(release);
}

const objects::PortCounters& Gateway::counters() const { return program_->port.counters; }

bool Gateway::Await(env::Duration bound, absl::FunctionRef<bool()> done) {
  env::sim::World& world = site_.world();
  for (const env::Time end = world.now() + bound;;) {
    for (env::Task& request : std::exchange(requests_, {})) request();
    if (done()) return true;
    if (!world.RunUntil(end, [&] { return !requests_.empty() || done(); })) return false;
  }
}

void Gateway::Begin(Body& body) {
  program_->port.executor.Post([program = program_.get(), &body] {
    const auto size = body.tells_size ? std::optional<uint64_t>(body.bytes.size()) : std::nullopt;
    program->Pump(body, *program->uploads.emplace_back(program->extents->BeginUpload(size)));
  });
}

std::vector<uint64_t> Gateway::Claim(const Body& body) {
  std::vector<uint64_t> segments;
  for (const objects::Slice& slice : **body.result) {
    pb::LedgerCommand command;
    command.mutable_claim()->set_session(program_->session);
    objects::SetSlice(slice, command.mutable_claim()->add_slices());
    segments.push_back(site_.Apply(command).segment());
  }
  return segments;
}

Result<std::string> Gateway::Read(const Slices& slices) {
  Program& program = *program_;
  program.port.executor.Post([&] { program.download = program.extents->BeginDownload(slices); });
  for (std::string bytes;;) {
    std::optional<Result<std::vector<SharedBytes>>> pieces;
    program.port.executor.Post([&] {
      program.download->Next(
          [&](Result<std::vector<SharedBytes>> next) { pieces = std::move(next); });
    });
    CHECK(Await(env::seconds(300), [&] { return pieces.has_value(); }), "a read never ends");
    if (!pieces->ok()) return pieces->status();
    if ((*pieces)->empty()) return bytes;
    for (const SharedBytes& piece : **pieces) bytes += piece.view();
  }
}

}  // namespace cairn::sim::uploads

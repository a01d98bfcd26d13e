// The target mount_frames: what mounts and gateways send each other.
#include "src/services/mount/wire/frames.h"

#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/env/sim/process.h"
#include "src/services/mount/wire/channel.h"
#include "src/services/mount/wire/samples.h"

namespace cairn::mount::wire::frames_target {

struct IdleStream final : env::Stream {
  explicit IdleStream(env::StreamHandler** to) : handler(to) {}
  void Start(env::StreamHandler* started) override { *handler = started; }
  size_t Write(std::span<const std::string_view> /*pieces*/) override { return 0; }
  void SetReading(bool /*on*/) override {}
  std::string PeerName() const override { return "peer"; }

  env::StreamHandler** handler;
};

struct Transcript final : Channel::Handler {
  void OnFrame(Frame&& frame, SharedBytes data) override {
    std::string bytes, again;
    Encode(frame, data.size(), &bytes);
    const std::optional<Frame> decoded = Decode(bytes.substr(kHeadBytes), data.size());
    CHECK(decoded.has_value());
    Encode(*decoded, data.size(), &again);
    CHECK(bytes == again);
    text.append(bytes).append(data.view());
  }
  void OnEnd(const Status& why) override { text += why.message(); }

  std::string text;
};

std::string Receive(env::Executor& executor, std::string_view bytes, size_t piece_bytes) {
  Transcript transcript;
  env::StreamHandler* handler = nullptr;
  const Channel channel(executor, std::make_unique<IdleStream>(&handler), transcript);
  for (const std::string_view piece : fuzz::Pieces(bytes, piece_bytes)) handler->OnData(piece);
  return transcript.text;
}

void ReadInput(std::string_view input) {
  const uint8_t piece_bytes = fuzz::TakeByte(input);
  env::sim::World world(1);
  env::Executor& executor = world.AddHost("a").Start([](env::sim::Process&) {});
  CHECK(Receive(executor, input, 0) == Receive(executor, input, piece_bytes));
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  for (const Frame& frame : SampleFrames()) {
    std::string bytes;
    Encode(Join{}, 0, &bytes);
    Encode(frame, SampleDataBytes(frame), &bytes);
    seeds.push_back(fuzz::WithByte(5, bytes.append(SampleDataBytes(frame), 'w')));
  }
  return seeds;
}

const bool kAdded = fuzz::AddTarget("mount_frames", {ReadInput, Seeds});

}  // namespace cairn::mount::wire::frames_target

// The data port: a node with a disk, before and after the handshake, and its clients.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/objects/chain/chain_link.h"
#include "src/objects/chain/channel.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/disk.h"

namespace cairn::fuzz::data_port {
namespace {

using objects::BlockRange;
using objects::Channel;
using objects::DiskId;
using objects::EncodeFields;
using objects::FrameType;
using objects::Place;

enum class Side : uint8_t { kStranger, kToNode, kToCaller, kToWriter, kCount };

constexpr objects::CopyId kCopy{{1, 2}, 1};
// In the fields of an input, this stands for the disk's id, which is random.
constexpr DiskId kTheDisk{0x6b7369642d656874};

env::Address NodeAddress() { return {"m:1"}; }

// A frame of an input is: type, call, number of blocks, length of the fields, the fields.
std::string InputFrame(FrameType type, uint8_t call, uint8_t blocks, const std::string& fields) {
  return WithByte(type, WithByte(call, WithByte(blocks, WithByte(fields.size(), fields))));
}

void SendFrames(std::string_view input, DiskId disk, Channel& channel) {
  uint32_t next_block = 0;
  for (int frames = 0; !input.empty() && frames < 64; ++frames) {
    const auto type = static_cast<FrameType>(TakeByte(input));
    const uint8_t call = TakeByte(input);
    const uint32_t count = TakeByte(input) % 4;
    const size_t length = TakeByte(input);
    std::string fields(input.substr(0, length));
    input.remove_prefix(fields.size());
    const std::string word = EncodeFields(kTheDisk);
    for (size_t at = 0; (at = fields.find(word, at)) != std::string::npos; at += word.size()) {
      fields.replace(at, word.size(), EncodeFields(disk));
    }
    objects::BlockBuffer blocks;
    if (count > 0) blocks = objects::AllocateBlocks(count);
    std::ranges::fill(blocks.memory, 'x');
    objects::StampBlocks(kCopy.extent, next_block, blocks.memory);
    next_block += count;
    channel.Send(type, call, fields, blocks.bytes);
  }
}

// Takes whatever comes.
struct Sink final : Channel::Handler, objects::ChainLink::Events, env::StreamHandler {
  bool OnFrame(const objects::FrameHead&, std::string_view, SharedBytes) override { return true; }
  void OnEnd(const Status&) override {}
  void OnDurable(uint32_t end) override {
    CHECK(!ended && end > durable && end <= 2);
    durable = end;
  }
  void OnBroken(DiskId, const Status& why) override {
    CHECK(!ended && !why.ok());
    ended = true;
  }
  void OnData(std::string_view) override {}
  void OnWritable() override {}
  void OnClosed(const Status&) override { ended = true; }

  uint32_t durable = 0;
  bool ended = false;
};

void ReadAsNode(Machine& machine, objects::Port& port, Side side, std::string_view input) {
  objects::DiskOptions options;
  options.path = "/disk";
  options.store_id = port.key.store;
  const auto disk = objects::NewDisk(machine.env(), options);
  disk->Open([](const Status&) {});
  CHECK(machine.WaitUntil([&] { return disk->health().ok(); }));
  objects::DataNode node(port);
  node.AddDisk(*disk);
  CHECK(node.Listen(NodeAddress()).ok());
  Sink sink;
  if (side == Side::kStranger) {
    const auto stream = port.network.Connect(NodeAddress());
    stream->Start(&sink);
    machine.Wait(env::milliseconds(10));
    stream->Write({{input}});
    CHECK(machine.WaitUntil([&] { return sink.ended; }), "a stranger may stay");
    return;
  }
  Channel channel(port, sink, NodeAddress());
  SendFrames(input, disk->id(), channel);
  machine.Wait(env::seconds(1));
  channel.Close();
  machine.Wait(env::seconds(1));
  CHECK(machine.WaitUntil([&] { return port.counters.buffered_bytes == 0; }), "memory stays");
}

void ReadAsClient(Machine& machine, objects::Port& port, Side side, std::string_view input) {
  Sink server;
  std::optional<Channel> channel;
  const auto listener = port.network.Listen(NodeAddress(), [&](auto stream) {
    channel.emplace(port, server, std::move(stream));
    SendFrames(input, kTheDisk, *channel);
  });
  const Place place{kTheDisk, 1, NodeAddress()};
  if (side == Side::kToWriter) {
    Sink writer;
    const auto link = objects::OpenChain(port, nullptr, kCopy.extent, {place}, writer);
    link->Append(SharedBytes::Copy(std::string(objects::BytesOf(2), 'x')), /*more=*/false);
    machine.Wait(env::seconds(1));
    return;
  }
  const auto client = objects::NewNodeClient(port);
  int ended = 0;
  client->Report(place.address, [&](const auto&) { ++ended; });
  client->List(place.address, place.disk, {}, [&](const auto&) { ++ended; });
  client->Delete(kCopy.extent, place, [&](const auto&) { ++ended; });
  machine.Wait(env::seconds(6));
  CHECK_EQ(ended, 3);
}

void Read(std::string_view input) {
  const auto side = static_cast<Side>(TakeByte(input) % static_cast<uint8_t>(Side::kCount));
  Machine machine;
  objects::Port port{machine.env().executor, machine.env().network};
  port.key = {ClusterId(1), 2, "secret"};
  if (side <= Side::kToNode) return ReadAsNode(machine, port, side, input);
  ReadAsClient(machine, port, side, input);
}

std::vector<std::string> Seeds() {
  std::string hello;
  objects::AppendFrame(FrameType::kHello, 0, EncodeFields(objects::kPortVersion, std::string("n")),
                       0, &hello);
  const auto frame = [](FrameType type, uint8_t call, const auto&... fields) {
    return InputFrame(type, call, type == FrameType::kAppend ? 2 : 0, EncodeFields(fields...));
  };
  const std::vector<Place> places{{kTheDisk, 1, NodeAddress()}};
  const std::vector<BlockRange> ranges{{0, 1}, {2, 4}};
  const std::vector<objects::CopyId> copies{kCopy};
  const std::vector<objects::DiskReport> reports{{kTheDisk, 9, 8, false, copies}};
  const Status error(StatusCode::kInternal, "error");
  return {
      WithByte(Side::kStranger, hello),
      WithByte(Side::kToNode, frame(FrameType::kOpen, 0, kCopy.extent, places) +
                                  frame(FrameType::kAppend, 0, uint32_t{0}) +
                                  frame(FrameType::kAppend, 0, uint32_t{2})),
      WithByte(Side::kToNode, frame(FrameType::kPing, 0) + frame(FrameType::kReport, 1) +
                                  frame(FrameType::kRead, 2, kTheDisk, kCopy, ranges[1], false) +
                                  frame(FrameType::kList, 3, kTheDisk, kCopy)),
      WithByte(Side::kToNode, frame(FrameType::kPull, 1, kTheDisk, kCopy, places, ranges, true) +
                                  frame(FrameType::kPunch, 2, kTheDisk, kCopy, ranges) +
                                  frame(FrameType::kDelete, 3, kTheDisk, kCopy)),
      WithByte(Side::kToCaller, frame(FrameType::kAnswer, 1, OkStatus(), reports) +
                                    frame(FrameType::kAnswer, 2, OkStatus(), copies) +
                                    frame(FrameType::kAnswer, 3, error)),
      WithByte(Side::kToWriter, frame(FrameType::kWaiting, 0, kTheDisk, uint32_t{3}) +
                                    frame(FrameType::kDurable, 0, uint32_t{1}) +
                                    frame(FrameType::kBroken, 0, kTheDisk, error)),
  };
}

const bool kAdded = AddTarget("data_port", {Read, Seeds});

}  // namespace
}  // namespace cairn::fuzz::data_port

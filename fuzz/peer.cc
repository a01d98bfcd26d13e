// The target peer: what members send each other. The first byte chooses a decoder, the rest is its
// payload. What a decoder accepts must survive a round trip.
#include <cstring>

#include "fuzz/target.h"
#include "src/base/checksum.h"
#include "src/cluster/membership/introduction.h"
#include "src/cluster/witness/frames.h"
#include "src/net/transport/wire.h"
#include "src/raft/codec.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/log/lost_entry_frames.h"
#include "src/replication/replica/reads/query_frames.h"
#include "src/replication/snapshot/snapshot.h"

namespace cairn::transport::peer_target {

std::string Flat(std::string bytes) { return bytes; }
std::string Flat(const SharedBytes& bytes) { return std::string(bytes.view()); }
std::string Flat(const Frame& frame) {
  std::string bytes = frame.head;
  for (const SharedBytes& slice : frame.body) bytes += slice.view();
  return bytes;
}

struct Codec {
  std::function<void(std::string_view)> read;
  std::vector<std::string> samples;
};

template <class Value, class Encode, class Decode>
Codec CodecOf(Encode encode, Decode decode, const std::vector<Value>& samples) {
  const auto rewritten = [=](std::string_view payload) -> std::optional<std::string> {
    const SharedBytes shared = SharedBytes::Copy(payload);
    const auto value = [&] {
      if constexpr (std::is_invocable_v<Decode, SharedBytes>) {
        return decode(shared);
      } else {
        return decode(payload);
      }
    }();
    if (!value) return std::nullopt;
    return Flat(encode(*value));
  };
  Codec codec;
  codec.read = [=](std::string_view payload) {
    if (const auto once = rewritten(payload)) CHECK(rewritten(*once) == once);
  };
  for (const Value& sample : samples) {
    const std::string& bytes = codec.samples.emplace_back(Flat(encode(sample)));
    CHECK(rewritten(bytes) == bytes);
  }
  return codec;
}

template <class Number>
void Store(std::string& bytes, size_t at, Number number) {
  std::memcpy(bytes.data() + at, &number, sizeof number);
}

// Sets the length and the checksum in the prelude (docs/reference/formats/wire.md#peers).
std::optional<HandshakeReader> Handshake(HandshakeReader::Kind kind, std::string_view input) {
  constexpr size_t kLengthAt = 12, kChecksumAt = 16, kBodyAt = 24;
  std::string bytes(input);
  if (bytes.size() >= kBodyAt) {
    Store(bytes, kLengthAt, static_cast<uint32_t>(bytes.size() - kBodyAt));
    const uint64_t prelude = Checksum(bytes.substr(0, kChecksumAt));
    Store(bytes, kChecksumAt, Checksum(input.substr(kBodyAt), prelude));
  }
  HandshakeReader reader(kind);
  for (std::string_view piece : fuzz::Pieces(bytes, 7)) {
    const Result<bool> whole = reader.Take(&piece);
    if (!whole.ok()) break;
    CHECK(piece.empty());
    if (*whole) return reader;
  }
  return std::nullopt;
}

std::optional<Hello> ReadHello(std::string_view input) {
  Hello hello;
  const auto reader = Handshake(HandshakeReader::Kind::kHello, input);
  return reader && reader->DecodeHello(&hello) ? std::optional(hello) : std::nullopt;
}

std::optional<Answer> ReadAnswer(std::string_view input) {
  Answer answer;
  const auto reader = Handshake(HandshakeReader::Kind::kAnswer, input);
  return reader && reader->DecodeAnswer(&answer) ? std::optional(answer) : std::nullopt;
}

// Sets the checksums in the headers, and returns the payloads.
std::vector<std::string> SealFrames(std::string& bytes) {
  constexpr size_t kPayloadChecksumAt = 8, kChecksumAt = 16;
  std::vector<std::string> payloads;
  for (size_t at = 0; at + kFrameHeaderBytes <= bytes.size();) {
    const std::string payload =
        bytes.substr(at + kFrameHeaderBytes, WireReader(std::string_view(bytes).substr(at)).U32());
    Store(bytes, at + kPayloadChecksumAt, Checksum(payload));
    Store(bytes, at + kChecksumAt, Checksum(bytes.substr(at, kChecksumAt), payloads.size()));
    payloads.push_back(payload);
    at += kFrameHeaderBytes + payload.size();
  }
  return payloads;
}

void ReadFrames(std::string_view input) {
  const uint8_t piece_size = fuzz::TakeByte(input);
  std::string bytes(input);
  const std::vector<std::string> payloads = SealFrames(bytes);
  FrameReader reader(1 << 16);
  size_t count = 0;
  for (std::string_view piece : fuzz::Pieces(bytes, piece_size)) {
    while (!piece.empty()) {
      ReceivedFrame frame;
      const Result<bool> whole = reader.Take(&piece, &frame);
      if (!whole.ok()) return;
      if (*whole) CHECK(frame.payload.view() == payloads.at(count++));
    }
  }
}

Codec FramesCodec() {
  std::string bytes = "\5";
  for (const uint64_t number : {0, 1}) {
    const Frame ping = EncodePing({number, 2});
    const FrameHeader header = EncodeFrameHeader(FrameClass::kPing, ping, ping.head.size(), number);
    bytes.append(header.data(), header.size()).append(ping.head);
  }
  return {ReadFrames, {bytes}};
}

constexpr GroupId kGroup(2);
constexpr raft::EntryId kId{Term(3), LogIndex(200)};
const SharedBytes kCommand = SharedBytes::Static("a command that is longer than its tag");

raft::ConfState SampleConf() {
  return {{NodeId(1), NodeId(2), NodeId(3)},
          {NodeId(1), NodeId(4)},
          {NodeId(5)},
          {NodeId(4)},
          true,
          {NodeId(3)}};
}

Codec RaftCodec() {
  using namespace raft;
  const Entry entry{Term(4), kId.index.Next(), EntryType::kNormal, kCommand};
  std::vector<DecodedMessage> samples;
  for (const MessageBody& body : std::initializer_list<MessageBody>{
           RequestVote{kId}, AppendEntries{kId, Entries(std::vector{entry}), kId.index, 1},
           AppendEntriesReply{false, {}, kId.index, kId, 1}, Heartbeat{kId.index, kId.index, 1},
           ReadIndexReply{ReadId(1), kId.index}, InstallSnapshot{{kId, SampleConf()}},
           RejoinRequest{1, kId.index}}) {
    samples.push_back({kGroup, {NodeId(1), NodeId(2), Term(4), body}});
  }
  const auto encode = [](const DecodedMessage& m) {
    EncodedMessage encoded = raft::Encode(m.group, m.message);
    return Frame{0, std::move(encoded.head), std::move(encoded.body)};
  };
  return CodecOf(encode, raft::Decode, samples);
}

// Findings name a codec by its position, so new ones come last.
std::vector<Codec> MakeCodecs() {
  using namespace replica;
  namespace conf = raft::conf_change;
  const auto encode_witness = [](const auto& frame) { return witness::Encode(frame); };
  const auto encode_piece = [](const snapshot::Piece& piece) {
    return snapshot::EncodePieceHead(piece) + Flat(piece.bytes);
  };
  const membership::Member member{NodeId(1), "m1", {"http://a:1"}, {"http://a:2"}};
  const Status refusal(StatusCode::kAborted, "why");
  return {
      CodecOf<Hello>(EncodeHello, ReadHello, {{{}, {}, {}, {}, 0, "m1", {}, {"http://a:1"}}}),
      CodecOf<Answer>(EncodeAnswer, ReadAnswer, {{{}, Verdict::kWrongNode, 1, {}, {}, "why"}}),
      FramesCodec(),
      RaftCodec(),
      CodecOf<conf::ConfEntry>(conf::Encode, conf::Decode,
                               {{SampleConf(), {{{}, NodeId(2)}}, kCommand}}),
      CodecOf<Forward>(EncodeForward, DecodeForward, {{kGroup, Term(1), 2, 3, {kCommand}}}),
      CodecOf<ForwardRefused>(EncodeForwardRefused, DecodeForwardRefused,
                              {{kGroup, Term(1), 2, {3}}}),
      CodecOf<ConfForward>(EncodeConfForward, DecodeConfForward,
                           {{kGroup, Term(1), 2, 3, kCommand}}),
      CodecOf<ConfRefused>(EncodeConfRefused, DecodeConfRefused,
                           {{kGroup, Term(1), 2, 3, refusal}}),
      CodecOf<QueryFrame>(EncodeQueries, DecodeQueries, {{kGroup, 1, {{2, "query"}}}}),
      CodecOf<AnswerFrame>(EncodeAnswers, DecodeAnswers, {{kGroup, 1, {{2, {}, "answer"}}}}),
      CodecOf<EntriesWanted>(EncodeEntriesWanted, DecodeEntriesWanted, {{kGroup, {kId}}}),
      CodecOf<EntryFound>(EncodeEntryFound, DecodeEntryFound,
                          {{kGroup, false, {kId.term, kId.index, {}, kCommand}}}),
      CodecOf<snapshot::Manifest>(snapshot::EncodeManifest, snapshot::DecodeManifest,
                                  {{kId, {{"a", 1}, {"b", 2}}, 3}}),
      CodecOf<snapshot::Request>(snapshot::EncodeRequest, snapshot::DecodeRequest,
                                 {{kGroup, kId, 1, 2, 3, 4, 5}}),
      CodecOf<snapshot::Piece>(encode_piece, snapshot::DecodePiece,
                               {{kGroup, kId, 1, 2, 3, {}, kCommand}}),
      CodecOf<snapshot::Wanted>(snapshot::EncodeWanted, snapshot::DecodeWanted,
                                {{kGroup, kId.index}}),
      CodecOf<snapshot::Offered>(snapshot::EncodeOffered, snapshot::DecodeOffered, {{kGroup, kId}}),
      CodecOf<witness::Greeting>(encode_witness, witness::DecodeGreeting,
                                 {{1, "w", {version::kManyGroups, version::kManyGroups}, 2, kId}}),
      CodecOf<witness::Roster>(encode_witness, witness::DecodeRoster,
                               {{1, 2, kGroup, {kGroup}, {NodeId(1)}}}),
      CodecOf<membership::Introduction>(membership::EncodeIntroduction,
                                        membership::DecodeIntroduction,
                                        {{ClusterId(1), {member}, {member}, true}}),
  };
}

const std::vector<Codec>& Codecs() {
  static const std::vector<Codec> codecs = MakeCodecs();
  return codecs;
}

void Read(std::string_view input) {
  const uint8_t number = fuzz::TakeByte(input);
  if (number < Codecs().size()) Codecs()[number].read(input);
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  for (size_t i = 0; i < Codecs().size(); ++i) {
    for (const std::string& sample : Codecs()[i].samples)
      seeds.push_back(fuzz::WithByte(i, sample));
  }
  return seeds;
}

const bool kAdded = fuzz::AddTarget("peer", {Read, Seeds});

}  // namespace cairn::transport::peer_target

#include "src/net/http/client/client_frames.h"

#include <algorithm>

#include "src/net/http/grpc.h"

namespace cairn::http {
namespace {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
constexpr size_t kFrameHeadBytes = 9;

enum FrameType : uint8_t {
  kData = 0,
  kHeaders = 1,
  kRstStream = 3,
  kSettings = 4,
  kPushPromise = 5,
  kPing = 6,
  kGoaway = 7,
  kWindowUpdate = 8,
  kContinuation = 9,
};
constexpr uint8_t kEndStream = 0x1;
constexpr uint8_t kAck = 0x1;
constexpr uint8_t kEndHeaders = 0x4;
constexpr uint8_t kPadded = 0x8;
constexpr uint8_t kPriorityFlag = 0x20;

constexpr uint32_t kErrorCancel = 8;

uint32_t ReadU32(std::string_view at) {
  const auto* p = reinterpret_cast<const uint8_t*>(at.data());
  return uint32_t{p[0]} << 24 | uint32_t{p[1]} << 16 | uint32_t{p[2]} << 8 | uint32_t{p[3]};
}

uint32_t ReadStreamId(std::string_view at) { return ReadU32(at) & 0x7fffffff; }

void WriteU32(char* to, uint32_t v) {
  to[0] = static_cast<char>(v >> 24);
  to[1] = static_cast<char>(v >> 16);
  to[2] = static_cast<char>(v >> 8);
  to[3] = static_cast<char>(v);
}

void WriteFrameHeader(char* to, size_t size, uint8_t type, uint8_t flags, uint32_t stream) {
  to[0] = static_cast<char>(size >> 16);
  to[1] = static_cast<char>(size >> 8);
  to[2] = static_cast<char>(size);
  to[3] = static_cast<char>(type);
  to[4] = static_cast<char>(flags);
  WriteU32(to + 5, stream);
}

void AppendSetting(std::string& to, Setting setting, uint32_t value) {
  const auto id = static_cast<uint16_t>(setting);
  char entry[6] = {static_cast<char>(id >> 8), static_cast<char>(id)};
  WriteU32(entry + 2, value);
  to.append(entry, sizeof entry);
}

// Removes the padding of a DATA or HEADERS frame. False if it is malformed.
bool RemovePadding(uint8_t flags, std::string_view& payload) {
  if ((flags & kPadded) == 0) return true;
  if (payload.empty()) return false;
  const auto padding = static_cast<uint8_t>(payload[0]);
  payload.remove_prefix(1);
  if (padding > payload.size()) return false;
  payload.remove_suffix(padding);
  return true;
}

// The size of the frame that begins at `at`, which holds at least its header.
size_t FrameSize(std::string_view at) { return kFrameHeadBytes + (ReadU32(at) >> 8); }

}  // namespace

ClientFrameWriter::ClientFrameWriter(env::Executor& executor, uint32_t stream_window,
                                     uint32_t connection_window)
    : out_(kPreface), flush_(executor, [this] { Flush(); }) {
  std::string settings;
  AppendSetting(settings, Setting::kEnablePush, 0);
  AppendSetting(settings, Setting::kInitialWindowSize, stream_window);
  Append(kSettings, 0, 0, settings);
  WindowUpdate(0, connection_window - kDefaultWindow);
}

void ClientFrameWriter::WriteTo(env::Stream* stream) {
  writable_ = stream;
  RequestFlush();
}

size_t ClientFrameWriter::Headers(uint32_t stream,
                                  absl::FunctionRef<void(std::string&)> append_block) {
  const size_t begin = out_.size();
  out_.append(kFrameHeadBytes, '\0');
  append_block(out_);
  const size_t block = out_.size() - begin - kFrameHeadBytes;
  WriteFrameHeader(out_.data() + begin, block, kHeaders, kEndHeaders, stream);
  RequestFlush();
  return block;
}

void ClientFrameWriter::Data(uint32_t stream, std::string_view bytes, bool end_stream) {
  Append(kData, end_stream ? kEndStream : 0, stream, bytes);
}

void ClientFrameWriter::LastMessage(uint32_t stream, std::string_view message) {
  char head[kFrameHeadBytes + kGrpcPrefixBytes];
  WriteFrameHeader(head, kGrpcPrefixBytes + message.size(), kData, kEndStream, stream);
  WriteGrpcPrefix(head + kFrameHeadBytes, static_cast<uint32_t>(message.size()));
  out_.append(head, sizeof head).append(message);
  RequestFlush();
}

void ClientFrameWriter::Cancel(uint32_t stream) {
  char payload[4];
  WriteU32(payload, kErrorCancel);
  Append(kRstStream, 0, stream, {payload, sizeof payload});
}

void ClientFrameWriter::WindowUpdate(uint32_t stream, uint32_t bytes) {
  char payload[4];
  WriteU32(payload, bytes);
  Append(kWindowUpdate, 0, stream, {payload, sizeof payload});
}

void ClientFrameWriter::SettingsAck() { Append(kSettings, kAck, 0, {}); }

void ClientFrameWriter::PingAck(std::string_view payload) { Append(kPing, kAck, 0, payload); }

void ClientFrameWriter::Append(uint8_t type, uint8_t flags, uint32_t stream,
                               std::string_view payload) {
  char header[kFrameHeadBytes];
  WriteFrameHeader(header, payload.size(), type, flags, stream);
  out_.append(header, sizeof header).append(payload);
  RequestFlush();
}

void ClientFrameWriter::Flush() {
  const std::string_view rest = std::string_view(out_).substr(written_);
  if (writable_ == nullptr || rest.empty()) return;
  written_ += writable_->Write({&rest, 1});
  if (written_ < out_.size()) writable_ = nullptr;
  if (written_ > out_.size() / 2) {
    out_.erase(0, written_);
    written_ = 0;
  }
}

// Complete frames are read in place. Only a frame that continues in the next bytes is copied.
bool ClientFrameReader::Read(std::string_view bytes) {
  constexpr size_t kLargest = kFrameHeadBytes + kDefaultMaxFrame;
  const auto fill = [&](size_t size) {
    const size_t part = std::min(size - std::min(size, partial_.size()), bytes.size());
    partial_.append(bytes.substr(0, part));
    bytes.remove_prefix(part);
    return partial_.size() >= size;
  };
  while (!bytes.empty()) {
    if (partial_.empty() && bytes.size() >= kFrameHeadBytes && bytes.size() >= FrameSize(bytes)) {
      const size_t size = FrameSize(bytes);
      if (size > kLargest || !OnFrame(bytes.substr(0, size))) return false;
      bytes.remove_prefix(size);
      continue;
    }
    if (!fill(kFrameHeadBytes)) return true;
    if (FrameSize(partial_) > kLargest) return false;
    if (!fill(FrameSize(partial_))) return true;
    if (!OnFrame(partial_)) return false;
    partial_.clear();
  }
  return true;
}

bool ClientFrameReader::OnFrame(std::string_view frame) {
  const auto type = static_cast<uint8_t>(frame[3]);
  const auto flags = static_cast<uint8_t>(frame[4]);
  const uint32_t stream = ReadStreamId(frame.substr(5));
  std::string_view payload = frame.substr(kFrameHeadBytes);
  if (block_.stream != 0 && type != kContinuation) return false;
  switch (type) {
    case kData: {
      const auto counted = static_cast<uint32_t>(payload.size());
      if (stream == 0 || !RemovePadding(flags, payload)) return false;
      listener_.OnDataFrame(stream, payload, counted, (flags & kEndStream) != 0);
      return true;
    }
    case kHeaders:
      return OnHeaders(flags, stream, payload);
    case kContinuation:
      return OnContinuation(flags, stream, payload);
    case kRstStream:
      if (payload.size() != 4 || stream == 0) return false;
      listener_.OnReset(stream, ReadU32(payload));
      return true;
    case kSettings:
      return stream == 0 && OnSettings(flags, payload);
    case kPing:
      if (payload.size() != 8 || stream != 0) return false;
      if ((flags & kAck) == 0) listener_.OnPing(payload);
      return true;
    case kGoaway:
      if (payload.size() < 8 || stream != 0) return false;
      listener_.OnGoaway(ReadStreamId(payload), ReadU32(payload.substr(4)), payload.substr(8));
      return true;
    case kWindowUpdate:
      if (payload.size() != 4 || ReadStreamId(payload) == 0) return false;
      return listener_.OnWindowUpdate(stream, ReadStreamId(payload));
    case kPushPromise:
      return false;  // our SETTINGS forbid it
    default:
      return true;  // PRIORITY and unknown frames are ignored
  }
}

bool ClientFrameReader::OnHeaders(uint8_t flags, uint32_t stream, std::string_view payload) {
  if (!listener_.WasOpened(stream) || !RemovePadding(flags, payload)) return false;
  if ((flags & kPriorityFlag) != 0) {
    if (payload.size() < 5) return false;
    payload.remove_prefix(5);
  }
  const bool end_stream = (flags & kEndStream) != 0;
  if ((flags & kEndHeaders) != 0) return listener_.OnHeaderBlock(stream, payload, end_stream);
  block_ = {stream, end_stream, std::string(payload)};
  return true;
}

bool ClientFrameReader::OnContinuation(uint8_t flags, uint32_t stream, std::string_view payload) {
  constexpr size_t kMaxBlock = 256 << 10;
  if (stream == 0 || stream != block_.stream || block_.bytes.size() + payload.size() > kMaxBlock) {
    return false;
  }
  block_.bytes.append(payload);
  if ((flags & kEndHeaders) == 0) return true;
  block_.stream = 0;
  return listener_.OnHeaderBlock(stream, block_.bytes, block_.end_stream);
}

bool ClientFrameReader::OnSettings(uint8_t flags, std::string_view payload) {
  if ((flags & kAck) != 0) return payload.empty();
  if (payload.size() % 6 != 0) return false;
  for (; !payload.empty(); payload.remove_prefix(6)) {
    const Setting id{static_cast<uint16_t>(ReadU32(payload) >> 16)};
    if (!listener_.OnSetting(id, ReadU32(payload.substr(2)))) return false;
  }
  listener_.OnEndOfSettings();
  return true;
}

}  // namespace cairn::http

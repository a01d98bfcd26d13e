#include "src/net/http/frames/frames.h"

#include <algorithm>

namespace cairn::http::h2 {
namespace {

constexpr size_t kSettingBytes = 6, kPriorityBytes = 5;

uint32_t ReadU32(const char* from) {
  const auto* p = reinterpret_cast<const uint8_t*>(from);
  return uint32_t{p[0]} << 24 | uint32_t{p[1]} << 16 | uint32_t{p[2]} << 8 | uint32_t{p[3]};
}

uint32_t ReadU31(const char* from) { return ReadU32(from) & INT32_MAX; }

void WriteU32(uint32_t value, char* to) {
  for (int i = 0; i < 4; ++i) to[i] = static_cast<char>(value >> (24 - 8 * i));
}

void AppendU32(uint32_t value, std::string& out) {
  char bytes[4];
  WriteU32(value, bytes);
  out.append(bytes, sizeof bytes);
}

// False if the padding is longer than the frame.
bool RemovePadding(const FrameHead& head, std::string_view& payload) {
  if (!head.has(kPadded)) return true;
  if (payload.empty() || static_cast<uint8_t>(payload[0]) >= payload.size()) return false;
  payload = payload.substr(1, payload.size() - 1 - static_cast<uint8_t>(payload[0]));
  return true;
}

Error CheckSetting(Setting setting, uint32_t value) {
  switch (setting) {
    case Setting::kEnablePush:
    case Setting::kNoPriorities:
      return value > 1 ? Error::kProtocol : Error::kNone;
    case Setting::kInitialWindowSize:
      return value > kMaxWindow ? Error::kFlowControl : Error::kNone;
    case Setting::kMaxFrameSize:
      return value < kMaxFrame || value > 0xffffff ? Error::kProtocol : Error::kNone;
    default:
      return Error::kNone;
  }
}

}  // namespace

FrameHead FrameHead::Read(const char* from) {
  return {ReadU32(from) >> 8, static_cast<Type>(from[3]), static_cast<uint8_t>(from[4]),
          ReadU31(from + 5)};
}

void FrameHead::Write(char* to) const {
  WriteU32(static_cast<uint32_t>(size << 8) | static_cast<uint8_t>(type), to);
  to[4] = static_cast<char>(flags);
  WriteU32(stream, to + 5);
}

void AppendHead(const FrameHead& head, std::string& out) {
  char bytes[kFrameHeadBytes];
  head.Write(bytes);
  out.append(bytes, sizeof bytes);
}

void AppendFrame(Type type, uint8_t flags, uint32_t stream, std::string_view payload,
                 std::string& out) {
  AppendHead({payload.size(), type, flags, stream}, out);
  out.append(payload);
}

void AppendSettings(std::initializer_list<std::pair<Setting, uint32_t>> settings,
                    std::string& out) {
  AppendHead({settings.size() * kSettingBytes, Type::kSettings}, out);
  for (const auto& [setting, value] : settings) {
    out.append({'\0', static_cast<char>(setting)});
    AppendU32(value, out);
  }
}

void AppendReset(uint32_t stream, Error error, std::string& out) {
  AppendHead({4, Type::kReset, 0, stream}, out);
  AppendU32(static_cast<uint32_t>(error), out);
}

void AppendWindowUpdate(uint32_t stream, size_t bytes, std::string& out) {
  AppendHead({4, Type::kWindowUpdate, 0, stream}, out);
  AppendU32(static_cast<uint32_t>(bytes), out);
}

void AppendGoaway(uint32_t last_stream, Error error, std::string_view text, std::string& out) {
  AppendHead({8 + text.size(), Type::kGoaway}, out);
  AppendU32(last_stream, out);
  AppendU32(static_cast<uint32_t>(error), out);
  out.append(text);
}

size_t BeginHeaders(std::string& out) {
  AppendHead({}, out);
  return out.size() - kFrameHeadBytes;
}

void EndHeaders(size_t begin, uint32_t stream, bool end_stream, std::string& out) {
  FrameHead head{kMaxFrame, Type::kHeaders, end_stream ? kEndStream : uint8_t{0}, stream};
  while (out.size() - begin > kFrameHeadBytes + kMaxFrame) {
    head.Write(out.data() + begin);
    begin += kFrameHeadBytes + kMaxFrame;
    out.insert(begin, kFrameHeadBytes, '\0');
    head = {kMaxFrame, Type::kContinuation, 0, stream};
  }
  head.size = out.size() - begin - kFrameHeadBytes;
  head.flags |= kEndHeaders;
  head.Write(out.data() + begin);
}

Error FrameReader::Read(std::string_view bytes) {
  while (!bytes.empty()) {
    if (const Error error = ReadFrame(bytes); error != Error::kNone) return error;
  }
  if (partial_.empty()) partial_.shrink_to_fit();  // an idle connection holds no buffer
  return Error::kNone;
}

bool FrameReader::within_headers() const {
  return block_head_.stream != 0 || (has_head_ && head_.type == Type::kHeaders);
}

bool FrameReader::Collect(size_t size, std::string_view& bytes, std::string_view* whole) {
  *whole = bytes.substr(0, size - partial_.size());
  bytes.remove_prefix(whole->size());
  if (whole->size() < size) *whole = partial_.append(*whole);
  return whole->size() == size;
}

Error FrameReader::ReadFrame(std::string_view& bytes) {
  std::string_view whole;
  if (!has_head_) {
    if (!Collect(kFrameHeadBytes, bytes, &whole)) return Error::kNone;
    head_ = FrameHead::Read(whole.data());
    partial_.clear();
    if (const Error error = CheckHead(); error != Error::kNone) return error;
    has_head_ = greeted_ = true;
  }
  if (head_.type == Type::kData && !head_.has(kPadded)) return ReadData(bytes);
  if (!Collect(head_.size, bytes, &whole)) return Error::kNone;
  has_head_ = false;
  const Error error = OnFrame(whole);
  partial_.clear();
  return error;
}

Error FrameReader::ReadData(std::string_view& bytes) {
  const std::string_view piece = bytes.substr(0, head_.size);
  bytes.remove_prefix(piece.size());
  head_.size -= piece.size();
  has_head_ = head_.size > 0;
  return listener_.OnDataFrame(head_.stream, piece, piece.size(),
                               !has_head_ && head_.has(kEndStream));
}

Error FrameReader::CheckHead() const {
  const auto demand = [](bool right_stream, bool right_size) {
    if (!right_stream) return Error::kProtocol;
    return right_size ? Error::kNone : Error::kFrameSize;
  };
  if (!greeted_ && (head_.type != Type::kSettings || head_.has(kAck))) return Error::kProtocol;
  if (head_.size > kMaxFrame) return Error::kFrameSize;
  if ((block_head_.stream != 0) != (head_.type == Type::kContinuation)) return Error::kProtocol;
  // Nobody pushes, so all streams are the client's, and have odd numbers.
  const bool on_stream = head_.stream % 2 == 1, on_connection = head_.stream == 0;
  switch (head_.type) {
    case Type::kData:
    case Type::kHeaders:
      return demand(on_stream, true);
    case Type::kContinuation:
      return demand(head_.stream == block_head_.stream, true);
    case Type::kPriority:
      return demand(!on_connection, head_.size == kPriorityBytes);
    case Type::kReset:
      return demand(on_stream, head_.size == 4);
    case Type::kSettings:
      return demand(on_connection,
                    (head_.has(kAck) ? head_.size : head_.size % kSettingBytes) == 0);
    case Type::kPushPromise:
      return Error::kProtocol;
    case Type::kPing:
      return demand(on_connection, head_.size == 8);
    case Type::kGoaway:
      return demand(on_connection, head_.size >= 8);
    case Type::kWindowUpdate:
      return demand(on_stream || on_connection, head_.size == 4);
  }
  return Error::kNone;
}

Error FrameReader::OnFrame(std::string_view payload) {
  switch (head_.type) {
    case Type::kData:
      if (!RemovePadding(head_, payload)) return Error::kProtocol;
      return listener_.OnDataFrame(head_.stream, payload, head_.size, head_.has(kEndStream));
    case Type::kHeaders:
      return OnHeaders(payload);
    case Type::kContinuation:
      return OnContinuation(payload);
    case Type::kPriority:
      return ReadU31(payload.data()) == head_.stream ? Error::kProtocol : Error::kNone;
    case Type::kReset:
      return listener_.OnReset(head_.stream, ReadU32(payload.data()));
    case Type::kSettings:
      return OnSettings(payload);
    case Type::kPing:
      return listener_.OnPing(payload, head_.has(kAck));
    case Type::kGoaway:
      listener_.OnGoaway(ReadU31(payload.data()), ReadU32(payload.data() + 4), payload.substr(8));
      return Error::kNone;
    case Type::kWindowUpdate:
      if (ReadU31(payload.data()) == 0) return Error::kProtocol;
      return listener_.OnWindowUpdate(head_.stream, ReadU31(payload.data()));
    default:
      return Error::kNone;  // an extension
  }
}

Error FrameReader::OnHeaders(std::string_view payload) {
  if (!RemovePadding(head_, payload)) return Error::kProtocol;
  if (head_.has(kHasPriority)) {
    if (payload.size() < kPriorityBytes) return Error::kFrameSize;
    if (ReadU31(payload.data()) == head_.stream) return Error::kProtocol;
    payload.remove_prefix(kPriorityBytes);
  }
  if (head_.has(kEndHeaders)) {
    return listener_.OnHeaderBlock(head_.stream, payload, head_.has(kEndStream));
  }
  block_head_ = head_;
  block_ = payload;
  continuations_ = 0;
  return Error::kNone;
}

Error FrameReader::OnContinuation(std::string_view payload) {
  if (++continuations_ > max_continuations_) return Error::kEnhanceYourCalm;
  block_.append(payload);
  if (!head_.has(kEndHeaders)) return Error::kNone;
  const FrameHead first = std::exchange(block_head_, {});
  return listener_.OnHeaderBlock(first.stream, std::exchange(block_, {}), first.has(kEndStream));
}

Error FrameReader::OnSettings(std::string_view payload) {
  for (; !payload.empty(); payload.remove_prefix(kSettingBytes)) {
    const auto setting = static_cast<Setting>(ReadU32(payload.data()) >> 16);
    const uint32_t value = ReadU32(payload.data() + 2);
    if (const Error error = CheckSetting(setting, value); error != Error::kNone) return error;
    listener_.OnSetting(setting, value);
  }
  return listener_.OnEndOfSettings(head_.has(kAck));
}

}  // namespace cairn::http::h2

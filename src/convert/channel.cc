#include "src/convert/channel.h"

#include <sys/socket.h>

#include <cerrno>
#include <charconv>
#include <utility>

namespace cairn::convert {
namespace {

// Both programs run on one machine, so lengths have its byte order.
void AppendLength(uint64_t length, std::string* to) {
  to->append(reinterpret_cast<const char*>(&length), sizeof length);
}

bool ReceiveBytes(int socket, void* to, size_t bytes) {
  for (size_t at = 0; at < bytes;) {
    const ssize_t got = ::recv(socket, static_cast<char*>(to) + at, bytes - at, 0);
    if (got == 0 || (got < 0 && errno != EINTR)) return false;
    if (got > 0) at += static_cast<size_t>(got);
  }
  return true;
}

}  // namespace

// The number of strings, their lengths, and their bytes.
bool SendMessage(int socket, const Message& message) {
  std::string bytes;
  AppendLength(message.size(), &bytes);
  for (const std::string& part : message) AppendLength(part.size(), &bytes);
  for (const std::string& part : message) bytes += part;
  for (size_t at = 0; at < bytes.size();) {
    const ssize_t sent = ::send(socket, bytes.data() + at, bytes.size() - at, MSG_NOSIGNAL);
    if (sent < 0 && errno != EINTR) return false;
    if (sent > 0) at += static_cast<size_t>(sent);
  }
  return true;
}

std::optional<Message> ReceiveMessage(int socket) {
  uint64_t count = 0;
  if (!ReceiveBytes(socket, &count, sizeof count)) return std::nullopt;
  std::vector<uint64_t> lengths(count);
  if (!ReceiveBytes(socket, lengths.data(), count * sizeof count)) return std::nullopt;
  size_t total = 0;
  for (const uint64_t length : lengths) total += length;
  std::string bytes(total, '\0');
  if (!ReceiveBytes(socket, bytes.data(), total)) return std::nullopt;
  Message message;
  size_t at = 0;
  for (const uint64_t length : lengths) {
    message.push_back(bytes.substr(at, length));
    at += length;
  }
  return message;
}

Message EncodeReply(Result<Message> reply) {
  const Status status = reply.status();
  Message message = reply.ok() ? *std::move(reply) : Message();
  message.insert(message.begin(),
                 {std::to_string(static_cast<int>(status.code())), status.message()});
  return message;
}

Result<Message> DecodeReply(Message reply) {
  const auto code = static_cast<StatusCode>(NumberIn(reply.at(0)));
  if (code != StatusCode::kOk) return Status(code, reply.at(1));
  reply.erase(reply.begin(), reply.begin() + 2);
  return reply;
}

uint64_t NumberIn(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

}  // namespace cairn::convert

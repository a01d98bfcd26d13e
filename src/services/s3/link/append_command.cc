// The lines that wait travel as one record. So a lone line goes at once, and a flood in large pieces.
#include "src/services/s3/link/append_command.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/real_env.h"
#include "src/services/s3/link/gateway_link.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

constexpr size_t kLineBatchBytes = 1 << 20;
// Well within the week for which the store remembers a producer.
constexpr env::Duration kProducerLife = env::seconds(24 * 3600);

class LineReader {
 public:
  // Waits for whole lines. Empty at the end. The last line gets its missing newline, because
  // another producer's line may follow it.
  Result<std::string> Next() {
    size_t end = read_.rfind('\n');
    while (!ended_ &&
           read_.size() < (end == std::string::npos ? kMaxRecordBytes : kLineBatchBytes)) {
      pollfd input{STDIN_FILENO, POLLIN, 0};
      if (poll(&input, 1, end == std::string::npos ? -1 : 0) == 0) break;
      const size_t before = read_.size();
      if (Status s = Read(); !s.ok()) return s;
      const size_t found = std::string_view(read_).substr(before).rfind('\n');
      if (found != std::string::npos) end = before + found;
    }
    if (end == std::string::npos && !read_.empty()) {
      return Invalid("the next line has more than 16 MiB");
    }
    std::string lines = read_.substr(0, end + 1);
    read_.erase(0, lines.size());
    return lines;
  }

 private:
  Status Read() {
    const size_t before = read_.size();
    read_.resize(std::min<size_t>(before + (64 << 10), kMaxRecordBytes));
    const ssize_t got = read(STDIN_FILENO, read_.data() + before, read_.size() - before);
    const int error = errno;
    read_.resize(before + static_cast<size_t>(std::max<ssize_t>(got, 0)));
    if (got < 0 && error != EINTR && error != EAGAIN) {
      return Invalid(std::string("stdin cannot be read: ") + std::strerror(error));
    }
    ended_ = got == 0;
    if (ended_ && !read_.empty() && !read_.ends_with('\n')) read_ += '\n';
    return OkStatus();
  }

  std::string read_;
  bool ended_ = false;
};

class LineProducer {
 public:
  LineProducer(env::Executor& executor, GatewayLink& link, std::string path)
      : executor_(executor), link_(link), path_(std::move(path)) {}

  Status Append(const std::string& lines) {
    if (name_.empty() || executor_.BootTime() - named_at_ > kProducerLife) {
      name_.assign(16, '\0');
      executor_.FillSecret(name_);
      name_ = Hex(name_);
      named_at_ = executor_.BootTime();
      sequence_ = 0;
    }
    const ClientRequest request{"PUT",
                                path_,
                                {},
                                {{"content-type", "text/plain"},
                                 {"x-cairn-append", "true"},
                                 {"x-cairn-producer", name_},
                                 {"x-cairn-sequence", std::to_string(++sequence_)}}};
    const auto read = [&lines](uint64_t offset) { return lines.substr(offset, 256 << 10); };
    return link_.Call(request, {lines.size(), Hash(Algorithm::kSha256, lines), read}).status();
  }

 private:
  env::Executor& executor_;
  GatewayLink& link_;
  const std::string path_;
  std::string name_;
  env::Time named_at_;
  uint64_t sequence_ = 0;
};

// Another server would ignore our headers, and replace the object.
Status CheckIsCairn(GatewayLink& link) {
  const Result<ClientAnswer> answer = link.Call({"GET", "/_cairn/health"});
  if (!answer.ok() || answer->Header("server") == "cairn" || answer->body == "ok\n") {
    return answer.status();
  }
  return Invalid("the endpoint is not a gateway of Cairn");
}

Status AppendStdin(GatewayLink& link, LineProducer& producer) {
  if (Status s = CheckIsCairn(link); !s.ok()) return s;
  // This finds a wrong key or bucket before any line is taken.
  if (Status s = producer.Append(""); !s.ok()) return s;
  LineReader reader;
  for (int64_t appended = 0;;) {
    const Result<std::string> lines = reader.Next();
    if (lines.ok() && lines->empty()) return OkStatus();
    const Status status = lines.ok() ? producer.Append(*lines) : lines.status();
    const int64_t count = lines.ok() ? std::ranges::count(*lines, '\n') : 0;
    if (!status.ok()) {
      const bool doubt = count > 0 && link.in_doubt();
      return Invalid(status.message() + "; the first " + std::to_string(appended) +
                     " lines are appended" +
                     (doubt ? ", and perhaps the next " + std::to_string(count) : ""));
    }
    appended += count;
  }
}

}  // namespace

Result<int> AppendLines(const frontend::Invocation& call) {
  const std::string& url = call.operands.front();
  const std::string path = url.starts_with("s3://") ? url.substr(4) : "";  // "/bucket/key"
  const size_t slash = path.find('/', 1);
  if (slash == std::string::npos || slash == 1 || slash + 1 == path.size())
    return Invalid("`cairn objects append` needs s3://BUCKET/KEY");
  env::posix::RealEnv real;
  const auto link =
      GatewayLink::Make(real.env(), call.environment,
                        {.run_turn = [&real](env::Duration wait) { real.loop().RunTurn(wait); },
                         .gives_up = [] { return false; },
                         .note = [](const std::string& text) { frontend::Complain(text, 0); },
                         .endpoints = Join(call.All("endpoint-url"), ","),
                         .timeout = kProducerLife,
                         .timeout_text = "a day"});
  if (!link.ok()) return frontend::Complain(link.status().message(), frontend::kFailed);
  LineProducer producer(real.loop(), **link, path);
  const Status done = AppendStdin(**link, producer);
  return done.ok() ? 0 : frontend::Complain(done.message(), frontend::kFailed);
}

}  // namespace cairn::s3

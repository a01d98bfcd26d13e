// AnswerReader: reads one answer of HTTP/1, in any pieces. It skips interim ones, such as 100 Continue.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::http {

struct ClientAnswer {
  int status = 0;
  std::vector<std::pair<std::string, std::string>> headers = {};  // with names in lower case
  std::string body = {};

  std::optional<std::string_view> Header(std::string_view name) const;
};

struct AnswerOptions {
  bool head_request = false;  // the answer has no body
  bool keep_body = true;      // or else it is only counted
  // Without this, an answer fails if only the end of its connection would end it.
  bool takes_unsized = false;
  uint64_t max_body_bytes = UINT64_MAX;
};

class AnswerReader {
 public:
  explicit AnswerReader(const AnswerOptions& options = {});
  AnswerReader(AnswerReader&& other) noexcept;
  AnswerReader& operator=(AnswerReader&& other) noexcept;
  ~AnswerReader();

  // Returns how many bytes it has used: all, unless it is done or has failed.
  size_t Feed(std::string_view bytes);
  bool done() const;
  bool failed() const;  // this is not HTTP, or it is too large
  bool too_large() const;
  // The head is over, and all that follows is the body. The reader is never done.
  bool unsized() const;
  // It is done, and the server takes another request on this connection.
  bool keeps_alive() const;
  // As far as it has come. The status is there after the first line.
  ClientAnswer& answer();
  uint64_t body_bytes() const;

 private:
  struct Parser;

  std::unique_ptr<Parser> parser_;
};

}  // namespace cairn::http

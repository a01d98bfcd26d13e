#include "src/net/http/client/answer_reader.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <boost/beast/http/error.hpp>

#include "src/net/http/beast_parser.h"

namespace cairn::http {

struct AnswerReader::Parser final : BeastParser<false> {
  using Error = boost::beast::http::error;
  using ErrorCode = boost::system::error_code;
  using Text = boost::beast::string_view;
  static constexpr uint32_t kMaxHeadBytes = 256 << 10;

  explicit Parser(const AnswerOptions& its_options) : options(its_options) {
    skip(options.head_request);
    header_limit(kMaxHeadBytes);
    body_limit(options.max_body_bytes);
  }

  size_t Put(std::string_view bytes) {
    const size_t used = put(boost::asio::const_buffer(bytes.data(), bytes.size()), failure);
    if (failure == Error::need_more) failure = {};
    return used;
  }

  // Beast refuses two things that small servers send and other clients take: a line that ends
  // without CR, and a status with no blank after it. So it gets whole lines, with both mended.
  size_t TakeLine(std::string_view bytes) {
    const size_t end = std::min(bytes.find('\n'), bytes.size());
    lines.append(bytes.substr(0, end));
    if (lines.size() > kMaxHeadBytes) failure = Error::header_limit;
    if (failure || end == bytes.size()) return end;
    if (lines.ends_with('\r')) lines.pop_back();
    lines += answer.status == 0 ? " \r\n" : "\r\n";
    lines.erase(0, Put(lines));
    if (answer.status < 100 || answer.status > 599) failure = Error::bad_status;
    return end + 1;
  }

  void on_request_impl(boost::beast::http::verb, Text, Text, int, ErrorCode&) override {}
  void on_response_impl(int code, Text, int, ErrorCode&) override { answer.status = code; }
  void on_field_impl(boost::beast::http::field, Text name, Text value, ErrorCode&) override {
    if (is_header_done()) return;  // a trailer
    answer.headers.emplace_back(absl::AsciiStrToLower(absl::string_view(name.data(), name.size())),
                                std::string(value.data(), value.size()));
  }
  void on_header_impl(ErrorCode& error) override {
    if (need_eof() && !options.takes_unsized) error = Error::bad_content_length;
    in_data = !chunked();
  }
  void on_body_init_impl(const boost::optional<uint64_t>&, ErrorCode&) override {}
  size_t on_body_impl(Text piece, ErrorCode&) override {
    if (options.keep_body) answer.body.append(piece.data(), piece.size());
    body_bytes += piece.size();
    return piece.size();
  }
  void on_chunk_header_impl(uint64_t size, Text, ErrorCode&) override { in_data = size > 0; }
  size_t on_chunk_body_impl(uint64_t left, Text piece, ErrorCode& error) override {
    in_data = left > piece.size();
    return on_body_impl(piece, error);
  }
  void on_finish_impl(ErrorCode&) override {}

  const AnswerOptions options;
  ClientAnswer answer;
  uint64_t body_bytes = 0;
  ErrorCode failure;
  bool in_data = false;  // of the body or a chunk
  std::string lines;     // those that Beast has not used yet
};

std::optional<std::string_view> ClientAnswer::Header(std::string_view name) const {
  for (const auto& header : headers) {
    if (header.first == name) return header.second;
  }
  return std::nullopt;
}

AnswerReader::AnswerReader(const AnswerOptions& options)
    : parser_(std::make_unique<Parser>(options)) {}
AnswerReader::AnswerReader(AnswerReader&& other) noexcept = default;
AnswerReader& AnswerReader::operator=(AnswerReader&& other) noexcept = default;
AnswerReader::~AnswerReader() = default;

size_t AnswerReader::Feed(std::string_view bytes) {
  const size_t all = bytes.size();
  while (!bytes.empty() && !done() && !failed()) {
    bytes.remove_prefix(parser_->in_data ? parser_->Put(bytes) : parser_->TakeLine(bytes));
    if (done() && answer().status < 200) parser_ = std::make_unique<Parser>(parser_->options);
  }
  return all - bytes.size();
}

bool AnswerReader::done() const { return parser_->is_done(); }
bool AnswerReader::failed() const { return parser_->failure.failed(); }
bool AnswerReader::too_large() const { return parser_->failure == Parser::Error::body_limit; }
bool AnswerReader::unsized() const { return parser_->need_eof() && !failed(); }
bool AnswerReader::keeps_alive() const { return done() && parser_->keep_alive(); }
ClientAnswer& AnswerReader::answer() { return parser_->answer; }
uint64_t AnswerReader::body_bytes() const { return parser_->body_bytes; }

}  // namespace cairn::http

// Http1Parser: collects one HTTP/1.1 request, and checks its header.
#pragma once

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include <boost/beast/http/error.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/net/http/beast_parser.h"
#include "src/net/http/raw_request.h"
#include "src/net/http/router.h"
#include "src/net/http/server.h"
#include "src/net/http/site_name.h"

namespace cairn::http {

namespace beast = boost::beast;

// All fields of a head. One request after another uses its memory.
class RawHead {
 public:
  void Clear() {
    text_.clear();
    sizes_.clear();
  }
  void Add(std::string_view name, std::string_view value) {
    const size_t begin = text_.size();
    text_ += name;
    for (char& c : std::span(text_).subspan(begin)) c = absl::ascii_tolower(c);
    text_ += value;
    sizes_.emplace_back(name.size(), value.size());
  }
  bool full() const { return sizes_.size() == kMaxFields; }
  // Valid until the next call of any function.
  std::span<const Field> Fields() {
    fields_.clear();
    const char* at = text_.data();
    for (const auto& [name, value] : sizes_) {
      fields_.push_back({{at, name}, {at + name, value}});
      at += name + value;
    }
    return fields_;
  }

 private:
  std::string text_;
  std::vector<std::pair<size_t, size_t>> sizes_;
  std::vector<Field> fields_;
};

class Http1Parser final : public BeastParser<true> {
 public:
  using ErrorCode = boost::system::error_code;

  // `options` and `router` must outlive the parser. With `raw_head`, every request is an upload.
  Http1Parser(const Options& options, Router& router, std::string listeners_site, RawHead* raw_head)
      : site(std::move(listeners_site)),
        metadata(options.metadata.size()),
        options_(options),
        router_(router),
        names_(options.metadata),
        raw_head_(raw_head) {
    if (raw_head_ != nullptr) raw_head_->Clear();
  }

  // The path and query.
  std::string_view Target() const {
    std::string_view rest = target;
    if (const size_t scheme = rest.find("://");
        !rest.starts_with('/') && scheme != std::string_view::npos) {
      const size_t slash = rest.find('/', scheme + 3);
      rest = slash == std::string_view::npos ? std::string_view("/") : rest.substr(slash);
    }
    // "*" means the whole server.
    return verb == "OPTIONS" && rest == "*" ? std::string_view("/") : rest;
  }
  HttpRoute* FindRoute() const { return router_.FindHttp(Target().substr(0, Target().find('?'))); }

  // Whether put() must wait for more than `bytes`. Older releases of Beast fail a wrong assertion
  // if they get an empty chunked body in pieces: https://github.com/boostorg/beast/pull/2861
  bool NeedsMoreThan(std::string_view bytes) const {
    constexpr std::string_view kEmptyBody = "0\r\n\r\n";
    return is_header_done() && chunked() && !has_chunk_ && bytes.starts_with('0') &&
           bytes.size() < kEmptyBody.size();
  }

  // The status that answers an error of put().
  int StatusOf(ErrorCode error) const {
    if (refusal_ != 0) return refusal_;
    if (error == beast::http::error::header_limit) return 431;
    if (error == beast::http::error::body_limit) return 413;
    return 400;
  }

  // Valid when the parser is done. All except `body` are valid from the end of the header on.
  std::string verb, target, host, origin, site, body;
  std::vector<std::string> metadata;
  // An upload is not collected. Each put() stops after the header or after one piece of the body.
  bool upload = false;
  std::string_view upload_piece;  // points into the bytes of the last put()
  int version = 11;
  bool expects_continue = false;
  bool continued = false;  // the session has answered that with 100 Continue
  std::string why;         // explains an error, if its status does not suffice

 private:
  static std::string_view View(beast::string_view s) { return {s.data(), s.size()}; }

  void on_request_impl(beast::http::verb, beast::string_view method, beast::string_view path,
                       int http_version, ErrorCode&) override {
    verb = View(method);
    target = View(path);
    version = http_version;
    const HttpRoute* route = raw_head_ == nullptr ? FindRoute() : nullptr;
    upload = raw_head_ != nullptr || (route != nullptr && route->body == HttpRoute::Body::kUpload);
    if (!upload) return;
    eager(false);
    body_limit(boost::none);
  }
  void on_response_impl(int, beast::string_view, int, ErrorCode&) override {}
  void on_field_impl(beast::http::field field, beast::string_view name, beast::string_view value,
                     ErrorCode& error) override {
    // A proxy checks only the header, so a trailer must not name a store, a login or an origin.
    if (is_header_done()) return;
    if (raw_head_ != nullptr) {
      if (raw_head_->full()) return Refuse(431, error);
      raw_head_->Add(View(name), View(value));
    }
    for (size_t i = 0; i < names_.size(); ++i) {
      if (!absl::EqualsIgnoreCase(names_[i], absl::string_view(name.data(), name.size()))) continue;
      if (metadata[i].empty()) {
        metadata[i] = View(value);
      } else if (!value.empty() && View(value) != metadata[i]) {
        why = "the field " + names_[i] + " is repeated with different values";
        return Refuse(400, error);
      }
    }
    if (absl::EqualsIgnoreCase(options_.site_field, absl::string_view(name.data(), name.size()))) {
      AddSite(View(value), error);
    }
    switch (field) {
      case beast::http::field::host:
        if (std::exchange(has_host_, true)) Refuse(400, error);
        host = View(value);
        AddSite(SiteOfHost(options_.site_domain, host), error);
        break;
      case beast::http::field::origin:
        origin = View(value);
        break;
      case beast::http::field::expect:
        if (absl::EqualsIgnoreCase(absl::string_view(value.data(), value.size()), "100-continue")) {
          expects_continue = true;
        } else if (raw_head_ == nullptr) {
          Refuse(417, error);
        }
        break;
      case beast::http::field::transfer_encoding:
        // If we cannot find the end of the body, the rest of it would be read as the next request.
        if (!absl::EqualsIgnoreCase(absl::string_view(value.data(), value.size()), "chunked")) {
          Refuse(501, error);
        }
        break;
      default:
        break;
    }
  }
  void on_header_impl(ErrorCode& error) override {
    if (version >= 11 && !has_host_) Refuse(400, error);
    // HTTP/1.0 has no chunks, so a proxy may have taken them for the next request.
    if (version < 11 && chunked() && raw_head_ != nullptr) Refuse(400, error);
  }
  void on_body_init_impl(const boost::optional<uint64_t>& length, ErrorCode&) override {
    length_ = length.value_or(0);
  }
  size_t on_body_impl(beast::string_view piece, ErrorCode&) override {
    if (upload) {
      upload_piece = View(piece);
      return piece.size();
    }
    // Reserve the whole length, because growing would copy a large body repeatedly. Wait for 1 MiB
    // first, because a client may announce a body and never send it.
    if (body.size() >= kLargeBody && body.capacity() < length_) body.reserve(length_);
    body.append(piece.data(), piece.size());
    return piece.size();
  }
  void on_chunk_header_impl(uint64_t, beast::string_view extensions, ErrorCode& error) override {
    has_chunk_ = true;
    // Beast takes a line feed between quotes. A proxy may have ended the line there.
    if (View(extensions).find('\n') != std::string_view::npos) Refuse(400, error);
  }
  size_t on_chunk_body_impl(uint64_t, beast::string_view piece, ErrorCode& error) override {
    return on_body_impl(piece, error);
  }
  void on_finish_impl(ErrorCode&) override {}

  static constexpr size_t kLargeBody = 1 << 20;
  const Options& options_;
  Router& router_;
  const std::vector<std::string>& names_;
  RawHead* const raw_head_;
  uint64_t length_ = 0;  // of the body, if known
  bool has_host_ = false;
  bool has_chunk_ = false;
  int refusal_ = 0;  // a status that ends the request

  void AddSite(std::string_view name, ErrorCode& error) {
    const Status named = NameSite(name, &site);
    if (named.ok()) return;
    why = named.message();
    Refuse(400, error);
  }
  void Refuse(int status, ErrorCode& error) {
    refusal_ = status;
    error = beast::http::error::bad_value;
  }
};

}  // namespace cairn::http

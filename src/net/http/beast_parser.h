// BeastParser: Beast's parser of HTTP/1, with the same callbacks in every release of Boost.
#pragma once

#include <boost/beast/http/basic_parser.hpp>

namespace cairn::http {

template <bool IsRequest>
class BeastParser : public boost::beast::http::basic_parser<IsRequest> {
  // Older releases lack this callback, and give a trailer's fields to on_field_impl themselves.
  // NOLINTNEXTLINE(modernize-use-override): there it overrides nothing
  virtual void on_trailer_field_impl(boost::beast::http::field field,
                                     boost::beast::string_view name,
                                     boost::beast::string_view value,
                                     boost::system::error_code& error) {
    this->on_field_impl(field, name, value, error);
  }
};

}  // namespace cairn::http

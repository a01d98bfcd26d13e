// Converts proto3's JSON to protobuf's bytes, with the tables of json_codec.h. Each value in the
// text becomes one message. The text is read in steps, so that a large one does not block the loop.
// The message is written directly, without an intermediate tree.
//
// Fields may have either name that proto3 allows (range_end and rangeEnd). Integers may be numbers
// or strings, and enumerators names or numbers. Bytes may use both base64 alphabets, with or
// without padding. Unknown names and null are skipped. If a single value is given twice, the last
// one counts. It is an error to give an object or list twice, or a value and then null.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/etcd/json/json_codec.h"

namespace cairn::etcd {

class JsonDecoder {
 public:
  // `type` and `text` must outlive the decoder. Unless the text is `whole`, more will follow.
  JsonDecoder(const JsonMessage& type, std::string_view text, bool whole = true);
  JsonDecoder(const JsonDecoder&) = delete;
  JsonDecoder& operator=(const JsonDecoder&) = delete;
  ~JsonDecoder();

  // Call this when more text has arrived. `text` is all of it so far and replaces the earlier view.
  void Grow(std::string_view text, bool whole);

  // kMoreToCome: everything so far is read, but the text is not complete.
  enum class Found : uint8_t { kMessage, kNothingYet, kMoreToCome, kEnd };
  // Reads up to `most` more bytes. kMessage: `message` contains the next one; null gives an empty
  // message. InvalidArgument describes the error, its position and the text found there.
  Result<Found> Read(size_t most, std::string* message);

  size_t unread_bytes() const { return text_.size() - at_; }

  // The first unknown name in a value that was read completely. Empty if there was none.
  const std::string& unknown_name() const;

 private:
  class Builder;
  struct Parser;

  std::string Place() const;
  Status WhyNot(std::string_view error) const;

  std::string_view text_;
  bool whole_;
  size_t at_ = 0;
  std::unique_ptr<Parser> parser_;
};

}  // namespace cairn::etcd

#include "src/services/etcd/json/json_decoder.h"

#include <algorithm>
#include <boost/json/basic_parser_impl.hpp>
#include <boost/nowide/utf/convert.hpp>
#include <charconv>
#include <cmath>
#include <cstring>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/proto.h"
#include "src/base/quoted.h"
#include "src/services/etcd/json/json_codec.h"

namespace cairn::etcd {
namespace {

namespace json = boost::json;
using ErrorCode = boost::system::error_code;
using Type = JsonField::Type;

// The maximum nesting of objects. Transactions may be nested 200 deep, with three levels each.
constexpr size_t kMaxDepth = 700;
// Longer than any field name or number.
constexpr size_t kMaxWord = 100;

// A JSON value other than an object or a list.
using Scalar = std::variant<bool, int64_t, uint64_t, double, std::string_view>;

// Numbers may also be strings, and integers may have an exponent.
template <class Integer>
bool ReadInteger(const Scalar& v, Integer* to) {
  if (const auto* i = std::get_if<int64_t>(&v)) {
    *to = static_cast<Integer>(*i);
    return std::in_range<Integer>(*i);
  }
  if (const auto* u = std::get_if<uint64_t>(&v)) {
    *to = static_cast<Integer>(*u);
    return std::in_range<Integer>(*u);
  }
  if (const auto* d = std::get_if<double>(&v)) {
    // 2^53: above it, a double no longer stands for exactly one integer.
    if (*d != std::floor(*d) || std::abs(*d) > 9007199254740992.0) return false;
    return ReadInteger(Scalar(static_cast<int64_t>(*d)), to);
  }
  const auto* s = std::get_if<std::string_view>(&v);
  if (s == nullptr) return false;
  const char* end = s->data() + s->size();
  const auto [at, error] = std::from_chars(s->data(), end, *to);
  return error == std::errc() && at == end;
}

template <class Integer>
bool ReadNumber(const Scalar& v, uint64_t* bits) {
  Integer value = 0;
  if (!ReadInteger(v, &value)) return false;
  *bits = static_cast<uint64_t>(value);
  return true;
}

bool ReadEnum(const JsonField& field, const Scalar& v, uint64_t* bits) {
  if (const auto* s = std::get_if<std::string_view>(&v)) {
    if (const auto* value = field.enumeration->FindValueByName(std::string(*s))) {
      *bits = static_cast<uint64_t>(static_cast<int64_t>(value->number()));
      return true;
    }
  }
  return ReadNumber<int32_t>(v, bits);
}

// Returns false if the field cannot have this value.
bool ReadVarint(const JsonField& field, const Scalar& v, uint64_t* bits) {
  switch (field.type) {
    case Type::kBool: {
      const bool* b = std::get_if<bool>(&v);
      *bits = b != nullptr && *b ? 1 : 0;
      return b != nullptr;
    }
    case Type::kEnum:
      return ReadEnum(field, v, bits);
    case Type::kNumber32:
      return field.is_signed ? ReadNumber<int32_t>(v, bits) : ReadNumber<uint32_t>(v, bits);
    case Type::kNumber64:
      return field.is_signed ? ReadNumber<int64_t>(v, bits) : ReadNumber<uint64_t>(v, bits);
    default:
      return false;
  }
}

// The error for a value that does not fit the field's type.
std::string_view Complaint(Type type) {
  switch (type) {
    case Type::kBool:
      return "not true or false";
    case Type::kEnum:
      return "neither one of its names nor a number";
    case Type::kString:
    case Type::kBytes:
      return "not a string";
    case Type::kMessage:
      return "not an object";
    default:
      return "not a whole number of its range";
  }
}

bool IsPacked(const JsonField& field) {
  return field.repeated && !IsText(field.type) && field.type != Type::kMessage;
}

}  // namespace

// Receives the parser's events and writes the message directly. Boost.JSON defines the names that
// begin with on_. Returning false stops the parser.
class JsonDecoder::Builder {
 public:
  static constexpr size_t max_object_size = SIZE_MAX;
  static constexpr size_t max_array_size = SIZE_MAX;
  static constexpr size_t max_key_size = SIZE_MAX;
  static constexpr size_t max_string_size = SIZE_MAX;

  explicit Builder(const JsonMessage& type) : type_(type) {}

  // Inserts the lengths that were left out. It works from the end, so that each byte moves only
  // once.
  std::string Take() {
    size_t from = message_.size(), to = from + wider_;
    message_.resize(to);
    for (auto length = lengths_.rbegin(); length != lengths_.rend(); ++length) {
      to -= from - length->begin;
      std::memmove(message_.data() + to, message_.data() + length->begin, from - length->begin);
      to -= ProtoWriter::VarintSize(length->size);
      ProtoWriter::PutVarint(message_.data() + to, length->size);
      from = length->begin - 1;
    }
    lengths_.clear();
    wider_ = 0;
    return std::exchange(message_, {});
  }
  // The error, unless it is a syntax error.
  const Status& status() const { return status_; }
  const std::string& unknown_name() const { return unknown_; }

  bool on_document_begin(ErrorCode&) { return true; }
  bool on_document_end(ErrorCode&) { return true; }

  bool on_object_begin(ErrorCode& error) {
    if (levels_.empty()) {
      levels_.push_back({&type_});
      return true;
    }
    if (Skips()) return ++skipped_ > 0;
    if (!Takes(Type::kMessage, error)) return false;
    const JsonField& field = *levels_.back().field;
    levels_.push_back({field.message, Open(field.number)});
    return true;
  }
  bool on_object_end(size_t, ErrorCode&) {
    if (skipped_ > 0) return EndSkipped();
    const size_t length = levels_.back().length;
    levels_.pop_back();
    if (levels_.empty()) return true;
    Close(length);
    return EndValue();
  }

  bool on_array_begin(ErrorCode& error) {
    if (levels_.empty()) return NoObject(error);
    if (Skips()) return ++skipped_ > 0;
    Level& level = levels_.back();
    if (!level.field->repeated || level.in_list) return Wrong(Complaint(level.field->type), error);
    level.in_list = true;
    level.list = message_.size();
    if (IsPacked(*level.field)) level.packed = Open(level.field->number);
    return true;
  }
  bool on_array_end(size_t, ErrorCode&) {
    if (skipped_ > 0) return EndSkipped();
    Level& level = levels_.back();
    level.in_list = false;
    if (IsPacked(*level.field)) {
      if (message_.size() == lengths_[level.packed].begin) {
        message_.resize(level.list);
        lengths_.pop_back();
      } else {
        Close(level.packed);
      }
    }
    return EndValue();
  }

  bool on_key_part(json::string_view part, size_t, ErrorCode&) {
    AddWord(part);
    return true;
  }
  bool on_key(json::string_view part, size_t, ErrorCode& error) {
    AddWord(part);
    const std::string name = std::exchange(word_, {});
    if (skipped_ > 0) return true;
    Level& level = levels_.back();
    const auto found = level.type->by_name.find(name);
    level.field = found == level.type->by_name.end() ? nullptr : found->second;
    if (level.field == nullptr) {
      if (levels_.size() == 1 && unknown_.empty()) unknown_ = name;
      return true;
    }
    const uint64_t bit = uint64_t{1} << (level.field - level.type->fields.data());
    // For single values the last one counts, as in etcd. Repeated objects and lists would be
    // merged, so they are refused.
    const bool mixes = level.field->repeated || level.field->type == Type::kMessage;
    if (mixes && (level.seen & bit) != 0) return Wrong("it is given twice", error);
    level.again = (level.seen & bit) != 0;
    level.seen |= bit;
    return true;
  }

  bool on_string_part(json::string_view part, size_t, ErrorCode& error) {
    if (levels_.empty()) return NoObject(error);
    if (Skips()) return true;
    const JsonField& field = *levels_.back().field;
    if (!IsText(field.type)) {
      AddWord(part);
      return true;
    }
    if (!std::exchange(in_text_, true)) {
      if (!Takes(field.type, error)) return false;
      text_ = Open(field.number);
      base64_ = {};
    }
    const std::string_view piece(part.data(), part.size());
    if (field.type == Type::kString) {
      message_.append(piece);
    } else if (!base64_.Add(piece, &message_)) {
      return Wrong("not base64", error);
    }
    return true;
  }
  bool on_string(json::string_view part, size_t size, ErrorCode& error) {
    if (!on_string_part(part, size, error)) return false;
    if (Skips()) return true;
    const JsonField& field = *levels_.back().field;
    if (!IsText(field.type)) {
      const std::string word = std::exchange(word_, {});
      return Add(std::string_view(word), error);
    }
    in_text_ = false;
    if (field.type == Type::kBytes && !base64_.End(&message_)) return Wrong("not base64", error);
    Close(text_);
    return EndValue();
  }

  bool on_number_part(json::string_view, ErrorCode&) { return true; }
  bool on_int64(int64_t v, json::string_view, ErrorCode& error) { return Add(v, error); }
  bool on_uint64(uint64_t v, json::string_view, ErrorCode& error) { return Add(v, error); }
  bool on_double(double v, json::string_view, ErrorCode& error) { return Add(v, error); }
  bool on_bool(bool v, ErrorCode& error) { return Add(v, error); }
  bool on_null(ErrorCode& error) {
    if (levels_.empty() || Skips()) return true;
    if (levels_.back().in_list) return Wrong("null in a list", error);
    // Null should replace the earlier value, but that is already written.
    if (levels_.back().again) return Wrong("it is given twice", error);
    return EndValue();
  }
  bool on_comment_part(json::string_view, ErrorCode&) { return true; }
  bool on_comment(json::string_view, ErrorCode&) { return true; }

 private:
  // An object that is being read.
  struct Level {
    const JsonMessage* type;
    size_t length = 0;                 // index into lengths_
    uint64_t seen = 0;                 // a bit for each field that was given
    bool again = false;                // the current field was given before
    const JsonField* field = nullptr;  // the field whose value comes next; null: skip the value
    bool in_list = false;              // inside the field's list
    // Where the list begins, and the index of its length if it is packed.
    size_t list = 0, packed = 0;
  };

  // The length of a body that is either incomplete or too large to move. They are in the order in
  // which the bodies begin. One byte for the length is already reserved.
  struct Length {
    size_t begin;         // start of the body
    size_t wider_before;  // wider_ at that time
    uint64_t size = 0;
  };
  static constexpr size_t kMovable = 4096;

  // Begins a length-prefixed field. Pass the result to Close.
  size_t Open(uint32_t field) {
    lengths_.push_back({ProtoWriter(&message_).Begin(field), wider_});
    return lengths_.size() - 1;
  }
  // Does not move large bodies now. Otherwise nested objects would move their contents once for
  // each level.
  void Close(size_t index) {
    Length& length = lengths_[index];
    const size_t size = message_.size() - length.begin;
    if (size <= kMovable) {  // then it contains no large body either
      ProtoWriter(&message_).End(length.begin);
      return lengths_.pop_back();
    }
    length.size = size + (wider_ - length.wider_before);
    wider_ += ProtoWriter::VarintSize(length.size) - 1;
  }

  bool Skips() const { return skipped_ > 0 || levels_.back().field == nullptr; }
  bool EndSkipped() {
    --skipped_;
    return true;
  }
  bool EndValue() {
    Level& level = levels_.back();
    if (!level.in_list) level.field = nullptr;
    return true;
  }
  void AddWord(json::string_view part) {
    word_.append(part.data(), std::min(part.size(), kMaxWord - word_.size()));
  }

  // Checks that the field has this type, and that its list has begun if it is repeated.
  bool Takes(Type type, ErrorCode& error) {
    const Level& level = levels_.back();
    if (level.field->repeated && !level.in_list) return Wrong("not a list", error);
    return level.field->type == type || Wrong(Complaint(level.field->type), error);
  }
  bool Add(const Scalar& value, ErrorCode& error) {
    if (levels_.empty()) return NoObject(error);
    if (Skips()) return true;
    const JsonField& field = *levels_.back().field;
    if (!Takes(field.type, error)) return false;
    uint64_t bits = 0;
    if (!ReadVarint(field, value, &bits)) return Wrong(Complaint(field.type), error);
    ProtoWriter writer(&message_);
    // Write zero too, because it shows which member of a oneof is set.
    if (!field.repeated) writer.RawVarint(ProtoKey(field.number, ProtoType::kVarint));
    writer.RawVarint(bits);
    return EndValue();
  }

  bool Wrong(std::string_view what, ErrorCode& error) {
    const std::string& label = levels_.back().field->label;
    return Fail("cannot read the value of field " + label.substr(0, label.size() - 1) + ": " +
                    std::string(what),
                error);
  }
  bool NoObject(ErrorCode& error) {
    return Fail("a value of type " + type_.name + " must be an object", error);
  }
  bool Fail(const std::string& why, ErrorCode& error) {
    status_ = {StatusCode::kInvalidArgument, "json: " + why};
    error = json::error::syntax;
    return false;
  }

  const JsonMessage& type_;
  std::string message_;
  std::vector<Level> levels_;
  size_t skipped_ = 0;    // depth of lists and objects within a skipped value
  std::string word_;      // the part read so far of a name, or of a number written as a string
  bool in_text_ = false;  // inside a string or bytes field; text_ is the index of its length
  size_t text_ = 0;
  std::vector<Length> lengths_;
  size_t wider_ = 0;  // how many more bytes the finished lengths need
  Base64Reader base64_;
  Status status_;
  std::string unknown_;
};

struct JsonDecoder::Parser {
  explicit Parser(const JsonMessage& type) : parser(Options(), type) {}
  static json::parse_options Options() {
    json::parse_options options;
    options.max_depth = kMaxDepth;
    return options;
  }
  json::basic_parser<Builder> parser;
  bool in_value = false;
};

JsonDecoder::JsonDecoder(const JsonMessage& type, std::string_view text, bool whole)
    : parser_(std::make_unique<Parser>(type)) {
  Grow(text, whole);
}

JsonDecoder::~JsonDecoder() = default;

void JsonDecoder::Grow(std::string_view text, bool whole) {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  // The mark may arrive in pieces too.
  if (text.starts_with(kMark) || (!whole && kMark.starts_with(text))) {
    text.remove_prefix(std::min(kMark.size(), text.size()));
  }
  text_ = text;
  whole_ = whole;
}

const std::string& JsonDecoder::unknown_name() const {
  return parser_->parser.handler().unknown_name();
}

Result<JsonDecoder::Found> JsonDecoder::Read(size_t most, std::string* message) {
  json::basic_parser<Builder>& parser = parser_->parser;
  if (!parser_->in_value) {
    at_ = std::min(text_.find_first_not_of(" \t\r\n", at_), text_.size());
    if (at_ == text_.size()) return whole_ ? Found::kEnd : Found::kMoreToCome;
    parser.reset();
    parser_->in_value = true;
  }
  const size_t size = std::min(most, text_.size() - at_);
  if (size == 0 && !whole_) return Found::kMoreToCome;
  ErrorCode error;
  const bool more = !whole_ || at_ + size < text_.size();
  at_ += parser.write_some(more, text_.data() + at_, size, error);
  if (error) return WhyNot(error == json::error::syntax ? "syntax error" : error.message());
  if (!parser.done()) return Found::kNothingYet;
  parser_->in_value = false;
  *message = parser.handler().Take();
  return Found::kMessage;
}

std::string JsonDecoder::Place() const {
  const std::string_view before = text_.substr(0, at_);
  const size_t line = before.rfind('\n') + 1;  // npos + 1 is 0
  const auto characters = std::ranges::count_if(
      before.substr(line), [](char c) { return (static_cast<uint8_t>(c) & 0xc0) != 0x80; });
  return "line " + std::to_string(1 + std::ranges::count(before, '\n')) + ", column " +
         std::to_string(1 + characters);
}

Status JsonDecoder::WhyNot(std::string_view error) const {
  const auto wrong = [](const std::string& why) {
    return Status(StatusCode::kInvalidArgument, "json: " + why);
  };
  const Status& status = parser_->parser.handler().status();
  if (!status.ok()) {
    return {StatusCode::kInvalidArgument, status.message() + " (" + Place() + ")"};
  }
  if (text_.substr(0, 2).find_first_of(std::string_view("\0\xff\xfe", 3)) != std::string::npos) {
    return wrong("the text is not UTF-8 but UTF-16, as Windows saves it; send UTF-8");
  }
  if (at_ >= text_.size()) {
    return wrong("the text ends too early, at " + Place() + ": a quote or bracket is not closed");
  }
  constexpr size_t kShown = 20;
  size_t end = std::min(text_.find_first_of("\r\n", at_ + 1), at_ + kShown);
  while (end < text_.size() && (static_cast<uint8_t>(text_[end]) & 0xc0) == 0x80) ++end;
  const std::string_view rest = text_.substr(at_, end - at_);
  // Replace invalid UTF-8, because the error is returned as JSON.
  const std::string shown =
      boost::nowide::utf::convert_string<char>(rest.data(), rest.data() + rest.size());
  std::string hint;
  for (const char* quote : {"'", "\xe2\x80\x98", "\xe2\x80\x99", "\xe2\x80\x9c", "\xe2\x80\x9d"}) {
    if (rest.starts_with(quote)) hint = "; JSON needs plain double quotes";
  }
  const size_t last = text_.substr(0, at_).find_last_not_of(" \t\r\n");
  if ((rest[0] == '}' || rest[0] == ']') && last != std::string::npos && text_[last] == ',') {
    hint = "; remove the comma before it";
  }
  return wrong(std::string(error) + " at " + Place() + ", where " + Quoted(shown) + " is" + hint);
}

}  // namespace cairn::etcd

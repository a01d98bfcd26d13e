#include "src/services/etcd/json/json_codec.h"

#include <array>
#include <charconv>
#include <utility>

#include "src/base/check.h"
#include "src/base/hex.h"
#include "src/base/proto.h"

namespace cairn::etcd {
namespace {

using google::protobuf::FieldDescriptor;
using Type = JsonField::Type;

// ---- The tables

Type TypeOf(const FieldDescriptor& field) {
  switch (field.type()) {
    case FieldDescriptor::TYPE_BOOL:
      return Type::kBool;
    case FieldDescriptor::TYPE_INT32:
    case FieldDescriptor::TYPE_UINT32:
      return Type::kNumber32;
    case FieldDescriptor::TYPE_INT64:
    case FieldDescriptor::TYPE_UINT64:
      return Type::kNumber64;
    case FieldDescriptor::TYPE_STRING:
      return Type::kString;
    case FieldDescriptor::TYPE_BYTES:
      return Type::kBytes;
    case FieldDescriptor::TYPE_ENUM:
      return Type::kEnum;
    case FieldDescriptor::TYPE_MESSAGE:
      CHECK(!field.is_map(), "the API has no maps");
      return Type::kMessage;
    default:
      CHECK(false, "the API has no field of this type: " + std::string(field.full_name()));
  }
}

bool IsLengthPrefixed(Type type) { return IsText(type) || type == Type::kMessage; }

// ---- To JSON

void AppendNumber(const JsonField& field, uint64_t bits, std::string* to) {
  char text[24];
  char* end;
  if (!field.is_signed) {
    end = std::to_chars(text, text + sizeof text,
                        field.type == Type::kNumber32 ? static_cast<uint32_t>(bits) : bits)
              .ptr;
  } else {
    const auto value = static_cast<int64_t>(bits);
    end = std::to_chars(text, text + sizeof text,
                        field.type == Type::kNumber32 ? static_cast<int32_t>(value) : value)
              .ptr;
  }
  const bool quoted = field.type == Type::kNumber64;
  if (quoted) to->push_back('"');
  to->append(text, end);
  if (quoted) to->push_back('"');
}

void AppendVarint(const JsonField& field, uint64_t bits, std::string* to) {
  switch (field.type) {
    case Type::kBool:
      to->append(bits != 0 ? "true" : "false");
      return;
    case Type::kEnum: {
      const auto number = static_cast<int>(bits);
      const auto* value = field.enumeration->FindValueByNumber(number);
      if (value != nullptr) return AppendJsonString(value->name(), to);
      to->append(std::to_string(number));
      return;
    }
    default:
      return AppendNumber(field, bits, to);
  }
}

// Appends one value of a length-prefixed field.
bool AppendText(const JsonField& field, std::string_view bytes, std::string* to) {
  switch (field.type) {
    case Type::kString:
      AppendJsonString(bytes, to);
      return true;
    case Type::kBytes:
      to->push_back('"');
      AppendBase64(bytes, to);
      to->push_back('"');
      return true;
    default:
      return AppendJson(*field.message, bytes, to);
  }
}

// Writes the fields of one message in order of arrival. An array may stay open between two calls.
class FieldWriter {
 public:
  FieldWriter(const JsonMessage& type, uint32_t* open, bool* first, std::string* to)
      : type_(type), open_(open), first_(first), to_(to) {}

  // Writes the field at the reader's position. Zero is left out, even if it was sent explicitly.
  bool Write(const ProtoReader& reader) {
    const JsonField* field = type_.Find(reader.key() >> 3);
    if (field == nullptr) return true;
    const auto wire = static_cast<ProtoType>(reader.key() & 7);
    if (wire == ProtoType::kVarint && !IsLengthPrefixed(field->type)) {
      if (reader.varint() == 0 && !AlwaysShown(*field)) return true;
      Begin(*field);
      AppendVarint(*field, reader.varint(), to_);
      return true;
    }
    if (wire != ProtoType::kBytes) return true;
    if (IsLengthPrefixed(field->type)) {
      if (reader.bytes().empty() && IsText(field->type) && !AlwaysShown(*field)) return true;
      Begin(*field);
      return AppendText(*field, reader.bytes(), to_);
    }
    return field->repeated && WritePacked(*field, reader.bytes());
  }
  void CloseArray() {
    if (*open_ != 0) to_->push_back(']');
    *open_ = 0;
  }

 private:
  static bool AlwaysShown(const JsonField& field) { return field.repeated || field.in_oneof; }
  void Begin(const JsonField& field) {
    if (*open_ == field.number) {
      to_->push_back(',');
      return;
    }
    CloseArray();
    if (!std::exchange(*first_, false)) to_->push_back(',');
    to_->append(field.label);
    if (!field.repeated) return;
    to_->push_back('[');
    *open_ = field.number;
  }
  bool WritePacked(const JsonField& field, std::string_view bytes) {
    while (!bytes.empty()) {
      uint64_t value = 0;
      size_t n = 0;
      do {
        if (n == bytes.size() || n == 10) return false;
        value |= static_cast<uint64_t>(bytes[n] & 0x7f) << (7 * n);
      } while ((static_cast<uint8_t>(bytes[n++]) & 0x80) != 0);
      bytes.remove_prefix(n);
      Begin(field);
      AppendVarint(field, value, to_);
    }
    return true;
  }

  const JsonMessage& type_;
  uint32_t* const open_;
  bool* const first_;
  std::string* const to_;
};

// The size of the field at the front. Returns 0 if it is incomplete and -1 if it is malformed.
ptrdiff_t FieldSize(std::string_view bytes) {
  const auto varint = [&](size_t at, uint64_t* value) -> size_t {
    *value = 0;
    for (size_t n = 0; n < 10; ++n) {
      if (at + n >= bytes.size()) return 0;
      const auto b = static_cast<uint8_t>(bytes[at + n]);
      *value |= static_cast<uint64_t>(b & 0x7f) << (7 * n);
      if (b < 0x80) return n + 1;
    }
    return SIZE_MAX;
  };
  uint64_t key = 0, value = 0;
  const size_t key_size = varint(0, &key);
  if (key_size == 0) return 0;
  if (key_size == SIZE_MAX) return -1;
  switch (static_cast<ProtoType>(key & 7)) {
    case ProtoType::kVarint: {
      const size_t size = varint(key_size, &value);
      if (size == SIZE_MAX) return -1;
      return size == 0 ? 0 : static_cast<ptrdiff_t>(key_size + size);
    }
    case ProtoType::kBytes: {
      const size_t size = varint(key_size, &value);
      if (size == SIZE_MAX || (size != 0 && value > INT32_MAX)) return -1;
      const size_t all = key_size + size + static_cast<size_t>(value);
      return size == 0 || all > bytes.size() ? 0 : static_cast<ptrdiff_t>(all);
    }
    default:
      return -1;  // no message of the API has such a field
  }
}

// ---- Base64

constexpr std::string_view kBase64 =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

constexpr std::array<int8_t, 256> kFromBase64 = [] {
  std::array<int8_t, 256> table{};
  for (int8_t& entry : table) entry = -1;
  for (size_t i = 0; i < kBase64.size(); ++i) {
    table[static_cast<uint8_t>(kBase64[i])] = static_cast<int8_t>(i);
  }
  table['-'] = 62;
  table['_'] = 63;
  return table;
}();

}  // namespace

const JsonMessage* JsonSchema::Of(const google::protobuf::Descriptor* type) {
  std::unique_ptr<JsonMessage>& made = messages_[std::string(type->full_name())];
  if (made != nullptr) return made.get();
  // Add it before its fields, because types may be recursive.
  made = std::make_unique<JsonMessage>();
  JsonMessage* message = made.get();
  message->name = type->full_name();
  message->fields.reserve(static_cast<size_t>(type->field_count()));
  for (int i = 0; i < type->field_count(); ++i) {
    const FieldDescriptor& from = *type->field(i);
    JsonField& field = message->fields.emplace_back();
    field.number = static_cast<uint32_t>(from.number());
    field.type = TypeOf(from);
    field.is_signed =
        from.type() == FieldDescriptor::TYPE_INT32 || from.type() == FieldDescriptor::TYPE_INT64;
    field.repeated = from.is_repeated();
    field.in_oneof = from.containing_oneof() != nullptr;
    field.label = "\"" + std::string(from.name()) + "\":";
    if (field.type == Type::kMessage) field.message = Of(from.message_type());
    if (field.type == Type::kEnum) field.enumeration = from.enum_type();
    message->by_name.emplace(from.name(), &field);
    message->by_name.emplace(from.json_name(), &field);
  }
  return message;
}

bool JsonEncoder::Add(std::string_view bytes, std::string* to) {
  if (!std::exchange(begun_, true)) to->push_back('{');
  FieldWriter writer(type_, &open_, &first_, to);
  if (!held_.empty()) {
    held_.append(bytes);
    bytes = held_;
  }
  size_t used = 0;
  while (used < bytes.size()) {
    const ptrdiff_t size = FieldSize(bytes.substr(used));
    if (size < 0) return false;
    if (size == 0) break;
    ProtoReader reader(bytes.substr(used, static_cast<size_t>(size)));
    if (!reader.Next() || !writer.Write(reader)) return false;
    used += static_cast<size_t>(size);
  }
  if (held_.empty()) {
    held_.assign(bytes.substr(used));
  } else {
    held_.erase(0, used);
  }
  return true;
}

bool JsonEncoder::End(std::string* to) {
  if (!held_.empty()) return false;
  if (!std::exchange(begun_, true)) to->push_back('{');
  FieldWriter(type_, &open_, &first_, to).CloseArray();
  to->push_back('}');
  return true;
}

bool AppendJson(const JsonMessage& type, std::string_view bytes, std::string* to) {
  uint32_t open = 0;
  bool first = true;
  to->push_back('{');
  FieldWriter writer(type, &open, &first, to);
  ProtoReader reader(bytes);
  while (reader.Next()) {
    if (!writer.Write(reader)) return false;
  }
  writer.CloseArray();
  to->push_back('}');
  return reader.ok();
}

void AppendJsonString(std::string_view text, std::string* to) {
  to->push_back('"');
  for (const char c : text) {
    const auto byte = static_cast<uint8_t>(c);
    if (c == '"' || c == '\\') {
      to->push_back('\\');
      to->push_back(c);
    } else if (c == '\n') {
      to->append("\\n");
    } else if (byte < 0x20) {
      to->append("\\u00");
      AppendHex({&c, 1}, to);
    } else {
      to->push_back(c);
    }
  }
  to->push_back('"');
}

void AppendBase64(std::string_view bytes, std::string* to) {
  const size_t begin = to->size();
  to->resize(begin + (bytes.size() + 2) / 3 * 4);
  char* at = to->data() + begin;
  const auto* p = reinterpret_cast<const uint8_t*>(bytes.data());
  size_t left = bytes.size();
  for (; left >= 3; left -= 3, p += 3) {
    *at++ = kBase64[p[0] >> 2];
    *at++ = kBase64[(p[0] & 3) << 4 | p[1] >> 4];
    *at++ = kBase64[(p[1] & 15) << 2 | p[2] >> 6];
    *at++ = kBase64[p[2] & 63];
  }
  if (left == 0) return;
  const uint8_t second = left == 2 ? p[1] : 0;
  *at++ = kBase64[p[0] >> 2];
  *at++ = kBase64[(p[0] & 3) << 4 | second >> 4];
  *at++ = left == 2 ? kBase64[(second & 15) << 2] : '=';
  *at++ = '=';
}

bool Base64Reader::Add(std::string_view text, std::string* to) {
  for (const char c : text) {
    if (c == '\r' || c == '\n') continue;
    if (c == '=') {
      ++padding_;
      continue;
    }
    const int8_t value = kFromBase64[static_cast<uint8_t>(c)];
    if (value < 0 || padding_ > 0) return false;
    bits_ = bits_ << 6 | static_cast<uint32_t>(value);
    if (++digits_ % 4 != 0) continue;
    to->push_back(static_cast<char>(bits_ >> 16));
    to->push_back(static_cast<char>(bits_ >> 8));
    to->push_back(static_cast<char>(bits_));
  }
  return true;
}

bool Base64Reader::End(std::string* to) const {
  const size_t rest = digits_ % 4;
  if (rest == 1 || (padding_ > 0 && rest + padding_ != 4)) return false;
  // Encoders set the unused bits to zero. In plain text, which has no padding either, they are
  // rarely zero, so this detects text that is not base64.
  const uint32_t spare = bits_ & (rest == 2 ? 15 : rest == 3 ? 3 : 0);
  if (padding_ == 0 && spare != 0) return false;
  if (rest >= 2) to->push_back(static_cast<char>(bits_ >> (rest == 2 ? 4 : 10)));
  if (rest == 3) to->push_back(static_cast<char>(bits_ >> 2));
  return true;
}

}  // namespace cairn::etcd

// Converts protobuf's bytes to proto3's JSON, for any message. It uses tables that are built once
// from the generated classes' descriptors, and creates no message objects. The JSON is the same as
// grpc-gateway's for etcd: fields have their names from the .proto files, 64-bit integers are
// strings, bytes are base64, enumerators are names, and zero values are left out. json_decoder.h
// converts in the other direction.
#pragma once

#include <google/protobuf/descriptor.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::etcd {

struct JsonMessage;

struct JsonField {
  enum class Type : uint8_t { kBool, kNumber32, kNumber64, kString, kBytes, kEnum, kMessage };
  uint32_t number = 0;
  Type type = Type::kBool;
  bool is_signed = true;  // for numbers
  bool repeated = false;
  bool in_oneof = false;  // zero is written too, because it shows which member is set
  std::string label;      // such as "\"kvs\":"
  const JsonMessage* message = nullptr;
  const google::protobuf::EnumDescriptor* enumeration = nullptr;
};

// A message type.
struct JsonMessage {
  std::string name;
  std::vector<JsonField> fields;
  std::map<std::string, const JsonField*, std::less<>> by_name;

  const JsonField* Find(uint32_t number) const {
    for (const JsonField& field : fields) {
      if (field.number == number) return &field;
    }
    return nullptr;
  }
};

// The tables of all requested types and of the types that they contain.
class JsonSchema {
 public:
  // The result is valid as long as the schema exists.
  const JsonMessage* Of(const google::protobuf::Descriptor* type);

 private:
  std::map<std::string, std::unique_ptr<JsonMessage>, std::less<>> messages_;
};

// Writes one message as JSON while its bytes arrive, in pieces of any size. It buffers only an
// incomplete field. The elements of a repeated field must be consecutive, as all common encoders
// write them.
class JsonEncoder {
 public:
  explicit JsonEncoder(const JsonMessage& type) : type_(type) {}
  // Returns false if the bytes are malformed.
  bool Add(std::string_view bytes, std::string* to);
  // Call this after the last byte. Returns false if the last field is incomplete.
  bool End(std::string* to);

 private:
  const JsonMessage& type_;
  std::string held_;  // an incomplete field
  bool begun_ = false;
  uint32_t open_ = 0;  // the repeated field whose array is open
  bool first_ = true;  // no field has been written yet
};

// Converts a whole message at once.
bool AppendJson(const JsonMessage& type, std::string_view bytes, std::string* to);

void AppendJsonString(std::string_view text, std::string* to);

void AppendBase64(std::string_view bytes, std::string* to);
// Decodes base64 in pieces. It accepts both alphabets, with or without padding, and skips line
// ends.
class Base64Reader {
 public:
  // Returns false if the text is not base64.
  bool Add(std::string_view text, std::string* to);
  bool End(std::string* to) const;

 private:
  uint32_t bits_ = 0;
  size_t digits_ = 0, padding_ = 0;
};

inline bool IsText(JsonField::Type type) {
  return type == JsonField::Type::kString || type == JsonField::Type::kBytes;
}

}  // namespace cairn::etcd

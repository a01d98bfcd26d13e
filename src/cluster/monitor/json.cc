#include "src/cluster/monitor/json.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <cmath>

#include "src/base/check.h"
#include "src/base/quoted.h"

namespace cairn::monitor {
namespace {

using Field = google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Reports have only lists of messages and of strings.
std::string List(const Message& message, const Field* field) {
  const auto& values = *message.GetReflection();
  std::string json = "[";
  for (int i = 0; i < values.FieldSize(message, field); ++i) {
    if (i > 0) json += ',';
    json += field->cpp_type() == Field::CPPTYPE_MESSAGE
                ? ToJson(values.GetRepeatedMessage(message, field, i))
                : Quoted(values.GetRepeatedString(message, field, i));
  }
  return json + ']';
}

std::string Value(const Message& message, const Field* field) {
  const auto& values = *message.GetReflection();
  if (field->has_presence() && !values.HasField(message, field)) return "null";
  switch (field->cpp_type()) {
    case Field::CPPTYPE_MESSAGE:
      return ToJson(values.GetMessage(message, field));
    case Field::CPPTYPE_STRING:
      return Quoted(values.GetString(message, field));
    case Field::CPPTYPE_ENUM:
      return Quoted(absl::AsciiStrToLower(values.GetEnum(message, field)->name()));
    case Field::CPPTYPE_BOOL:
      return values.GetBool(message, field) ? "true" : "false";
    case Field::CPPTYPE_UINT32:
      return std::to_string(values.GetUInt32(message, field));
    case Field::CPPTYPE_UINT64:
      return std::to_string(values.GetUInt64(message, field));
    case Field::CPPTYPE_INT64:
      return std::to_string(values.GetInt64(message, field));
    default:
      CHECK(field->cpp_type() == Field::CPPTYPE_FLOAT, "a report has no field of this type");
      const float number = values.GetFloat(message, field);
      return std::isfinite(number) ? absl::StrCat(number) : "null";
  }
}

}  // namespace

std::string ToJson(const Message& message) {
  const auto& type = *message.GetDescriptor();
  std::string json = "{";
  for (int i = 0; i < type.field_count(); ++i) {
    const Field* field = type.field(i);
    absl::StrAppend(&json, i > 0 ? ",\"" : "\"", field->name(),
                    "\":", field->is_repeated() ? List(message, field) : Value(message, field));
  }
  return json + '}';
}

}  // namespace cairn::monitor

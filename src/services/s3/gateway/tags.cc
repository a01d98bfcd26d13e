// Reads and writes the tags of objects, buckets and lifecycle rules.
#include <algorithm>
#include <string>

#include "src/base/quoted.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

bool IsTagText(std::string_view text, size_t max_characters) {
  const auto begins_character = [](char c) { return (static_cast<uint8_t>(c) & 0xc0) != 0x80; };
  return static_cast<size_t>(std::ranges::count_if(text, begins_character)) <= max_characters &&
         XmlWriter("Tag").Content(text).exact();
}

// It keeps them sorted by key.
MaybeError AddTag(std::string_view key, std::string_view value, StoredHeaders* tags) {
  if (key.empty() || !IsTagText(key, kMaxTagKeyCharacters) ||
      !IsTagText(value, kMaxTagValueCharacters)) {
    return Error{ErrorCode::kInvalidTag,
                 "a tag's key has 1 to 128 characters of UTF-8, and its value at most 256"};
  }
  const auto place =
      std::ranges::find_if(*tags, [&](const auto& tag) { return tag.name() >= key; });
  if (place != tags->end() && place->name() == key) {
    return Error{ErrorCode::kInvalidTag, "the tag " + Quoted(key) + " is given twice"};
  }
  const auto position = place - tags->begin();
  catalogpb::Header& tag = *tags->Add();
  tag.set_name(std::string(key));
  tag.set_value(std::string(value));
  std::rotate(tags->pointer_begin() + position, tags->pointer_end() - 1, tags->pointer_end());
  return std::nullopt;
}

MaybeError CheckTagCount(size_t count, int max_tags) {
  if (count <= static_cast<size_t>(max_tags)) return std::nullopt;
  return Error{ErrorCode::kInvalidTag,
               "there may be " + std::to_string(max_tags) + " tags at most"};
}

}  // namespace

MaybeError ReadTagHeader(const Request& request, StoredHeaders* tags) {
  NamedValues pairs;
  if (ParseQuery(request.Header("x-amz-tagging").value_or(""), &pairs)) {
    return Error{ErrorCode::kInvalidArgument, "x-amz-tagging must be like a query: a=1&b=2"};
  }
  if (auto error = CheckTagCount(pairs.size(), kMaxObjectTags)) return error;
  for (const auto& [key, value] : pairs) {
    if (auto error = AddTag(key, value, tags)) return error;
  }
  return std::nullopt;
}

MaybeError ReadTag(const XmlElement& tag, StoredHeaders* tags) {
  const auto key = tag.TextOf("Key"), value = tag.TextOf("Value");
  if (!key || !value) return Error{ErrorCode::kMalformedXML, "a Tag needs a Key and a Value"};
  if (auto error = CheckTagCount(static_cast<size_t>(tags->size()) + 1, kMaxBucketTags))
    return error;
  return AddTag(*key, *value, tags);
}

MaybeError ReadTagging(const XmlElement& root, int max_tags, StoredHeaders* tags) {
  const XmlElement* set = root.Child("TagSet");
  if (set == nullptr) return Error{ErrorCode::kMalformedXML, "Tagging needs a TagSet"};
  if (auto error = CheckTagCount(set->children.size(), max_tags)) return error;
  for (const XmlElement& tag : set->children) {
    if (auto error = ReadTag(tag, tags)) return error;
  }
  return std::nullopt;
}

void WriteTags(const StoredHeaders& tags, XmlWriter& xml) {
  for (const catalogpb::Header& tag : tags) {
    xml.Open("Tag").Text("Key", tag.name()).Text("Value", tag.value()).Close();
  }
}

}  // namespace cairn::s3

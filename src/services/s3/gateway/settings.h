// Tags, CORS rules and lifecycle rules, as requests and answers write them.
#pragma once

#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/services/s3/gateway/records.h"

namespace cairn::s3 {

// tags.cc
MaybeError ReadTagHeader(const Request& request, StoredHeaders* tags);
MaybeError ReadTagging(const XmlElement& root, int max_tags, StoredHeaders* tags);
MaybeError ReadTag(const XmlElement& tag, StoredHeaders* tags);  // adds one
void WriteTags(const StoredHeaders& tags, XmlWriter& xml);

// cors.cc
MaybeError ReadCorsRules(const XmlElement& root, catalogpb::Setting* setting);
void WriteCorsRules(const catalogpb::Setting& setting, XmlWriter& xml);

// lifecycle.cc
MaybeError ReadLifecycleRules(const XmlElement& root, catalogpb::Setting* setting);
void WriteLifecycleRules(const catalogpb::Setting& setting, XmlWriter& xml);

}  // namespace cairn::s3

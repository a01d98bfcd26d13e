// MinIO writes a bucket's policy as Amazon does, but judges it differently. It asks the policy only
// about unsigned requests, and takes a request for a version as one for the object.
#pragma once

#include <boost/json/value.hpp>
#include <set>
#include <string>

#include "src/base/status.h"

namespace cairn::s3_import {

using PolicyWords = std::set<std::string>;

// These read MinIO's JSON. For a value that is missing or of another type, the result is empty.
const boost::json::object& ObjectOf(const boost::json::value* value);
std::string TextOf(const boost::json::value* value);
// A string, or a list of them.
PolicyWords WordsIn(const boost::json::object& parent, const char* name);

struct TranslatedPolicy {
  std::string text;               // empty: no statement is left
  std::set<std::string> changes;  // for the operator
};

// By the result, strangers may do no more than at MinIO, and signed callers no less.
Result<TranslatedPolicy> TranslateMinioPolicy(const std::string& text);

}  // namespace cairn::s3_import

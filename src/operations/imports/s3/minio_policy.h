// MinIO writes a bucket's policy as Amazon does, but judges it differently. It asks the policy only
// about unsigned requests, and takes a request for a version as one for the object.
#pragma once

#include <set>
#include <string>

#include "src/base/status.h"

namespace cairn::s3_import {

struct TranslatedPolicy {
  std::string text;               // empty: no statement is left
  std::set<std::string> changes;  // for the operator
};

// By the result, strangers may do no more than at MinIO, and signed callers no less.
Result<TranslatedPolicy> TranslateMinioPolicy(const std::string& text);

}  // namespace cairn::s3_import

// Reads the body of a request that holds an XML document.
#pragma once

#include <absl/functional/any_invocable.h>

#include <string_view>

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// `parse` gets the whole body, which may be empty, if all its hashes are right. Otherwise the call
// fails, as it does with an error of `parse`. Only what `parse` keeps stays in memory. This uses
// Call::Keep and Call::Admit.
env::Future<> ReadDocument(Call& call, absl::AnyInvocable<MaybeError(std::string_view)> parse);
// The same, for a document that must be there, and have this root.
env::Future<> ReadXml(Call& call, std::string_view root,
                      absl::AnyInvocable<MaybeError(const XmlElement&)> parse);

}  // namespace cairn::s3

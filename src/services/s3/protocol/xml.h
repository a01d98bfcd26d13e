// Reads and writes S3's XML documents.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/s3/protocol/errors.h"

namespace cairn::s3 {

// Attributes and namespaces are dropped.
struct XmlElement {
  std::string name = {};
  std::string text = {};  // with all its blanks
  std::vector<XmlElement> children = {};

  // The first child of that name, or its text.
  const XmlElement* Child(std::string_view child_name) const;
  std::optional<std::string_view> TextOf(std::string_view child_name) const;
};

// MissingRequestBodyError if `document` is empty. MalformedXML if it is not XML, has another root or
// a DTD, or exceeds limits.h.
MaybeError ParseXml(std::string_view document, std::string_view root_name, XmlElement* root);

// Names and attributes are written as they are, and must outlive the writer. Text is escaped.
class XmlWriter {
 public:
  // Begins with the declaration. The root gets S3's namespace, unless it is Error or PostResponse.
  explicit XmlWriter(std::string_view root);
  XmlWriter(std::string_view root, std::string_view attributes);

  XmlWriter& Open(std::string_view name, std::string_view attributes = {});
  XmlWriter& Close();
  XmlWriter& Content(std::string_view text);  // in the open element
  XmlWriter& Text(std::string_view name, std::string_view text);
  XmlWriter& Number(std::string_view name, uint64_t number);
  XmlWriter& Bool(std::string_view name, bool value);
  // False if a text had bytes that XML 1.0 cannot hold. Each was written as U+FFFD.
  bool exact() const { return exact_; }
  // Closes all open elements.
  std::string Finish();

 private:
  std::string out_;
  std::vector<std::string_view> open_;
  bool exact_ = true;
};

}  // namespace cairn::s3

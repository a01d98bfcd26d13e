#include "src/services/s3/protocol/xml.h"

#include <expat.h>

#include <algorithm>
#include <array>
#include <memory>

#include "src/base/check.h"
#include "src/base/text.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

// Makes the tree from Expat's events. Some still come after Stop.
struct TreeBuilder {
  static void XMLCALL OnStart(void* self, const XML_Char* name, const XML_Char** /*attributes*/) {
    static_cast<TreeBuilder*>(self)->Open(name);
  }
  static void XMLCALL OnEnd(void* self, const XML_Char* /*name*/) {
    auto* builder = static_cast<TreeBuilder*>(self);
    if (builder->why.empty()) builder->open.pop_back();
  }
  static void XMLCALL OnText(void* self, const XML_Char* text, int size) {
    auto* builder = static_cast<TreeBuilder*>(self);
    if (builder->why.empty()) builder->open.back()->text.append(text, size);
  }
  // Entities can only be declared in a DTD.
  static void XMLCALL OnDoctype(void* self, const XML_Char*, const XML_Char*, const XML_Char*,
                                int) {
    static_cast<TreeBuilder*>(self)->Stop("it has a DTD");
  }

  void Open(std::string_view name) {
    if (!why.empty()) return;
    if (open.size() == kMaxXmlDepth) return Stop("it is nested too deeply");
    if (++elements > kMaxXmlElements) return Stop("it has too many elements");
    open.push_back(open.empty() ? root : &open.back()->children.emplace_back());
    const size_t colon = name.find(':');
    open.back()->name = colon == std::string_view::npos ? name : name.substr(colon + 1);
  }
  void Stop(std::string_view reason) {
    why = reason;
    XML_StopParser(parser, /*resumable=*/XML_FALSE);
  }

  XML_Parser parser;
  XmlElement* root;
  std::vector<XmlElement*> open = {};
  size_t elements = 0;
  std::string_view why = {};
};

Error MalformedXml(std::string_view why) {
  return {ErrorCode::kMalformedXML, "the XML cannot be read: " + std::string(why)};
}

// The bytes that are written as they are, whatever surrounds them.
constexpr auto kPlainInXml = [] {
  std::array<bool, 256> plain = {};
  for (size_t c = ' '; c < 128; ++c) plain[c] = c != '&' && c != '<' && c != '>' && c != '"';
  plain['\t'] = plain['\n'] = true;
  return plain;
}();

// Returns false if it had to replace something.
bool AppendEscaped(std::string_view text, std::string& out) {
  const auto plain = [](char c) { return kPlainInXml[static_cast<uint8_t>(c)]; };
  if (std::ranges::all_of(text, plain)) {
    out += text;
    return true;
  }
  const bool utf8 = IsUtf8(text);
  bool exact = true;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    // A reader would take a bare CR for LF.
    constexpr std::array<std::string_view, 5> kEscapes = {"&amp;", "&lt;", "&gt;", "&quot;",
                                                          "&#13;"};
    const size_t escape = plain(c) ? kEscapes.size() : std::string_view("&<>\"\r").find(c);
    const bool no_character =
        c == '\xef' && (text.substr(i + 1, 2) == "\xbf\xbe" || text.substr(i + 1, 2) == "\xbf\xbf");
    if (escape < kEscapes.size()) {
      out += kEscapes[escape];
    } else if (plain(c) || (utf8 && static_cast<uint8_t>(c) >= 128 && !no_character)) {
      out += c;
    } else {
      out += "\xef\xbf\xbd";
      exact = false;
      if (no_character) i += 2;
    }
  }
  return exact;
}

uint64_t CurrentLine(XML_Parser parser) {
#if XML_MAJOR_VERSION > 2 || XML_MINOR_VERSION >= 9
  return XML_GetCurrentLineNumber64(parser);
#else
  return XML_GetCurrentLineNumber(parser);
#endif
}

}  // namespace

const XmlElement* XmlElement::Child(std::string_view child_name) const {
  const auto child = std::ranges::find(children, child_name, &XmlElement::name);
  return child == children.end() ? nullptr : &*child;
}

std::optional<std::string_view> XmlElement::TextOf(std::string_view child_name) const {
  const XmlElement* child = Child(child_name);
  if (child == nullptr) return std::nullopt;
  return child->text;
}

MaybeError ParseXml(std::string_view document, std::string_view root_name, XmlElement* root) {
  if (document.empty()) {
    return Error{ErrorCode::kMissingRequestBodyError, "this request needs XML in its body"};
  }
  if (document.size() > kMaxXmlBytes) return MalformedXml("it is too long");
  const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> owner(
      XML_ParserCreate(nullptr), XML_ParserFree);
  XML_Parser parser = owner.get();
  CHECK(parser != nullptr, "out of memory");
  *root = {};
  TreeBuilder builder{parser, root};
  XML_SetUserData(parser, &builder);
  XML_SetElementHandler(parser, TreeBuilder::OnStart, TreeBuilder::OnEnd);
  XML_SetCharacterDataHandler(parser, TreeBuilder::OnText);
  XML_SetStartDoctypeDeclHandler(parser, TreeBuilder::OnDoctype);
  const XML_Status status =
      XML_Parse(parser, document.data(), static_cast<int>(document.size()), /*isFinal=*/1);
  if (!builder.why.empty()) return MalformedXml(builder.why);
  if (status != XML_STATUS_OK) {
    return MalformedXml(std::string(XML_ErrorString(XML_GetErrorCode(parser))) + " in line " +
                        std::to_string(CurrentLine(parser)));
  }
  if (root->name != root_name) return MalformedXml("its root must be " + std::string(root_name));
  return {};
}

XmlWriter::XmlWriter(std::string_view root)
    : XmlWriter(root, root == "Error" || root == "PostResponse"
                          ? ""
                          : "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"") {}

XmlWriter::XmlWriter(std::string_view root, std::string_view attributes)
    : out_("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n") {
  Open(root, attributes);
}

XmlWriter& XmlWriter::Open(std::string_view name, std::string_view attributes) {
  (out_ += '<') += name;
  if (!attributes.empty()) (out_ += ' ') += attributes;
  out_ += '>';
  open_.push_back(name);
  return *this;
}

XmlWriter& XmlWriter::Close() {
  CHECK(!open_.empty());
  out_.append("</").append(open_.back()) += '>';
  open_.pop_back();
  return *this;
}

XmlWriter& XmlWriter::Content(std::string_view text) {
  if (!AppendEscaped(text, out_)) exact_ = false;
  return *this;
}

XmlWriter& XmlWriter::Text(std::string_view name, std::string_view text) {
  return Open(name).Content(text).Close();
}

XmlWriter& XmlWriter::Number(std::string_view name, uint64_t number) {
  return Text(name, std::to_string(number));
}

XmlWriter& XmlWriter::Bool(std::string_view name, bool value) {
  return Text(name, value ? "true" : "false");
}

std::string XmlWriter::Finish() {
  while (!open_.empty()) Close();
  return std::move(out_);
}

}  // namespace cairn::s3

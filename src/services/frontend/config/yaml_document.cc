#include "src/services/frontend/config/yaml_document.h"

#include <yaml-cpp/eventhandler.h>

#include <algorithm>
#include <sstream>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"

namespace cairn::config {
namespace {

// Finds the lines at which a document, its first value and its last value begin.
class LineFinder final : public YAML::EventHandler {
 public:
  int start = 0;
  int line = 0, last = 0;  // 0: it is empty

  void OnDocumentStart(const YAML::Mark& mark) override { start = mark.line + 1; }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark&, YAML::anchor_t) override {}
  void OnAlias(const YAML::Mark&, YAML::anchor_t) override {}
  void OnScalar(const YAML::Mark& mark, const std::string&, YAML::anchor_t,
                const std::string&) override {
    last = mark.line + 1;
    if (line == 0) line = last;
  }
  void OnSequenceStart(const YAML::Mark&, const std::string&, YAML::anchor_t,
                       YAML::EmitterStyle::value) override {}
  void OnSequenceEnd() override {}
  void OnMapStart(const YAML::Mark&, const std::string&, YAML::anchor_t,
                  YAML::EmitterStyle::value) override {}
  void OnMapEnd() override {}
};

Status FaultInLine(int line, const std::string& why) {
  return Invalid("line " + std::to_string(std::max(line, 1)) + ": " + why);
}

}  // namespace

Status FaultAt(const YAML::Mark& mark, const std::string& why) {
  return FaultInLine(mark.line + 1, why);
}

Result<YAML::Node> ParseYamlDocument(std::string_view text) {
  const std::string plain = PlainText(text);
  const bool is_json = Trim(plain).starts_with('{');
  int number = 0;
  for (const std::string_view line : Split(plain, '\n')) {
    ++number;
    if (!IsUtf8(line.substr(0, line.find('#'))) || line.find('\0') != line.npos)
      return FaultInLine(number, "this is not UTF-8; save the file in that encoding");
    if (!is_json && line.starts_with('\t') && !Trim(line).empty() && !Trim(line).starts_with('#'))
      return FaultInLine(number, "indent with blanks, not with tabs");
  }
  LineFinder first, second;
  try {
    // YAML::LoadAll never ends after some mistakes, and YAML::Load ignores all but the first document.
    std::istringstream stream(plain + "\n");
    YAML::Parser parser(stream);
    parser.HandleNextDocument(first);
    if (parser.HandleNextDocument(second) &&
        (second.line != 0 || parser.HandleNextDocument(second)))
      return FaultInLine(second.line != 0 ? second.line : second.start,
                         "a second document begins here; correct the indentation, or join the two");
    // An open quote swallows the rest without an error, if that ends with a line break.
    return YAML::Load(plain + "\n#");
  } catch (const YAML::Exception& mistake) {
    if (mistake.msg == YAML::ErrorMsg::EOF_IN_SCALAR)
      return FaultInLine(first.last, "this quote is never closed");
    return FaultAt(mistake.mark,
                   "this is not YAML: " + mistake.msg.substr(0, mistake.msg.find(':')));
  }
}

}  // namespace cairn::config

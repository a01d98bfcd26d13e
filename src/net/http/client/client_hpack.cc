#include "src/net/http/client/client_hpack.h"

#include <charconv>

#include "src/net/http/grpc.h"

namespace cairn::http {

RequestHeaderEncoder::RequestHeaderEncoder(
    std::string authority, const std::vector<std::pair<std::string, std::string>>& fields)
    : authority_{":authority", std::move(authority)} {
  for (const auto& [name, value] : fields) fields_.push_back({name, value});
}

uint32_t RequestHeaderEncoder::AddPath(std::string path) {
  paths_.push_back({":path", std::move(path)});
  return static_cast<uint32_t>(paths_.size() - 1);
}

void RequestHeaderEncoder::Append(uint32_t index, std::string_view timeout, std::string& out) {
  const auto append = [&](Field& f) { encoder_.Append({f.name, f.value}, f.slot, out); };
  encoder_.BeginBlock(out);
  out.push_back(h2::kMethodPost);
  out.push_back(h2::kSchemeHttp);
  append(authority_);
  append(paths_[index]);
  for (Field& field : fields_) append(field);
  if (!timeout.empty()) h2::AppendLiteral({"grpc-timeout", timeout}, out);
}

const ResponseHeaders* ResponseHeaderDecoder::Decode(std::string_view block) {
  constexpr size_t kMaxHeaderBytes = 256 << 10;
  headers_ = {};
  const bool ok = decoder_.Decode(block, kMaxHeaderBytes, [this](const h2::HeaderField& field) {
    const auto [name, value] = field;
    if (name == ":status") {
      std::from_chars(value.data(), value.data() + value.size(), headers_.http_status);
    } else if (name == "content-type") {
      headers_.grpc = IsGrpcContentType(value);
    } else if (name == "grpc-encoding") {
      headers_.compressed = value != "identity";
    } else if (name == "grpc-status") {
      headers_.has_status = true;
      headers_.status = ParseStatusCode(value);
    } else if (name == "grpc-message") {
      headers_.message = DecodeGrpcMessage(value);
    }
  });
  return ok ? &headers_ : nullptr;
}

}  // namespace cairn::http

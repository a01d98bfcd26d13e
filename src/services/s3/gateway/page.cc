// The page that browses buckets: /_cairn/, and its files below /_cairn/page/. They need no signature.
#include "src/net/http/page_policy.h"
#include "src/services/s3/gateway/operations.h"

namespace cairn::s3 {

bool RedirectToPage(Call& call) {
  const Request& request = call.request();
  if (call.context().options.page_file == nullptr || request.raw.method != "GET" ||
      !request.bucket.empty() || !request.query.empty() || request.Header("authorization") ||
      !request.Header("accept").value_or("").starts_with("text/html"))
    return false;
  call.Reply(302, call.Fields().Add("Location", "/_cairn/"));
  return true;
}

bool ServePage(Call& call) {
  const auto& find = call.context().options.page_file;
  const std::string_view key = call.request().key;
  const bool is_page = key.empty();
  if (find == nullptr || call.request().raw.method != "GET") return false;
  if (is_page && !call.request().raw_path.ends_with('/')) {
    call.Reply(302, call.Fields().Add("Location", "/_cairn/"));
    return true;
  }
  const std::string_view type = is_page                 ? "text/html; charset=utf-8"
                                : key.ends_with(".js")  ? "text/javascript; charset=utf-8"
                                : key.ends_with(".css") ? "text/css; charset=utf-8"
                                : key.ends_with(".svg") ? "image/svg+xml"
                                                        : "";
  const std::string_view file = find(is_page                    ? "buckets.html"
                                     : key.starts_with("page/") ? key.substr(5)
                                                                : "");
  if (type.empty() || file.empty()) return false;
  http::AnswerFields& fields =
      call.Fields().Add("Content-Type", type).Add("Cache-Control", "no-cache");
  call.Reply(200, fields.Add("Content-Security-Policy", http::kPagePolicy), file);
  return true;
}

}  // namespace cairn::s3

#include "sim/sites/line.h"

#include <utility>

#include "sim/sites/scene.h"

namespace cairn::sim::sites {

Line::Line(env::sim::Process& process, Store store)
    : process_(process), store_(store), gateway_(process, bucket::kAccessKey, [](size_t machine) {
        return env::Address{HostAddress(machine) + ":9000"};
      }) {}

env::Future<Result<std::string>> Line::Call(const Machine& to, const std::string& method,
                                            const std::string& request, env::Duration timeout) {
  const size_t number = to.plan().number;
  std::unique_ptr<Connection>& connection = connections_[number];
  if (connection == nullptr || !connection->Serves("")) {
    Connection::Metadata more;
    if (store_ == Store::kNamed) more.emplace_back("cairn-store", kNamedStore);
    connection = std::make_unique<Connection>(
        process_, number, env::Address{HostAddress(number) + ":2379"}, "", std::move(more));
  }
  env::Future<Result<std::string>> answer;
  const auto on_answer = [this, number, set = answer.Setter()](const Status& status,
                                                               std::string_view message) {
    process_.Post([this, number, set, status, bytes = std::string(message)] {
      // Its machine may have lost power.
      if (status.code() == StatusCode::kDeadlineExceeded) connections_.erase(number);
      set(status.ok() ? Result<std::string>(bytes) : status);
    });
  };
  connection->Call(method, request, timeout, on_answer);
  return answer;
}

env::Future<s3::ClientAnswer> Line::S3(const Machine& to, const char* method,
                                       const std::string& path, std::string_view body) {
  env::Future<s3::ClientAnswer> answer;
  gateway_.Call({.method = method, .path = "/" + std::string(bucket::kBucket) + path}, body,
                {to.plan().number, env::seconds(3)}, answer.Setter());
  return answer;
}

// Small objects are kept among the records, so most are larger.
std::string ContentOf(const Write& put) {
  Random random(put.number);
  const size_t bytes = put.store != Store::kObjects ? 20 : OneOf(random, {100, 9'000, 20'000});
  std::string content(bytes, '\0');
  random.Fill(content);
  return content;
}

}  // namespace cairn::sim::sites

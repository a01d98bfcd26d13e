// Line: a client's way to the members of both sites, for one call at a time. Each result comes in a
// turn of its own. Destroy it only with its process.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "sim/connection.h"
#include "sim/objects/caller.h"
#include "sim/sites/machine.h"
#include "src/env/routine.h"
#include "src/services/frontend/call.h"

namespace cairn::sim::sites {

class Line {
 public:
  // Calls on keys go to the store that they name. Others go to the default store.
  explicit Line(env::sim::Process& process, Store store = Store::kDefault);

  env::Future<Result<std::string>> Call(const Machine& to, const std::string& method,
                                        const std::string& request, env::Duration timeout);
  template <class Request, class Answer>
  env::Routine<Result<Answer>> Ask(const Machine& to, const frontend::Call<Request, Answer>& call,
                                   std::type_identity_t<Request> request) {
    const auto answer = Call(to, call.path, frontend::Serialize(request), env::seconds(3));
    const Result<std::string> bytes = co_await answer;
    co_return frontend::ParseAnswer<Answer>(bytes);
  }
  // `path` follows the bucket's. The status is 0 if no answer came.
  env::Future<s3::ClientAnswer> S3(const Machine& to, const char* method, const std::string& path,
                                   std::string_view body = "");

 private:
  env::sim::Process& process_;
  const Store store_;
  std::map<size_t, std::unique_ptr<Connection>> connections_;
  bucket::Caller gateway_;
};

// The value of a key, or the bytes of an object.
std::string ContentOf(const Write& put);

}  // namespace cairn::sim::sites

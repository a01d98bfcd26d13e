// The calls by which a process outside the members uses the store `files`
// (docs/reference/formats/wire.md#the-store). This is the member's end, and their encoding.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/executor.h"

namespace cairn::objects {

class Authority;
class Client;
class DataNode;
struct Port;

// Takes a gateway's report of its clients' requests, and gives the limits of their users.
using AnswerTraffic =
    std::function<Result<std::string>(std::string_view report, env::Executor& loop)>;

// All are on the same loop. The result is the port's authority. It and `client` must exist in each turn
// in which `node` does. `never_alone` is as in SessionOptions.
// `answer_traffic` may be null.
std::unique_ptr<Authority> ServeStore(Port& port, DataNode& node, Client& client, bool never_alone,
                                      AnswerTraffic answer_traffic);

// The result of such a call. An error in it comes from the store, not from the connection.
std::string EncodeOutcome(const Result<std::string>& outcome);
// Internal, with an unknown outcome, if the bytes are malformed.
Result<std::string> DecodeOutcome(std::string_view fields);

}  // namespace cairn::objects

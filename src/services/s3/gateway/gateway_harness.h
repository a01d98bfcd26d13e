// For tests: gateways on simulated members, and a client that speaks HTTP to them.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/objects/node/node_harness.h"
#include "src/services/s3/gateway/gateway.h"
#include "src/services/s3/protocol/client.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {

struct Ask {
  std::string line;  // such as "PUT /box/key?partNumber=1&uploadId=2"; nothing is encoded
  NamedValues headers = {};
  std::string body = {};
  std::string who = "admin";  // the id of an access key
  BodyForm form = BodyForm::kSha256;
  size_t chunk_bytes = 64 << 10;
};

// A request and what its answer has, in its "name: value" lines or its body. A text that begins with
// '!' must be missing. One that begins with '=' is the whole body.
struct Row {
  Ask ask;
  int status = 200;
  std::vector<std::string> has = {};
};

// One connection. Its functions take effect when the world runs.
class Wire final : public env::StreamHandler {
 public:
  Wire(env::sim::Process& process, size_t member) : process_(process) {
    process_.Post([this, member] {
      stream_ = process_.env().network.Connect({"m" + std::to_string(member) + ":9000"});
      stream_->Start(this);
    });
  }

  void Send(std::string_view bytes) {
    unsent_ += bytes;
    process_.Post([this] { OnWritable(); });
  }
  void SetReading(bool on) {
    process_.Post([this, on] { stream_->SetReading(on); });
  }
  void Close() {
    process_.Post([this] { stream_.reset(); });
  }
  size_t unsent_bytes() const { return unsent_.size() - sent_; }

  AnswerReader reader;
  bool continued = false;  // 100 Continue has come
  bool closed = false;

 private:
  void OnConnected() override {
    open_ = true;
    OnWritable();
  }
  void OnWritable() override {
    if (!open_ || !stream_ || unsent_bytes() == 0) return;
    sent_ += stream_->Write(std::array{std::string_view(unsent_).substr(sent_)});
  }
  void OnData(std::string_view bytes) override {
    continued = continued || bytes.starts_with("HTTP/1.1 100");
    reader.Feed(bytes);
  }
  void OnClosed(const Status&) override {
    closed = true;
    open_ = false;
  }

  env::sim::Process& process_;
  std::unique_ptr<env::Stream> stream_;
  bool open_ = false;
  std::string unsent_;
  size_t sent_ = 0;
};

class GatewaysBase : public objects::NodesBase, public ::testing::Test {
 protected:
  explicit GatewaysBase(size_t members = 1) : NodesBase(7, members) {
    build_ = [this](size_t i, const objects::Writer& writer) {
      std::shared_ptr<Gateway> gateway =
          Gateway::Create(writer.env, writer.client, writer.session, writer.extents, options_);
      CHECK(gateway->Listen({"m" + std::to_string(i) + ":9000"}).ok());
      gateways_[i] = gateway.get();
      return gateway;
    };
    client_ = &world_.AddHost("client").Start(
        [this](env::sim::Process& process) { process.OnDeath([this] { wires_.clear(); }); });
  }
  ~GatewaysBase() override {
    world_.hosts().back()->Kill(env::sim::CrashKind::kProcess);
    End();
  }

  // Starts the members, and makes the access key "admin" and its bucket "box".
  void Begin() {
    CHECK(StartNodes());
    AddKey("admin");
    Expect({{{"PUT /box"}}});
  }

  void AddKey(const std::string& id, catalogpb::AccessKey key = {}) {
    key.set_id(id);
    key.set_name(id);
    if (key.secret().empty()) key.set_secret("secret");
    if (key.account().empty()) key.set_account("team");
    catalogpb::Write write;
    *write.mutable_add_access_key() = std::move(key);
    CHECK(Write(0, write)->outcome() == catalogpb::OK);
  }

  int64_t Seconds() const { return client_->UnixNanos() / 1'000'000'000; }

  std::string Message(const Ask& ask, const std::string& secret = "secret") {
    const size_t blank = ask.line.find(' ');
    const std::vector<std::string_view> target =
        Split(std::string_view(ask.line).substr(blank + 1), '?');
    ClientRequest request{ask.line.substr(0, blank), std::string(target[0]), {}, ask.headers};
    for (const std::string_view pair : Split(target.size() > 1 ? target[1] : "", '&')) {
      const size_t equals = std::min(pair.find('='), pair.size());
      if (pair.empty()) continue;
      request.query.emplace_back(pair.substr(0, equals),
                                 pair.substr(std::min(equals + 1, pair.size())));
    }
    return Signer({"cairn:9000", ask.who, secret})
        .Message(std::move(request), ask.body, Seconds(), {ask.form, ask.chunk_bytes});
  }

  Wire& Open(std::string_view bytes, size_t member = 0) {
    Wire& wire = wires_.emplace_back(*client_, member);
    wire.reader = AnswerReader({.head_request = bytes.starts_with("HEAD")});
    wire.Send(bytes);
    return wire;
  }
  // The status is 0 if the answer is incomplete.
  ClientAnswer AnswerOn(Wire& wire) {
    Until([&] { return wire.reader.done() || wire.closed; });
    ClientAnswer answer = std::move(wire.reader.answer());
    if (!wire.reader.done()) answer.status = 0;
    wire.reader = AnswerReader();
    return answer;
  }
  ClientAnswer Do(const Ask& ask, size_t member = 0) {
    Wire& wire = Open(Message(ask), member);
    ClientAnswer answer = AnswerOn(wire);
    wire.Close();
    return answer;
  }

  void Expect(const std::vector<Row>& rows, size_t member = 0) {
    for (const Row& row : rows) {
      const ClientAnswer answer = Do(row.ask, member);
      std::string text;
      for (const auto& [name, value] : answer.headers) text += name + ": " + value + "\n";
      text += answer.body;
      SCOPED_TRACE("row " + std::to_string(&row - rows.data()) + ", " + row.ask.line + "\n" +
                   text.substr(0, 2000));
      EXPECT_EQ(answer.status, row.status);
      for (const std::string_view part : row.has) {
        const bool holds = part[0] == '='   ? answer.body == part.substr(1)
                           : part[0] == '!' ? text.find(part.substr(1)) == std::string::npos
                                            : text.find(part) != std::string::npos;
        EXPECT_TRUE(holds) << part.substr(0, 200);
      }
    }
  }

  std::string RandomBytes(size_t size) {
    std::string bytes(size, '\0');
    world_.random().Fill(bytes);
    return bytes;
  }

  MemoryPool pool_{8 << 20};
  GatewayOptions options_;  // set them before Begin
  std::array<Gateway*, kMembers> gateways_ = {};

 private:
  env::sim::Process* client_;
  std::list<Wire> wires_;
};

inline std::string Md5Of(std::string_view bytes) {
  return Hex(Hash(Algorithm::kMd5, bytes).view());
}
inline std::string SumOf(Algorithm algorithm, std::string_view bytes) {
  return Base64(Hash(algorithm, bytes).view());
}

}  // namespace cairn::s3

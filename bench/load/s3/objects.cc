// Closed loops of S3 requests, one at a time on each connection. --user is ACCESS_KEY:SECRET.
//
// Each --value-size has a bucket of its own. s3-fill writes its --keys objects, which s3-get and
// s3-list then read. Bodies are random, differ from each other, and are signed with their SHA-256.
#include <algorithm>
#include <array>
#include <deque>
#include <utility>

#include "bench/load/keys.h"
#include "bench/load/load.h"
#include "src/net/tls/network.h"
#include "src/services/s3/protocol/client.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::load {
namespace {

enum class S3Call : uint8_t { kFill, kPut, kGet, kList };

constexpr uint64_t kObjectsPerFolder = 1000;
constexpr size_t kBodyNoiseBytes = 16 << 20;

class Objects final : public Load {
 public:
  Objects(const env::Env& env, const Options& options, S3Call call)
      : env_(env),
        options_(options),
        call_(call),
        total_(call == S3Call::kFill ? options.keys : options.total),
        bucket_(call == S3Call::kPut ? "/new" : "/load-" + std::to_string(options.value_size)),
        keys_(options),
        random_(env.executor.random().Fork()),
        folder_(call == S3Call::kPut ? std::to_string(random_.Next() >> 24) + "-" : "") {
    if (!writes()) return;
    noise_.resize(kBodyNoiseBytes + options.value_size);
    random_.Fill(noise_);
  }
  ~Objects() override { env_.executor.Cancel(timer_); }

  void Start(env::Task done) override;
  const Outcome& outcome() const override { return meter_.outcome(); }

 private:
  // Any close ends the load, because no healthy server closes a busy connection.
  struct Client final : env::StreamHandler {
    Client(Objects& owner, const std::string& endpoint);
    void Send(s3::ClientRequest request, std::string_view body, bool keep_answer);
    void OnConnected() override { OnWritable(); }
    void OnWritable() override;
    void OnData(std::string_view bytes) override;
    void OnClosed(const Status& why) override {
      load.Finish({StatusCode::kUnavailable, "a connection has ended. " + why.message()});
    }

    Objects& load;
    s3::Signer signer;
    std::unique_ptr<env::Stream> stream;
    std::string head;
    std::array<std::string_view, 2> unsent;  // of the head and the body
    s3::AnswerReader reader;
    env::Time since;
  };

  bool writes() const { return call_ == S3Call::kFill || call_ == S3Call::kPut; }
  void BeginLoad();
  void Issue(Client& client);
  void OnAnswer(Client& client);
  Status Check(Client& client);
  Status ReadPage(const std::string& document);
  void After(env::Duration delay, env::Task task);
  void Finish(const Status& failed);

  env::Env env_;
  const Options& options_;
  const S3Call call_;
  const uint64_t total_;  // 0: no limit
  const std::string bucket_;
  KeyChooser keys_;
  Random random_;             // differs from run to run, like the keys that it draws
  const std::string folder_;  // what the keys begin with
  std::string noise_;         // bodies are cut from it
  Meter meter_{/*open_loop=*/false};
  std::deque<Client> clients_;
  env::Task done_;  // null once the load has ended
  env::TimerId timer_;
  bool begun_ = false;
  uint64_t issued_ = 0, answered_ = 0, listed_ = 0;
  std::string token_;  // of the list's next page
};

Objects::Client::Client(Objects& owner, const std::string& endpoint)
    : load(owner),
      signer({endpoint.substr(endpoint.starts_with(tls::kPrefix) ? tls::kPrefix.size() : 0),
              owner.options_.user, owner.options_.password}),
      stream(owner.env_.network.Connect({endpoint})) {
  stream->Start(this);
}

void Objects::Client::Send(s3::ClientRequest request, std::string_view body, bool keep_answer) {
  head = signer.Head(std::move(request), body.size(), s3::Hash(s3::Algorithm::kSha256, body),
                     load.env_.executor.UnixNanos() / 1'000'000'000);
  unsent = {head, body};
  reader = s3::AnswerReader({.keep_body = keep_answer});
  since = load.env_.executor.NowExact();
  OnWritable();
}

void Objects::Client::OnWritable() {
  if (unsent[0].empty() && unsent[1].empty()) return;
  size_t taken = stream->Write(unsent);
  for (std::string_view& piece : unsent) {
    const size_t size = std::min(taken, piece.size());
    piece.remove_prefix(size);
    taken -= size;
  }
}

void Objects::Client::OnData(std::string_view bytes) {
  if (load.done_ == nullptr) return;
  if (reader.Feed(bytes) < bytes.size() || reader.failed()) {
    return load.Finish({StatusCode::kUnknown, "the answer is not HTTP"});
  }
  if (reader.done()) load.OnAnswer(*this);
}

void Objects::Start(env::Task done) {
  done_ = std::move(done);
  if (options_.rate > 0) return Finish({StatusCode::kUnimplemented, "this load has no --rate"});
  for (size_t i = 0; i < (call_ == S3Call::kList ? 1 : options_.connections); ++i) {
    clients_.emplace_back(*this, options_.endpoints[i % options_.endpoints.size()]);
  }
  if (!writes()) return BeginLoad();
  clients_.front().Send({"PUT", bucket_}, {}, /*keep_answer=*/true);
}

void Objects::BeginLoad() {
  begun_ = true;
  meter_.Begin(env_.executor.NowExact(), env::Time::Never());
  if (total_ == 0 && call_ != S3Call::kList) {
    After(Seconds(options_.warmup_seconds), [this] {
      meter_.Begin(env_.executor.NowExact(), env::Time::Never());
      After(Seconds(options_.seconds), [this] { Finish(OkStatus()); });
    });
  }
  for (Client& client : clients_) Issue(client);
}

void Objects::Issue(Client& client) {
  if (total_ > 0 && issued_ == total_) return;
  const uint64_t number = call_ == S3Call::kGet ? keys_.Next(random_) : issued_;
  ++issued_;
  if (call_ == S3Call::kList) {
    s3::NamedValues query = {{"list-type", "2"}};
    if (!token_.empty()) query.emplace_back("continuation-token", token_);
    return client.Send({"GET", bucket_, std::move(query)}, {}, /*keep_answer=*/true);
  }
  std::string path = bucket_ + "/" + folder_ + std::to_string(number / kObjectsPerFolder) + "/" +
                     std::to_string(number);
  if (!writes()) return client.Send({"GET", std::move(path)}, {}, /*keep_answer=*/false);
  client.Send({"PUT", std::move(path)},
              std::string_view(noise_).substr(random_.Below(kBodyNoiseBytes), options_.value_size),
              /*keep_answer=*/true);
}

void Objects::OnAnswer(Client& client) {
  const env::Time now = env_.executor.NowExact();
  const Status status = Check(client);
  if (!begun_) return status.ok() ? BeginLoad() : Finish(status);
  // After a refusal in the middle of a body, the connection cannot go on.
  if (!status.ok() && (call_ == S3Call::kList || !client.unsent[1].empty())) return Finish(status);
  if (status.ok()) {
    meter_.Success(client.since, now, client.reader.body_bytes());
  } else {
    meter_.Failure(client.since, now, status);
  }
  const bool last = ++answered_ == total_ || (call_ == S3Call::kList && token_.empty());
  last ? Finish(OkStatus()) : Issue(client);
}

Status Objects::Check(Client& client) {
  const s3::ClientAnswer& answer = client.reader.answer();
  const bool bucket_exists = !begun_ && answer.status == 409;
  if (answer.status != 200 && !bucket_exists) {
    return {StatusCode::kUnknown, "status " + std::to_string(answer.status) + " " + answer.body};
  }
  if (call_ == S3Call::kGet && client.reader.body_bytes() != options_.value_size) {
    return {StatusCode::kDataLoss, "an object has another size than --value-size"};
  }
  return call_ == S3Call::kList ? ReadPage(answer.body) : OkStatus();
}

Status Objects::ReadPage(const std::string& document) {
  s3::XmlElement page;
  if (const s3::MaybeError error = s3::ParseXml(document, "ListBucketResult", &page)) {
    return {StatusCode::kUnknown, error->message};
  }
  listed_ += std::ranges::count(page.children, "Contents", &s3::XmlElement::name);
  token_ = page.TextOf("NextContinuationToken").value_or("");
  if (token_.empty() ? listed_ == options_.keys : listed_ <= options_.keys) return OkStatus();
  return {StatusCode::kDataLoss, "the list has " + std::to_string(listed_) + " keys, not --keys"};
}

void Objects::After(env::Duration delay, env::Task task) {
  env_.executor.Cancel(timer_);
  timer_ = env_.executor.Schedule(env_.executor.Now() + delay, std::move(task));
}

void Objects::Finish(const Status& failed) {
  if (done_ == nullptr) return;
  meter_.End(env_.executor.NowExact());
  meter_.outcome().failed = failed;
  After(env::Duration(0), std::exchange(done_, nullptr));
}

template <S3Call kCall>
std::unique_ptr<Load> Make(const env::Env& env, const Options& options) {
  return std::make_unique<Objects>(env, options, kCall);
}

const bool kAdded = AddServiceLoads({
    {"s3-fill", "S3's PUT of each of the --keys, once; --user is KEY:SECRET", Make<S3Call::kFill>},
    {"s3-put", "S3's PUT of a new object", Make<S3Call::kPut>},
    {"s3-get", "S3's GET of an object from s3-fill", Make<S3Call::kGet>},
    {"s3-list", "S3's list of all objects from s3-fill; counts pages", Make<S3Call::kList>},
});

}  // namespace
}  // namespace cairn::load

#include "src/operations/backups/repository/s3_client.h"

#include <algorithm>
#include <utility>

#include "src/env/posix/real_env.h"
#include "src/operations/backups/repository/pool.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::backup {
namespace {

struct S3Connection {
  env::posix::RealEnv real;
  std::unique_ptr<s3::GatewayLink> link;
};

class PooledS3Client final : public S3Client {
 public:
  explicit PooledS3Client(Pool<S3Connection>::Make connect) : pool_(std::move(connect)) {}

  Status CheckSettings() {
    return pool_.With([](S3Connection&) { return OkStatus(); });
  }

  Result<s3::ClientAnswer> Send(const s3::ClientRequest& request,
                                const s3::RequestBody& body) override {
    return pool_.With([&](S3Connection& to) { return to.link->Call(request, body); });
  }

 private:
  Pool<S3Connection> pool_;
};

}  // namespace

Result<std::unique_ptr<S3Client>> S3Client::Make(std::vector<std::string> variables,
                                                 s3::GatewayLink::Options options) {
  using Seen = s3::GatewayLink::Seen;
  options.seen = std::make_shared<std::atomic<Seen>>(Seen::kNothing);  // for this pool alone
  auto connect = [own = std::move(options),
                  all = std::move(variables)]() mutable -> Result<std::unique_ptr<S3Connection>> {
    auto made = std::make_unique<S3Connection>();
    // Short turns, because nothing wakes the loop when the caller gives up.
    own.run_turn = [loop = &made->real.loop()](env::Duration wait) {
      loop->RunTurn(std::min<env::Duration>(wait, env::milliseconds(100)));
    };
    auto link = s3::GatewayLink::Make(made->real.env(), all, own);
    if (!link.ok()) return link.status();
    made->link = *std::move(link);
    return made;
  };
  auto client = std::make_unique<PooledS3Client>(std::move(connect));
  if (Status s = client->CheckSettings(); !s.ok()) return s;
  return std::unique_ptr<S3Client>(std::move(client));
}

Result<s3::ClientAnswer> S3Client::Call(s3::ClientRequest request, std::string_view bytes) {
  // Amazon's buckets with object lock take nothing without it.
  if (request.method == "PUT") {
    request.headers.emplace_back("content-md5",
                                 s3::Base64(s3::Hash(s3::Algorithm::kMd5, bytes).view()));
  }
  const auto read = [bytes](uint64_t offset) -> Result<std::string> {
    return std::string(bytes.substr(offset, 256 << 10));
  };
  return Send(request, {bytes.size(), s3::Hash(s3::Algorithm::kSha256, bytes), read});
}

}  // namespace cairn::backup

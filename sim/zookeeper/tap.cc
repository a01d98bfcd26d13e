#include "sim/zookeeper/tap.h"

#include "src/services/zookeeper/wire/jute.h"

namespace cairn::sim::zk {
namespace {

class TappedStream final : public env::Stream, private env::StreamHandler {
 public:
  TappedStream(env::sim::Process& process, std::unique_ptr<env::Stream> stream, Transcript& to)
      : process_(process), stream_(std::move(stream)), transcript_(to) {}

  void Start(env::StreamHandler* handler) override {
    handler_ = handler;
    stream_->Start(this);
  }
  size_t Write(std::span<const std::string_view> pieces) override {
    const size_t before = output_.size(), taken = stream_->Write(pieces);
    for (const std::string_view piece : pieces) output_ += piece;
    output_.resize(before + taken);
    Record(output_, transcript_.sent);
    return taken;
  }
  void SetReading(bool on) override { stream_->SetReading(on); }
  std::string PeerName() const override { return stream_->PeerName(); }

 private:
  void OnData(std::string_view bytes) override {
    Record(input_ += bytes, transcript_.received);
    handler_->OnData(bytes);
  }
  void OnWritable() override { handler_->OnWritable(); }
  void OnClosed(const Status& why) override { handler_->OnClosed(why); }

  // Takes the whole frames out of `bytes`.
  void Record(std::string& bytes, std::vector<Frame>& to) {
    while (process_.alive()) {
      zookeeper::JuteReader reader(bytes);
      const std::string_view frame = reader.String();
      if (!reader.ok()) return;
      to.push_back({process_.Moment(), std::string(frame)});
      bytes.erase(0, bytes.size() - reader.rest().size());
    }
  }

  env::sim::Process& process_;
  std::unique_ptr<env::Stream> stream_;
  Transcript& transcript_;
  env::StreamHandler* handler_ = nullptr;
  std::string input_, output_;
};

}  // namespace

Result<std::unique_ptr<env::Listener>> Tap::Listen(const env::Address& address,
                                                   AcceptHandler accept) {
  return network_.Listen(
      address, [this, next = std::move(accept)](std::unique_ptr<env::Stream> stream) mutable {
        Transcript& transcript = transcripts_.emplace_back();
        transcript.name = stream->PeerName() + " at " + process_.host().name();
        next(std::make_unique<TappedStream>(process_, std::move(stream), transcript));
      });
}

}  // namespace cairn::sim::zk

#include "sim/sites/writer.h"

#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "sim/sites/line.h"

namespace cairn::sim::sites {
namespace {

// True: it is acknowledged. `put` is `write`, unless that removes it.
env::Routine<bool> Send(Line& line, const Machine& to, const Write& write, const Write& put) {
  if (write.store == Store::kObjects) {
    const auto sent = line.S3(to, write.removes ? "DELETE" : "PUT", "/" + put.key(),
                              write.removes ? "" : ContentOf(put));
    const s3::ClientAnswer answer = co_await sent;
    co_return answer.status / 100 == 2;
  }
  etcdserverpb::PutRequest request;  // without a value, it has the bytes of a DeleteRangeRequest
  request.set_key(put.key());
  if (!write.removes) request.set_value(ContentOf(put));
  const auto sent = line.Call(to, write.removes ? "KV/DeleteRange" : "KV/Put",
                              request.SerializeAsString(), env::seconds(2));
  const Result<std::string> answer = co_await sent;
  co_return answer.ok();
}

}  // namespace

env::Routine<> KeepWriting(env::sim::Process& process, Scene& scene, Judge& judge, const Site& site,
                           Store store) {
  Line line(process, store);
  Random& random = process.random();
  std::vector<Write*> kept;
  const env::Duration longest_rest = env::milliseconds(store == Store::kObjects ? 2500 : 700);
  for (;;) {
    // Only a hand-over's last moments can show that it loses a write.
    const bool hurries = site.record.order != 0 && !site.record.follows() && random.Chance(0.7);
    const env::Future<> rest =
        env::Sleep(process, env::sim::Upto(random, longest_rest / (hurries ? 8 : 1)));
    co_await rest;
    const Machine& to = *AnyOf(random, site.members);
    Write& write = scene.history.Send(store, site.index, scene.now());
    Write* put = &write;
    if (!kept.empty() && site.serves() && random.Chance(0.25)) {
      std::swap(AnyOf(random, kept), kept.back());
      put = kept.back();
      kept.pop_back();
      write.removes = true;
      put->removal = &write;
    }
    const env::Routine<bool> sending = Send(line, to, write, *put);
    const bool acknowledged = co_await sending;
    if (!acknowledged) continue;
    judge.OnAcknowledged(write, to);
    ++scene.counts[store == Store::kObjects ? "writes of objects" : "writes of keys"];
    if (!write.removes) kept.push_back(put);
  }
}

}  // namespace cairn::sim::sites

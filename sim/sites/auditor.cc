#include "sim/sites/auditor.h"

#include <fmt/format.h>

#include <vector>

#include "proto/etcd/rpc.pb.h"

namespace cairn::sim::sites {
namespace {

constexpr env::Duration kBetweenReads = env::milliseconds(300);
// While all members run. A promotion has proven its bytes, so the repository need not help.
constexpr env::Duration kLongestUnreadable = env::seconds(8);

}  // namespace

Auditor::Auditor(env::sim::Process& process, Scene& scene, const Site& site)
    : process_(process),
      scene_(scene),
      site_(site),
      line_(process),
      named_line_(process, Store::kNamed) {
  running_.Start();
}

bool Auditor::is_idle() const {
  const bool due = wanted_ || site_.era->origin == Era::Origin::kPromoted;
  return !due || read_ == site_.era || site_.record.follows();
}

// One that has not switched yet would answer with the standby's own data.
const Machine& Auditor::AnyMember() {
  std::vector<const Machine*> members(site_.members.begin(), site_.members.end());
  std::erase_if(members, [this](const Machine* member) { return member->era != era_; });
  return members.empty() ? *site_.members.front() : *AnyOf(process_.random(), members);
}

env::Routine<> Auditor::Run() {
  for (;;) {
    co_await env::Sleep(process_, kBetweenReads);
    // The first record after a switch says where the era comes from.
    if (is_idle() || (site_.era->origin == Era::Origin::kPromoted && site_.era->parent == nullptr))
      continue;
    era_ = site_.era;
    co_await ReadKeys(Store::kDefault);
    co_await ReadObjects();
    co_await ReadKeys(Store::kNamed);
    if (!Lasts()) continue;
    read_ = era_;
    ++scene_.counts["audits"];
  }
}

env::Routine<> Auditor::ReadKeys(Store store) {
  etcdserverpb::RangeRequest request;
  request.set_key("k");
  request.set_range_end("l");
  Line& line = store == Store::kNamed ? named_line_ : line_;
  while (Lasts() && !(store == Store::kNamed && site_.has_lost_store())) {
    const env::Time asked = scene_.now();
    const auto reading =
        line.Call(AnyMember(), "KV/Range", request.SerializeAsString(), env::seconds(3));
    const Result<std::string> bytes = co_await reading;
    const auto answer = frontend::ParseAnswer<etcdserverpb::RangeResponse>(bytes);
    if (!answer.ok() && answer.status().code() != StatusCode::kNotFound) {
      co_await env::Sleep(process_, kBetweenReads);
      continue;
    }
    std::set<std::string> keys;
    for (int i = 0; answer.ok() && i < answer->kvs_size(); ++i) {
      const auto& pair = answer->kvs(i);
      keys.insert(pair.key());
      if (pair.value() != ContentOf({.number = std::stoul(pair.key().substr(1)), .sent = {}}))
        Fail("has a wrong value for " + pair.key());
    }
    co_return Compare(store, keys, asked);
  }
}

env::Routine<> Auditor::ReadObjects() {
  std::set<std::string> keys;
  while (Lasts()) {
    const env::Time asked = scene_.now();
    const auto listing = line_.S3(AnyMember(), "GET", "");
    const s3::ClientAnswer answer = co_await listing;
    if (answer.status == 200 || answer.status == 404) {
      for (std::string& key : bucket::Elements(answer.body, "Key")) keys.insert(std::move(key));
      Compare(Store::kObjects, keys, asked);
      break;
    }
    co_await env::Sleep(process_, kBetweenReads);
  }
  for (const std::string& key : keys)
    co_await ReadObject(scene_.history.writes().at(std::stoul(key.substr(1))));
}

env::Routine<> Auditor::ReadObject(const Write& put) {
  for (env::Time since = scene_.now(); Lasts();) {
    const auto reading = line_.S3(AnyMember(), "GET", "/" + put.key());
    const s3::ClientAnswer answer = co_await reading;
    if (answer.status == 200) {
      if (answer.body != ContentOf(put)) Fail("has wrong bytes in " + put.key());
      co_return;
    }
    if (answer.status == 404 && put.removal != nullptr) co_return;
    if (History::MayLackBytes(*era_, put)) {
      ++scene_.counts["objects that may lack their bytes"];
      co_return;
    }
    if (site_.running() < site_.members.size()) since = scene_.now();
    if (scene_.now() - std::max(since, site_.calm_since) > kLongestUnreadable)
      Fail(fmt::format("cannot read {}, and has not said so: {}", put.key(), answer.body));
    co_await env::Sleep(process_, kBetweenReads);
  }
}

void Auditor::Compare(Store store, const std::set<std::string>& keys, env::Time asked) {
  if (const auto wrong = scene_.history.Check(*era_, store, keys, asked))
    Fail(fmt::format("is wrong in {}: {}", NameOf(store), *wrong));
}

void Auditor::Fail(const std::string& what) {
  if (!Lasts()) return;
  scene_.violations.Report("data of sites", "site " + site_.name + " " + what);
}

}  // namespace cairn::sim::sites

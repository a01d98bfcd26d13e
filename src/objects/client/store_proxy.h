// StoreProxy: the half of Client that lives on the store's loop. It takes calls to the group of the
// store, and proposes the catalog's deferred work.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/objects/catalog/listing.h"
#include "src/objects/client/client.h"

namespace cairn::objects {

// It goes to the store's loop, and comes back with its answer. One loop has it at a time.
struct StoreCall {
  struct Command {
    std::string bytes;
    bool adds_data;  // a batch is judged by its writes instead
  };
  struct Query {
    std::string bytes;
  };
  struct Read {
    catalogpb::Read read;
    catalogpb::ReadReply reply = {};
  };

  uint32_t slot = 0;  // of its callback, which stays on the data loop
  std::variant<Command, Query, Client::StoreReadFunction, Read> request;
  Result<std::string> answer = std::string();
  // For StoreProxy.
  env::Time deadline;
  int fetches = 0;
  bool has_end = false;  // of the temporary key that it asks for
};
using StoreCalls = std::vector<std::unique_ptr<StoreCall>>;

// A standby's records may be between two backups, and their bytes may not be here yet.
Status CheckServesObjects(const mvcc::Store& files);

class StoreProxy {
 public:
  // Runs at most once a turn, with the calls that have ended, and the value for Client::serves.
  using Return = absl::AnyInvocable<void(StoreCalls ended, bool serves)>;

  StoreProxy(env::Executor& executor, const ClientOptions& options, Return give_back);

  void Attach(replica::Replica& replica, mvcc::Store& store, mvcc::SortedFiles* files,
              const membership::MajorityClock& clock);
  void Follow(const auth::Directory& directory, ClusterId cluster);
  void SetSignOn(const SignOnByToken& sign_on) { sign_on_ = sign_on; }
  void SetServes(bool serves);
  void Detach();
  void Take(StoreCalls calls);

 private:
  using Call = std::unique_ptr<StoreCall>;
  struct OpenList {
    Call call;
    std::unique_ptr<Listing> listing;
    bool reading_ahead = false;
  };
  // All that ends when the group closes.
  struct Group {
    Group(replica::Replica& r, mvcc::Store& s, mvcc::SortedFiles* f,
          const membership::MajorityClock& c)
        : replica(r), store(s), files(f), clock(c) {}

    replica::Replica& replica;
    mvcc::Store& store;
    mvcc::SortedFiles* const files;
    const membership::MajorityClock& clock;
    const auth::Directory* directory = nullptr;
    std::optional<ClusterId> cluster;
    bool serves = false;
    bool sweeping = false;
    // Calls that wait for the replica or for the disk, by ticket.
    absl::btree_map<uint64_t, StoreCalls> parked;
    std::deque<Call> fresh;  // reads whose ReadIndex has come
    std::deque<Call> waiting_lists;
    std::vector<std::unique_ptr<OpenList>> lists;
    Lifetime lifetime;
    std::unique_ptr<env::Worker> worker;  // destroyed first: it reads the files
  };

  void Start(StoreCalls calls);
  void Send(Call call);
  Status Stamp(std::string& command) const;
  uint64_t Park(StoreCalls calls);
  uint64_t Park(Call call);
  StoreCalls Unpark(uint64_t ticket);
  void Work();
  void Answer(Call call);
  void AssumeRole(Call call);
  void OnSignedOn(Call call, const Result<WebIdentity>& who);
  void BeginList(Call call, std::unique_ptr<Listing> listing);
  void StepList();
  void End(Call call, Result<std::string> answer);
  void Tick();
  void Sweep();
  bool Serves() const;

  env::Executor& executor_;
  const ClientOptions options_;
  Return give_back_;
  SignOnByToken sign_on_;
  std::deque<Call> waiting_;  // until the group serves
  StoreCalls ended_;
  uint64_t tickets_ = 0;
  bool told_serves_ = false;
  bool work_posted_ = false;
  env::Timer timer_{executor_};
  env::TurnTask work_;
  env::TurnTask return_;
  Lifetime lifetime_;
  std::unique_ptr<Group> group_;
};

}  // namespace cairn::objects

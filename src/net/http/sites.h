// Sites: several sets of handlers for the same paths on one server, like the virtual hosts of a web
// server. A request names its site (Options::site_field). Sites come and go while the server and its
// connections live on.
//
// Handlers that are registered with the server itself come first, and get the requests for all sites.
//
// A site is on the main loop or on a lane (src/env/lanes.h). A LoopServer brings small gRPC calls and
// streams straight to that lane. For all other requests, its handlers run alone, on any loop.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/local_call.h"
#include "src/net/http/router.h"
#include "src/net/http/server.h"

namespace cairn::http {

class LoopServer;
class Site;

class Sites {
 public:
  // These get the requests for a name that no site serves now.
  struct Fallback {
    UnaryHandler unary;
    StreamFactory stream;
    HttpHandler http;
  };

  // Takes the server's gatekeeper and its HTTP path "/". The server must outlive this object, and
  // take no more requests once this is destroyed.
  Sites(env::Executor& executor, Server& server, Fallback fallback);
  Sites(const Sites&) = delete;
  Sites& operator=(const Sites&) = delete;

  // The site that serves this name, or null.
  Site* Find(std::string_view name) const;
  // Gives a request to its site. It may have come to another server.
  void ServeHttp(const HttpRequest& request, HttpCall call);

 private:
  friend class Site;
  // Registers the method with the server if it is new.
  size_t NumberOf(const std::string& path, bool stream);
  // Gives a call to the site or twin that will handle it. Null: it is for the fallback.
  Site* Assign(std::string_view name, size_t method, CallRef call);
  // The connection loops will hear where the calls for this name go now.
  void NoteChanged(const std::string& name);
  void SteerChanged();

  env::Executor& executor_;
  Server& server_;
  LoopServer* const loop_server_;  // the same, or null
  Fallback fallback_;
  std::map<std::string, size_t> numbers_;  // of methods
  Site* unnamed_ = nullptr;
  absl::flat_hash_map<std::string, Site*> named_;
  std::set<std::string> changed_;
  env::TurnTask steer_{executor_, [this] { SteerChanged(); }};
};

class Site final : public Routes {
 public:
  // An empty name: for requests that name no site. `sites` must outlive this object.
  // It is on the lane of `executor`; null: on the main loop. Make and destroy it on the main loop.
  Site(Sites& sites, std::string name, env::Executor* executor = nullptr);
  Site(const Site&) = delete;
  Site& operator=(const Site&) = delete;
  ~Site() override { SetServing(false); }

  // Whether new requests for its name come here; at first they do not. It takes the name from another
  // site that has it.
  void SetServing(bool on);
  bool serving() const { return sites_.Find(name_) == this; }

  // Spreads a site of the main loop over lanes. Each connection's calls go to one of the twins, if they
  // have the method. All twins have the same methods, and never call SetServing. Add them before this
  // site serves, and close and destroy them with it.
  void AddTwin(Site& twin) { twins_.push_back(&twin); }

  // It sees each gRPC call before its handler, and may give it a CallNote. A stream has no message.
  using Observer = absl::AnyInvocable<void(const CallInfo&, std::string_view message, CallRef)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }

  // Like StartLocal, for a client's call that has come by a detour. It counts among this site's open
  // calls. Those of StartLocal do not, because they belong to this site's own handlers.
  // Only for the main loop and its handlers.
  Result<std::unique_ptr<LocalCall>> Take(const CallInfo& info, FollowingReceiver* receiver);

  // Call these two on the main loop, and not from within a handler of this site.
  //
  // Suspends the calls whose handlers give them up now. They go on as new calls for the same name
  // would. Returns how many calls are still open.
  size_t HandOver();
  // Ends all calls, and destroys their handlers and makers. No handler runs after this. Call it before
  // the services are destroyed.
  void Close(const Status& why);

  void HandleUnary(std::string path, UnaryHandler handler) override;
  void HandleStream(std::string path, StreamFactory factory) override;
  void HandleHttp(std::string prefix, HttpHandler handler) override;
  void SetGatekeeper(Gatekeeper gatekeeper) override { gatekeeper_ = std::move(gatekeeper); }
  Result<std::unique_ptr<LocalCall>> StartLocal(const CallInfo& info,
                                                LocalReceiver* receiver) override;
  const Options& options() const override { return sites_.server_.options(); }
  ServerStats stats() const override { return sites_.server_.stats(); }
  std::vector<MethodStats> method_stats() const override { return sites_.server_.method_stats(); }

 private:
  friend class Sites;
  void Number(const std::string& path, bool stream);
  Method* MethodOf(size_t number) const {
    return number < methods_.size() ? methods_[number] : nullptr;
  }
  Result<Method*> MethodOf(std::string_view path) const;
  // This site or a twin, for a call whose session is on `lane`.
  Site* HandlerOf(size_t method, env::Lane lane);
  void Remember(CallRef call, env::Lane lane);
  std::vector<CallRef> TakeCalls();

  Sites& sites_;
  const std::string name_;
  env::Executor& executor_;
  const env::Lane lane_ = executor_.lane();
  std::vector<Site*> twins_;
  Router router_;
  std::vector<Method*> methods_;  // by number; null: only other sites have it
  Gatekeeper gatekeeper_;
  Observer observer_;
  // Sessions do not tell when a call ends. Such calls are weeded out when the list has doubled.
  struct Calls {
    std::vector<CallRef> refs;
    size_t weed_at = 0;
  };
  // Those with sessions on other loops are apart, because a look at them stops all lanes.
  Calls own_calls_, foreign_calls_;
  Status closed_;
  LocalCalls local_calls_{sites_.executor_, sites_.server_.options()};
};

}  // namespace cairn::http

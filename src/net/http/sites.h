// Sites: several sets of handlers for the same paths on one server, like the virtual hosts of a web
// server. A request names its site (Options::site_field). Sites come and go while the server and its
// connections live on.
//
// Handlers that are registered with the server itself come first, and get the requests for all sites.
//
// Use on the executor's thread only.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/router.h"
#include "src/net/http/server.h"

namespace cairn::http {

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

  env::Executor& executor_;
  Server& server_;
  Fallback fallback_;
  std::map<std::string, size_t> numbers_;  // of methods
  Site* unnamed_ = nullptr;
  absl::flat_hash_map<std::string, Site*> named_;
};

class Site final : public Routes {
 public:
  // An empty name: for requests that name no site. `sites` must outlive this object.
  Site(Sites& sites, std::string name) : sites_(sites), name_(std::move(name)) {}
  Site(const Site&) = delete;
  Site& operator=(const Site&) = delete;
  ~Site() override { SetServing(false); }

  // Whether new requests for its name come here; at first they do not. It takes the name from another
  // site that has it.
  void SetServing(bool on);
  bool serving() const { return sites_.Find(name_) == this; }

  // It sees each gRPC call before its handler, and may give it a CallNote. A stream has no message.
  using Observer = absl::AnyInvocable<void(const CallInfo&, std::string_view message, CallRef)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }

  // Like StartLocal, for a client's call that has come by a detour. It counts among this site's open
  // calls. Those of StartLocal do not, because they belong to this site's own handlers.
  Result<std::unique_ptr<LocalCall>> Take(const CallInfo& info, FollowingReceiver* receiver);

  // Neither of these may be called from within a handler of this site.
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
  void Remember(CallRef call);

  Sites& sites_;
  const std::string name_;
  Router router_;
  std::vector<Method*> methods_;  // by number; null: only other sites have it
  Gatekeeper gatekeeper_;
  Observer observer_;
  // Sessions do not tell when a call ends. Such calls are weeded out when the list has doubled.
  std::vector<CallRef> calls_;
  size_t weed_at_ = 0;
  Status closed_;
};

}  // namespace cairn::http

// Sites: several sets of handlers for the same paths on one server, like the virtual hosts of a web
// server. A request names its site (Options::site_field). Sites come and go while the server and its
// connections live on.
//
// Handlers that are registered with the server itself come first, and get the requests for all sites.
//
// Each loop has its own Sites, and knows only its own sites. A LoopServer brings small gRPC calls and
// streams straight to a lane that serves their name. All other requests arrive on the main loop. Its
// fallback must pass on those whose site is elsewhere: see src/net/relay/bridge.h.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/net/http/router.h"
#include "src/net/http/server.h"

namespace cairn::http {

class LoopServer;
class Site;

// As Routes, it stands for the server on its loop. Only that of the main loop takes handlers.
class Sites final : public Routes {
 public:
  // These get the requests for a name that no site of this loop serves now.
  struct Fallback {
    UnaryHandler unary;
    StreamFactory stream;
    HttpHandler http;
    Gatekeeper gatekeeper = nullptr;  // null: there is room
  };

  // Make the main loop's first, and pass it as `main` to the others before their loops start. It takes
  // the server's gatekeeper and its HTTP path "/". The server must outlive all of them, and take no more
  // requests once one is destroyed.
  Sites(env::Executor& executor, Server& server, Fallback fallback, Sites* main = nullptr);
  Sites(const Sites&) = delete;
  Sites& operator=(const Sites&) = delete;

  // The site that serves this name, or null.
  Site* Find(std::string_view name) const;
  // Gives a request to its site. It may have come to another server.
  void ServeHttp(const HttpRequest& request, HttpCall call);
  // Asks the gatekeeper of the site. Ok if this loop has none.
  Status MayEnter(std::string_view name, size_t bytes) const;
  // Whether a site of any loop has registered this path as a stream.
  bool IsStream(std::string_view path) const;

  void HandleUnary(std::string path, UnaryHandler handler) override;
  void HandleStream(std::string path, StreamFactory factory) override;
  void HandleHttp(std::string prefix, HttpHandler handler) override;
  void SetGatekeeper(Gatekeeper gatekeeper) override {
    fallback_.gatekeeper = std::move(gatekeeper);
  }
  // As if a client's call had arrived on this loop.
  Result<std::unique_ptr<LocalCall>> StartLocal(const CallInfo& info,
                                                LocalReceiver* receiver) override;
  const Options& options() const override { return server_.options(); }
  // The shares of other loops date from the last RefreshStats of any loop.
  ServerStats stats() const override;
  std::vector<MethodStats> method_stats() const override;
  // `done` runs when all other loops have told their shares, or at the deadline. Without other loops it
  // runs inside the call.
  void RefreshStats(env::Time deadline, env::Task done);

 private:
  friend class Site;
  struct Shared;
  // A method of any site.
  struct Entry {
    size_t number;
    bool stream;
  };

  Server& server() const;
  // Registers the method with the server if it is new.
  size_t NumberOf(const std::string& path, bool stream);
  std::optional<Entry> FindEntry(std::string_view path) const;
  // Adds a handler that gives each call to its site, on whichever loop it runs.
  void AddEntry(const std::string& path, Entry entry);
  // Gives a call to the site that will handle it. Null: it is for the fallback.
  Site* Assign(std::string_view name, CallRef call);
  // The connection loops will hear whether this loop serves the name now.
  void NoteChanged(const std::string& name);
  void PublishStats() const;

  env::Executor& executor_;
  const env::Lane lane_ = executor_.lane();
  Server& server_;
  LoopServer* const loop_server_;  // the same, or null
  const std::shared_ptr<Shared> shared_;
  Fallback fallback_;
  Router entries_;  // for StartLocal on a lane; the main loop's are in the server
  Site* unnamed_ = nullptr;
  absl::flat_hash_map<std::string, Site*> named_;
  std::set<std::string> changed_;
  env::TurnTask steer_;
};

// It belongs to the loop of its Sites. Several loops may each have a site of the same name.
class Site final : public Routes {
 public:
  // An empty name: for requests that name no site. `sites` must outlive this object.
  Site(Sites& sites, std::string name) : sites_(sites), name_(std::move(name)) {}
  Site(const Site&) = delete;
  Site& operator=(const Site&) = delete;
  ~Site() override { SetServing(false); }

  // Whether new requests for its name come here; at first they do not. It takes the name from another
  // site of its loop that has it.
  void SetServing(bool on);
  bool serving() const { return sites_.Find(name_) == this; }

  // It sees each gRPC call before its handler, and may give it a CallNote. A stream has no message.
  using Observer = absl::AnyInvocable<void(const CallInfo&, std::string_view message, CallRef)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }

  // It comes after the observer, and passes each call to its handler, at once or later. The handler
  // lives as long as the site.
  struct Gate {
    absl::AnyInvocable<void(const CallInfo&, std::string_view, UnaryCall, UnaryHandler&)> unary;
    absl::AnyInvocable<std::unique_ptr<StreamHandler>(const CallInfo&, StreamCall, StreamFactory&)>
        stream;
  };
  void SetGate(Gate gate) { gate_ = std::move(gate); }

  // Like StartLocal, for a client's call that was forwarded. It counts among this site's open
  // calls. Those of StartLocal do not, because they belong to this site's own handlers.
  Result<std::unique_ptr<LocalCall>> Take(const CallInfo& info, FollowingReceiver* receiver);
  // Takes a request, whichever name it has.
  void ServeHttp(const HttpRequest& request, HttpCall call);

  // Do not call these two from within a handler of this site.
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
  const Options& options() const override { return sites_.options(); }
  ServerStats stats() const override { return sites_.stats(); }
  std::vector<MethodStats> method_stats() const override { return sites_.method_stats(); }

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
  Gate gate_;
  // Sessions do not tell when a call ends. Such calls are weeded out when the list has doubled.
  std::vector<CallRef> calls_;
  size_t weed_at_ = 0;
  Status closed_;
};

}  // namespace cairn::http

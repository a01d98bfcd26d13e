// EtcdFrontEnd: the etcd API of one member, and what it needs beside the member: logins and
// observers. The process serves it, and so do the members of a simulated cluster.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "src/auth/login/login.h"
#include "src/env/env.h"
#include "src/etcd/etcd_api.h"
#include "src/http/server.h"
#include "src/member/host.h"
#include "src/version/version.h"

namespace cairn::server {

struct EtcdFrontEndOptions {
  NodeId self;
  version::Range speaks;
  auth::LoginOptions login;
  etcd::ApiOptions api;
};

class EtcdFrontEnd {
 public:
  // Registers the services with `http`. `host` and `http` must outlive this object. Fails if the
  // options for logins name files that cannot be used.
  static Result<std::unique_ptr<EtcdFrontEnd>> Make(const env::Env& env, member::Host& host,
                                                    http::Server& http,
                                                    const EtcdFrontEndOptions& options);
  EtcdFrontEnd(const EtcdFrontEnd&) = delete;
  EtcdFrontEnd& operator=(const EtcdFrontEnd&) = delete;

  etcd::EtcdApi& services() { return api_; }
  auth::Login& login() { return *login_; }
  // Like GroupMember::SetReplicaObserver, which this class uses itself.
  void SetReplicaObserver(std::function<void()> observer) {
    replica_observer_ = std::move(observer);
  }

 private:
  EtcdFrontEnd(const env::Env& env, member::Host& host, http::Server& http,
               const EtcdFrontEndOptions& options, std::unique_ptr<auth::Login> login);
  void Observe();
  static etcd::Damage DamageOf(member::Host& host);

  member::Host& host_;
  const std::unique_ptr<auth::Login> login_;
  etcd::EtcdApi api_;
  std::function<void()> replica_observer_;
};

}  // namespace cairn::server

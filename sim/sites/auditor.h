// Auditor: reads all data of a site after each of its promotions, and compares it with the history.
#pragma once

#include <set>
#include <string>

#include "sim/sites/line.h"
#include "sim/sites/scene.h"

namespace cairn::sim::sites {

class Auditor {
 public:
  Auditor(env::sim::Process& process, Scene& scene, const Site& site);

  // It also reads a site that was not promoted, or that it has read before.
  void ReadAgain() { read_ = nullptr, wanted_ = true; }
  bool is_idle() const;

 private:
  env::Routine<> Run();
  // These end early once the site has given its data up.
  env::Routine<> ReadKeys(Store store);
  env::Routine<> ReadObjects();
  env::Routine<> ReadObject(const Write& put);
  bool Lasts() const { return site_.era == era_ && !site_.record.follows(); }
  void Compare(Store store, const std::set<std::string>& keys, env::Time asked);
  void Fail(const std::string& what);
  const Machine& AnyMember();

  env::sim::Process& process_;
  Scene& scene_;
  const Site& site_;
  Line line_, named_line_;
  const Era* era_ = nullptr;   // that it reads
  const Era* read_ = nullptr;  // the last one that it has finished
  bool wanted_ = false;
  env::Routine<> running_ = Run();
};

}  // namespace cairn::sim::sites

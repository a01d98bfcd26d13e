// A client that writes into one store of one site all the time, whatever that site's role.
#pragma once

#include "sim/sites/judge.h"
#include "src/env/routine.h"

namespace cairn::sim::sites {

env::Routine<> KeepWriting(env::sim::Process& process, Scene& scene, Judge& judge, const Site& site,
                           Store store);

}  // namespace cairn::sim::sites

#include "sim/primary/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "sim/primary/client.h"
#include "sim/simulation.h"

namespace cairn::sim::pair {
namespace {

class PairRun final : public Simulation {
 public:
  PairRun(const RunOptions& options, Settings settings)
      : Simulation(options,
                   {.patience = 40 * options.election + env::seconds(60),
                    .seed_order = SeedOrder::kMembersFirst,
                    .counted = {"cuts", "deposed primaries", "failed requests", "far-off clocks",
                                "kills", "pauses", "repeated requests", "stops"}}),
        settings_(std::move(settings)) {}

 private:
  void SetUp() override {
    copies_.Heal();
    if (!BreakLink()) return;
    if (!Must("there is no first primary", [this] { return copies_.Level(); })) return;
    const PairClient::Options client{settings_.copies, options_.think_time_max,
                                     options_.request_timeout};
    for (size_t n = 0; n < options_.clients; ++n) {
      std::unique_ptr<PairClient>& slot = clients_.emplace_back();
      StartClient(world_.AddHost(fmt::format("c{}", n)), slot,
                  [this, client, &slot](env::sim::Process& process) {
                    slot = std::make_unique<PairClient>(process, client, tries_, counts_);
                  });
    }
  }

  void UnderFaults() override {
    if (options_.AnyFault()) copies_.StartFaults();
    Wait(options_.safety_phase);
  }

  void AfterFaults() override {
    copies_.Heal();
    const size_t enough = counts_["answers"] + 20;
    if (!Must("clients get no answers", [&] { return counts_["answers"] >= enough; })) return;
    for (const auto& client : clients_) client->AskForList();
    const auto listed = [](const auto& client) { return client->list().has_value(); };
    if (!Must("a client gets no list", [&] { return std::ranges::all_of(clients_, listed); }))
      return;
    // Lists only grow.
    const auto length = [](const auto& client) { return client->list()->size(); };
    CheckTries(tries_, *(*std::ranges::max_element(clients_, {}, length))->list(), violations_);
    Must("a backup does not catch up", [this] { return copies_.Level(); });
  }

  const Settings settings_;
  std::vector<Try> tries_;
  Copies copies_{world_, options_, settings_, counts_, violations_};
  std::deque<std::unique_ptr<PairClient>> clients_;
};

}  // namespace

RunResult RunPair(const RunOptions& options, const Settings& settings, bool log) {
  return PairRun(options, settings).Go(log);
}

}  // namespace cairn::sim::pair

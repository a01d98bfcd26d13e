// LinkTraffic: holds one link to its user's limit and turn, and tells the meter of its requests.
//
// The port learns a request's cost only when it has it. So each request goes on, and the next one waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/frontend/traffic/pass.h"
#include "src/services/mount/wire/frames.h"

namespace cairn::mount {

class LinkTraffic {
 public:
  // `resume` runs when a pause ends, and may destroy this object. `meter` may be null.
  LinkTraffic(env::Executor& executor, traffic::Meter* meter, traffic::Turns& turns,
              std::string client, std::function<void()> resume);

  void Identify(std::string_view user, std::string file_system);
  // Changes, reads and listings must wait.
  bool paused() const { return pass_.waits(); }
  // Others wait for a lock or the journal of this mount, so it must not pause. It may call `resume`.
  void SetUrgent(bool urgent);
  void SetBehind(bool behind) { pass_.SetBehind(behind); }

  void OnChange(const wire::Change& change, size_t bytes);
  void OnRead(const wire::Read& read);
  void OnReadEnded(const wire::Read& read, env::Time began, bool failed);
  // For all frames of the control connection.
  void OnRequest(const wire::Frame& frame);
  void OnAnswer(const wire::Frame& frame);

 private:
  enum class Kind : uint8_t { kChange, kList, kLock };
  struct Open {
    std::string_view call;  // a constant
    std::string key;
    size_t bytes = 0;
    env::Time began;
  };
  using OpenRequests = std::map<std::pair<Kind, uint64_t>, Open>;

  void Pay(traffic::Cost cost);
  void Remember(Kind kind, uint64_t number, Open open);
  // Of this kind, with numbers from `first` to `last`.
  void End(Kind kind, uint64_t first, uint64_t last);
  void Tell(traffic::Event event, env::Time began);

  env::Executor& executor_;
  traffic::Pass pass_;
  const std::string client_;
  const std::function<void()> resume_;
  std::string file_system_;
  bool urgent_ = false;
  OpenRequests open_;  // that began while somebody watched
};

}  // namespace cairn::mount

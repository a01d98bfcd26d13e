#include "src/services/jobs/wiring/service.h"

#include "src/services/jobs/wiring/hadoop_command.h"
#include "src/services/jobs/wiring/job_command.h"
#include "src/services/jobs/wiring/member_setup.h"
#include "src/services/jobs/wiring/worker_command.h"

namespace cairn::jobs {

frontend::Service AsService() {
  return {.commands = {JobCommand(), HadoopCommand(), WorkerCommand()},
          .configure = frontend::WithoutFlags(MemberSetup())};
}

}  // namespace cairn::jobs

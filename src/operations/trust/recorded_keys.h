// RecordedKeys: a member's share in admitting only the keys that the cluster has recorded. Each member has
// the keys of the CAs, and keeps them after its removal. So a signature proves too little.
//
// Keeper writes the recorded keys into the lists that TLS reads. This class sees to it that they lock
// nobody out:
//
//   - The lists begin only once the record has the key of each data node and worker.
//   - A member that was added by hand, or restored, could not tell its keys, because the others would
//     refuse it. So each of them dials its peer URL, which an operator has given, and admits the key that
//     answers there. That needs no majority, which may be impossible without the newcomer.
//   - A restore forgets the certificates that are newer than its backup. A member that has kept its folder
//     brings them back.
//
// It also renews the secret of the login tokens after each removal, because these need no certificate.
#pragma once

#include <optional>
#include <string>

#include "src/cluster/background/runner.h"
#include "src/operations/trust/parts.h"

namespace cairn::pki {

// Nothing: a signature of the CAs is still enough.
std::optional<Admitted> AdmittedBy(const trust::Record& record);

// Waits until the members admit the keys of this record, so that a new certificate works at once.
env::Routine<> AwaitAdmitted(Parts& parts, const trust::Record& record);

class RecordedKeys {
 public:
  explicit RecordedKeys(Parts& parts);

  // The data nodes and workers for whose keys the lists wait.
  const trust::Names& awaited() const { return awaited_; }

 private:
  env::Routine<Status> BeginLists(background::Job& job);
  env::Routine<Status> RecallCertificates(background::Job& job);
  env::Routine<Status> RenewLogins(background::Job& job);
  env::Routine<Status> WelcomeNewcomers(background::Job& job);
  // Empty if no certificate of peer-ca answers.
  env::Routine<std::string> HolderAt(std::string url);

  Parts& parts_;
  trust::Names awaited_;
  std::string remembered_;              // the file of certificates, once it is of this cluster
  std::optional<Newcomers> newcomers_;  // once they are read
  background::Runner runner_;
  background::Job begin_, recall_, logins_, welcome_;
};

}  // namespace cairn::pki

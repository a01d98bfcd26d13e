// TLS between ready nodes, for C. Link cairn-c-tls in place of cairn-c. cairn/tls.h describes the
// files.
#ifndef CAIRN_RAFT_TLS_H_
#define CAIRN_RAFT_TLS_H_

#include "cairn/raft.h"

#ifdef __cplusplus
extern "C" {
#endif

// For cairn_node_options. You may free it as soon as cairn_node_start has returned.
cairn_tls* cairn_tls_new(const char* cert_file, const char* key_file,
                         const char* trusted_ca_file) CAIRN_NOEXCEPT;
void cairn_tls_free(cairn_tls* tls) CAIRN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // CAIRN_RAFT_TLS_H_

# What users do for themselves: their password, access keys, certificates and client file.
cairn_library(account_service
  SOURCES cert_command.cc host_login_command.cc own_keys.cc service.cc
  DEPS cairn_client cairn_grpc_client cairn_router cairn_objects_node cairn_s3_service cairn_service cairn_tls
    absl::time)

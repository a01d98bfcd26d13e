# Calls with etcd's protocol and login, for the commands of `cairn`.
cairn_library(etcd_client SOURCES client.cc endpoint_list.cc DEPS cairn_client cairn_etcd_errors cairn_http)

cairn_test(etcd_client_test SOURCES client_test.cc DEPS cairn_etcd_client)

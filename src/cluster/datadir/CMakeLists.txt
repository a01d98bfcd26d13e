# The data directory of a member that does not run: its identity, its folders, and their one writer.
cairn_library(datadir SOURCES folder.cc folder_writer.cc identity.cc new_member.cc DEPS cairn_member OpenSSL::Crypto)

cairn_test(datadir_test SOURCES folder_writer_test.cc DEPS cairn_datadir cairn_etcd_kind cairn_proto cairn_env_sim)

# The data directory of a member that does not run: its identity, its folders, and how a new one gets data.
cairn_library(datadir SOURCES folder.cc identity.cc new_member.cc DEPS cairn_member OpenSSL::Crypto)

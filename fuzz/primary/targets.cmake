# Included by ../CMakeLists.txt.
list(APPEND targets primary/pair.cc)
list(APPEND libraries cairn_env_replay cairn_pair_records)

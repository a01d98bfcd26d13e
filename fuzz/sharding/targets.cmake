# Included by ../CMakeLists.txt.
list(APPEND targets sharding/questions.cc)
list(APPEND whole_libraries cairn_sharding_order)

cairn_fuzzed_files(shard_questions services/sharding/order/questions.cc)

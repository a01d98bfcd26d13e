find_library(CRYPT crypt REQUIRED)

# Who somebody is. What somebody may do is decided by src/store/auth/directory.h.
cairn_library(auth_credentials
  SOURCES bcrypt.cc digest.cc jwt.cc passwords.cc signing_key.cc simple_tokens.cc token_cache.cc
  DEPS cairn_env cairn_base OpenSSL::Crypto absl::strings absl::flat_hash_map protobuf::libprotobuf ${CRYPT})
# Under ThreadSanitizer, protobuf's headers give Struct another layout than its library has.
if(CAIRN_SANITIZE STREQUAL thread)
  target_compile_options(cairn_auth_credentials PRIVATE -U__SANITIZE_THREAD__ -D_GLIBCXX_TSAN=1)
endif()

cairn_library(auth_login SOURCES key_files.cc login.cc DEPS cairn_auth_credentials cairn_auth)
cairn_test(auth_login_test
  SOURCES bcrypt_test.cc jwt_test.cc login_test.cc passwords_test.cc signing_key_test.cc simple_tokens_test.cc
    token_cache_test.cc
  DEPS cairn_auth_credentials cairn_env_sim cairn_auth_login)

find_package(benchmark QUIET)
if(benchmark_FOUND AND CAIRN_TESTS)
  add_executable(tokens_bench EXCLUDE_FROM_ALL tokens_bench.cc)
  target_link_libraries(tokens_bench PRIVATE cairn_auth_login cairn_allocations cairn_env_sim cairn_flags
    benchmark::benchmark GTest::gtest)
endif()

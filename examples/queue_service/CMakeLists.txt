# build/PRESET/cairn-queue: the program `cairn` with this service added. Never installed.
add_executable(cairn-queue)
cairn_joined_sources(cairn-queue machine.cc plug_in.cc queue_command.cc service.cc)
# Not less, for the reason given at cairn_cold.
target_compile_options(cairn-queue PRIVATE -O1)
cairn_use_precompiled(cairn-queue server)

target_sources(cairn-queue PRIVATE $<TARGET_OBJECTS:cairn>)
target_link_libraries(cairn-queue PRIVATE cairn_cli cairn_server cairn_witness_process cairn_env_posix cairn_flags)
set_target_properties(cairn-queue PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

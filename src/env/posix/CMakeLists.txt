cairn_library(env_posix
  SOURCES address.cc connect_race.cc error.cc file.cc limits.cc listener.cc loop.cc network.cc
    pipe.cc real_loops.cc signals.cc socket.cc stream.cc supervisor.cc terminal.cc timers.cc worker.cc
  DEPS cairn_env Threads::Threads)
cairn_library(env_guest SOURCES guest_env.cc rewrite.cc DEPS cairn_env_posix)
cairn_position_independent(cairn_env_guest)
cairn_test(env_posix_test
  SOURCES addresses_test.cc child_test.cc file_test.cc limits_test.cc loop_test.cc loops_test.cc network_test.cc
  DEPS cairn_env_child)

# These are not part of the installed library.
if(CAIRN_SERVER)
  cairn_library(env_child SOURCES child.cc DEPS cairn_env_posix)
  cairn_library(env_folder SOURCES folder.cc DEPS cairn_env_posix)
  cairn_library(env_machine SOURCES machine.cc DEPS cairn_env_posix)
  cairn_library(env_question SOURCES question.cc)
  cairn_library(env_sharing SOURCES sharing.cc DEPS cairn_env)
  cairn_library(env_usage SOURCES control_group.cc usage.cc DEPS cairn_env_posix)
  cairn_test(env_usage_test SOURCES control_group_test.cc DEPS cairn_env_usage)
  # An object, because the linker would take nothing from an archive that it reads before libgcc's.
  add_library(cairn_old_glibc OBJECT old_glibc.cc)
  cairn_position_independent(cairn_old_glibc)
  target_link_libraries(cairn_old_glibc PRIVATE cairn_flags)
  # Sanitizers bring an unwinder of their own.
  if(CAIRN_TESTS AND NOT CAIRN_SANITIZE)
    cairn_test(old_glibc_test SOURCES old_glibc_test.cc DEPS cairn_old_glibc -static-libstdc++ -static-libgcc)
  endif()
endif()

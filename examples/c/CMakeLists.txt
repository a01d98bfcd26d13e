# A project in C alone that uses the installed library. Either target serves either program.
cmake_minimum_required(VERSION 3.25)
project(cairn_in_c LANGUAGES C)

find_package(cairn 0.1 REQUIRED)

add_executable(three_nodes three_nodes.c)
target_link_libraries(three_nodes PRIVATE cairn::raft_c)  # shared

add_executable(three_cores three_cores.c)
target_link_libraries(three_cores PRIVATE cairn::raft)  # static

# Uses the installed library, or with -DCAIRN_GIT=URL fetches it.
cmake_minimum_required(VERSION 3.25)
project(counter LANGUAGES CXX)

if(CAIRN_GIT)
  include(FetchContent)
  FetchContent_Declare(cairn GIT_REPOSITORY ${CAIRN_GIT} GIT_TAG main)
  FetchContent_MakeAvailable(cairn)
else()
  find_package(cairn 0.1 REQUIRED)
endif()

add_executable(counter counter.cc)
target_link_libraries(counter PRIVATE cairn::raft)

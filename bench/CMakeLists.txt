foreach(folder http lease load node scale)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME bench_suite_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/suite/suite_test.py)
set_tests_properties(bench_suite_test PROPERTIES TIMEOUT 60 LABELS tree ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")

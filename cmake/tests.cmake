# Declares tests. A test's labels say what it is and in which tier of scripts/test it runs (docs/internals/testing.md):
#   unit, sim, e2e, fuzz   its kind
#   main                   tier 1 too; a test without main, full or timing runs in tiers 2 and 3
#   full                   tier 3 only
#   timing                 tier 3 only: it checks real latency, and runs alone
#   alone                  its checks bound a gap in real time, so no other test runs beside it
#   load                   it keeps the machine busy, so few such tests run at once
#   fixed_ports            it listens on the ports of a release's data, so only one such test runs at a time
#   slow                   with `full`, its time limit is two hours instead of 20 minutes
#   covered                tier 3 omits it, because another test there does the same and more
# conclave_add_test adds the label of its group in tier 3: release, models, timing or platforms.

# Targets that build what the tests need: the unit tests, those of them that CI runs under ASan, without it and under TSan, the tests
# on the simulator, all other tests with their programs, and the tests of tier 1.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(unit_tests)
  add_custom_target(asan_tests)
  add_custom_target(unsanitized_tests)
  add_dependencies(unit_tests asan_tests unsanitized_tests)
  add_custom_target(thread_tests)
  add_custom_target(simulator_tests)
  add_custom_target(system_tests)
  add_custom_target(main_tests)

  # Most tests of real processes wait, so scripts/test runs more tests than there are cores. These slots limit the others.
  include(ProcessorCount)
  ProcessorCount(CONCLAVE_BUSY_SLOTS)
  if(CONCLAVE_BUSY_SLOTS GREATER 4)  # as in scripts/test
    set(CONCLAVE_BUSY_SLOTS 4)
  endif()
  math(EXPR CONCLAVE_BUSY_SLOTS "${CONCLAVE_BUSY_SLOTS} + 1")
  set(CTEST_RESOURCE_SPEC_FILE "${PROJECT_BINARY_DIR}/test-resources.json")
  file(CONFIGURE OUTPUT "${CTEST_RESOURCE_SPEC_FILE}" CONTENT
    [[{"version": {"major": 1, "minor": 0}, "local": [{"busy": [{"id": "0", "slots": ${CONCLAVE_BUSY_SLOTS}}]}]}]])

  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${CMAKE_CURRENT_LIST_DIR}/test_costs.txt")
  file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/test_costs.txt" CONCLAVE_TEST_COSTS REGEX "^[^#]")
endif()

# The thread sanitizer keeps a list of the addresses that it has reported, suppressed ones too, and reads it through each time:
# without the list, what gRPC does takes seconds instead of many minutes.
set(CONCLAVE_SANITIZER_ENVIRONMENT
  "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/cmake/tsan.supp:suppress_equal_addresses=0"
  "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/cmake/lsan.supp:print_suppressions=0")

# conclave_add_test(<name> LABELS label ... [ENVIRONMENT NAME=value ...] [NEEDS target ...] COMMAND program argument ...):
# a ctest entry. NEEDS are the other programs that it runs. A test that cannot run here exits with 77.
function(conclave_add_test name)
  cmake_parse_arguments(ARG "" "" "LABELS;ENVIRONMENT;NEEDS;COMMAND" ${ARGN})
  add_test(NAME ${name} COMMAND ${ARG_COMMAND})
  if("main" IN_LIST ARG_LABELS)
    list(GET ARG_COMMAND 0 program)
    foreach(needed IN LISTS program ARG_NEEDS)
      if(TARGET ${needed})
        add_dependencies(main_tests ${needed})
      endif()
    endforeach()
  endif()
  conclave_add_group_label(ARG_LABELS)
  # The time limit only ends a test that hangs. It must never fail a test on a slow machine.
  set_tests_properties(${name} PROPERTIES
    LABELS "${ARG_LABELS}" ENVIRONMENT "${ARG_ENVIRONMENT}" SKIP_RETURN_CODE 77 TIMEOUT 1200)
  if("slow" IN_LIST ARG_LABELS AND "full" IN_LIST ARG_LABELS)
    set_tests_properties(${name} PROPERTIES TIMEOUT 7200)
  endif()
  conclave_schedule_test(${name} ${ARG_LABELS})
endfunction()

# conclave_add_group_label(<variable>): adds the label of the test's group in tier 3 to the list of labels in the variable.
function(conclave_add_group_label variable)
  set(labels ${${variable}})
  if("timing" IN_LIST labels OR "covered" IN_LIST labels OR CONCLAVE_SANITIZE)
    return()
  elseif("full" IN_LIST labels AND "packaging" IN_LIST labels)
    set(group platforms)
  elseif("full" IN_LIST labels AND NOT "e2e" IN_LIST labels)
    set(group models)
  else()
    set(group release)
  endif()
  set(${variable} ${labels} ${group} PARENT_SCOPE)
endfunction()

# conclave_schedule_test(<name> <label>...): tells CTest when to start the test, and which tests may run beside it.
function(conclave_schedule_test name)
  set(labels ${ARGN})
  if(";${CONCLAVE_TEST_COSTS}" MATCHES ";${name} ([0-9]+)")
    set(cost ${CMAKE_MATCH_1})
  elseif("slow" IN_LIST labels AND "full" IN_LIST labels)
    set(cost 600)
  else()
    set(cost 1)
  endif()
  if("alone" IN_LIST labels OR "timing" IN_LIST labels)
    # A test that runs alone goes first, while tier 2 still has compilers to use the idle cores.
    math(EXPR cost "${cost} + 100000")
    set_tests_properties(${name} PROPERTIES RUN_SERIAL TRUE)
  elseif("load" IN_LIST labels OR NOT "script" IN_LIST labels)
    set_tests_properties(${name} PROPERTIES RESOURCE_GROUPS busy:1)
  endif()
  set_tests_properties(${name} PROPERTIES COST ${cost})
  if("fixed_ports" IN_LIST labels)
    set_tests_properties(${name} PROPERTIES RESOURCE_LOCK fixed_ports)
  elseif("platforms" IN_LIST labels)  # `cmake --install` and cpack write into the build folder
    set_tests_properties(${name} PROPERTIES RESOURCE_LOCK installation)
  endif()
endfunction()

# conclave_test(<name> SOURCES a_test.cc ... [APART b_test.cc ...] DEPS lib ... [LABELS unit] [SHARDS n]
# [FULL_SHARDS n] [ONE_THREAD | SLOW_UNDER_TSAN] [ASAN]): a GoogleTest program and its ctest entry, or n entries that share its tests.
#   APART             starts another unit of joined sources (cmake/joined_sources.cmake)
#   FULL_SHARDS       its Full suites take many minutes, so n entries with the label `slow` share them
#   ONE_THREAD        it starts no thread, so the TSan build leaves it out
#   SLOW_UNDER_TSAN   it takes long to build or to run with TSan, so only tier 3 and `scripts/test --tsan` do that
#   ASAN              tier 2 runs it under ASan instead of on the dev build. Tier 3 runs all unit tests under ASan
# Suites whose names end in Timing or Full get entries of their own, <name>_timing and <name>_full, with that label.
function(conclave_test name)
  cmake_parse_arguments(ARG "ONE_THREAD;SLOW_UNDER_TSAN;ASAN" "SHARDS;FULL_SHARDS" "SOURCES;DEPS;LABELS" ${ARGN})
  if(NOT PROJECT_IS_TOP_LEVEL OR (ARG_ONE_THREAD AND CONCLAVE_SANITIZE STREQUAL thread))
    return()
  endif()
  conclave_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} GTest::gmock GTest::gtest_main)
  target_compile_options(${name} PRIVATE ${CONCLAVE_UNOPTIMISED_OPTIONS})
  conclave_precompile(${name} KIND test DEPS ${ARG_DEPS})

  if(NOT ARG_LABELS)
    set(ARG_LABELS unit)
  endif()
  if("sim" IN_LIST ARG_LABELS)
    add_dependencies(simulator_tests ${name})
  elseif(NOT "unit" IN_LIST ARG_LABELS)
    add_dependencies(system_tests ${name})
  else()
    if(ARG_ASAN)
      add_dependencies(asan_tests ${name})
      list(APPEND ARG_LABELS asan)
    else()
      add_dependencies(unsanitized_tests ${name})
    endif()
    if(NOT ARG_SLOW_UNDER_TSAN AND NOT ARG_ONE_THREAD)
      add_dependencies(thread_tests ${name})
      list(APPEND ARG_LABELS threads)
    endif()
  endif()

  conclave_add_shards(${name} SHARDS ${ARG_SHARDS} LABELS ${ARG_LABELS} COMMAND ${name} --gtest_filter=-*Timing.*:*Full.*)
  conclave_has_suite(Timing found ${ARG_SOURCES})
  if(found)
    conclave_add_shards(${name}_timing LABELS timing COMMAND ${name} --gtest_filter=*Timing.*)
  endif()
  conclave_has_suite(Full found ${ARG_SOURCES})
  if(found)
    set(labels full)
    if(ARG_FULL_SHARDS)
      list(APPEND labels slow)
    endif()
    conclave_add_shards(${name}_full SHARDS ${ARG_FULL_SHARDS} LABELS ${labels} COMMAND ${name} --gtest_filter=*Full.*)
  endif()
endfunction()

# conclave_add_shards(<name> [SHARDS n] LABELS label ... COMMAND program argument ...): a ctest entry for a GoogleTest
# program, or the entries <name>_1 to <name>_n that share its tests.
function(conclave_add_shards name)
  cmake_parse_arguments(ARG "" "SHARDS" "LABELS;COMMAND" ${ARGN})
  if(NOT ARG_SHARDS)
    set(ARG_SHARDS 1)
  endif()
  foreach(shard RANGE 1 ${ARG_SHARDS})
    set(entry ${name})
    if(ARG_SHARDS GREATER 1)
      set(entry ${name}_${shard})
    endif()
    math(EXPR index "${shard} - 1")
    conclave_add_test(${entry} LABELS ${ARG_LABELS}
      ENVIRONMENT ${CONCLAVE_SANITIZER_ENVIRONMENT} GTEST_TOTAL_SHARDS=${ARG_SHARDS} GTEST_SHARD_INDEX=${index}
      COMMAND ${ARG_COMMAND})
  endforeach()
endfunction()

# conclave_has_suite(<ending> <variable> a_test.cc ...): returns true if the name of a suite in the sources has this ending.
function(conclave_has_suite ending variable)
  set(${variable} FALSE PARENT_SCOPE)
  list(REMOVE_ITEM ARGN APART)
  foreach(source IN LISTS ARGN)
    file(STRINGS "${source}" tests REGEX "${CONCLAVE_SUITE_MARK}${ending}," LIMIT_COUNT 1)
    if(tests)
      set(${variable} TRUE PARENT_SCOPE)
    endif()
  endforeach()
endfunction()

# conclave_long_test(<name> PROGRAM test FILTER tests SCALE n): runs random tests of a program n times as long
# (base/test_scale.h), which is a million operations of each module or more. Too slow under a sanitizer.
function(conclave_long_test name)
  cmake_parse_arguments(ARG "" "PROGRAM;FILTER;SCALE" "" ${ARGN})
  if(CONCLAVE_SANITIZE)
    return()
  endif()
  conclave_add_test(${name} LABELS slow full ENVIRONMENT CONCLAVE_TEST_SCALE=${ARG_SCALE}
    COMMAND ${ARG_PROGRAM} --gtest_filter=${ARG_FILTER} --gtest_brief=1)
endfunction()

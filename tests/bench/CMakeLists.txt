# Load and ceilings; tests/bench/compare drives them. A short test keeps them working.
add_library(bench_client STATIC client.c histogram.c)
target_link_libraries(bench_client PUBLIC chronik_wire PkgConfig::SSL)

add_executable(loadgen connections.c e2e.c fetch.c first.c loadgen.c produce.c queue.c round.c
               template.c topics.c txn.c window.c)
target_link_libraries(loadgen PRIVATE bench_client)
# The client of tests/bench/failover.
add_executable(pulse pulse.c)
target_link_libraries(pulse PRIVATE bench_client)
# The consumer groups of tests/bench/groups.py.
add_executable(groups fleet.c fleet_consumer.c groups.c)
target_link_libraries(groups PRIVATE bench_client)
# The librdkafka clients of tests/bench/overload.
add_executable(crowd crowd.c)
target_link_libraries(crowd PRIVATE chronik_base PkgConfig::RDKAFKA)
# The librdkafka clients and the cloud volume of tests/bench/compare.
add_executable(rdload rdload.c)
target_link_libraries(rdload PRIVATE bench_client PkgConfig::RDKAFKA)
add_executable(slowfile slowfile.c)
target_link_libraries(slowfile PRIVATE bench_client)
add_executable(nullsink nullsink.c)
target_link_libraries(nullsink PRIVATE bench_client)
add_executable(diskloop diskloop.c)
target_link_libraries(diskloop PRIVATE bench_client pthread)
add_library(turn_clock MODULE turn_clock.c)
# For chaos/run --soak, and the suite mirror.
add_library(heap_gauge MODULE heap_gauge.c)

chronik_test(bench/histogram_test USES bench_client)
chronik_run(bench/smoke ${CMAKE_CURRENT_SOURCE_DIR}/smoke ${CMAKE_CURRENT_BINARY_DIR})
set(build --build ${PROJECT_BINARY_DIR})
chronik_run(bench/published ${CMAKE_CURRENT_SOURCE_DIR}/compare --publish check)
chronik_run(bench/report_test ${CMAKE_CURRENT_SOURCE_DIR}/report_test ${build})
chronik_run(bench/client_ids ${CMAKE_CURRENT_SOURCE_DIR}/client_ids memory --ids 1000
            --binary $<TARGET_FILE:chronikd>)
chronik_run(bench/scale ${CMAKE_CURRENT_SOURCE_DIR}/scale reading --small ${build})
chronik_run(bench/compaction ${CMAKE_CURRENT_SOURCE_DIR}/compaction.py --megabytes 70 --runs 1
            --ms 1000 ${build})
foreach(what share survive aged)
  chronik_run(bench/groups_${what} ${CMAKE_CURRENT_SOURCE_DIR}/groups.py ${what} --quick ${build})
endforeach()
chronik_run(bench/groups_consumer ${CMAKE_CURRENT_SOURCE_DIR}/groups.py survive --consumer --quick
            ${build})

# The storage layer by itself.
add_executable(storebench storebench.c)
target_link_libraries(storebench PRIVATE chronik_storage)

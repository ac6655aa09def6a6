# One real daemon: what its program takes, prints and survives.
foreach(test dump_log signals starts names file_limit memory exposure compaction network_threads)
  chronik_run(daemon/${test} ${CMAKE_CURRENT_SOURCE_DIR}/${test}_test
              --binary $<TARGET_FILE:chronikd> --work ${CMAKE_CURRENT_BINARY_DIR}/${test})
endforeach()

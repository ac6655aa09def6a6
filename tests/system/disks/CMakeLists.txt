# Real daemons with several log directories.
foreach(suite directories file_systems strays mounts with_kafka)
  chronik_run(disks/${suite} ${CMAKE_CURRENT_SOURCE_DIR}/directories_test --suite ${suite}
              --binary $<TARGET_FILE:chronikd> --ctl $<TARGET_FILE:chronikctl>
              --work ${CMAKE_CURRENT_BINARY_DIR}/${suite})
endforeach()
chronik_scenarios(histories histories_test --binary $<TARGET_FILE:chronikd>
                  --ctl $<TARGET_FILE:chronikctl> --work ${CMAKE_CURRENT_BINARY_DIR}/histories)
chronik_run(disks/full ${CMAKE_CURRENT_SOURCE_DIR}/full_test --binary $<TARGET_FILE:chronikd>
            --work ${CMAKE_CURRENT_BINARY_DIR}/full)

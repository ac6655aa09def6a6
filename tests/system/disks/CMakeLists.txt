# Real daemons with several log directories.
chronik_run(disks/directories ${CMAKE_CURRENT_SOURCE_DIR}/directories_test
            --binary $<TARGET_FILE:chronikd> --work ${CMAKE_CURRENT_BINARY_DIR}/directories)

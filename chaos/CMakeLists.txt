# The chaos test's load: producers and consumers that write down what they were told.
add_subdirectory(check)
add_executable(chaos_load chaos_load.c consume.c history.c kinds.c member.c produce.c transact.c)
target_link_libraries(chaos_load PRIVATE test_load)

set(chaos_run ${CMAKE_CURRENT_SOURCE_DIR}/run
    --binary $<TARGET_FILE:chronikd> --load $<TARGET_FILE:chaos_load>)
chronik_run(chaos/steps ${chaos_run} --work ${CMAKE_CURRENT_BINARY_DIR}/steps)
chronik_run(chaos/rounds ${chaos_run} --work ${CMAKE_CURRENT_BINARY_DIR}/rounds
            --rounds 6 --seed 4)
chronik_run(chaos/power ${chaos_run} --work ${CMAKE_CURRENT_BINARY_DIR}/power
            power-cut-all --rounds 2)
chronik_run(chaos/life ${chaos_run} --work ${CMAKE_CURRENT_BINARY_DIR}/life --life --seed 1)
chronik_run(chaos/remote ${chaos_run} --work ${CMAKE_CURRENT_BINARY_DIR}/remote
            --remote builtin --rounds 3 --seed 1)
set_tests_properties(chaos/power PROPERTIES SKIP_RETURN_CODE 2) # no mounts here
set_property(TEST chaos/steps chaos/rounds chaos/power chaos/life chaos/remote
             APPEND PROPERTY LABELS release)
set(chaos_operator ${chaos_run} --ctl $<TARGET_FILE:chronikctl>
    --operator --no-shrink --jobs 2 --patience 60)
chronik_run(chaos/operator ${chaos_operator} --work ${CMAKE_CURRENT_BINARY_DIR}/operator
            --seed 8 --seeds 4)
chronik_run(chaos/operator_replays ${chaos_operator} --work ${CMAKE_CURRENT_BINARY_DIR}/replays
            --replay "nodes=1 mount-late" --replay "disks=2 freeze restart"
            --replay "nodes=1 flip-bit put-back fill:disk=0 give-up"
            --replay "disks=2 replace unmount:disk=2"
            --replay "nodes=3,disks=2 replace remove:disk=2"
            --replay "nodes=3,disks=3,bucket=plain remove:node=0,disk=3 give-up"
            --replay "disks=2,pinned=1 unmount:disk=0 remedy unmount remedy"
            --replay "disks=2,bucket=plain,pinned=1 back-up-bucket lose-settings replace give-up"
            --replay "pinned=1 lose-settings start-empty put-back"
            --replay "disks=2 replace:disk=2" --replay "bucket=locked,aged=1 restore:variant=1")
chronik_run(chaos/operator_remedies ${chaos_operator} --work ${CMAKE_CURRENT_BINARY_DIR}/remedies
            --replay "nodes=3 back-up start-empty older-copy"
            --replay "nodes=3,disks=2,pinned=1 unmount:node=0,stop=outage give-up"
            --replay "metadata=1 unmount:disk=0 put-back unmount:disk=9"
            --replay "nodes=3 replace:node=3,stop=outage unmount:disk=0,stop=outage"
            --replay "nodes=3 replace:node=3,stop=outage replace:stop=outage"
            --replay "disks=2 swap:disk=2 mount-late:disk=2"
            --replay "disks=2,metadata=1 reorder:stop=outage remedy move-logs:stop=outage remedy \
move-logs:stop=kill,variant=3"
            --replay "disks=2,pinned=1 unmount give-up restart put-back"
            --replay "metadata=1,bucket=plain replace:disk=9 swap-bucket"
            --replay "nodes=1 flip-bit:variant=1 fill give-up"
            --replay "disks=2,bucket=plain,pinned=1 leave-copy swap:variant=3 unmount give-up"
            --replay "bucket=plain back-up-bucket mount-topic restore older-bucket:stop=kill")
set_tests_properties(chaos/operator chaos/operator_replays chaos/operator_remedies
                     PROPERTIES SKIP_RETURN_CODE 2 LABELS release)
chronik_run(chaos/operator_mirrors ${chaos_operator} --work ${CMAKE_CURRENT_BINARY_DIR}/mirrors
            --mirror --seed 1 --seeds 4 --jobs 4)
set_tests_properties(chaos/operator_mirrors PROPERTIES LABELS release)
chronik_run(chaos/queue ${CMAKE_CURRENT_SOURCE_DIR}/queue --binary $<TARGET_FILE:chronikd>
            --records 8000 --consumers 3 --seeds 1 --kill-s 1)

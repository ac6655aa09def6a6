# Mirrors of other clusters.
chronik_scenarios(mirror metadata_test $<TARGET_FILE:chronikd>)
chronik_scenarios(mirror groups_test $<TARGET_FILE:chronikd>)
chronik_scenarios(mirror records_test $<TARGET_FILE:chronikd>)
chronik_scenarios(mirror commands_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror script_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror limits_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror mistakes_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror kafka_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_run(mirror/cut_over_under_load ${CMAKE_CURRENT_SOURCE_DIR}/load_test
            $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
set_tests_properties(mirror/cut_over_under_load PROPERTIES PROCESSORS 6) # four JVMs

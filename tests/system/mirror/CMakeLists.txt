# Mirrors of other clusters.
chronik_scenarios(mirror metadata_test $<TARGET_FILE:chronikd>)
chronik_scenarios(mirror groups_test $<TARGET_FILE:chronikd>)
chronik_scenarios(mirror records_test $<TARGET_FILE:chronikd>)
chronik_scenarios(mirror commands_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror script_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror limits_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror mistakes_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
chronik_scenarios(mirror kafka_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)

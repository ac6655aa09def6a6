# The schema registry.
chronik_scenarios(registry listener_test $<TARGET_FILE:chronikd>)
chronik_scenarios(registry topic_test $<TARGET_FILE:chronikd>)
chronik_scenarios(registry tools_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)

# The schema registry.
chronik_scenarios(registry listener_test $<TARGET_FILE:chronikd>)

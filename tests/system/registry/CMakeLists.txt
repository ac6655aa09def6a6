# The schema registry.
chronik_scenarios(registry listener_test)
chronik_scenarios(registry topic_test)
chronik_scenarios(registry tools_test)

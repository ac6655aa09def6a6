# The tools and the nodes name the cause of a failure, and the setting behind it.
chronik_scenarios(messages addresses_test)

# The tools and the nodes name the cause of a failure, and the setting behind it.
chronik_scenarios(messages addresses_test)
chronik_scenarios(messages client_files_test)
chronik_scenarios(messages nodes_test)

# The reset of a group whose consumers are running.
chronik_scenarios(live_resets live_test)
chronik_scenarios(live_reset_clients clients_test)

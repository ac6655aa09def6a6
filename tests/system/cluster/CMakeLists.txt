# Three real daemons whose nodes are killed, paused, wiped and started again.
chronik_scenarios(cluster run)
chronik_scenarios(cluster leases_test)

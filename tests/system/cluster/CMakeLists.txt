# Three real daemons whose nodes are killed, paused, wiped and started again.
chronik_scenarios(cluster run)
chronik_scenarios(cluster leases_test)
chronik_scenarios(cluster coordinators_test)
chronik_scenarios(cluster congestion_test)

# Some scenarios again, with the network threads forced on.
foreach(scenario all_stop_at_once a_paused_broker_is_fenced_and_comes_back
                 a_killed_broker_is_replaced_and_comes_back)
  chronik_run(threads/${scenario} ${CMAKE_CURRENT_SOURCE_DIR}/run ${scenario} --rounds 1
              --build ${CMAKE_BINARY_DIR})
  set_property(TEST threads/${scenario} APPEND PROPERTY ENVIRONMENT CHRONIK_NETWORK_THREADS=2)
endforeach()
chronik_scenarios(audit audit_test)

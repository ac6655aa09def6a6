# What watches a cluster: the page of metrics, and the dashboards and alerts that ask for it. `ninja
# docs` writes the table of all metrics in the manual, and the dashboards and alerts in packaging.
system_test(monitoring/page page_test)
add_custom_target(metrics_md COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/page_test --write
                  --build ${CMAKE_BINARY_DIR} DEPENDS chronikd chronikctl)
system_test(monitoring/checks checks_test)
add_custom_target(troubleshooting_md COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/checks_test --write
                  --build ${CMAKE_BINARY_DIR} DEPENDS chronikd chronikctl)
add_dependencies(docs metrics_md troubleshooting_md)

# With Debian's package `prometheus`.
system_test(monitoring/prometheus prometheus_test --suite healthy)
foreach(suite outage disks limits losses clocks groups load buckets mirrors)
  system_test(monitoring/alerts_${suite} prometheus_test --suite ${suite})
endforeach()

set(parts cluster clients)
if(NOT CHRONIK_SANITIZE AND NOT CMAKE_CROSSCOMPILING) # libfaketime cannot be loaded into those
  list(APPEND parts clocks)
endif()
foreach(part ${parts})
  system_test(monitoring/health_${part} health_test ${part})
endforeach()
foreach(suite damage consumers replicas disks)
  system_test(monitoring/status_${suite} status_test --suite ${suite})
endforeach()
foreach(suite limits stalls timeouts settings space)
  system_test(monitoring/service_${suite} service_test --suite ${suite})
endforeach()
foreach(suite cluster node physical manual)
  system_test(monitoring/recover_${suite} recover_test --suite ${suite})
endforeach()
chronik_scenarios(advice advice_test)
chronik_scenarios(local_node local_node_test)
chronik_scenarios(incidents incidents_test)
chronik_scenarios(progress progress_test)
chronik_scenarios(fairness fairness_test)
chronik_scenarios(recent_clients recent_clients_test)
chronik_scenarios(oauth_keys oauth_keys_test)

# What watches a cluster: the page of metrics, and the dashboards and alerts that ask for it. `ninja
# docs` writes the table of all metrics in the manual, and the dashboards and alerts in packaging.
set(page_test ${CMAKE_CURRENT_SOURCE_DIR}/page_test --binary $<TARGET_FILE:chronikd>
              --ctl $<TARGET_FILE:chronikctl> --work ${CMAKE_CURRENT_BINARY_DIR}/page)
chronik_run(monitoring/page ${page_test})
add_custom_target(metrics_md COMMAND ${page_test} --write DEPENDS chronikd chronikctl)
add_dependencies(docs metrics_md)

# With Debian's package `prometheus`.
chronik_run(monitoring/prometheus ${CMAKE_CURRENT_SOURCE_DIR}/prometheus_test
            --binary $<TARGET_FILE:chronikd> --ctl $<TARGET_FILE:chronikctl>
            --work ${CMAKE_CURRENT_BINARY_DIR}/prometheus)

set(parts cluster clients)
if(NOT CHRONIK_SANITIZE AND NOT CMAKE_CROSSCOMPILING) # libfaketime cannot be loaded into those
  list(APPEND parts clocks)
endif()
foreach(part ${parts})
  chronik_run(monitoring/health_${part} ${CMAKE_CURRENT_SOURCE_DIR}/health_test
              $<TARGET_FILE:chronikd> ${part})
endforeach()
foreach(suite damage consumers replicas disks)
  chronik_run(monitoring/status_${suite} ${CMAKE_CURRENT_SOURCE_DIR}/status_test
              $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>
              ${CMAKE_CURRENT_BINARY_DIR}/status_${suite} ${suite})
endforeach()

# Object stores: a server of the tests' own, and real ones where they are installed.
chronik_run(remote/check ${CMAKE_CURRENT_SOURCE_DIR}/check_test --ctl $<TARGET_FILE:chronikctl>)
foreach(store seaweedfs minio)
  chronik_run(remote/check_${store} ${CMAKE_CURRENT_SOURCE_DIR}/check_test
              --ctl $<TARGET_FILE:chronikctl> --store ${store})
endforeach()
foreach(program run settings_test copies_test faults_test bundle_test restore_test losses_test
                history_test)
  chronik_scenarios(remote ${program} --binary $<TARGET_FILE:chronikd>
                    --ctl $<TARGET_FILE:chronikctl> --work ${CMAKE_CURRENT_BINARY_DIR}/work)
endforeach()

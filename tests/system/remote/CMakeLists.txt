# Object stores: a server of the tests' own, and real ones where they are installed.
chronik_run(remote/check ${CMAKE_CURRENT_SOURCE_DIR}/check_test --ctl $<TARGET_FILE:chronikctl>)
foreach(store seaweedfs minio)
  chronik_run(remote/check_${store} ${CMAKE_CURRENT_SOURCE_DIR}/check_test
              --ctl $<TARGET_FILE:chronikctl> --store ${store})
endforeach()
set(programs --binary $<TARGET_FILE:chronikd> --ctl $<TARGET_FILE:chronikctl>)
set(work ${CMAKE_CURRENT_BINARY_DIR}/work)
foreach(program run settings_test copies_test faults_test bundle_test restore_test losses_test
                history_test azure_test)
  chronik_scenarios(remote ${program} ${programs} --work ${work})
  if(NOT program STREQUAL settings_test)
    chronik_run(remote/azurite_${program} ${CMAKE_CURRENT_SOURCE_DIR}/${program} --store azurite
                ${programs} --work ${work}/azurite)
  endif()
endforeach()
chronik_run(remote/azure_faults ${CMAKE_CURRENT_SOURCE_DIR}/faults_test --store azure
            a_write_whose_response_is_lost_is_repeated a_leader_dies_while_it_deletes
            ${programs} --work ${work}/azure)

# The Helm chart, for scripts/test --optional. It packs the image of this build.
if(NOT CHRONIK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  foreach(scenario values life disasters mistakes dns manifest)
    chronik_run(kubernetes/${scenario} ${CMAKE_CURRENT_SOURCE_DIR}/chart_test ${scenario}
                ${CMAKE_BINARY_DIR})
    set_tests_properties(kubernetes/${scenario} PROPERTIES RESOURCE_LOCK packages)
  endforeach()
endif()

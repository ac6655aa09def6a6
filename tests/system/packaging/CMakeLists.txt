# What packaging/ holds, checked as far as the machine allows. A sanitized build is not packaged,
# and beside an emulator no file can have another owner.
set(parts unit settings schemas scripts manual)
if(NOT CMAKE_CROSSCOMPILING)
  list(APPEND parts secret image nodes)
endif()
if(NOT CHRONIK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  list(APPEND parts deb)
endif()
foreach(part ${parts})
  chronik_run(packaging/${part} ${CMAKE_CURRENT_SOURCE_DIR}/packaging_test ${part}
              $<TARGET_FILE:chronikd> ${CMAKE_BINARY_DIR})
endforeach()
if(NOT CHRONIK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  chronik_run(packaging/release ${CMAKE_CURRENT_SOURCE_DIR}/release_test)
  chronik_run(packaging/container ${CMAKE_CURRENT_SOURCE_DIR}/container_test
              $<TARGET_FILE:chronikd>)
  set_tests_properties(packaging/deb PROPERTIES RESOURCE_LOCK packages)
endif()

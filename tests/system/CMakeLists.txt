# With real daemons, of the release build; those in sanitized.cmake also of the other one. The tests
# wait for most of their time, so that four and more run at once.

# One test of a program in the current folder that uses tests/support/runner.py.
function(system_test name program)
  chronik_run(${name} ${CMAKE_CURRENT_SOURCE_DIR}/${program} --build ${CMAKE_BINARY_DIR} ${ARGN})
endfunction()

foreach(kind api daemon chaos chronikctl clients cluster console crash disks install kafka_suite
        kept kerberos kubernetes messages mirror monitoring packaging registry releases remote
        resets turns upgrade)
  add_subdirectory(${kind})
endforeach()
foreach(kind daemon chaos chronikctl clients cluster console crash disks kafka_suite kept kerberos
        kubernetes messages mirror monitoring packaging registry releases remote resets turns
        upgrade)
  set_property(DIRECTORY ${kind} PROPERTY LABELS release)
endforeach()

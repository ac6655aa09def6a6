# tests/unit has a folder for each layer; the others are about the whole. Which of its two builds
# scripts/test runs a test in, its label says (chronik_test() in the root's CMakeLists.txt).
add_subdirectory(support)
add_subdirectory(unit)
add_subdirectory(system)
add_subdirectory(tidy)
add_subdirectory(scripts)
add_subdirectory(sim)
add_subdirectory(models)
add_subdirectory(fuzz)
add_subdirectory(bench)
set_property(DIRECTORY bench PROPERTY LABELS release)

# It counts what timers do as well when others run, and only this processor's instructions.
if(NOT CHRONIK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  chronik_run(instructions ${CMAKE_CURRENT_SOURCE_DIR}/bench/instructions
              --binary $<TARGET_FILE:chronikd> --check)
  set_tests_properties(instructions PROPERTIES RUN_SERIAL ON)
endif()

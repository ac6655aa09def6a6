chronik_run(tidy/tidy_test ${CMAKE_CURRENT_SOURCE_DIR}/tidy_test)
chronik_run(tidy/tidy ${CMAKE_CURRENT_SOURCE_DIR}/tidy ${CMAKE_SOURCE_DIR})
set_tests_properties(tidy/tidy_test tidy/tidy PROPERTIES LABELS sanitized)

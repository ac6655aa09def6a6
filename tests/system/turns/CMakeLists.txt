# How long one request may hold the loop of the broker.
add_executable(wide fill.c wide.c)
target_link_libraries(wide PRIVATE test_support chronik_api)
system_test(turns run)
set_tests_properties(turns PROPERTIES PROCESSORS 2 COST 900) # the slowest begin first

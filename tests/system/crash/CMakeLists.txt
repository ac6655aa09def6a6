# The load of the crash tests; tests/system/crash/run drives it.
add_executable(crash_load client.c client_check.c client_update.c client_write.c compare.c load.c)
target_link_libraries(crash_load PRIVATE test_load)

# The same on the storage layer itself.
add_executable(crash_store compare.c load.c store.c store_check.c store_write.c)
target_link_libraries(crash_store PRIVATE chronik_storage test_load)

chronik_scenarios(crash run)

chronik_test(crash/compare_test USES test_load)
target_sources(crash-compare_test PRIVATE compare.c load.c)

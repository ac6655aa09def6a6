chronik_test(broker/options_test USES chronik_options)
chronik_test(broker/options_logins_test USES chronik_options)
chronik_test(broker/options_habits_test USES chronik_options)
chronik_test(broker/options_files_test USES chronik_options)
chronik_test(broker/options_tls_test USES chronik_options)
target_compile_definitions(broker-options_files_test PRIVATE
                           KAFKA_DIRECTORY="${CMAKE_CURRENT_SOURCE_DIR}/kafka")
chronik_test(broker/disk_history_test USES chronik_broker)
chronik_test(broker/lifecycle_test USES sim_world)

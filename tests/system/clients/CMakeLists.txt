# Real clients against a daemon of their own. Each test is a program that finds the broker's address
# in $BOOTSTRAP; tests/support/with_broker starts the broker (or Apache Kafka, with --reference).
pkg_check_modules(RDKAFKA REQUIRED IMPORTED_TARGET rdkafka)
add_executable(rdkafka_roundtrip rdkafka_roundtrip.c)
target_link_libraries(rdkafka_roundtrip PRIVATE PkgConfig::RDKAFKA)
add_executable(rdkafka_groups rdkafka_groups.c)
target_link_libraries(rdkafka_groups PRIVATE PkgConfig::RDKAFKA)
add_executable(rdkafka_copy rdkafka_copy.c)
target_link_libraries(rdkafka_copy PRIVATE PkgConfig::RDKAFKA)

function(client_test name)
  chronik_run(clients/${name} ${ARGN})
  set_tests_properties(clients/${name} PROPERTIES
                       ENVIRONMENT CHRONIKD=$<TARGET_FILE:chronikd>)
endfunction()

set(with_broker ${CMAKE_SOURCE_DIR}/tests/support/with_broker)
client_test(kcat ${with_broker} ${CMAKE_CURRENT_SOURCE_DIR}/kcat_test)
client_test(python_kafka ${with_broker} ${CMAKE_CURRENT_SOURCE_DIR}/python_kafka_test)
client_test(rdkafka ${with_broker} $<TARGET_FILE:rdkafka_roundtrip>)
client_test(rdkafka_groups ${with_broker} $<TARGET_FILE:rdkafka_groups>)
client_test(copy ${CMAKE_CURRENT_SOURCE_DIR}/copy_test $<TARGET_FILE:rdkafka_copy>)
client_test(java_copy ${CMAKE_CURRENT_SOURCE_DIR}/copy_test java)
client_test(go_copy ${CMAKE_CURRENT_SOURCE_DIR}/copy_test franz-go)
client_test(copy_storm ${CMAKE_CURRENT_SOURCE_DIR}/copy_test --storm 50000
            $<TARGET_FILE:rdkafka_copy>)
client_test(streams ${CMAKE_CURRENT_SOURCE_DIR}/copy_test --storm 20000 streams)
client_test(streams_groups ${CMAKE_CURRENT_SOURCE_DIR}/streams_test)
client_test(share_groups ${CMAKE_CURRENT_SOURCE_DIR}/share_groups_test)
client_test(flink ${CMAKE_CURRENT_SOURCE_DIR}/copy_test --storm 5000 flink)
client_test(bank ${CMAKE_CURRENT_SOURCE_DIR}/copy_test --storm 5000 bank)
client_test(connect ${CMAKE_CURRENT_SOURCE_DIR}/connect_test)
client_test(groups ${CMAKE_CURRENT_SOURCE_DIR}/groups_test)
client_test(take_over ${CMAKE_CURRENT_SOURCE_DIR}/take_over_test)
client_test(transactions ${CMAKE_CURRENT_SOURCE_DIR}/transactions_test)
client_test(tls ${CMAKE_CURRENT_SOURCE_DIR}/tls_test)
chronik_scenarios(keystores keystores_test $<TARGET_FILE:chronikd> $<TARGET_FILE:chronikctl>)
client_test(access ${CMAKE_CURRENT_SOURCE_DIR}/access_test)
client_test(quotas ${CMAKE_CURRENT_SOURCE_DIR}/quotas_test $<TARGET_FILE:chronikctl>)
client_test(logins ${CMAKE_CURRENT_SOURCE_DIR}/logins_test $<TARGET_FILE:chronikctl>)
client_test(secure ${CMAKE_CURRENT_SOURCE_DIR}/secure_test $<TARGET_FILE:chronikctl>)

client_test(java_tools ${with_broker} ${CMAKE_CURRENT_SOURCE_DIR}/java_tools_test)
client_test(java_tiered ${CMAKE_CURRENT_SOURCE_DIR}/java_tiered_test $<TARGET_FILE:chronikd>)
client_test(kafka_scripts ${with_broker} ${CMAKE_CURRENT_SOURCE_DIR}/java_tools_test
            console_clients headers_and_nulls topics recreation delete_records topic_configs
            broker_configs cluster unregister reassignment elections features log_dirs
            api_versions perf_test)
set_tests_properties(clients/kafka_scripts PROPERTIES ENVIRONMENT
                     "CHRONIKD=$<TARGET_FILE:chronikd>;CHRONIKCTL=$<TARGET_FILE:chronikctl>")
client_test(every_client ${CMAKE_CURRENT_SOURCE_DIR}/every_client)
set_tests_properties(clients/every_client PROPERTIES TIMEOUT 7200) # builds them, too
client_test(consumer_protocol ${CMAKE_CURRENT_SOURCE_DIR}/consumer_protocol_test)
set_tests_properties(clients/consumer_protocol PROPERTIES TIMEOUT 3600 ENVIRONMENT
                     "CHRONIKD=$<TARGET_FILE:chronikd>;CHRONIKCTL=$<TARGET_FILE:chronikctl>")
client_test(compare_with_kafka ${CMAKE_CURRENT_SOURCE_DIR}/compare_with_kafka)
set_tests_properties(clients/compare_with_kafka PROPERTIES TIMEOUT 3600)
client_test(dump_log ${CMAKE_CURRENT_SOURCE_DIR}/dump_log --optional
            --binary $<TARGET_FILE:chronikd> --load $<TARGET_FILE:crash_load>)
chronik_run(clients/serializers ${CMAKE_CURRENT_SOURCE_DIR}/serializers_test
            $<TARGET_FILE:chronikd>)
if(NOT CHRONIK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  chronik_run(clients/testcontainers ${CMAKE_CURRENT_SOURCE_DIR}/testcontainers_test
              --build ${CMAKE_BINARY_DIR})
  set_tests_properties(clients/testcontainers PROPERTIES RESOURCE_LOCK packages)
endif()

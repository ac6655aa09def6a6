chronik_test(registry/avro_test USES chronik_registry)
chronik_test(registry/json_schema_test USES chronik_registry)
chronik_test(registry/protobuf_test USES chronik_registry)

add_executable(registry-verdicts verdicts.c)
target_link_libraries(registry-verdicts PRIVATE chronik_registry)
chronik_run(registry/avro_oracle ${CMAKE_CURRENT_SOURCE_DIR}/avro_oracle
            $<TARGET_FILE:registry-verdicts>)

foreach(test batch_compare compress error golden message_set record_check records)
  chronik_test(wire/${test}_test USES chronik_wire)
  target_compile_definitions(wire-${test}_test PRIVATE
    CHRONIK_GOLDEN="${CMAKE_CURRENT_SOURCE_DIR}/golden")
endforeach()

# Messages of the tests' own, generated the way other layers generate theirs.
chronik_schemas(test/sample generated FILES sample.rec)
add_library(chronik_test_sample STATIC ${generated})
target_link_libraries(chronik_test_sample PUBLIC chronik_wire)

foreach(test codec decode frame print)
  chronik_test(wire/${test}_test USES chronik_test_sample)
endforeach()

chronik_run(wire/schemac_test ${CMAKE_CURRENT_SOURCE_DIR}/schemac_test $<TARGET_FILE:schemac>)
chronik_run(wire/kafka_schemas ${CMAKE_CURRENT_SOURCE_DIR}/kafka_schemas --local)
# Tests of this folder are also built without the rest of the tree.
add_custom_target(wire_pages ALL)
add_dependencies(wire_pages protocol_md_fresh)
# Fails? Then `ninja docs`.
chronik_run(wire/protocol_md ${CMAKE_COMMAND} -E compare_files
            ${CMAKE_BINARY_DIR}/generated/protocol.md ${CMAKE_SOURCE_DIR}/docs/develop/protocol.md)

# Not a test: prints how long the codec takes.
add_executable(codec_bench codec_bench.c)
target_link_libraries(codec_bench PRIVATE chronik_wire)

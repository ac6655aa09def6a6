# Fuzz targets (libFuzzer, clang only); tests/fuzz/run builds and runs them.
#   chronik_fuzz(batch USES chronik_wire)     tests/fuzz/batch_fuzz.c; WITH: more sources
if(NOT CHRONIK_FUZZ)
  return()
endif()

function(chronik_fuzz name)
  cmake_parse_arguments(ARG "" "" "USES;WITH" ${ARGN})
  add_executable(${name}_fuzz ${name}_fuzz.c ${ARG_WITH})
  target_link_libraries(${name}_fuzz PRIVATE ${ARG_USES})
  target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
endfunction()

chronik_fuzz(avro USES chronik_registry)
chronik_fuzz(backup USES chronik_meta)
chronik_fuzz(batch USES chronik_wire)
chronik_fuzz(broker WITH lone_broker.c ../support/walk.c USES sim_world)
chronik_fuzz(bucket USES chronik_bucket)
chronik_fuzz(config USES chronik_options)
chronik_fuzz(coordinators USES chronik_coord)
chronik_fuzz(http USES chronik_http)
chronik_fuzz(inflate USES chronik_wire)
chronik_fuzz(json_schema USES chronik_registry)
chronik_fuzz(keystore USES chronik_io PkgConfig::SSL)
chronik_fuzz(log_files USES chronik_storage)
chronik_fuzz(logins USES chronik_sasl)
target_link_libraries(logins_fuzz PRIVATE PkgConfig::SSL)
chronik_fuzz(metadata USES chronik_meta)
chronik_fuzz(mirror USES chronik_mirror)
chronik_fuzz(pattern USES chronik_base)
chronik_fuzz(peers WITH fake_io.c USES chronik_server)
chronik_fuzz(protobuf USES chronik_registry)
chronik_fuzz(raft USES chronik_meta)
chronik_fuzz(recover USES chronik_storage)
chronik_fuzz(registry USES registry_fixture)
chronik_fuzz(remote USES chronik_storage)
chronik_fuzz(replica USES chronik_replica)
chronik_fuzz(request USES chronik_wire)
chronik_fuzz(sasl WITH lone_broker.c USES sim_world)
chronik_fuzz(tls USES chronik_server)
target_link_libraries(tls_fuzz PRIVATE PkgConfig::SSL)
chronik_fuzz(yaml USES chronik_ctl)

# These targets run the tools in the simulator (site.h).
add_library(fuzz_site OBJECT site.c tamper.c tool_main.c workstation.c)
target_link_libraries(fuzz_site PUBLIC sim_world chronik_ctl chronik_kafka chronik_console
                      PkgConfig::JANSSON PkgConfig::SSL)
foreach(function arena_zalloc_array frame_parse_response http_client_free http_client_new
                 http_client_send loop_free loop_new loop_run tls_client vasprintf
                 __sanitizer_cov_8bit_counters_init)
  target_link_options(fuzz_site INTERFACE -Wl,--wrap=${function})
endforeach()
chronik_fuzz(answers USES fuzz_site sim_world)
chronik_fuzz(console USES fuzz_site sim_world)

# The broker has functions of these names too, and only these targets link both programs.
target_compile_definitions(chronik_client PUBLIC member_new=tool_member_new
                           member_free=tool_member_free)
target_compile_definitions(chronik_admin PUBLIC groups_find=tool_groups_find)
target_compile_definitions(chronik_console PUBLIC session_new=tool_session_new)

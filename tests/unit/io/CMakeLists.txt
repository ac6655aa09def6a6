foreach(test loop timer suspend job pool file disk measure listener stream handover https_get tls
        tls_keys tls_name certificate http http_client process memory_limit)
  chronik_test(io/${test}_test USES chronik_io)
endforeach()
target_compile_definitions(io-tls_name_test PRIVATE
  CHRONIK_NAMES="${CMAKE_CURRENT_SOURCE_DIR}/names_of_java")
target_link_options(io-handover_test PRIVATE -Wl,--wrap=offload_start)

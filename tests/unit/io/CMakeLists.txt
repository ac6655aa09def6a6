foreach(test loop timer suspend job pool file disk measure listener stream pump token tls
        tls_keys tls_name tls_stores certificate http_client process memory_limit kerberos_rules
        inodes forward_proxy)
  chronik_test(io/${test}_test USES chronik_io)
endforeach()
target_link_libraries(io-http_client_test PRIVATE chronik_http)
target_compile_definitions(io-tls_name_test PRIVATE
  CHRONIK_NAMES="${CMAKE_CURRENT_SOURCE_DIR}/names_of_java")
target_compile_definitions(io-tls_stores_test PRIVATE
  CHRONIK_KEYSTORES="${CMAKE_SOURCE_DIR}/tests/support/keystores")
target_link_options(io-pump_test PRIVATE -Wl,--wrap=epoll_wait)

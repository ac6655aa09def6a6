chronik_test(http/get_test USES chronik_http)
chronik_test(http/parser_test USES chronik_http)
chronik_test(http/server_test USES chronik_http)
chronik_test(http/simulated_test USES sim_world)

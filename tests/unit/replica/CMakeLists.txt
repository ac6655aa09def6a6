# Nodes in one process; the fixture stands in for the metadata (meta/meta.h).
add_library(replica_fixture STATIC replica_fixture.c)
target_link_libraries(replica_fixture PUBLIC chronik_replica test_leap test_cases)
chronik_test(replica/trusted_clock_test USES chronik_replica)
chronik_test(replica/sequence_rule_test USES chronik_replica)
chronik_test(replica/feed_frame_test USES chronik_replica)
chronik_test(replica/node_state_test USES chronik_replica)
chronik_test(replica/producer_pool_test USES replica_fixture)
foreach(test diverge feed fetch follow hidden isr log_dirs owner produce reconcile refetch
        replica_status retention strays throttle trailing turns window)
  chronik_test(replica/${test}_test USES replica_fixture)
endforeach()
target_link_options(replica-reconcile_test PRIVATE -Wl,--wrap=bucket_put)

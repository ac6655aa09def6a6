chronik_test(coord/in_flight_test USES chronik_coord)
# The test's persister takes the place of the real one.
chronik_test(coord/share_partition_test USES replica_fixture chronik_coord)
target_link_options(coord-share_partition_test PRIVATE LINKER:--allow-multiple-definition)

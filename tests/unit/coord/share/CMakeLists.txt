chronik_test(coord/in_flight_test USES chronik_coord)

chronik_test(client/batches_test USES chronik_client)
chronik_test(client/client_test USES chronik_client)
chronik_test(client/partitioner_test USES chronik_client)
chronik_test(client/records_test USES chronik_client)

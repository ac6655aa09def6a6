# Apache Kafka's own integration tests, for scripts/test --optional.
system_test(kafka_suite/apache_kafka run)
set_tests_properties(kafka_suite/apache_kafka PROPERTIES TIMEOUT 7200 RUN_SERIAL TRUE)
# The part that CI runs. Kafka's tests have fixed timeouts, so no other test runs meanwhile.
system_test(kafka_suite/core run --threads 4 PlaintextProducerSendTest ProduceRequestTest
            TransactionsTest OffsetCommitRequestTest ListOffsetsRequestTest)
set_tests_properties(kafka_suite/core PROPERTIES RUN_SERIAL TRUE)
system_test(kafka_suite/verdicts verdicts_test)

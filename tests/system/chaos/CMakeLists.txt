# Apache Kafka in the same test: the judge must see what a single node of it loses.
chronik_run(chaos/kafka_loses ${CMAKE_CURRENT_SOURCE_DIR}/kafka_loses_test
            --binary $<TARGET_FILE:chronikd> --load $<TARGET_FILE:chaos_load>
            --work ${CMAKE_CURRENT_BINARY_DIR}/kafka)
chronik_run(chaos/operator_judge ${CMAKE_CURRENT_SOURCE_DIR}/operator_judge_test)

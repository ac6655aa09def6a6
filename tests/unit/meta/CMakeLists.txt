add_library(image_machine STATIC image_machine.c)
target_link_libraries(image_machine PUBLIC chronik_meta)

chronik_test(meta/acl_test USES chronik_meta)
chronik_test(meta/controller_test USES chronik_meta)
chronik_test(meta/controller_topics_test USES chronik_meta)
chronik_test(meta/moves_test USES chronik_meta)
chronik_test(meta/reassign_test USES chronik_meta)
chronik_test(meta/elector_test USES chronik_meta)
chronik_test(meta/placement_test USES chronik_meta)
chronik_test(meta/image_test USES chronik_meta)
chronik_test(meta/kafka_metadata_test USES chronik_meta)
target_compile_definitions(meta-kafka_metadata_test PRIVATE
  KAFKA_DIRECTORY="${CMAKE_SOURCE_DIR}/tests/support/kafka")
chronik_test(meta/meta_cluster_test USES chronik_meta test_leap)
chronik_test(meta/history_test USES chronik_meta test_leap)
chronik_test(meta/levels_test USES chronik_meta)
chronik_test(meta/timelines_test USES chronik_meta)
chronik_test(meta/observer_test USES chronik_meta test_leap)
chronik_test(meta/voters_test USES chronik_meta test_leap)
chronik_test(meta/meta_test USES chronik_meta)
chronik_test(meta/token_bucket_test USES chronik_meta)
chronik_test(meta/odd_requests_test USES chronik_meta)
chronik_test(meta/quota_test USES chronik_meta)
chronik_test(meta/unsafe_recovery_test USES chronik_meta)
chronik_test(meta/scale_test USES chronik_meta)
chronik_test(meta/steps_test USES chronik_meta test_leap)
chronik_test(meta/size_test USES chronik_meta)
chronik_test(meta/topic_kind_test USES chronik_meta)
chronik_test(meta/tokens_test USES chronik_meta)
chronik_test(meta/users_test USES chronik_meta)
chronik_test(meta/authorities_test USES chronik_meta)

chronik_test(meta/admit_test USES chronik_meta)
chronik_test(meta/features_test USES chronik_meta)
chronik_test(meta/rejoin_test USES chronik_meta)
chronik_test(meta/directories_test USES chronik_meta)
chronik_test(meta/remote_test USES chronik_meta)
chronik_test(meta/backup_test USES chronik_meta)
chronik_test(meta/mirror_test USES chronik_meta)
chronik_test(meta/adopt_test USES chronik_meta)
chronik_test(meta/config_test USES chronik_meta)
chronik_test(meta/config_doc_test USES chronik_meta)
target_compile_definitions(meta-config_doc_test PRIVATE
                           CHRONIK_DOCS="${CMAKE_SOURCE_DIR}/docs/operate")

# Writes the pages under docs/ that are generated.
add_custom_target(docs COMMAND ${CMAKE_COMMAND} -E env CHRONIK_WRITE_DOCS=1
                               $<TARGET_FILE:meta-config_doc_test>
                       COMMAND ${CMAKE_COMMAND} -E env CHRONIK_WRITE_DOCS=1
                               $<TARGET_FILE:api-rights_test>)
add_dependencies(docs chronikctl_md protocol_md)

chronik_run(meta/kafka_configs ${CMAKE_CURRENT_SOURCE_DIR}/kafka_configs_test)

chronik_schemas(coord/record records FILES schema/record.rec)
chronik_schemas(coord/consumer_record consumer_records FILES schema/consumer.rec)
chronik_schemas(coord/share_record share_records FILES schema/share.rec)
chronik_schemas(coord/dead_letter dead_letters FILES schema/dead_letter.api)
chronik_schemas(coord/streams_record streams_records FILES schema/streams.rec)
chronik_schemas(coord/share_state_record share_state_records FILES schema/share_state.rec)
chronik_schemas(coord/transaction transactions FILES schema/transaction.rec)
chronik_schemas(coord/question questions FILES schema/question.api)
chronik_schemas(coord/registry_call registry_calls FILES schema/registry.api)

chronik_layer(coord
  SOURCES
    calls.c
    coord.c
    log.c
    machines.c
    producer_ids.c
    shard.c
    groups/admission.c
    groups/assign/assign_racks.c
    groups/assign/assign_range.c
    groups/assign/assign_run.c
    groups/assign/assign_uniform.c
    groups/assign/assignment.c
    groups/assign/min_cost.c
    groups/classic/classic.c
    groups/classic/join.c
    groups/classic/member.c
    groups/classic/rebalance.c
    groups/classic/sync_group.c
    groups/consumer/consumer.c
    groups/consumer/consumer_describe.c
    groups/consumer/consumer_heartbeat.c
    groups/consumer/consumer_records.c
    groups/consumer/convert.c
    groups/consumer/group_racks.c
    groups/consumer/membership.c
    groups/consumer/mixed.c
    groups/consumer/reconcile.c
    groups/consumer/regex.c
    groups/consumer/target.c
    groups/changes.c
    groups/describe.c
    groups/epoch/epoch_group.c
    groups/epoch/epoch_records.c
    groups/expire.c
    groups/group_page.c
    groups/groups.c
    groups/heartbeat.c
    groups/kept_offsets.c
    groups/kept_resets.c
    groups/lag_times.c
    groups/live_reset.c
    groups/name_set.c
    groups/offsets.c
    groups/progress/assigned.c
    groups/progress/monitor.c
    groups/progress/survey.c
    groups/progress/tracks.c
    groups/readers.c
    groups/share/assign_simple.c
    groups/share/share_fanout.c
    groups/share/share_group.c
    groups/share/share_heartbeat.c
    groups/share/share_keep.c
  groups/share/share_records.c
    groups/share/share_sync.c
    groups/share/share_target.c
    groups/share/share_topics.c
    groups/streams/sticky.c
    groups/streams/streams_describe.c
    groups/streams/streams_group.c
    groups/streams/streams_heartbeat.c
    groups/streams/streams_records.c
    groups/streams/streams_reply.c
    groups/streams/streams_request.c
    groups/streams/streams_target.c
    groups/streams/task_reconcile.c
    groups/streams/task_report.c
    groups/streams/tasks.c
    groups/streams/topology.c
    groups/txn_offsets.c
    registry/candidate.c
    registry/catalog.c
    registry/changes.c
    registry/client.c
    registry/contract.c
    registry/deletes.c
    registry/empty.c
    registry/entry.c
    registry/ledger.c
    registry/lists.c
    registry/reads.c
    registry/register.c
    registry/registry.c
    registry/rest.c
    registry/rights.c
    registry/routes.c
    registry/settings.c
    registry/shape.c
    registry/treap.c
    registry/verify.c
    registry/view.c
    share_partition/dead_letters.c
    share_partition/delays.c
    share_partition/excerpts.c
    share_partition/in_flight.c
    share_partition/read_ahead.c
    share_partition/share_metrics.c
    share_partition/share_partition.c
    share_partition/share_request.c
    share_partition/share_session.c
    share_state/batches.c
    share_state/persister.c
    share_state/share_coordinator.c
    transactions/kept_outcomes.c
    transactions/transactions.c
    transactions/txn_answer.c
    transactions/txn_calls.c
    transactions/txn_decide.c
    transactions/txn_expiry.c
    transactions/txn_markers.c
    ${records}
    ${consumer_records}
    ${share_records}
    ${dead_letters}
    ${streams_records}
    ${share_state_records}
    ${transactions}
    ${questions}
    ${registry_calls}
  USES chronik_replica chronik_registry)
# Its test has a controller of its own, so it links nothing else of the layer.
set_source_files_properties(producer_ids.c PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# The test of share groups replaces it.
set_source_files_properties(share_state/persister.c PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

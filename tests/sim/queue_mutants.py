"""The planted bugs of share groups, in the form of those in tests/sim/mutants."""

MUTANTS = {
    "an-acceptance-is-confirmed-before-its-commit (queues)": (
        "src/coord/share_partition/share_request.c",
        "        if (sp->records.n_records[DELIVERY_ACQUIRED] < n_held) {",
        "        share_partition_changed(sp);\n        if (n_held < 0) {",
        "coord-share_partition_test", "a_fenced_write_confirms_nothing_and_drops_the_state",
    ),
    "the-start-moves-past-an-open-record (queues)": (
        "src/coord/share_partition/in_flight.c",
        "        if (!run_is_finished(&f->runs.items[i])) {",
        "        if (f->runs.items[i].state == DELIVERY_AVAILABLE) {",
        "coord-in_flight_test", "a_slow_record_does_not_stop_the_others",
    ),
    "any-member-acknowledges-a-record (queues)": (
        "src/coord/share_partition/in_flight.c",
        "runs->items[i].owner != s->owner",
        "runs->items[i].owner == 0",
        "coord-in_flight_test", "a_bad_acknowledgement_changes_nothing",
    ),
    "a-refused-dead-letter-counts (queues)": (
        "src/coord/share_partition/dead_letters.c",
        "    if (response != NULL && response->error == KAFKA_NONE) {",
        "    if (response == NULL || response->error != KAFKA_MESSAGE_TOO_LARGE) {",
        "coord-share_partition_test", "a_refused_dead_letter_is_sent_again",
    ),
    "a-new-leader-forgets-the-back-off (queues)": (
        "src/coord/share_partition/share_partition.c",
        "b->due_ms <= sp->clock_ms) {",
        "b->due_ms <= sp->clock_ms || b->count > 0) {",
        "coord-share_partition_test", "new_leaders_continue_both_delays",
    ),
    "a-new-leader-forgets-the-delivery-delay (queues)": (
        "src/coord/share_partition/share_partition.c",
        "b->due_ms <= sp->clock_ms) {",
        "b->due_ms <= sp->clock_ms || b->count == 0) {",
        "coord-share_partition_test", "new_leaders_continue_both_delays",
    ),
    "a-lock-is-written-down (queues)": (
        "src/coord/share_partition/in_flight.c",
        ".state = DELIVERY_ACQUIRED });",
        ".state = DELIVERY_ACQUIRED, .write = RUN_DIRTY });",
        "coord-in_flight_test", "a_slow_record_does_not_stop_the_others",
    ),
    "a-fenced-write-counts-as-committed (queues)": (
        "src/coord/share_partition/share_partition.c",
        "    if (error != KAFKA_NONE && error != KAFKA_COORDINATOR_NOT_AVAILABLE) {",
        "    error = error == KAFKA_FENCED_LEADER_EPOCH ? KAFKA_NONE : error;\n"
        "    if (error != KAFKA_NONE && error != KAFKA_COORDINATOR_NOT_AVAILABLE) {",
        "coord-share_partition_test", "a_fenced_write_confirms_nothing_and_drops_the_state",
    ),
    "a-lock-outlives-its-session (queues)": (
        "src/coord/share_partition/share_session.c",
        "in_flight_unlock(&sp->records, session->owner,",
        "in_flight_unlock(&sp->records, 0,",
        "api-share_fetch_test", "a_record_goes_to_one_member_at_a_time", "hangs",
    ),
    "a-stale-connection-ends-the-new-session (queues)": (
        "src/coord/share_partition/share_session.c",
        "        list_remove(&session->link);\n"
        "        list_push_back(request->sessions, &session->link);",
        "        if (list_empty(&session->link)) {\n"
        "            list_push_back(request->sessions, &session->link);\n        }",
        "api-share_fetch_test", "an_old_connection_does_not_end_a_newer_session",
    ),
    "new-partitions-begin-at-latest (queues)": (
        "src/coord/groups/share/share_sync.c",
        "SHARE_INITIALIZED) > 0 ? 0 : -1;",
        "SHARE_INITIALIZED) < 0 ? 0 : -1;",
        "api-share_fetch_test", "new_partitions_are_read_from_the_start", "hangs",
    ),
}

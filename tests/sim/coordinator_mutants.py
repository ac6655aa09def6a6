"""Planted bugs of the group and transaction coordinators, for tests/sim/mutants."""

MUTANTS = {
    "offsets-of-old-generations-count (groups)": (
        "src/coord/groups/classic/classic.c",
        "commit->member_id), commit->generation)) {",
        "commit->member_id), commit->generation) && commit->generation > group->generation) {",
        "coord-committed_test",
    ),
    "a-partition-is-free-while-it-is-revoked (groups)": (
        "src/coord/groups/consumer/consumer.c",
        "    member->position.revoking = holding_add(member, &position->revoking, false);",
        "    member->position.revoking = holding_add(member, &(struct assignment){ 0 }, false);",
    ),
    "a-partition-of-another-member-is-free (groups)": (
        "src/coord/groups/consumer/membership.c",
        "    return n_holders == 0 ||",
        "    return n_holders <= 1 ||",
    ),
    "null-means-given-up (groups)": (
        "src/coord/groups/consumer/reconcile.c",
        "(in->owned == NULL || assignment_overlaps(in->owned, revoked))",
        "(in->owned != NULL && assignment_overlaps(in->owned, revoked))",
    ),
    "the-epoch-rises-while-revoking (groups)": (
        "src/coord/groups/consumer/reconcile.c",
        "        ret_to->epoch = from->epoch;",
        "        ret_to->epoch = in->target_epoch;",
    ),
    "a-heartbeat-is-answered-before-the-commit (12)": (
        "src/coord/groups/heartbeat.c",
        "error == KAFKA_NOT_COORDINATOR || coord_wait(",
        "error == KAFKA_NOT_COORDINATOR || error == KAFKA_NONE || coord_wait(",
        "coord-consumer_test",
    ),
    "a-static-member-that-returns-raises-the-epoch (groups)": (
        "src/coord/groups/consumer/membership.c",
        "    return diff->names ||",
        "    return diff->names || (change->before != NULL && !diff->is_known) ||",
        "coord-consumer_test",
    ),
    "the-epoch-of-a-target-comes-before-its-members (groups)": (
        "src/coord/groups/assign/assign_run.c",
        "    if (is_done) {\n        epoch_put_target_epoch(",
        "    if (run->n_written > 0) {\n        epoch_put_target_epoch(",
    ),
    "a-parked-heartbeat-holds-up-the-next-request (groups)": (
        "src/coord/groups/heartbeat.c",
        "    heartbeat->is_hurried = true;",
        "    heartbeat->is_hurried = heartbeat->parking == NULL;",
        "coord-consumer_test",
    ),
    "a-member-is-deleted-before-its-partitions (groups)": (
        "src/coord/groups/epoch/epoch_records.c",
        "int type = RECORD_CURRENT; type >= RECORD_MEMBER; type--",
        "int type = RECORD_MEMBER; type <= RECORD_CURRENT; type++",
        "coord-consumer_test",
    ),
    "a-target-waits-for-seconds-after-a-leave (groups)": (
        "src/coord/groups/epoch/epoch_group.c",
        "    assign_schedule(group);\n    return error;",
        "    timer_set_in(&group->assign.timer, 8 * NS_PER_S);\n    return error;",
    ),
    "a-task-is-active-in-two-processes (groups)": (
        "src/coord/groups/streams/streams_group.c",
        "((has->task->role == TASK_ACTIVE && wants->task->role == TASK_ACTIVE) ||",
        "((has->task->role == TASK_ACTIVE && wants->task->role == TASK_ROLES) ||",
    ),
    "a-process-has-a-task-twice (groups)": (
        "src/coord/groups/streams/streams_group.c",
        "text_equal(has->member->process_id, wants->member->process_id));",
        "text_equal(has->member->process_id, wants->member->id));",
    ),
    "old-epochs-commit-anything (groups)": (
        "src/coord/groups/consumer/consumer.c",
        "        if (held == NULL || held->epoch > commit->generation) {",
        "        if (held != NULL && held->epoch < 0) {",
    ),
    "old-epochs-commit-what-came-later (groups)": (
        "src/coord/groups/consumer/consumer.c",
        "        if (held == NULL || held->epoch > commit->generation) {",
        "        if (held == NULL) {",
    ),
    "groups-hear-what-is-not-committed (12)": (
        "src/coord/shard.c",
        "    if (p->high_watermark >= wait->end) {",
        "    if (wait->end >= 0) {",
    ),
    "markers-before-the-decision-is-committed (transactions)": (
        "src/coord/transactions/txn_markers.c",
        "    if (coord_wait(txn->all->log, &txn->prepared)) {",
        "    if (coord_wait(txn->all->log, &txn->prepared) || txn->again_ms > 0) {",
    ),
    "offsets-count-before-their-transaction (transactions)": (
        "src/coord/groups/offsets.c",
        "    if (record->transactional) {",
        "    if (record->transactional && record->offset < 0) {",
    ),
    "groups-do-not-learn-of-the-end (transactions)": (
        "src/coord/shard.c",
        "    if (outcome == PRODUCE_WAITS || produce->error == KAFKA_NONE) {",
        "    if (outcome == PRODUCE_NO_ROOM) {",
    ),
    "a-late-end-ends-the-next-transaction (transactions)": (
        "src/coord/transactions/txn_calls.c",
        "           call->since_ns < txn->since_ns;",
        "           call->since_ns == 0;",
        "api-txn_test",
    ),
    "a-marker-that-is-sent-is-there (transactions)": (
        "src/coord/transactions/txn_markers.c",
        "        complete = complete && p->marker == MARKER_THERE;",
        "        complete = complete && p->marker != MARKER_DUE;",
        "coord-transactions_test",
    ),
    "one-marker-completes-it (transactions)": (
        "src/coord/transactions/txn_markers.c",
        "        complete = complete && p->marker == MARKER_THERE;",
        "        complete = (complete && i > 0) || p->marker == MARKER_THERE;",
    ),
    "a-topic-not-heard-of-is-deleted (transactions)": (
        "src/coord/transactions/txn_markers.c",
        "    if (image_index(image) < p->image_index) {",
        "    if (image_index(image) == 0 && p->image_index > 0) {",
        "coord-transactions_test",
    ),
    "the-next-coordinator-fences-who-just-began (transactions)": (
        "src/coord/transactions/transactions.c",
        "        .last_epoch = value.last_producer_epoch,",
        "        .last_epoch = -1,",
        "coord-transactions_test",
    ),
    "a-new-id-forgets-the-one-before (transactions)": (
        "src/coord/transactions/txn_decide.c",
        "        next.previous_id = now->producer_id;",
        "        next.previous_id = -1;",
        "coord-txn_decide_test",
    ),
    "a-time-out-fences-nobody (transactions)": (
        "src/coord/transactions/txn_decide.c",
        "    v.step = v.step == TXN_WRITE ? TXN_ABORT : v.step;",
        "    v.step = v.step == TXN_WRITE ? TXN_ABORT : v.step;\n    v.next.epoch = now->epoch;",
        "coord-txn_decide_test",
    ),
    "offsets-of-deleted-groups-stay (groups)": (
        "src/coord/groups/describe.c",
        "            offset_put_tombstone(&batch, group_id, topic->name,\n"
        "                                 container_of(node, struct committed, node)->partition);",
        "            (void)node;\n            (void)topic;",
    ),
    "a-new-topic-is-taken-for-the-deleted-one (transactions)": (
        "src/coord/transactions/txn_calls.c",
        "        if (p != NULL) {\n            p->image_index",
        "        if (p != NULL && errors == NULL) {\n            p->image_index",
        "coord-transactions_test",
    ),
}

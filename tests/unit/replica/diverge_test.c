/* Logs that differ from their leader's: what diverged is cut, and what is committed is kept
 * (docs/develop/durability.md, rules 7, 13 and 14). */
#include "replica_fixture.h"

#include <chronik/storage/stray_dirs.h>

#include "../meta/image_case.h"

#include "replica/follow/fetcher_internal.h"
#include "storage/internal.h"

#include <chronik/meta/mirror.h>
#include <chronik/replica/mirrored.h>

static struct replica_fixture fx;

static void begin(bool in_sync)
{
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 3, in_sync);
}

static void end(void)
{
    replica_fixture_release(&fx);
}

/* Node 1 led in epoch 0 and wrote on its own; node 2 leads in epoch 1. */
static void begin_diverged(unsigned common, unsigned own)
{
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, common);
    run_until(&fx, all_committed);
    for (int32_t follower = 2; follower <= 3; follower++) {
        close_line(line_of(&fx, follower, 1, FETCHER_HOT));
    }
    put_records(&fx, 1, own);
    run_durable(&fx, 1);
    change(&fx, 2, "23");
    tell(&fx, 2);
    tell(&fx, 3);
    run_durable(&fx, 2);
}

static bool node_1_follows(struct replica_fixture *b)
{
    return log_durable_end(partition_at(b, 1)->log) == end_at(b, 2);
}

static void what_only_an_old_leader_has_is_cut(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    put_records(&fx, 2, 7);
    run_durable(&fx, 2);
    tell(&fx, 1);
    connect_nodes(&fx);
    run_until(&fx, node_1_follows);
    assert_same_logs(&fx, 1, 2);
    assert_int_equal(end_at(&fx, 1), 12);
    end();
}

static bool node_1_was_told(struct replica_fixture *b)
{
    return node_1_follows(b) && partition_at(b, 1)->following.leader_high_watermark == 5;
}

/* What came with the word that it must cut was for a log that it does not have any more. */
static void a_follower_gets_the_high_watermark_after_a_truncation(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    tell(&fx, 1);
    connect_nodes(&fx);
    run_until(&fx, node_1_was_told);
    end();
}

/* Node 2 led in epoch 1 and wrote nothing; node 1 has records of epoch 0, and leads again. */
static void a_leader_of_an_empty_log_follows_again(void **state)
{
    (void)state;
    begin(true);
    put_records(&fx, 1, 3);
    run_durable(&fx, 1);
    change(&fx, 2, "123");
    tell(&fx, 2);
    run_durable(&fx, 2);
    change(&fx, 1, "123");
    tell_all(&fx);
    connect_nodes(&fx);
    run_until(&fx, all_committed);
    assert_same_logs(&fx, 1, 2);
    end();
}

/* Node 1 has epochs that node 2 lacks, in between ones that it has: cut step by step (KIP-279). */
static void logs_part_at_the_last_epoch_that_both_have(void **state)
{
    (void)state;
    begin(true);
    put_of_epoch(&fx, 1, 0, 3);
    put_of_epoch(&fx, 1, 2, 3);
    put_of_epoch(&fx, 1, 4, 3);
    put_of_epoch(&fx, 2, 0, 2);
    run_durable(&fx, 1);
    run_durable(&fx, 2);
    for (unsigned i = 0; i < 5; i++) { /* epoch 5 */
        change(&fx, i % 2 == 0 ? 2 : 3, "23");
    }
    struct buf content = content_of(&fx, 1, 0);
    struct log_append in = { .mode = APPEND_COPY, .log_append_ms = -1 };
    struct batch b;
    assert_int_equal(batch_parse(buf_bytes(&content), &b), KAFKA_NONE);
    in.batches = b.raw; /* node 3 has the same first batch, then another history */
    assert_int_equal(log_append(partition_at(&fx, 3)->log, &in), 0);
    buf_release(&content);
    put_of_epoch(&fx, 3, 3, 4);
    change(&fx, 3, "3");
    tell_all(&fx);
    run_durable(&fx, 3);
    put_records(&fx, 3, 1);
    connect_nodes(&fx);
    struct partition *p = partition_at(&fx, 1);
    while (log_durable_end(p->log) != end_at(&fx, 3)) {
        run_ms(&fx, 1);
    }
    assert_same_logs(&fx, 1, 3);
    end();
}

/* Node 3 copied the log when compaction had left nothing of the epochs 2 and 4. */
static void begin_with_compacted_epochs(void)
{
    begin(true);
    for (int32_t id = 1; id <= NODES; id++) {
        struct partition *p = partition_at(&fx, id);
        p->topic->config.log.compact = true;
        log_configure(p->log, &p->topic->config.log);
    }
    put_of_epoch(&fx, 1, 0, 3);
    put_of_epoch(&fx, 1, 2, 3);
    put_of_epoch(&fx, 1, 4, 3);
    run_durable(&fx, 1);
    for (unsigned i = 0; i < 5; i++) { /* epoch 5 */
        change(&fx, i % 2 == 0 ? 2 : 3, "23");
    }
    struct buf content = content_of(&fx, 1, 0);
    struct log_append in = { .mode = APPEND_COPY, .log_append_ms = -1 };
    struct batch b;
    assert_int_equal(batch_parse(buf_bytes(&content), &b), KAFKA_NONE);
    in.batches = b.raw;
    assert_int_equal(log_append(partition_at(&fx, 3)->log, &in), 0);
    store_be64(content.data, 9); /* the same batch once more, as the first of epoch 5 */
    store_be32(content.data + 12, 5);
    assert_int_equal(log_append(partition_at(&fx, 3)->log, &in), 0);
    buf_release(&content);
    partition_at(&fx, 1)->high_watermark = 9;
    change(&fx, 3, "3");
    tell_all(&fx);
    run_durable(&fx, 3);
}

static void logs_of_a_table_do_not_part_where_epochs_were_compacted_away(void **state)
{
    (void)state;
    begin_with_compacted_epochs();
    struct partition *p = partition_at(&fx, 1);
    connect_nodes(&fx);
    while (log_durable_end(p->log) != end_at(&fx, 3) && p->role == PARTITION_FOLLOWER) {
        run_ms(&fx, 1);
    }
    assert_int_equal(p->role, PARTITION_FOLLOWER);
    assert_int_equal(log_durable_end(p->log), 12);
    end();
}

static bool node_1_has_compared(struct replica_fixture *b)
{
    return end_at(b, 1) != 9;
}

/* Returns true if node 1, which is being added, keeps its log of epoch 4. */
static bool added_log_stays(int32_t recovered_epoch, int32_t disk_epoch, int32_t empty_epoch)
{
    begin_with_compacted_epochs();
    struct image_partition *state = image_topic(fx.image, text_of("t"))->partitions;
    struct image_partition before = *state;
    state->adding = &(int32_t){ 1 };
    state->n_adding = 1;
    state->recovered_epoch = recovered_epoch;
    state->disk_epoch = disk_epoch;
    partition_at(&fx, 1)->empty_epoch = empty_epoch;
    connect_nodes(&fx);
    run_until(&fx, node_1_has_compared);
    size_t n_strays;
    while (!stray_dirs_are_settled(fx.nodes[1].store)) {
        run_ms(&fx, 1);
    }
    stray_dirs(fx.nodes[1].store, &n_strays);
    *state = before;
    end();
    return n_strays == 0;
}

static void an_added_table_is_fetched_again_only_after_a_missed_election(void **state)
{
    (void)state;
    assert_true(added_log_stays(0, 0, -1));
    assert_false(added_log_stays(5, 0, -1));
    assert_false(added_log_stays(0, 5, -1));
    assert_true(added_log_stays(5, 5, 5));
    assert_false(added_log_stays(5, 0, 4));
    assert_false(added_log_stays(0, 5, 4));
}

/* Node 3 copied the log when compaction had left nothing from 3 to 8, where epoch 1 began at 3.
 * Node 1 has other records there, of epoch 0, which were never committed. */
static void a_table_has_nothing_that_was_never_committed(void **state)
{
    (void)state;
    begin(true);
    set_level(&fx, LEVEL_OF_TRUNCATE_TO_COMMITTED);
    for (int32_t id = 1; id <= NODES; id++) {
        struct partition *p = partition_at(&fx, id);
        p->topic->config.log.compact = true;
        log_configure(p->log, &p->topic->config.log);
    }
    put_of_epoch(&fx, 1, 0, 3);
    struct buf content = content_of(&fx, 1, 0);
    struct log_append in = { .batches = buf_bytes(&content), .log_append_ms = -1 };
    assert_int_equal(log_append(partition_at(&fx, 3)->log, &in), 0);
    store_be64(content.data, 9); /* the same batch once more, of epoch 1 */
    store_be32(content.data + 12, 1);
    assert_int_equal(log_append(partition_at(&fx, 3)->log, &in), 0);
    buf_release(&content);
    put_of_epoch(&fx, 1, 0, 2);
    run_durable(&fx, 1);
    struct partition *p = partition_at(&fx, 1);
    p->high_watermark = 3;
    change(&fx, 2, "23");
    change(&fx, 3, "3");
    tell_all(&fx);
    run_durable(&fx, 3);
    connect_nodes(&fx);
    while (log_durable_end(p->log) != end_at(&fx, 3)) {
        run_ms(&fx, 1);
    }
    assert_same_logs(&fx, 1, 3);
    end();
}

/* Only the leader has applied the metadata that makes the topic compacted. */
static void a_follower_with_older_settings_keeps_its_committed_records(void **state)
{
    (void)state;
    begin(true);
    set_level(&fx, LEVEL_OF_TRUNCATE_TO_COMMITTED);
    connect_nodes(&fx);
    put_records(&fx, 1, 3);
    run_until(&fx, all_committed);
    change(&fx, 2, "23");
    tell_all(&fx);
    partition_at(&fx, 2)->topic->config.log.compact = true;
    fx.said[0] = '\0';
    run_durable(&fx, 2);
    put_records(&fx, 2, 2);
    connect_nodes(&fx);
    run_until(&fx, node_1_follows);
    assert_string_equal(fx.said, "");
    assert_int_equal(partition_at(&fx, 1)->following.same_end, 3);
    assert_same_logs(&fx, 1, 2);
    end();
}

static bool node_2_leads(struct replica_fixture *b)
{
    return partition_at(b, 2)->role == PARTITION_LEADER;
}

/* The log of node 2 ends at a mirror's cut, in a transaction that compaction may have passed. */
static void begin_at_cut(int32_t leader)
{
    begin(true);
    struct batch_builder b;
    batch_builder_init(&b);
    b.attributes = BATCH_TRANSACTIONAL;
    b.producer_id = b.producer_epoch = b.base_sequence = 0;
    batch_builder_add(&b, 0, bytes_of("k", 1), bytes_of("v", 1), bytes_of(NULL, 0), 0);
    struct log_append in = { .batches = batch_builder_finish(&b),
                             .mode = APPEND_ASSIGN,
                             .log_append_ms = -1 };
    assert_int_equal(log_append(partition_at(&fx, 2)->log, &in), 0);
    batch_builder_release(&b);
    run_durable(&fx, 2);
    change_uncleanly(&fx, leader);
    struct image_partition *state = image_topic(fx.image, text_of("t"))->partitions;
    state->mirror = mem_zalloc(sizeof *state->mirror);
    *state->mirror = (struct image_mirrored){ .stage = MIRROR_STAGE_COPYING,
                                              .cut = 1,
                                              .cut_epoch = state->leader_epoch };
    tell(&fx, 2);
}

/* Elects node 2, and returns the end of its log once it leads. */
static int64_t end_after_election(void)
{
    partition_at(&fx, 2)->log->compacted = 1;
    change(&fx, 2, "2");
    tell(&fx, 2);
    run_until(&fx, node_2_leads);
    int64_t result = end_at(&fx, 2);
    end();
    return result;
}

static void only_the_first_leader_after_a_cut_discards_its_log(void **state)
{
    (void)state;
    begin_at_cut(3);
    assert_int_equal(end_after_election(), 0);

    begin_at_cut(3);
    make_eligible(&fx, 1);
    assert_int_equal(end_after_election(), 1);

    begin_at_cut(2);
    run_until(&fx, node_2_leads);
    change(&fx, -1, "");
    tell(&fx, 2);
    assert_int_equal(end_after_election(), 1);

    begin_at_cut(3);
    change(&fx, 3, "32");
    tell(&fx, 2);
    assert_int_equal(end_after_election(), 1);
}

/* A log that ends with a reset has no table of producers after a restart. */
static void truncating_a_mirrors_reset_brings_the_producers_back(void **state)
{
    (void)state;
    begin_at_cut(3);
    struct batch_builder b;
    batch_builder_init(&b);
    struct log_append reset = { .batches = batch_build_reset(&b, 1, 0),
                                .mode = APPEND_ASSIGN,
                                .leader_epoch = RESET_EPOCH_MIN,
                                .log_append_ms = -1 };
    struct log *log = partition_at(&fx, 2)->log;
    assert_int_equal(log_append(log, &reset), 0);
    batch_builder_release(&b);
    while (log->store->checkpoints.saved_lsn < log->segments[log->n_segments - 1]->lsn) {
        run_ms(&fx, 10);
    }
    node_restart(&fx, 2);
    struct partition *p = partition_at(&fx, 2);
    assert_null(p->log->producers);
    assert_int_equal(mirrored_truncate(p, 1, NULL, NULL), 0);
    while (log_is_truncating(p->log)) {
        run_ms(&fx, 1);
    }
    assert_int_equal(producers_count(log_producers(p->log)), 1);
    end();
}

static void committed_records_that_the_leader_lacks_are_kept(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    struct partition *p = partition_at(&fx, 1);
    p->high_watermark = 8; /* as if node 2 had been elected although it lacked three of them */
    put_records(&fx, 2, 7);
    tell(&fx, 1);
    connect_nodes(&fx);
    run_until(&fx, node_1_follows);
    assert_non_null(strstr(fx.said, "a copy is kept in"));
    assert_same_logs(&fx, 1, 2);
    end();
}

static void an_unclean_election_truncates_committed_records(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    struct partition *p = partition_at(&fx, 1);
    p->high_watermark = 8;
    change(&fx, -1, "");
    change_uncleanly(&fx, 2);
    tell_all(&fx);
    put_records(&fx, 2, 1);
    connect_nodes(&fx);
    run_until(&fx, node_1_follows);
    assert_non_null(strstr(fx.said, "that the leader lacks; a copy is kept in"));
    assert_int_equal(end_at(&fx, 1), 6);
    assert_true(p->high_watermark <= 6);
    assert_same_logs(&fx, 1, 2);
    end();
}

static bool node_1_keeps_its_beginning(struct replica_fixture *b)
{
    const struct log *log = partition_at(b, 1)->log;
    return log_has_kept_range(log, 0, 5) || log_local_start(log) > 0;
}

/* Node 2 was away while the others took their older records back from the bucket. */
static void records_below_an_unclean_leaders_start_are_kept(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    struct command_set_remote_change off = { .topic_id = partition_at(&fx, 1)->topic->id,
                                             .leader_epoch =
                                                 partition_of(fx.image, "t", 0)->leader_epoch,
                                             .version = 1,
                                             .start = -1,
                                             .end = -1 };
    const struct command_set_remote command = { .changes = &off, .n_changes = 1 };
    set_level(&fx, LEVEL_OF_REMOTE_STORAGE);
    assert_int_equal(apply_one(fx.image, COMMAND_SET_REMOTE, &command).error, KAFKA_NONE);
    assert_int_equal(log_move_start(partition_at(&fx, 2)->log, 5, NULL, NULL), 0);
    change(&fx, -1, "");
    change_uncleanly(&fx, 2);
    tell_all(&fx);
    put_records(&fx, 2, 1);
    connect_nodes(&fx);
    run_until(&fx, node_1_keeps_its_beginning);
    assert_non_null(strstr(fx.said, "the bucket and the leader lack; a copy is kept in"));
    run_until(&fx, node_1_follows);
    assert_same_logs(&fx, 1, 2);
    end();
}

/* An operator gave up what only this disk had, and it came back; the last records were committed
 * before their high watermark was noted. */
static void what_a_returned_disk_has_alone_is_kept(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    struct partition *p = partition_at(&fx, 1);
    p->high_watermark = 5;
    p->replicas->returned = true;
    p->opened_end = log_end(p->log);
    put_records(&fx, 2, 7);
    tell(&fx, 1);
    connect_nodes(&fx);
    run_until(&fx, node_1_follows);
    assert_non_null(strstr(fx.said, "that the leader lacks; a copy is kept in"));
    assert_same_logs(&fx, 1, 2);
    end();
}

static void a_partition_may_lose_its_leader_while_its_suffix_is_copied(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    struct partition *p = partition_at(&fx, 1);
    p->high_watermark = 5;
    p->replicas->returned = true;
    p->opened_end = log_end(p->log);
    tell(&fx, 1);
    connect_nodes(&fx);
    while (strstr(fx.said, "a copy is kept in") == NULL) {
        run_ms(&fx, 0);
    }
    assert_null(p->following.truncation);
    change(&fx, -1, "2");
    tell(&fx, 1);
    run_ms(&fx, 200);
    assert_int_equal(end_at(&fx, 1), 9);
    end();
}

static void a_leader_elected_during_a_truncation_waits_for_its_end(void **state)
{
    struct sent sent;
    (void)state;
    begin_diverged(5, 4);
    struct partition *p = partition_at(&fx, 1);
    tell(&fx, 1);
    connect_nodes(&fx);
    while (p->following.truncation == NULL) {
        run_ms(&fx, 0);
        assert_true(log_end(p->log) == 9 || p->following.truncation != NULL);
    }
    change(&fx, 1, "1");
    tell(&fx, 1);
    assert_int_equal(p->role, PARTITION_BECOMING);
    send_batch(&fx, 1, &sent, -1, -1, -1);
    assert_int_equal(sent.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sent_release(&sent);
    while (p->role != PARTITION_LEADER) {
        run_ms(&fx, 1);
    }
    assert_int_equal(p->epoch_start, 5);
    send_batch(&fx, 1, &sent, -1, -1, -1);
    run_durable(&fx, 1);
    assert_int_equal(sent.produce.base_offset, 5);
    sent_release(&sent);
    end();
}

static void a_partition_may_go_during_a_truncation(void **state)
{
    (void)state;
    begin_diverged(5, 4);
    struct partition *p = partition_at(&fx, 1);
    tell(&fx, 1);
    connect_nodes(&fx);
    while (p->following.truncation == NULL) {
        run_ms(&fx, 0);
    }
    replicas_topic_deleted(&fx.nodes[1].replicas, &(struct uuid){ { 1 } });
    run_ms(&fx, 50);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_only_an_old_leader_has_is_cut),
        cmocka_unit_test(a_follower_gets_the_high_watermark_after_a_truncation),
        cmocka_unit_test(a_leader_of_an_empty_log_follows_again),
        cmocka_unit_test(logs_part_at_the_last_epoch_that_both_have),
        cmocka_unit_test(logs_of_a_table_do_not_part_where_epochs_were_compacted_away),
        cmocka_unit_test(an_added_table_is_fetched_again_only_after_a_missed_election),
        cmocka_unit_test(a_table_has_nothing_that_was_never_committed),
        cmocka_unit_test(a_follower_with_older_settings_keeps_its_committed_records),
        cmocka_unit_test(only_the_first_leader_after_a_cut_discards_its_log),
        cmocka_unit_test(truncating_a_mirrors_reset_brings_the_producers_back),
        cmocka_unit_test(committed_records_that_the_leader_lacks_are_kept),
        cmocka_unit_test(an_unclean_election_truncates_committed_records),
        cmocka_unit_test(records_below_an_unclean_leaders_start_are_kept),
        cmocka_unit_test(what_a_returned_disk_has_alone_is_kept),
        cmocka_unit_test(a_partition_may_lose_its_leader_while_its_suffix_is_copied),
        cmocka_unit_test(a_leader_elected_during_a_truncation_waits_for_its_end),
        cmocka_unit_test(a_partition_may_go_during_a_truncation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

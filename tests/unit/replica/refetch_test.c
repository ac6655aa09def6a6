/* Damaged logs are fetched again, and their kept files supply what the leader cannot read
 * (docs/develop/durability.md, rules 18 and 25). */
#include "replica_fixture.h"

#include "storage/internal.h"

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

static bool node_1_follows(struct replica_fixture *b)
{
    return log_durable_end(partition_at(b, 1)->log) == end_at(b, 2);
}

static bool node_2_follows(struct replica_fixture *b)
{
    int32_t leader = partition_at(b, 2)->leader;
    return log_durable_end(partition_at(b, 2)->log) == end_at(b, leader);
}

static bool node_1_has_begun_anew(struct replica_fixture *b)
{
    return log_damage(partition_at(b, 1)->log) == NULL;
}

static bool node_2_has_begun_anew(struct replica_fixture *b)
{
    return log_damage(partition_at(b, 2)->log) == NULL;
}

static void a_damaged_log_is_fetched_anew(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 9);
    run_until(&fx, all_committed);
    log_set_damage(partition_at(&fx, 2)->log, mem_strdup("a segment is damaged"));
    assert_int_equal(fx.nodes[2].meta.n_damaged, 1);
    change(&fx, 3, "3"); /* as the controller would: in a new epoch, without node 2 */
    tell(&fx, 3);
    tell(&fx, 2);
    run_until(&fx, node_2_has_begun_anew);
    connect_nodes(&fx);
    run_until(&fx, node_2_follows);
    assert_same_logs(&fx, 2, 3);
    end();
}

/* Turns over a bit of the segment that has the record. */
static void flip_a_bit_at(int32_t id, int64_t offset)
{
    struct log *log = partition_at(&fx, id)->log;
    const struct segment *segment = log_segment_of(log, offset, NULL);
    char *path = log_file_path(log, LOG_FILE_SEGMENT, segment->base);
    struct buf content = { 0 };
    struct file *file;
    assert_int_equal(file_load(path, MIB(1), &content), 0);
    content.data[content.len / 2] ^= 4;
    assert_int_equal(file_open(path, FILE_WRITE, &file), 0);
    assert_int_equal(file_write_at(file, content.data, content.len, 0), 0);
    file_close(file);
    buf_release(&content);
    free(path);
}

static void expect_content(int32_t id, const struct buf *all)
{
    struct buf content = content_of(&fx, id, 0);
    assert_true(bytes_equal(buf_bytes(&content), buf_bytes(all)));
    buf_release(&content);
}

/* Nodes 1 and 2 get 60 batches of 5 records, in small segments. */
static void replicate_small_segments(void)
{
    for (int32_t id = 1; id <= 2; id++) {
        struct partition *p = partition_at(&fx, id);
        p->topic->config.log.segment_bytes = 2000;
        log_configure(p->log, &p->topic->config.log);
    }
    connect_nodes(&fx);
    for (unsigned i = 0; i < 60; i++) {
        put_records(&fx, 1, 5);
    }
    run_until(&fx, node_2_follows);
    run_ms(&fx, 1000); /* the high watermark is saved a moment later */
}

/* Flips a bit in node 1 at offset 200, and in node 2 at `offset`. Node 2 then leads alone, and node
 * 1 discards its log. */
static void damage_both(int64_t offset)
{
    for (int32_t id = 1; id <= 2; id++) {
        node_restart(&fx, id);
        flip_a_bit_at(id, id == 1 ? 200 : offset);
    }
    log_set_damage(partition_at(&fx, 1)->log, mem_strdup("a reader has found it"));
    change(&fx, 2, "2");
    tell(&fx, 1);
    tell(&fx, 2);
    run_until(&fx, node_1_has_begun_anew);
    connect_nodes(&fx);
}

/* One flipped bit in each, in different segments: every record is somewhere. */
static void two_damaged_replicas_mend_each_other(void **state)
{
    (void)state;
    begin(true);
    replicate_small_segments();
    struct buf all = content_of(&fx, 1, 0);
    damage_both(100);
    run_until(&fx, node_1_follows);
    assert_non_null(log_damage(partition_at(&fx, 2)->log));
    expect_content(1, &all);
    assert_non_null(log_backup_dir(partition_at(&fx, 1)->log));
    change(&fx, 2, "12");
    tell_all(&fx);
    assert_null(log_backup_dir(partition_at(&fx, 1)->log));
    change(&fx, 1, "1");
    tell_all(&fx);
    run_until(&fx, node_2_has_begun_anew);
    connect_nodes(&fx);
    run_until(&fx, node_2_follows);
    expect_content(2, &all);
    buf_release(&all);
    end();
}

/* Node 3 is in the in-sync set, and does not follow: nothing is committed. */
static void replicate_without_commit(void)
{
    begin(true);
    fetcher_unfollow(partition_at(&fx, 3));
    replicate_small_segments();
    assert_int_equal(partition_at(&fx, 1)->high_watermark, 0);
}

static void uncommitted_records_of_the_same_epoch_are_restored(void **state)
{
    (void)state;
    replicate_without_commit();
    struct buf all = content_of(&fx, 1, 0);
    damage_both(100);
    run_until(&fx, node_1_follows);
    expect_content(1, &all);
    buf_release(&all);
    end();
}

static void uncommitted_records_of_another_epoch_are_not_restored(void **state)
{
    (void)state;
    replicate_without_commit();
    damage_both(100);
    struct epochs *epochs = &partition_at(&fx, 2)->log->epochs;
    epochs->entries[0].epoch = partition_at(&fx, 2)->leader_epoch;
    run_ms(&fx, 5000);
    assert_non_null(log_damage(partition_at(&fx, 2)->log));
    assert_in_range(end_at(&fx, 1), 0, 120);
    end();
}

static void the_batch_that_holds_the_log_start_is_restored(void **state)
{
    (void)state;
    begin(true);
    replicate_small_segments();
    struct log *log = partition_at(&fx, 2)->log;
    const struct segment *segment = log_segment_of(log, 100, NULL);
    struct buf all = content_of(&fx, 2, 0);
    int64_t damaged = segment->base + 5 * (int64_t)(segment->bytes / 2 / (all.len / 60));
    buf_release(&all);
    assert_int_equal(log_move_start(log, damaged + 1, NULL, NULL), 0);
    run_ms(&fx, 100);
    all = content_of(&fx, 2, damaged + 1);
    damage_both(100);
    run_until(&fx, node_1_follows);
    assert_non_null(log_damage(partition_at(&fx, 2)->log));
    struct buf restored = content_of(&fx, 1, damaged + 1);
    assert_true(bytes_equal(buf_bytes(&restored), buf_bytes(&all)));
    buf_release(&restored);
    buf_release(&all);
    end();
}

static bool node_1_leads(struct replica_fixture *b)
{
    return partition_at(b, 1)->role == PARTITION_LEADER;
}

/* The only whole copy is lost while node 1 gets it: its own one counts again, but for the batch
 * that is damaged. */
static void a_replica_that_has_to_lead_takes_back_what_it_had(void **state)
{
    (void)state;
    begin(true);
    replicate_small_segments();
    node_restart(&fx, 1);
    flip_a_bit_at(1, 100);
    log_set_damage(partition_at(&fx, 1)->log, mem_strdup("a reader has found it"));
    change(&fx, 2, "2");
    tell(&fx, 1);
    run_until(&fx, node_1_has_begun_anew);
    change(&fx, -1, "");
    change_uncleanly(&fx, 1);
    tell(&fx, 1);
    run_until(&fx, node_1_leads);
    assert_int_equal(end_at(&fx, 1), 300);
    struct buf content = content_of(&fx, 1, 0), all = content_of(&fx, 3, 0);
    struct batch first;
    assert_int_equal(batch_parse(buf_bytes(&all), &first), KAFKA_NONE);
    assert_int_equal(content.len, all.len - first.raw.len);
    assert_non_null(strstr(fx.said, "its old files stay in"));
    buf_release(&content);
    buf_release(&all);
    end();
}

/* A broker hears of changes while it stops, and a store that closes makes no new log. */
static void a_damaged_log_is_kept_while_the_store_closes(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 9);
    run_until(&fx, all_committed);
    log_set_damage(partition_at(&fx, 2)->log, mem_strdup("a segment is damaged"));
    change(&fx, 3, "3");
    fx.nodes[2].store->state = STORE_CLOSING;
    tell(&fx, 2);
    fx.nodes[2].store->state = STORE_OPEN;
    assert_int_equal(end_at(&fx, 2), 9);
    end();
}

/* The controller has not heard of the damage yet, and may make it the leader. */
static void a_damaged_log_is_kept_while_it_is_eligible(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 9);
    run_until(&fx, all_committed);
    log_set_damage(partition_at(&fx, 2)->log, mem_strdup("a segment is damaged"));
    change(&fx, 3, "3");
    make_eligible(&fx, 2);
    tell(&fx, 2);
    assert_int_equal(end_at(&fx, 2), 9);
    assert_int_equal(fx.nodes[2].meta.n_damaged, 2); /* said again, for the new epoch */
    end();
}

/* Node 1 is alone: it serves what it can until another replica is in sync. */
static void a_damaged_leader_waits_for_a_successor(void **state)
{
    (void)state;
    begin(false);
    put_records(&fx, 1, 9);
    run_durable(&fx, 1);
    log_set_damage(partition_at(&fx, 1)->log, mem_strdup("a segment is damaged"));
    assert_int_equal(fx.nodes[1].meta.n_damaged, 0);
    assert_non_null(strstr(fx.said, "a segment is damaged"));
    change(&fx, 1, "13");
    tell(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_damaged, 1);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_log_is_fetched_anew),
        cmocka_unit_test(two_damaged_replicas_mend_each_other),
        cmocka_unit_test(uncommitted_records_of_the_same_epoch_are_restored),
        cmocka_unit_test(uncommitted_records_of_another_epoch_are_not_restored),
        cmocka_unit_test(the_batch_that_holds_the_log_start_is_restored),
        cmocka_unit_test(a_replica_that_has_to_lead_takes_back_what_it_had),
        cmocka_unit_test(a_damaged_log_is_kept_while_the_store_closes),
        cmocka_unit_test(a_damaged_log_is_kept_while_it_is_eligible),
        cmocka_unit_test(a_damaged_leader_waits_for_a_successor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

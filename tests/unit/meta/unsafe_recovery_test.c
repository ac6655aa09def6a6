/* The last voter of a group: what it knows, and how it goes on alone. */
#include "../raft/store_case.h"
#include "image_case.h"

#include <chronik/io/file.h>
#include <chronik/meta/adoption.h>
#include <chronik/meta/unsafe_recovery.h>
#include <errno.h>

enum { NODE = 7, LAST = 9 }; /* as case_open() opens them */

static const struct uuid DIRECTORY = { { NODE, 100 } }; /* as apply_register() has it */

/* A broker whose directory is settled, a topic, and ids of producers: entry 2. */
static void put_cluster(struct buf *entry)
{
    struct arena arena;
    struct decision d;
    const struct command_id id = { .node = -1 };
    int32_t broker = NODE;
    struct uuid directory = DIRECTORY;
    const struct command_register_broker registers = { .id = NODE,
                                                       .directories = &directory,
                                                       .n_directories = 1 };
    const struct command_settle_directory settles = { .broker = NODE,
                                                      .epoch = 2,
                                                      .directory = DIRECTORY };
    const struct command_set_broker_state serves = { .id = NODE, .epoch = 2 };
    struct command_create_partitions_partition partition = { .leader = NODE,
                                                             .leader_epoch = 5,
                                                             .replicas = &broker,
                                                             .n_replicas = 1,
                                                             .isr = &broker,
                                                             .n_isr = 1,
                                                             .n_directories = -1 };
    struct command_create_partitions_made made = { .name = text_of("topic") };
    const struct command_create_partitions creates = {
        .topic_id = { { 1 } }, .made = &made, .partitions = &partition, .n_partitions = 1
    };
    const struct command_allocate_producer_ids allocates = { .count = 1000 };
    arena_init(&arena, 0);
    decision_init(&d, &arena, &id, 1);
    decision_add(&d, COMMAND_REGISTER_BROKER, -1, &registers);
    decision_add(&d, COMMAND_SETTLE_DIRECTORY, -1, &settles);
    decision_add(&d, COMMAND_SET_BROKER_STATE, -1, &serves);
    decision_add(&d, COMMAND_CREATE_PARTITIONS, -1, &creates);
    decision_add(&d, COMMAND_ALLOCATE_PRODUCER_IDS, -1, &allocates);
    decision_encode(&d, 0, entry);
    decision_release(&d);
    arena_release(&arena);
}

/* Entries of term 3 behind the set of servers, on a disk that has promised term 4. */
static void build(struct loop *loop, const char *dir, const struct raft_member *members, size_t n)
{
    struct store_case c;
    struct buf set = { 0 }, cluster = { 0 };
    struct raft_item items[LAST];
    assert_true(case_open(&c, loop, dir));
    raft_node_bootstrap(members, n, &set);
    put_cluster(&cluster);
    items[0] = (struct raft_item){ 1, RAFT_ENTRY_MEMBERS, buf_bytes(&set) };
    items[1] = (struct raft_item){ 3, RAFT_ENTRY_COMMAND, buf_bytes(&cluster) };
    for (size_t i = 2; i < LAST; i++) {
        items[i] = (struct raft_item){ 3, RAFT_ENTRY_BARRIER, bytes_of("\0\0\0\0\0\0\0", 8) };
    }
    raft_store_save_vote(c.store, ++c.tickets, 4, 0);
    raft_store_write_log(c.store, ++c.tickets, 1, items, LAST);
    case_wait(&c);
    case_close(&c);
    buf_release(&set);
    buf_release(&cluster);
}

static const struct raft_member THREE[] = { { 6, "6", RAFT_MEMBER_VOTER },
                                            { NODE, "7", RAFT_MEMBER_VOTER },
                                            { 8, "8", RAFT_MEMBER_VOTER } };

static void a_survivor_says_what_it_knows(void **state)
{
    struct loop *loop = *state;
    struct unsafe_recovery s;
    char *dir = fast_dir();
    build(loop, dir, THREE, countof(THREE));
    assert_int_equal(unsafe_recovery_open(&s, dir, NODE), 0);
    assert_int_equal(s.term, 3);
    assert_int_equal(s.index, LAST);
    assert_int_equal(s.n_members, 3);
    assert_int_equal(s.members[0].node_id, 6);
    assert_true(s.members[0].votes);
    unsafe_recovery_close(&s);
    assert_int_equal(dir_remove_all(dir), 0);
    free(dir);
}

/* Makes the node the only voter; its metadata then. */
static struct image *outlive(struct loop *loop, const char *dir)
{
    struct store_case c;
    struct unsafe_recovery s;
    struct image *image;
    uint64_t term;
    assert_int_equal(unsafe_recovery_open(&s, dir, NODE), 0);
    assert_int_equal(unsafe_recovery_force(&s, &term), 0);
    unsafe_recovery_close(&s);
    assert_true(term > 1000);

    assert_true(case_open(&c, loop, dir));
    const struct raft_disk_state *disk = case_disk(&c);
    assert_true(raft_node_is_sole_voter(disk, NODE));
    assert_int_equal(disk->term, term);
    assert_int_equal(disk->vote, NODE);
    assert_int_equal(disk->n_items, 0);
    assert_int_equal(disk->snapshot->term, term);
    assert_int_equal(image_decode(disk->snapshot->data, &image), 0);
    assert_int_equal(disk->snapshot->index, image_index(image));
    case_close(&c);
    return image;
}

static void a_survivor_becomes_the_only_voter(void **state)
{
    struct loop *loop = *state;
    char *dir = fast_dir();
    build(loop, dir, THREE, countof(THREE));
    struct image *image = outlive(loop, dir);
    assert_int_equal(image_index(image), LAST + 1);
    assert_non_null(partition_of(image, "topic", 0)); /* nothing of what it had is gone */
    image_free(image);
    image = outlive(loop, dir); /* as often as people like */
    assert_int_equal(image_index(image), LAST + 2);
    image_free(image);
    assert_int_equal(dir_remove_all(dir), 0);
    free(dir);
}

/* They may have elected leaders, given ids to producers, and made topics. */
static void what_the_lost_voters_may_have_done_is_passed_over(void **state)
{
    struct loop *loop = *state;
    char *dir = fast_dir();
    build(loop, dir, THREE, countof(THREE));
    struct image *image = outlive(loop, dir);
    const struct image_partition *p = partition_of(image, "topic", 0);
    assert_true(p->leader_epoch > 5 + 1000);
    assert_int_equal(p->recovery, IMAGE_UNDECIDED); /* no in-sync set counts */
    assert_isr(p, "");
    assert_elr(p, "7");
    assert_true(image_broker(image, NODE)->epoch > LAST); /* it has to register anew */
    assert_true(image_broker(image, NODE)->fenced);
    assert_true(image_next_producer_id(image) >= 1000 + PRODUCER_IDS_UNUSED);
    assert_false(image_directory(image_broker(image, NODE), &DIRECTORY)->known);
    image_free(image);
    assert_int_equal(dir_remove_all(dir), 0);
    free(dir);
}

/* A node that joined has its replica in a directory of its own, under another id. */
static void a_later_replica_is_found(void **state)
{
    struct loop *loop = *state;
    struct unsafe_recovery s;
    char *dir = fast_dir(), *replica = mem_sprintf("%s/replica-0000001f", dir);
    const struct raft_member members[] = { { 1, "1", RAFT_MEMBER_VOTER },
                                           { UINT64_C(0x1f) << 32 | 5, "5", RAFT_MEMBER_VOTER } };
    struct store_case c = { .loop = loop };
    struct buf set = { 0 };
    assert_int_equal(raft_store_forbid(dir), 0);
    raft_node_bootstrap(members, 2, &set);
    const struct raft_item first = { 1, RAFT_ENTRY_MEMBERS, buf_bytes(&set) };
    c.store = raft_store_open(loop, replica, members[1].id, &case_events, &c);
    while (!c.opened) {
        loop_run(loop);
    }
    raft_store_save_vote(c.store, ++c.tickets, 1, 0);
    raft_store_write_log(c.store, ++c.tickets, 1, &first, 1);
    case_wait(&c);
    case_close(&c);
    buf_release(&set);

    assert_int_equal(unsafe_recovery_open(&s, dir, 5), 0);
    assert_int_equal(s.index, 1);
    assert_int_equal(s.members[1].node_id, 5);
    unsafe_recovery_close(&s);
    assert_int_equal(dir_remove_all(dir), 0);
    free(replica);
    free(dir);
}

static void a_node_without_metadata_is_refused(void **state)
{
    struct loop *loop = *state;
    struct unsafe_recovery s;
    char *dir = fast_dir();
    assert_int_equal(unsafe_recovery_open(&s, "/nowhere/at/all", NODE), -ENOENT);
    unsafe_recovery_close(&s);
    assert_int_equal(unsafe_recovery_open(&s, dir, NODE), -ENOENT); /* nothing is there */
    unsafe_recovery_close(&s);
    build(loop, dir, &THREE[2], 1); /* it is none of the group */
    assert_int_equal(unsafe_recovery_open(&s, dir, NODE), -EINVAL);
    assert_non_null(strstr(s.message, "use another node"));
    unsafe_recovery_close(&s);
    assert_int_equal(dir_remove_all(dir), 0);
    free(dir);
}

static int set_up(void **state)
{
    *state = new_loop();
    return 0;
}

static int tear_down(void **state)
{
    loop_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_survivor_says_what_it_knows),
        cmocka_unit_test(a_survivor_becomes_the_only_voter),
        cmocka_unit_test(what_the_lost_voters_may_have_done_is_passed_over),
        cmocka_unit_test(a_later_replica_is_found),
        cmocka_unit_test(a_node_without_metadata_is_refused),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}

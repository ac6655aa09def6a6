/* A streams group over a log in memory: parked heartbeats, timers, static members, bounds, and logs
 * that end anywhere. The topology has two subtopologies of `width` tasks, the second with state. */
#include "../meta/image_case.h"
#include "group_bed.h"
#include "streams_topology.h"

#include "coord/groups/streams/streams.h"

struct member {
    struct streams_heartbeat heartbeat;
    struct streams_group_heartbeat_request in;
    struct streams_group_heartbeat_response out;
    struct bed *bed;
    bool is_done;
    enum kafka_error error;
};

static void open_group(struct bed *bed, int32_t width, const char *setting)
{
    static const char *const TOPICS[] = { "in", "r", "c" };
    bed_open(bed, (const char *[]){ "group.streams.num.warmup.replicas=0", setting, NULL });
    image_free(bed->image);
    bed->image = image_with_brokers(1, NULL);
    for (size_t i = 0; i < countof(TOPICS); i++) {
        apply_topic(bed->image, TOPICS[i], (uint8_t)(i + 1), width, (int32_t[]){ 1 }, 1);
    }
}

static struct streams_group *group_of(struct bed *bed)
{
    return streams_find(bed->groups, text_of("g"));
}

static bool group_is_stable(struct bed *bed)
{
    return STREAMS_GROUP.state(group_of(bed)->base) == GROUP_STABLE;
}

/* ---- a member ---------------------------------------------------------------------------------*/

/* Its next heartbeat joins. */
static void member_reset(struct member *m)
{
    m->in.member_epoch = 0;
    m->in.n_active_tasks = m->in.n_standby_tasks = m->in.n_warmup_tasks = 0;
    m->in.topology = write_topology("<in >r; (r $c", &m->bed->arena);
}

static struct member *member_new(struct bed *bed, unsigned id, const char *instance)
{
    struct member *m = arena_zalloc(&bed->arena, sizeof *m);
    m->bed = bed;
    m->is_done = true;
    m->in = streams_group_heartbeat_request_default;
    m->in.group_id = text_of("g");
    m->in.member_id = arena_printf(&bed->arena, "m%u", id);
    m->in.process_id = instance != NULL ? text_of(instance) : m->in.member_id;
    m->in.instance_id = text_of(instance);
    m->in.rebalance_timeout_ms = 600000;
    member_reset(m);
    return m;
}

/* The member does at once what it is told. */
static void answered(struct group_heartbeat *heartbeat, enum kafka_error error)
{
    struct member *m = heartbeat->arg;
    m->is_done = true;
    m->error = error;
    if (error == KAFKA_FENCED_MEMBER_EPOCH || error == KAFKA_UNKNOWN_MEMBER_ID ||
        error == KAFKA_GROUP_ID_NOT_FOUND) {
        member_reset(m);
    } else if (error == KAFKA_NONE) {
        m->in.member_epoch = m->out.member_epoch;
        m->in.topology = NULL;
    }
    if (error == KAFKA_NONE && m->out.n_active_tasks >= 0) {
        m->in.active_tasks = (void *)m->out.active_tasks;
        m->in.standby_tasks = (void *)m->out.standby_tasks;
        m->in.n_active_tasks = m->out.n_active_tasks;
        m->in.n_standby_tasks = m->out.n_standby_tasks;
    }
}

static void send_heartbeat(struct member *m, bool may_park)
{
    assert_true(m->is_done);
    m->is_done = false;
    m->out = streams_group_heartbeat_response_default;
    m->heartbeat = (struct streams_heartbeat){
        .base = { .version = 1,
                  .received_ns = loop_now_ns(m->bed->loop),
                  .waits_long = true,
                  .is_hurried = !may_park,
                  .arena = &m->bed->arena,
                  .arg = m,
                  .done = answered },
        .request = &m->in,
        .reply = &m->out,
    };
    assert_error(streams_check_request(&m->heartbeat, &m->bed->arena), KAFKA_NONE);
    streams_heartbeat(m->bed->groups, &m->heartbeat);
}

static bool is_done(void *member)
{
    return ((struct member *)member)->is_done;
}

static enum kafka_error beat(struct member *m)
{
    send_heartbeat(m, false);
    assert_true(m->is_done);
    return m->error;
}

static int32_t n_active(const struct member *m)
{
    int32_t n = 0;
    for (int32_t i = 0; i < m->in.n_active_tasks; i++) {
        n += m->in.active_tasks[i].n_partitions;
    }
    return n;
}

static bool has_target(void *bed)
{
    const struct streams_group *group = group_of(bed);
    return group->epoch == group->target_epoch;
}

/* Heartbeats until the group is stable. Then all of its tasks run. */
static void settle(struct member **members, size_t n)
{
    struct bed *bed = members[0]->bed;
    int32_t n_running = 0;
    for (int n_stable = 0; n_stable < 2;) {
        bool is_stable = true;
        for (size_t i = 0; i < n; i++) {
            is_stable &= beat(members[i]) == KAFKA_NONE;
        }
        bed_run_until(bed, has_target, bed);
        n_stable = is_stable && group_is_stable(bed) ? n_stable + 1 : 0;
    }
    for (size_t i = 0; i < n; i++) {
        n_running += n_active(members[i]);
    }
    assert_int_equal(n_running, group_of(bed)->topology->n_tasks);
}

/* ---- rebalances -------------------------------------------------------------------------------*/

/* Large enough for a job, and for several slices. */
static void members_that_join_at_once_get_one_target(void **state)
{
    struct bed bed;
    struct member *members[300];
    (void)state;
    open_group(&bed, 60, "group.streams.num.standby.replicas=2");
    for (unsigned i = 0; i < countof(members); i++) {
        members[i] = member_new(&bed, i, NULL);
        send_heartbeat(members[i], true);
    }
    int32_t n_running = 0;
    for (size_t i = 0; i < countof(members); i++) {
        bed_run_until(&bed, is_done, members[i]);
        assert_int_equal(members[i]->out.member_epoch, 301);
        n_running += n_active(members[i]);
    }
    assert_int_equal(n_running, 120);
    assert_int_equal(bed.work.rebalances, 1);
    assert_true(group_is_stable(&bed));
    bed_close(&bed);
}

static void parked_heartbeats_carry_a_rebalance_and_wait_for_its_commit(void **state)
{
    struct bed bed;
    (void)state;
    open_group(&bed, 2, "group.streams.heartbeat.interval.ms=15000");
    struct member *a = member_new(&bed, 0, NULL), *b = member_new(&bed, 1, NULL);
    settle(&a, 1);
    send_heartbeat(a, true);
    assert_false(a->is_done);
    send_heartbeat(b, true);
    bed_run_until(&bed, is_done, a);
    bed_run_until(&bed, is_done, b);
    assert_int_equal(a->out.member_epoch, 2);
    assert_int_equal(n_active(a), 2);
    assert_int_equal(n_active(b), 0);

    bed.commits_at_once = false;
    send_heartbeat(b, true);
    send_heartbeat(a, true);
    bed_run_ms(&bed, 5);
    assert_false(a->is_done || b->is_done);
    bed_commit(&bed);
    assert_true(a->is_done && b->is_done);
    assert_int_equal(a->out.member_epoch, 3);
    assert_int_equal(n_active(b), 2);

    send_heartbeat(a, true);
    bed_reload(&bed);
    assert_error(a->error, KAFKA_NOT_COORDINATOR);
    bed_close(&bed);
}

/* A reply may have been lost that took back tasks which the member has not adopted yet. */
static void a_member_that_lists_its_tasks_is_told_those_that_are_assigned(void **state)
{
    struct bed bed;
    (void)state;
    open_group(&bed, 2, NULL);
    struct member *a = member_new(&bed, 0, NULL), *b = member_new(&bed, 1, NULL);
    settle((struct member *[]){ a, b }, 2);
    assert_error(beat(a), KAFKA_NONE);
    assert_true(a->out.n_active_tasks > 0);
    a->in.n_active_tasks = a->in.n_standby_tasks = a->in.n_warmup_tasks = -1;
    assert_error(beat(a), KAFKA_NONE);
    assert_int_equal(a->out.n_active_tasks, -1);
    bed_close(&bed);
}

static bool has_one_member(void *bed)
{
    return group_of(bed)->members.n == 1;
}

static void a_member_that_keeps_its_tasks_too_long_is_fenced(void **state)
{
    struct bed bed;
    (void)state;
    open_group(&bed, 2, NULL);
    struct member *a = member_new(&bed, 0, NULL), *b = member_new(&bed, 1, NULL);
    a->in.rebalance_timeout_ms = 10;
    settle(&a, 1);
    beat(b);
    bed_run_until(&bed, has_target, &bed);
    beat(a);
    bed.refuse = KAFKA_COORDINATOR_NOT_AVAILABLE;
    bed_run_ms(&bed, 20);
    bed.refuse = KAFKA_NONE;
    bed_run_until(&bed, has_one_member, &bed);
    assert_error(beat(a), KAFKA_UNKNOWN_MEMBER_ID);
    settle(&b, 1);
    bed_close(&bed);
}

static bool is_gone(void *bed)
{
    return groups_count(((struct bed *)bed)->groups) == 0;
}

static void silent_members_expire_and_then_their_group(void **state)
{
    struct bed bed;
    (void)state;
    open_group(&bed, 2, "offsets.retention.check.interval.ms=10");
    struct member *a = member_new(&bed, 0, NULL);
    settle(&a, 1);
    config_set_put(&bed.settings, text_of("group.streams.session.timeout.ms"), text_of("10"));
    bed_reload(&bed);
    bed_run_until(&bed, is_gone, &bed);
    assert_int_equal(bed_replay_hash(&bed, false), 0);
    bed_close(&bed);
}

static void a_static_member_comes_back_to_its_tasks(void **state)
{
    struct bed bed;
    (void)state;
    open_group(&bed, 2, NULL);
    struct member *all[] = { member_new(&bed, 0, "one"), member_new(&bed, 1, NULL) };
    struct member *old = all[0], *twin = member_new(&bed, 2, "one");
    settle(all, 2);
    int32_t epoch = old->in.member_epoch, first = old->in.active_tasks[0].partitions[0];
    assert_error(beat(twin), KAFKA_UNRELEASED_INSTANCE_ID);
    old->in.member_epoch = -2;
    assert_error(beat(old), KAFKA_NONE);
    assert_error(beat(twin), KAFKA_NONE);
    assert_int_equal(twin->out.member_epoch, epoch);
    assert_int_equal(twin->in.active_tasks[0].partitions[0], first);
    assert_true(group_is_stable(&bed));
    old->in.member_epoch = epoch;
    assert_error(beat(old), KAFKA_FENCED_INSTANCE_ID);
    bed_close(&bed);
}

static void a_configured_delay_is_told_and_kept(void **state)
{
    struct bed bed;
    (void)state;
    open_group(&bed, 2, "group.streams.initial.rebalance.delay.ms=150");
    struct member *a = member_new(&bed, 0, NULL);
    uint64_t joined_ns = loop_now_ns(bed.loop);
    send_heartbeat(a, true);
    assert_int_equal(a->out.member_epoch, 1);
    assert_int_equal(a->out.status[0].status_code, STREAMS_ASSIGNMENT_DELAYED);
    settle(&a, 1);
    assert_true(loop_now_ns(bed.loop) - joined_ns >= ms_to_ns(150));
    bed_close(&bed);
}

static void a_transaction_commits_by_the_epoch_of_its_member(void **state)
{
    struct bed bed;
    int16_t error;
    const struct group_offset offset = { .topic = text_of("in"), .metadata = text_of("") };
    struct group_commit commit = { .group_id = text_of("g"),
                                   .member_id = text_of("m0"),
                                   .in_txn = true,
                                   .producer_id = 1,
                                   .version = 5,
                                   .offsets = &offset,
                                   .errors = &error,
                                   .n = 1 };
    (void)state;
    open_group(&bed, 2, NULL);
    struct member *a = member_new(&bed, 0, NULL);
    settle(&a, 1);
    commit.generation = 1;
    assert_error(groups_commit(bed.groups, &commit), KAFKA_ILLEGAL_GENERATION);
    commit.generation = 2;
    assert_error(groups_commit(bed.groups, &commit), KAFKA_NONE);
    commit.member_id = text_of("zombie");
    assert_error(groups_commit(bed.groups, &commit), KAFKA_UNKNOWN_MEMBER_ID);
    bed_close(&bed);
}

/* ---- bounds -----------------------------------------------------------------------------------*/

static void invented_members_are_refused_and_known_ones_go_on(void **state)
{
    struct bed bed;
    (void)state;
    open_group(&bed, 2, NULL);
    struct account *account = &bed.accounts.of[ACCOUNT_MEMBERS];
    struct member *a = member_new(&bed, 0, NULL);
    enum kafka_error error = KAFKA_NONE;
    account->max = account->known_max = 50000;
    settle(&a, 1);
    for (unsigned id = 1; error == KAFKA_NONE; id++) {
        error = beat(member_new(&bed, id, NULL));
    }
    assert_error(error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_in_range(account->used, account->max / 2, account->max + 1000);
    assert_error(beat(a), KAFKA_NONE);
    bed_close(&bed);

    open_group(&bed, 2, "group.streams.max.size=1");
    a = member_new(&bed, 0, NULL);
    assert_error(beat(a), KAFKA_NONE);
    assert_error(beat(member_new(&bed, 1, NULL)), KAFKA_GROUP_MAX_SIZE_REACHED);
    member_reset(a);
    assert_error(beat(a), KAFKA_NONE);
    bed_close(&bed);
}

/* ---- the log ----------------------------------------------------------------------------------*/

static void write_history(struct bed *bed)
{
    struct member *all[] = { member_new(bed, 0, NULL), member_new(bed, 1, "one") };
    settle(all, 1);
    settle(all, 2);
    all[1]->in.member_epoch = -2;
    beat(all[1]);
    all[1] = member_new(bed, 2, "one");
    settle(all, 2);
    for (size_t i = 0; i < countof(all); i++) {
        all[i]->in.member_epoch = -1;
        beat(all[i]);
        assert_int_equal(bed_replay_hash(bed, true), groups_hash(bed->groups));
    }
    assert_error(groups_delete(bed->groups, text_of("g")), KAFKA_NONE);
}

/* The members that the log knows carry on, as clients that have lost their last replies. */
static void a_log_that_ends_anywhere_leads_to_a_stable_group(void **state)
{
    struct bed whole, bed;
    (void)state;
    open_group(&whole, 2, "group.streams.num.standby.replicas=1");
    write_history(&whole);
    for (size_t n = 1; n <= whole.n_records; n += test_share()) {
        struct member *members[3];
        size_t n_members = 0;
        open_group(&bed, 2, "group.streams.num.standby.replicas=1");
        for (size_t i = 0; i < n; i++) {
            const struct coord_batch one = { .records = &whole.records[i].record, .n = 1 };
            assert_error(coord_append(&bed.log, &one), KAFKA_NONE);
        }
        assert_int_equal(bed_replay_hash(&bed, true), groups_hash(bed.groups));
        bed_reload(&bed);
        for (unsigned id = 0; id < countof(members); id++) {
            struct member *m = member_new(&bed, id, id > 0 ? "one" : NULL);
            if (id == 0 || (group_of(&bed) && streams_member(group_of(&bed), m->in.member_id))) {
                members[n_members++] = m;
            }
        }
        settle(members, n_members);
        bed_close(&bed);
    }
    bed_close(&whole);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_that_join_at_once_get_one_target),
        cmocka_unit_test(parked_heartbeats_carry_a_rebalance_and_wait_for_its_commit),
        cmocka_unit_test(a_member_that_lists_its_tasks_is_told_those_that_are_assigned),
        cmocka_unit_test(a_member_that_keeps_its_tasks_too_long_is_fenced),
        cmocka_unit_test(silent_members_expire_and_then_their_group),
        cmocka_unit_test(a_static_member_comes_back_to_its_tasks),
        cmocka_unit_test(a_configured_delay_is_told_and_kept),
        cmocka_unit_test(a_transaction_commits_by_the_epoch_of_its_member),
        cmocka_unit_test(invented_members_are_refused_and_known_ones_go_on),
        cmocka_unit_test(a_log_that_ends_anywhere_leads_to_a_stable_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

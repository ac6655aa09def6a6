/* The fixture: a log in memory that applies what is appended. */
#include "group_fixture.h"

#include "coord/groups/epoch/epoch_group.h"
#include "meta/image/internal.h"

#include <chronik/base/random.h>
#include <chronik/meta/features.h>

/* ---- the log ----------------------------------------------------------------------------------*/

static struct bytes keep(struct bytes b)
{
    return b.data != NULL ? bytes_of(mem_dup(b.data, b.len), b.len) : b;
}

static enum kafka_error append(struct coord_log *log, const struct coord_batch *batch)
{
    struct group_fixture *fx = container_of(log, struct group_fixture, log);
    if (fx->refuse != KAFKA_NONE) {
        return fx->refuse;
    }
    for (size_t i = 0; i < batch->n; i++) {
        fx->records = mem_grow(fx->records, &fx->cap, fx->n_records + 1, sizeof *fx->records);
        struct coord_record *record = &fx->records[fx->n_records].record;
        *record = batch->records[i];
        record->key = keep(record->key);
        record->value = keep(record->value);
        record->principal = text_keep(record->principal);
        record->offset = (int64_t)fx->n_records++;
        struct coord_record copy = *record;
        record->parsed = NULL;
        coord_machines[fx->kind].apply(fx->machine, &copy);
    }
    if (fx->commits_at_once) {
        fx->n_committed = fx->n_records;
    }
    return KAFKA_NONE;
}

static bool wait_for(struct coord_log *log, struct coord_wait *wait)
{
    struct group_fixture *fx = container_of(log, struct group_fixture, log);
    wait->end = (int64_t)fx->n_records;
    if (fx->n_committed == fx->n_records) {
        return true;
    }
    list_push_back(&fx->waits, &wait->link);
    return false;
}

static bool prune(struct coord_log *log, int64_t offset, int64_t end)
{
    struct group_fixture *fx = container_of(log, struct group_fixture, log);
    assert_in_range(offset, fx->start, end);
    assert_true((size_t)end <= fx->n_committed);
    fx->start = (size_t)offset;
    return true;
}

static struct config_layers config(struct coord_log *log)
{
    struct group_fixture *fx = container_of(log, struct group_fixture, log);
    return config_layers_of(fx->image, 1, &fx->settings);
}

static const struct image *image(struct coord_log *log)
{
    return container_of(log, struct group_fixture, log)->image;
}

static bool is_active(struct coord_log *log)
{
    return container_of(log, struct group_fixture, log)->refuse != KAFKA_NOT_COORDINATOR;
}

static const struct coord_log_ops OPS = {
    .append = append,
    .wait = wait_for,
    .prune = prune,
    .config = config,
    .is_active = is_active,
    .image = image,
};

void fixture_fail_waits(struct group_fixture *fx, enum kafka_error error)
{
    struct list *it;
    while ((it = list_pop_front(&fx->waits)) != NULL) {
        struct coord_wait *wait = container_of(it, struct coord_wait, link);
        wait->done(wait, error);
    }
}

void fixture_commit(struct group_fixture *fx)
{
    fx->n_committed = fx->n_records;
    fixture_fail_waits(fx, KAFKA_NONE);
}

/* ---- life -------------------------------------------------------------------------------------*/

static void quiet(struct diag *diag, enum diag_level level, enum diag_module module,
                  const char *message)
{
    (void)diag, (void)level, (void)module, (void)message;
}

static void set(struct group_fixture *fx, const char *setting)
{
    struct text value = text_of(setting);
    struct text name = text_cut(&value, '=');
    config_set_put(&fx->settings, name, value);
}

void fixture_open_kind(struct group_fixture *fx, enum coord_kind kind, const char *const *settings)
{
    *fx = (struct group_fixture){ .kind = kind, .commits_at_once = true };
    assert_int_equal(loop_new(LOOP_THREADS, &fx->loop), 0);
    diag_init(&fx->diag, DIAG_ERROR, quiet);
    accounts_init(&fx->accounts, MIB(512));
    fx->log = (struct coord_log){ .loop = fx->loop,
                                  .diag = &fx->diag,
                                  .accounts = &fx->accounts,
                                  .work = &fx->work,
                                  .ops = &OPS };
    fx->image = image_new();
    list_init(&fx->waits);
    arena_init(&fx->arena, 0);
    set(fx, "group.initial.rebalance.delay.ms=0");
    set(fx, "group.min.session.timeout.ms=1");
    for (size_t i = 0; settings != NULL && settings[i] != NULL; i++) {
        set(fx, settings[i]);
    }
    fx->machine = coord_machines[kind].state_new(&fx->log);
    coord_machines[kind].loaded(fx->machine);
}

void fixture_open(struct group_fixture *fx, const char *const *settings)
{
    fixture_open_kind(fx, COORD_GROUPS, settings);
}

static void *replay(struct group_fixture *fx, bool compacted)
{
    void *machine = coord_machines[fx->kind].state_new(&fx->log);
    for (size_t i = fx->start; i < fx->n_records; i++) {
        bool is_last = true;
        for (size_t k = i + 1; compacted && is_last && k < fx->n_records; k++) {
            is_last = !bytes_equal(fx->records[i].record.key, fx->records[k].record.key);
        }
        if (is_last) {
            coord_machines[fx->kind].apply(machine, &fx->records[i].record);
        }
    }
    return machine;
}

uint64_t fixture_replay_hash(struct group_fixture *fx, bool compacted)
{
    void *machine = replay(fx, compacted);
    uint64_t hash = coord_machines[fx->kind].hash(machine);
    coord_machines[fx->kind].state_free(machine);
    return hash;
}

void fixture_reload(struct group_fixture *fx)
{
    fixture_fail_waits(fx, KAFKA_NOT_COORDINATOR);
    coord_machines[fx->kind].state_free(fx->machine);
    fx->machine = replay(fx, false);
    coord_machines[fx->kind].loaded(fx->machine);
}

void fixture_free_log(struct group_fixture *fx)
{
    for (size_t i = 0; i < fx->n_records; i++) {
        free((uint8_t *)fx->records[i].record.key.data);
        free((uint8_t *)fx->records[i].record.value.data);
        text_drop(&fx->records[i].record.principal);
    }
    free(fx->records);
}

void fixture_close(struct group_fixture *fx)
{
    fixture_fail_waits(fx, KAFKA_NOT_COORDINATOR);
    coord_machines[fx->kind].state_free(fx->machine);
    for (unsigned kind = 0; kind < ACCOUNT_KIND_COUNT; kind++) {
        assert_int_equal(fx->accounts.of[kind].used, 0);
        assert_int_equal(fx->accounts.of[kind].holders.n, 0);
    }
    fixture_free_log(fx);
    config_set_release(&fx->settings);
    image_free(fx->image);
    arena_release(&fx->arena);
    fixture_run_ms(fx, 1);
    loop_free(fx->loop);
}

/* ---- the loop ---------------------------------------------------------------------------------*/

struct run {
    struct timer timer;
    bool (*is_true)(void *arg);
    void *arg;
};

static void look(struct timer *timer)
{
    struct run *run = container_of(timer, struct run, timer);
    if (run->is_true(run->arg)) {
        loop_stop(timer->loop);
    } else {
        timer_set_in(timer, NS_PER_MS);
    }
}

void fixture_run_until(struct group_fixture *fx, bool (*is_true)(void *arg), void *arg)
{
    struct run run = { .is_true = is_true, .arg = arg };
    timer_init(&run.timer, fx->loop, look);
    timer_set_in(&run.timer, 0);
    loop_run(fx->loop);
}

struct pause {
    struct loop *loop;
    uint64_t until_ns;
};

static bool is_over(void *arg)
{
    const struct pause *pause = arg;
    return loop_now_ns(pause->loop) >= pause->until_ns;
}

void fixture_run_ms(struct group_fixture *fx, unsigned ms)
{
    struct pause pause = { fx->loop, loop_now_ns(fx->loop) + ms * NS_PER_MS };
    fixture_run_until(fx, is_over, &pause);
}

/* ---- unusual logs -----------------------------------------------------------------------------*/

void fixture_close_keeping_log(struct group_fixture *fx, struct group_fixture *to)
{
    *to = (struct group_fixture){ .records = fx->records, .n_records = fx->n_records };
    fx->records = NULL;
    fx->n_records = 0;
    fixture_close(fx);
}

void fixture_load_damaged(struct group_fixture *fx, const struct group_fixture *from, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    size_t n = 1 + prng_below(&prng, from->n_records);
    assert_int_equal(fx->n_records, 0);
    fx->records = mem_grow(fx->records, &fx->cap, n, sizeof *fx->records);
    for (size_t i = 0; i < n; i++) {
        struct coord_record *record = &fx->records[i].record;
        *record =
            from->records[prng_percent(&prng, 20) ? prng_below(&prng, from->n_records) : i].record;
        record->offset = (int64_t)i;
        record->key = keep(record->key);
        record->value = keep(record->value);
        record->principal = text_keep(record->principal);
        if (record->value.len > 0 && prng_percent(&prng, 20)) {
            uint8_t *byte = (uint8_t *)record->value.data + prng_below(&prng, record->value.len);
            *byte ^= (uint8_t)(1 << prng_below(&prng, 8));
        }
    }
    fx->n_records = fx->n_committed = n;
    fixture_reload(fx);
}

void fixture_check_fairness(struct group_fixture *fx,
                            enum kafka_error (*enter)(struct group_fixture *fx, struct text user))
{
    static const enum account_kind KINDS[] = { ACCOUNT_GROUPS, ACCOUNT_MEMBERS };
    struct account_owner leaks[countof(KINDS)];
    for (size_t i = 0; i < countof(KINDS); i++) {
        account_add_owner(&fx->accounts.of[KINDS[i]], &leaks[i], text_of("leak"));
        account_charge(&leaks[i], leaks[i].account->known_max);
        account_assign(&leaks[i], text_of("shop"));
    }
    image_put_feature(fx->image, text_of(LEVEL_FEATURE), LEVEL_OF_HOLDERS);
    assert_error(enter(fx, text_of("shop")), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_error(enter(fx, text_of("pay")), KAFKA_NONE);
    fixture_reload(fx);
    assert_non_null(holders_find(&leaks[0].account->holders, text_of("pay")));
    for (size_t i = 0; i < countof(KINDS); i++) {
        account_refund(&leaks[i], leaks[i].bytes);
        assert_true(2 * leaks[i].account->holders.total >= leaks[i].account->used);
    }
}

void fixture_set_epochs(struct group_fixture *fx, int32_t epoch, int32_t target_epoch)
{
    struct epoch_group *group = groups_find(fx->groups, text_of("g"))->core;
    struct coord_batch batch = { 0 };
    group->kind->put_epoch(&batch, group, epoch);
    epoch_put_target_epoch(&batch, group->kind, text_of("g"), target_epoch, 0);
    assert_error(epoch_append(fx->groups, &batch), KAFKA_NONE);
    fixture_reload(fx);
}

static void hurry_assignor(struct timer *timer)
{
    const struct group_fixture *fx = container_of(timer, struct run, timer)->arg;
    const struct group *base = groups_find(fx->groups, text_of("g"));
    struct assign_queue *queue =
        base != NULL && base->kind->core != NULL ? &base->core->assign : NULL;
    if (queue != NULL && timer_is_set(&queue->timer)) {
        timer_set_in(&queue->timer, 0);
    } else if (queue == NULL || (queue->run == NULL && list_empty(&queue->step.link))) {
        loop_stop(timer->loop);
        return;
    }
    timer_set_in(timer, 0);
}

void fixture_assign(struct group_fixture *fx)
{
    struct run run = { .arg = fx };
    timer_init(&run.timer, fx->loop, hurry_assignor);
    timer_set_in(&run.timer, 0);
    loop_run(fx->loop);
}

/* ---- joining ----------------------------------------------------------------------------------*/

static void joined(struct group_join *join)
{
    struct fixture_join *mine = container_of(join, struct fixture_join, join);
    assert_false(mine->done);
    mine->done = true;
}

struct fixture_join *fixture_prepare_join(struct group_fixture *fx, const char *group,
                                          struct text member, const char *instance, int16_t version)
{
    /* version 0, one topic "t", no user data */
    static const uint8_t SUBSCRIPTION[] = { 0, 0, 0, 0, 0, 1, 0, 1, 't', 0xff, 0xff, 0xff, 0xff };
    struct fixture_join *join = arena_zalloc(&fx->arena, sizeof *join);
    join->in = join_group_request_default;
    join->out = join_group_response_default;
    join->in.group_id = text_of(group);
    join->in.member_id = arena_text(&fx->arena, member);
    join->in.group_instance_id = text_of(instance);
    join->in.session_timeout_ms = 30000;
    join->in.rebalance_timeout_ms = 30000;
    join->in.protocol_type = text_of("consumer");
    join->in.protocols = join->protocols;
    join->in.n_protocols = 2;
    join->protocols[0].name = text_of("range");
    join->protocols[1].name = text_of("roundrobin");
    join->protocols[0].metadata = join->protocols[1].metadata =
        bytes_of(SUBSCRIPTION, sizeof SUBSCRIPTION);
    join->join = (struct group_join){
        .request = &join->in,
        .reply = &join->out,
        .version = version,
        .client_id = text_of("client"),
        .client_host = text_of("/127.0.0.1"),
        .arena = &fx->arena,
        .done = joined,
    };
    return join;
}

void fixture_send_join(struct group_fixture *fx, struct fixture_join *join)
{
    groups_join(fx->groups, &join->join);
}

struct fixture_join *fixture_join(struct group_fixture *fx, const char *group, struct text member,
                                  const char *instance, int16_t version)
{
    struct fixture_join *join = fixture_prepare_join(fx, group, member, instance, version);
    fixture_send_join(fx, join);
    return join;
}

static bool is_joined(void *arg)
{
    return ((struct fixture_join *)arg)->done;
}

struct fixture_join *fixture_joined(struct group_fixture *fx, struct fixture_join *join)
{
    fixture_run_until(fx, is_joined, join);
    return join;
}

/* ---- the others -------------------------------------------------------------------------------*/

static void synced(struct group_sync *sync)
{
    struct fixture_sync *mine = container_of(sync, struct fixture_sync, sync);
    assert_false(mine->done);
    mine->done = true;
}

struct fixture_sync *fixture_sync(struct group_fixture *fx, const char *group,
                                  const struct join_group_response *me, bool leads)
{
    struct fixture_sync *sync = arena_zalloc(&fx->arena, sizeof *sync);
    sync->in = sync_group_request_default;
    sync->out = sync_group_response_default;
    sync->in.group_id = text_of(group);
    sync->in.generation = me->generation;
    sync->in.member_id = me->member_id;
    if (leads) {
        sync->in.n_assignments = me->n_members;
        sync->in.assignments =
            arena_zalloc_array(&fx->arena, (size_t)me->n_members, sizeof *sync->in.assignments);
        for (int32_t i = 0; i < me->n_members; i++) { /* each member gets its own name */
            struct text id = me->members[i].member_id;
            sync->in.assignments[i].member_id = id;
            sync->in.assignments[i].assignment = bytes_of(id.data, id.len);
        }
    }
    sync->sync = (struct group_sync){
        .request = &sync->in, .reply = &sync->out, .arena = &fx->arena, .done = synced
    };
    groups_sync(fx->groups, &sync->sync);
    return sync;
}

struct fixture_join *fixture_stable(struct group_fixture *fx, const char *group)
{
    struct fixture_join *join = fixture_joined(fx, fixture_join(fx, group, text_of(""), NULL, 3));
    assert_error(join->out.error, KAFKA_NONE);
    struct fixture_sync *sync = fixture_sync(fx, group, &join->out, true);
    assert_true(sync->done);
    assert_error(sync->out.error, KAFKA_NONE);
    return join;
}

enum kafka_error fixture_heartbeat(struct group_fixture *fx, const char *group, struct text member,
                                   int32_t generation)
{
    struct heartbeat_request in = heartbeat_request_default;
    in.group_id = text_of(group);
    in.member_id = member;
    in.generation = generation;
    return groups_heartbeat(fx->groups, &in);
}

enum kafka_error fixture_leave(struct group_fixture *fx, const char *group, struct text member)
{
    struct leave_group_request_member who = { .member_id = member };
    struct leave_group_response_member result = leave_group_response_member_default;
    enum kafka_error error = groups_leave(fx->groups, text_of(group), &who, 1, &result);
    return error != KAFKA_NONE ? error : (enum kafka_error)result.error;
}

enum kafka_error fixture_commit_offset(struct group_fixture *fx, const char *group,
                                       struct text member, int32_t generation, const char *topic,
                                       int64_t offset)
{
    const struct group_offset one = {
        .topic = text_of(topic), .offset = offset, .leader_epoch = 3, .metadata = text_of("note")
    };
    int16_t error = KAFKA_NONE;
    const struct group_commit commit = {
        .group_id = text_of(group),
        .member_id = member,
        .generation = generation,
        .version = 8,
        .retention_ms = -1,
        .offsets = &one,
        .errors = &error,
        .n = 1,
    };
    enum kafka_error all = groups_commit(fx->groups, &commit);
    return all != KAFKA_NONE ? all : (enum kafka_error)error;
}

int64_t fixture_offset(struct group_fixture *fx, const char *group, const char *topic)
{
    struct group_offset found;
    return groups_offset(fx->groups, text_of(group), text_of(topic), 0, &found) ? found.offset : -1;
}

const char *fixture_state(struct group_fixture *fx, const char *group)
{
    struct describe_groups_response_group described = describe_groups_response_group_default;
    if (!groups_describe(fx->groups, text_of(group), &fx->arena, &described)) {
        return NULL;
    }
    return described.group_state.data;
}

bool fixture_group_is_empty(void *fx)
{
    return strcmp(fixture_state(fx, "g"), "Empty") == 0;
}

void fixture_assert_rebalance(const struct group_fixture *fx, const char *prefix)
{
    struct describe_health_response_rebalance history = { 0 };
    groups_describe_history(fx->groups, text_of("g"), &history);
    struct text reason = history.reason;
    if (!text_starts_with(reason, prefix)) {
        fail_msg("the reason for the last rebalance is: %.*s", TEXT_ARG(reason));
    }
}

/* The script of a draw: the old records, the mistake, the undo or the drop, and the erasure. A
 * fault may begin before each of the operator's steps. The usual final checks of a life follow. */
#include "draw.h"

#include <chronik/meta/mirror.h>
#include <chronik/storage/log_hidden.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "storage/internal.h"

enum { DRAW_DAY_MS = 86400000, DRAW_HOUR_MS = 3600000, DRAW_FRESH_MS = 1000 };
enum { DRAW_OVERHEAD_BYTES = 200 }; /* of a record and its share of batch headers and markers */

/* Retention and releases work on whole segments, and a segment may end with a large batch. */
enum { DRAW_SLACK_BYTES = 4 * DRAW_SEGMENT_BYTES };

static struct draw draw_now; /* each draw has its own process */

_Noreturn void step_fail(const char *file, int line, const char *condition)
{
    world_fail("%s:%d: expected %s", file, line, condition);
    if (draw_now.life->rival != NULL) {
        node_explain(draw_now.life->rival);
    }
    for (unsigned i = 0; i < draw_now.life->plan.n_nodes; i++) {
        node_explain(&draw_now.life->nodes[i]);
    }
    snprintf(draw_now.result->failure, sizeof draw_now.result->failure, "%s", world->why);
    _exit(0);
}

/* ---- the choices ------------------------------------------------------------------------------*/

static void draw_topic(struct draw *d)
{
    bool *has = d->has;
    has[between(DRAW_PLAIN, DRAW_MIRRORED)] = true;
    has[DRAW_TRANSACTIONAL] |= !has[DRAW_PLAIN] && chance(30);
    if (has[DRAW_COMPACTED] && chance(50)) {
        has[DRAW_POLICY] = true;
    } else {
        has[chance(50) ? DRAW_TRIM : chance(50) ? DRAW_RETENTION_MS : DRAW_RETENTION_BYTES] = true;
        has[DRAW_AS_DEFAULT] = !has[DRAW_TRIM] && chance(40);
    }
    has[chance(30) ? DRAW_EMPTY : between(DRAW_FILLED, DRAW_FULL_AFTER)] = true;
    has[DRAW_BUSY] = chance(70);
    has[DRAW_BRIEF_GRACE] = !has[DRAW_ABOVE_LIMIT] && chance(20);
    d->grace_ms = has[DRAW_BRIEF_GRACE]   ? (int64_t)between(2000, 4000)
                  : has[DRAW_ABOVE_LIMIT] ? INT64_C(100) * DRAW_FRESH_MS
                                          : DRAW_DAY_MS;
    /* The markers of transactions are dated now, and so make every segment young. */
    d->expiry_ms =
        has[DRAW_TRANSACTIONAL] || chance(25) ? 1 : (int64_t)between(1, 4) * DRAW_HOUR_MS;
    d->fault_rate = chance(25) ? 0 : (unsigned)between(10, 50);

    int len = snprintf(d->configs, sizeof d->configs,
                       "internal.segment.bytes=%d min.insync.replicas=2", DRAW_SEGMENT_BYTES);
    char *rest = d->configs + len;
    size_t room = sizeof d->configs - (size_t)len;
    if (has[DRAW_POLICY]) {
        snprintf(rest, room, " cleanup.policy=compact retention.ms=%" PRId64, d->expiry_ms);
    } else if (has[DRAW_COMPACTED]) {
        snprintf(rest, room, " cleanup.policy=compact,delete");
    } else if (has[DRAW_TIERED]) {
        bool is_full = has[DRAW_FULL_BEFORE] || has[DRAW_FULL_AFTER];
        snprintf(rest, room, " remote.storage.enable=true local.retention.bytes=%d",
                 is_full || chance(40) ? -2 : 0);
    }
}

static void draw_adjust(struct life_plan *plan)
{
    struct draw *d = &draw_now;
    draw_topic(d);
    plan->n_nodes = plan->n_voters = d->fault_rate > 0 && chance(20) ? 5 : 3;
    snprintf(d->grace_setting, sizeof d->grace_setting, "chronik.remote.undelete.ms=%" PRId64,
             d->grace_ms);
    plan->check_ms = 300;
    plan->lag_ms = 2000;
    plan->chaos_ns = 0;
    plan->tiering.is_on = d->has[DRAW_TIERED];
    plan->tiering.segment_bytes = 2 * DRAW_SEGMENT_BYTES;
    plan->tiering.flush_ms = 500;
    plan->tiering.delete_delay_ms = DRAW_DELETE_DELAY_MS;
    plan->tiering.undelete_ms = (unsigned)d->grace_ms;
}

/* ---- disks ------------------------------------------------------------------------------------*/

/* Another program leaves that many bytes, on one disk or on all disks. */
static void draw_fill_disks(struct draw *d, uint64_t room_bytes, bool above_reserve)
{
    struct life *life = d->life;
    const struct node *only =
        chance(50)
            ? NULL
            : node_in_role(life, DRAW_TOPIC, chance(50) ? PARTITION_LEADER : PARTITION_FOLLOWER);
    for (struct node *node = life->nodes; node < life->nodes + life->plan.n_nodes; node++) {
        const struct partition *p = replica_on(node, DRAW_TOPIC);
        if (p != NULL && (only == NULL || only == node)) {
            const struct store *store = log_store(p->log);
            note("%s has %" PRIu64 " bytes left", node->machine.name, room_bytes);
            uint64_t reserve = room_kept(store) - store->slabs.unwritten_bytes;
            step_fill_disk(node, (above_reserve ? reserve : 0) + room_bytes);
        }
    }
}

/* Returns the bytes of the largest metadata log, which grows by whole segments. */
static uint64_t draw_metadata_bytes(const struct draw *d)
{
    uint64_t largest = 0;
    for (unsigned i = 0; i < d->life->plan.n_nodes; i++) {
        const struct inode *dir = drive_find(&d->life->nodes[i].machine.drive, "/data/raft");
        uint64_t bytes = 0;
        for (size_t k = 0; k < dir->names.n; k++) {
            bytes += dir->names.items[k].inode->content.len;
        }
        largest = max_u64(largest, bytes);
    }
    return largest;
}

static void draw_empty_disks(struct draw *d)
{
    for (unsigned i = 0; i < d->life->plan.n_nodes; i++) {
        d->life->nodes[i].machine.drive.taken = 0;
    }
}

bool draw_disk_is_exhausted(const struct draw *d)
{
    for (unsigned i = 0; i < d->life->plan.n_nodes && d->mistake_end > 0; i++) {
        const struct partition *p = replica_on(&d->life->nodes[i], DRAW_TOPIC);
        if (p != NULL && store_is_full(log_store(p->log)) && log_hidden_size(p->log) == 0 &&
            log_start_offset(p->log) >= d->mistake_end) {
            return excused_for(EXEMPT_EXHAUSTED_DISK, true, "a refusal by n%u", i + 1);
        }
    }
    return false;
}

/* ---- the mistake ------------------------------------------------------------------------------*/

/* Returns the bytes of the values in [start, end). */
static uint64_t draw_bytes(const struct draw *d, int64_t start, int64_t end)
{
    int64_t n;
    const struct written_record *records = writes_so_far(d, &n);
    uint64_t bytes = 0;
    for (int64_t i = start; i < min_i64(end, n); i++) {
        bytes += records[i].bytes;
    }
    return bytes;
}

/* Returns the first offset whose record is younger than the retention, or the end. */
static int64_t draw_first_young(const struct draw *d, int64_t retention_ms)
{
    int64_t n, i = 0;
    const struct written_record *records = writes_so_far(d, &n);
    while (i < n && records[i].timestamp_ms < sound_wall_ms() - retention_ms) {
        i++;
    }
    return i;
}

/* Returns true if compaction has made the leader's segment at `start` young. That segment has the
 * offset `young` too, or it has no record, so that its last append dates it. */
static bool draw_is_merged(const struct draw *d, int64_t start, int64_t young)
{
    const struct node *leader = node_in_role(d->life, DRAW_TOPIC, PARTITION_LEADER);
    const struct log *log = leader != NULL ? replica_on(leader, DRAW_TOPIC)->log : NULL;
    uint32_t i = 0;
    const struct segment *segment = log != NULL ? log_segment_of(log, start, &i) : NULL;
    return excused_range(EXEMPT_MERGED_SEGMENT,
                         segment != NULL &&
                             (log_segment_end(log, i) > young || segment->max_timestamp < 0),
                         DRAW_TOPIC, start, young);
}

static void draw_set_retention(struct draw *d, const char *value)
{
    const char *name = d->has[DRAW_POLICY]         ? "log.cleanup.policy"
                       : d->has[DRAW_RETENTION_MS] ? "log.retention.ms"
                                                   : "log.retention.bytes";
    bool is_default = d->has[DRAW_AS_DEFAULT];
    draw_configure(d, is_default, is_default ? name : name + strlen("log."), value);
}

/* Makes the mistake, and waits until clients see what Kafka would show. It removes at least half of
 * the old records. Returns the earliest offset. */
static int64_t draw_mistake(struct draw *d)
{
    enum { CLOCK_SKEW_MS = 2000 };
    int64_t end, start;
    const struct written_record *records = writes_so_far(d, &end);
    if (d->has[DRAW_TRIM]) {
        start = chance(20) ? end : (int64_t)between((uint64_t)end * 2 / 3, (uint64_t)end - 1);
        d->has[DRAW_TRIM_IN_BATCH] = start < end && records[start].continues_batch;
        d->has[DRAW_TRIM_IN_TXN] = start < end && records[start].continues_txn;
        draw_trim(d, start);
        EXPECT(draw_list_start(d->life, &d->client) == start);
        return start;
    }
    bool by_size = d->has[DRAW_RETENTION_BYTES];
    uint64_t kept_bytes = between(0, draw_bytes(d, 0, end) / 4);
    int64_t young = by_size ? end : draw_first_young(d, d->expiry_ms);
    char value[24];
    snprintf(value, sizeof value, "%" PRId64, by_size ? (int64_t)kept_bytes : d->expiry_ms);
    draw_set_retention(d, d->has[DRAW_POLICY] ? "delete" : value);
    uint64_t excess_max = (by_size ? kept_bytes : 0) + DRAW_SLACK_BYTES;
    excess_max *= d->has[DRAW_COMPACTED] ? 2 : 1;
    for (uint64_t end_ns = world->now_ns + 30 * NS_PER_S;; step_sleep(100)) {
        start = draw_list_start(d->life, &d->client);
        if ((start > 0 && draw_bytes(d, start, young) <= excess_max) ||
            (d->has[DRAW_COMPACTED] && !by_size && draw_is_merged(d, start, young))) {
            break;
        }
        EXPECT_AS(world->now_ns < end_ns, "that the lower retention takes effect");
    }
    writes_so_far(d, &end);
    if (by_size) {
        uint64_t overhead = DRAW_OVERHEAD_BYTES * (uint64_t)(max_i64(end - start, 0) + 10);
        EXPECT(draw_bytes(d, start, end) + overhead >= kept_bytes);
    } else if (d->expiry_ms > CLOCK_SKEW_MS && !d->has[DRAW_COMPACTED]) {
        young = draw_first_young(d, d->expiry_ms - CLOCK_SKEW_MS);
        EXPECT(start <= young || young == end); /* later records have unknown offsets so far */
    }
    return start;
}

/* ---- the mirror -------------------------------------------------------------------------------*/

static void draw_order(struct life *target, struct alter_mirrors_request request)
{
    request.mirror = text_of("source");
    const struct alter_mirrors_response *in =
        step_ask(&target->client, 0, &wire_alter_mirrors, 0, &request);
    EXPECT(in != NULL && in->error == KAFKA_NONE);
}

/* After a power cut of its source, a mirror's fetch ends only with its timeout of 30 seconds. */
static void draw_await_mirror(struct draw *d, struct life *target, int64_t start)
{
    int64_t end = watch_committed_end(d->life->watch, DRAW_TOPIC, 0);
    const struct partition *p;
    AWAIT_WITHIN(60000, (p = replica_on(target->nodes, DRAW_TOPIC)) != NULL &&
                            p->high_watermark >= end && log_visible_start(p->log) >= start);
}

/* Starts a single node that mirrors the topic. */
static struct life *draw_start_mirror(struct draw *d)
{
    static const struct scenario SINGLE_NODE = { .name = "target", .has_large_tail = true };
    struct life *target = mem_zalloc(sizeof *target);
    target->scenario = &SINGLE_NODE;
    scenario_plan(target->scenario, &target->plan);
    target->plan.chunk_bytes = KIB(512); /* the journal takes a whole fetch response */
    life_add_nodes(target, 'm');
    plan_apply(&target->plan, target);
    scenario_apply(target);
    d->life->rival = &target->nodes[0];
    node_start(d->life->rival);
    client_init(&target->client, d->life->clients, 1);
    target->client.cluster = 'm';
    AWAIT(watch_is_whole(target->watch, false));
    struct alter_mirrors_request_setting settings[] = {
        { .name = text_of(mirror_setting_name(MIRROR_BOOTSTRAP_SERVERS)),
          .value = text_of("n1:9092,n2:9092,n3:9092") },
        { .name = text_of(mirror_setting_name(MIRROR_SOURCE_CLUSTER_ID)),
          .value = text_of(image_cluster_id(meta_image(d->life->nodes[0].broker->meta))) },
        { .name = text_of(mirror_setting_name(MIRROR_TOPICS_INCLUDE)),
          .value = text_of(DRAW_TOPIC) },
        { .name = text_of(mirror_setting_name(MIRROR_REFRESH_MS)), .value = text_of("1000") },
    };
    draw_order(target, (struct alter_mirrors_request){ .action = MIRROR_CREATE,
                                                       .settings = settings,
                                                       .n_settings = countof(settings) });
    draw_await_mirror(d, target, 0);
    return target;
}

static void draw_recopy(struct draw *d, struct life *target, int64_t start)
{
    struct alter_mirrors_request_topic topic = { .name = text_of(DRAW_TOPIC),
                                                 .source_topic_id =
                                                     watch_topic_id(target->watch, DRAW_TOPIC) };
    /* The mirror may also have skipped records that expired before it could copy them. */
    d->has[DRAW_RECOPIED] = draw_list_start(target, &target->client) > start;
    draw_order(target, (struct alter_mirrors_request){
                           .action = MIRROR_RECOPY, .topics = &topic, .n_topics = 1 });
    draw_await_mirror(d, target, start);
    EXPECT(writes_read(d, target, &target->client) == start);
}

/* ---- the undo ---------------------------------------------------------------------------------*/

/* Fails unless the disks or the grace period justify the missing records below `start`. */
static void draw_judge_missing(struct draw *d, int64_t start, int64_t hidden_end,
                               uint64_t mistake_ns, uint64_t lacking_bytes)
{
    bool *has = d->has;
    bool is_full = has[DRAW_FULL_BEFORE] || has[DRAW_FULL_AFTER];
    bool may_be_uploaded = has[DRAW_TIERED] && !has[DRAW_OUTAGE];
    if (start == 0) {
        has[DRAW_ALL_RETURNED] = true;
    } else if (is_full ||
               (has[DRAW_SHORT] && !may_be_uploaded && draw_bytes(d, 0, start) <= lacking_bytes)) {
        has[start < hidden_end ? DRAW_PART_FOR_SPACE : DRAW_ALL_FOR_SPACE] = true;
    } else if (has[DRAW_ABOVE_LIMIT] && !has[DRAW_TIERED] &&
               world->now_ns - mistake_ns > ms_to_ns(DRAW_FRESH_MS) &&
               draw_bytes(d, 0, start) <= lacking_bytes) {
        has[DRAW_FOR_LIMIT] = true;
    } else {
        enum { CLOCK_SKEW_MS = 1000 };
        int64_t passed_ms = (int64_t)((world->now_ns - mistake_ns) / NS_PER_MS);
        if (passed_ms + CLOCK_SKEW_MS < d->grace_ms) {
            world_fail("the undo lacks %" PRIu64 " bytes below offset %" PRId64 " after %" PRId64
                       " ms, and the disks needed at most %" PRIu64 " bytes",
                       draw_bytes(d, 0, start), start, passed_ms, lacking_bytes);
        }
        has[DRAW_EXPIRED] = true;
    }
}

static void draw_revert(struct draw *d)
{
    if (!d->has[DRAW_TRIM]) {
        draw_set_retention(d, d->has[DRAW_POLICY] ? "compact" : NULL);
    }
}

/* Returns true if an undo may show the offsets [start, end) although the wrong retention is set. */
static bool draw_may_show_early(const struct draw *d, int64_t start, int64_t end)
{
    const bool *has = d->has;
    bool is_remainder = start > 0 && draw_bytes(d, start, end) <= DRAW_SLACK_BYTES;
    bool may_release = has[DRAW_SHORT] || has[DRAW_FULL_BEFORE] || has[DRAW_FULL_AFTER] ||
                       has[DRAW_BRIEF_GRACE] || has[DRAW_ABOVE_LIMIT];
    /* The size of a tiered partition is an estimate, and another leader has another clock. */
    bool is_inexact = (has[DRAW_TIERED] && has[DRAW_RETENTION_BYTES]) || d->fault_ns > 0;
    return excused_range(EXEMPT_UNDO_SHOWS_PART, is_remainder && may_release, DRAW_TOPIC, start,
                         end) ||
           excused_range(EXEMPT_UNDO_AT_THE_LIMIT, is_remainder && is_inexact, DRAW_TOPIC, start,
                         end) ||
           excused_range(EXEMPT_MERGED_SEGMENT, has[DRAW_COMPACTED] && d->has_left_hidden,
                         DRAW_TOPIC, start, end);
}

/* Returns the first offset that the undo's answer names. A leader that has yet to apply the former
 * retention refuses, or leaves records hidden and says so. */
static int64_t draw_follow_manual(struct draw *d)
{
    int64_t start;
    if (!d->has[DRAW_TRIM] && !(d->has[DRAW_COMPACTED] && d->has[DRAW_RETENTION_BYTES])) {
        int64_t before = draw_list_start(d->life, &d->client);
        start = draw_undo(d);
        d->has[DRAW_REFUSED] = start < 0;
        EXPECT_AS(start < 0 || start >= before || draw_may_show_early(d, start, before),
                  "that the wrong retention prevents the undo");
    }
    mishap_draw(d);
    draw_revert(d);
    mishap_draw(d);
    uint64_t begun_ns = world->now_ns;
    bool is_calm = d->n_faults == 0 && (d->fault_ns == 0 || begun_ns > d->fault_ns + 5 * NS_PER_S);
    while ((start = draw_undo(d)) < 0 || d->has_left_hidden) {
        EXPECT_AS(world->now_ns < begun_ns + 30 * NS_PER_S, "that the undo is no longer refused");
        step_sleep(50);
    }
    d->has[DRAW_IN_TIME] = is_calm;
    EXPECT_AS(!is_calm || world->now_ns <= begun_ns + 2 * NS_PER_S, "an undo within two seconds");
    note("the undo has shown the records from offset %" PRId64, start);
    return start;
}

/* After the grace period an expiry deletes at once, and a new leader may not know of that. */
static void draw_read_undone(struct draw *d, int64_t start)
{
    int64_t found = writes_read(d, d->life, &d->client);
    bool may_return = d->has[DRAW_BRIEF_GRACE] && !d->has[DRAW_TRIM] && d->fault_ns > 0;
    EXPECT(found == start || excused_range(EXEMPT_EXPIRY_UNDONE, may_return && found < start,
                                           DRAW_TOPIC, found, start));
}

/* ---- the life ---------------------------------------------------------------------------------*/

static void draw_prepare(struct draw *d)
{
    struct life *life = d->life;
    client_init(&d->client, life->clients, life->plan.n_nodes);
    watch_compaction(life->watch, d->has[DRAW_COMPACTED], false, false);
    AWAIT(watch_is_whole(life->watch, false));
    const struct topic_maker *topic = topic_maker_new(&d->client, DRAW_TOPIC, 1, 3, d->configs);
    const struct topic_maker *others =
        topic_maker_new(&d->client, DRAW_OTHERS, 3, 3, life->plan.topic_configs);
    AWAIT(topic_maker_is_done(topic) && topic_maker_is_done(others));
    writes_begin(d);
    const struct node *leader;
    AWAIT(!d->has[DRAW_TIERED] ||
          ((leader = node_in_role(life, DRAW_TOPIC, PARTITION_LEADER)) != NULL &&
           remote_range(replica_on(leader, DRAW_TOPIC)->remote) != NULL));
}

/* Returns how many bytes a disk lacks for the margin. */
static uint64_t draw_level_disks(struct draw *d)
{
    uint64_t total = d->life->plan.drive_bytes, lacking = 0;
    if (d->has[DRAW_FILLED]) {
        draw_fill_disks(d, total * 22 / 100 - LIFE_RESERVE_BYTES, true);
    } else if (d->has[DRAW_ABOVE_LIMIT]) {
        lacking = between(1, draw_bytes(d, 0, INT64_MAX) / 2);
        draw_fill_disks(d, total / 4 - lacking, false);
    } else if (d->has[DRAW_SHORT]) {
        lacking = between(1, draw_bytes(d, 0, INT64_MAX));
        draw_fill_disks(d, total / 10 - lacking, true);
    } else if (d->has[DRAW_FULL_BEFORE]) {
        writes_protect_others(d, false);
        step_sleep(600); /* the records reach their segments */
        draw_fill_disks(d, 0, true);
        step_sleep(1500);
    }
    return lacking;
}

/* A brief grace period may be over, and a tiered topic may have dropped its local segments. */
static bool draw_disks_have_hidden_records(const struct draw *d)
{
    for (unsigned i = 0; i < d->life->plan.n_nodes; i++) {
        const struct partition *p = replica_on(&d->life->nodes[i], DRAW_TOPIC);
        if (p != NULL &&
            (log_hidden_size(p->log) == 0 || log_start_offset(p->log) < log_local_start(p->log))) {
            return false;
        }
    }
    return true;
}

/* Checks the clients' view while the records are hidden. */
static void draw_linger(struct draw *d, struct life *target, int64_t hidden_end)
{
    if (d->has[DRAW_FULL_AFTER] && d->n_faults == 0) {
        step_sleep(600);
        if (draw_disks_have_hidden_records(d)) {
            draw_fill_disks(d, 0, true);
        }
        step_sleep(1500);
    }
    if (d->has[DRAW_FULL_BEFORE] || d->has[DRAW_FULL_AFTER]) {
        writes_await_others(d, d->fault_ns == 0 && d->n_faults == 0 ? 5000 : 60000);
    }
    mishap_draw(d);
    step_sleep(between(0, d->has[DRAW_BRIEF_GRACE] || d->has[DRAW_ABOVE_LIMIT] ? 7000 : 1500));
    int64_t start = writes_read(d, d->life, &d->client);
    EXPECT(d->has[DRAW_TRIM] ? start == hidden_end : start >= hidden_end);
    if (target != NULL) {
        draw_await_mirror(d, target, hidden_end);
        EXPECT(draw_list_start(target, &target->client) >= hidden_end);
    }
}

static void draw_script(struct life *life)
{
    enum { GROWTH_BYTES = 200000 }; /* of the topics on a disk during a draw, with indexes */
    struct draw *d = &draw_now;
    d->life = life;
    draw_prepare(d);
    struct life *target = d->has[DRAW_MIRRORED] ? draw_start_mirror(d) : NULL;
    uint64_t metadata_bytes = draw_metadata_bytes(d), lacking = draw_level_disks(d);
    mishap_draw(d);
    uint64_t mistake_ns = world->now_ns;
    int64_t start = d->mistake_end = draw_mistake(d);
    draw_linger(d, target, start);

    if (chance(75)) {
        start = draw_follow_manual(d);
        lacking += max_u64(draw_metadata_bytes(d), metadata_bytes) - metadata_bytes;
        draw_judge_missing(d, start, d->mistake_end, mistake_ns, lacking + GROWTH_BYTES);
        mishap_draw(d);
        draw_read_undone(d, start);
        step_sleep(d->has[DRAW_BRIEF_GRACE] ? (uint64_t)d->grace_ms * 3 / 2 + 1000 : 0);
        draw_empty_disks(d);
        mishaps_end(d);
        writes_finish(d);
        draw_read_undone(d, start);
        if (target != NULL) {
            draw_recopy(d, target, start);
        }
    } else {
        draw_revert(d);
        d->has[DRAW_DROPPED] = chance(30);
        if (d->has[DRAW_DROPPED]) {
            mishap_draw(d);
            draw_drop(d);
            EXPECT_AS(draw_undo(d) >= start, "that dropped records do not return");
        }
        draw_empty_disks(d);
        mishaps_end(d);
        writes_finish(d);
    }
    writes_judge(d);
    AWAIT(watch_is_whole(life->watch, false));
    const struct partition *p =
        replica_on(node_in_role(life, DRAW_TOPIC, PARTITION_LEADER), DRAW_TOPIC);
    bool has_hidden = log_visible_start(p->log) > log_start_offset(p->log);
    if (has_hidden || chance(25)) {
        d->has[DRAW_ERASED_HIDDEN] = has_hidden;
        (d->has[DRAW_COMPACTED] && chance(70) ? erasure_of_key : erasure_of_topic)(d);
    }
}

void draw_run(uint64_t seed, bool is_traced, struct draw_result *ret_result)
{
    int status;
    struct draw_result *shared =
        mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    check(shared != MAP_FAILED);
    fflush(stdout);
    pid_t pid = fork();
    check(pid >= 0);
    if (pid == 0) {
        const struct scenario scenario = {
            .name = "undo",
            .n_nodes = 3,
            .topic_configs = "retention.ms=-1 retention.bytes=-1 min.insync.replicas=2",
            .settings = { draw_now.grace_setting },
            .adjust = draw_adjust,
            .run = draw_script,
        };
        const struct life_options options = { .scenario = &scenario, .verbose = is_traced };
        struct life_result result;
        draw_now.result = shared;
        draw_now.has = shared->has;
        life_run(seed, &options, &result);
        memcpy(shared->excused, result.excused, sizeof shared->excused);
        if (!result.ok) {
            snprintf(shared->failure, sizeof shared->failure, "%s", result.why);
        }
        _exit(0);
    }
    check(waitpid(pid, &status, 0) == pid);
    *ret_result = *shared;
    munmap(shared, sizeof *shared);
    if (status != 0) {
        snprintf(ret_result->failure, sizeof ret_result->failure, "the life ended with %s",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "an error");
    }
}

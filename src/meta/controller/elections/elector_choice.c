/* The choice of a partition's leader, in the order that elector.h gives, and the proofs that a
 * restarted replica is complete. */
#include "elector_plan.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/leader_racks.h>

enum { WAITS = -2 }; /* beside NO_LEADER: the election waits for reports of log ends */

/* Returns the replicas in order of preference. */
static const int32_t *replicas_of(const struct elector *e, const struct plan *plan,
                                  int32_t room[IMAGE_REPLICAS_MAX], unsigned *ret_n)
{
    *ret_n = plan->move ? plan->move->replicas.n : plan->now->n_replicas;
    const int32_t *replicas = plan->move ? plan->move->replicas.ids : plan->now->replicas;
    if (!plan->now->has_leader_racks) {
        return replicas;
    }
    leader_racks_sort(e->image, leader_racks_of(e->image, plan->topic), replicas, *ret_n,
                      plan->move ? plan->move->removing.n : plan->now->n_removing, room);
    return room;
}

int32_t plan_first_serving(const struct elector *e, const struct plan *plan,
                           const struct elector_set *set)
{
    unsigned n;
    int32_t resting = NO_LEADER;
    int32_t room[IMAGE_REPLICAS_MAX];
    const int32_t *replicas = replicas_of(e, plan, room, &n);
    for (unsigned i = 0; i < n; i++) {
        int32_t id = replicas[i];
        bool fits = (set == NULL || has(set, id)) && plan_serves(e, plan, id);
        if (fits && !is_among(&e->resting, id)) {
            return id;
        }
        resting = fits && resting == NO_LEADER ? id : resting;
    }
    return resting;
}

int log_end_compare(const void *a, const void *b)
{
    const struct log_end *x = a, *y = b;
    int order = memcmp(x->topic_id.bytes, y->topic_id.bytes, sizeof x->topic_id.bytes);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

/* Returns the reports of the broker's current epoch, or NULL. */
static const struct log_ends *find_ends(const struct elector *e, int32_t id)
{
    const struct image_broker *b = image_broker(e->image, id);
    for (size_t i = 0; b != NULL && i < e->n_ends; i++) {
        if (e->ends[i].broker == id && e->ends[i].epoch == b->epoch) {
            return &e->ends[i];
        }
    }
    return NULL;
}

/* Returns a replica's last report, or NULL. */
static const struct log_end *find_end(const struct elector *e, const struct plan *plan, int32_t id)
{
    const struct log_ends *ends = find_ends(e, id);
    const struct log_end key = { .topic_id = plan->topic->id, .partition = plan->partition };
    if (ends == NULL || ends->n == 0) {
        return NULL;
    }
    return bsearch(&key, ends->items, ends->n, sizeof key, log_end_compare);
}

/* Returns a replica's current log end; NULL if it is unknown, or the partition has had a leader
 * since the report. */
static const struct log_end *find_present_end(const struct elector *e, const struct plan *plan,
                                              int32_t id)
{
    const struct log_end *end = find_end(e, plan, id);
    return end != NULL && end->leader_epoch == plan->now->leader_epoch ? end : NULL;
}

/* Returns true if the replica is eligible, and its current process may never have been in the ISR.
 * A broker epoch is the Raft index of the registration. */
static bool restarted_while_eligible(const struct elector *e, const struct plan *plan, int32_t id)
{
    const struct image_broker *b = image_broker(e->image, id);
    return has(&plan->elr, id) && b != NULL && b->epoch >= plan->now->elr_since;
}

/* Returns true if the report is a high watermark that has not moved since. */
static bool is_final_watermark(const struct plan *plan, const struct log_end *end)
{
    return end != NULL && end->led_at > 0 && end->led_at >= plan->now->elr_since;
}

/* Returns true if the log ends in an epoch that the whole ISR has truncated since (rule 31). */
static bool ends_in_void_epoch(const struct plan *plan, const struct log_end *end)
{
    return end->last_epoch > plan->now->void_after && end->last_epoch < plan->now->void_before;
}

/* Offsets alone prove nothing: an older disk may have records that a later leader has replaced. */
static bool reaches_report(const struct log_end *log, const struct log_end *report)
{
    int32_t epoch = report->led_at > 0 ? report->record_epoch : report->last_epoch;
    return log->offset >= report->offset && log->last_epoch >= epoch;
}

/* Returns true if a restarted replica that has reported its end has all committed records, even if
 * the disk of any one replica was rolled back. */
static bool is_proven_complete(const struct elector *e, const struct plan *plan, int32_t id)
{
    int64_t clean_since = find_ends(e, id)->clean_since;
    const struct log_end *own = find_end(e, plan, id);
    if (clean_since > 0 && clean_since < plan->now->elr_since) {
        return true;
    }
    for (unsigned i = 0; i < plan->now->n_replicas && !ends_in_void_epoch(plan, own); i++) {
        int32_t other = plan->now->replicas[i];
        const struct log_end *end = find_end(e, plan, other);
        if (other != id && end != NULL && reaches_report(own, end) &&
            (restarted_while_eligible(e, plan, other) || is_final_watermark(plan, end))) {
            return true;
        }
    }
    return false;
}

static bool is_longer_log(const struct plan *plan, const struct log_end *a, const struct log_end *b)
{
    if (b != NULL && ends_in_void_epoch(plan, a) != ends_in_void_epoch(plan, b)) {
        return ends_in_void_epoch(plan, b);
    }
    return b == NULL || a->last_epoch > b->last_epoch ||
           (a->last_epoch == b->last_epoch && a->offset > b->offset);
}

/* Returns true if `a` has all records of `b` from its own start on. The last epochs may differ,
 * because only a leader knows an epoch that has no records. */
static bool has_same_records(const struct log_end *a, const struct log_end *b)
{
    int32_t epoch = a->record_epoch >= 0 ? a->record_epoch : a->last_epoch; /* `a` may be empty */
    return a->offset == b->offset &&
           (a->last_epoch == b->last_epoch || (epoch >= 0 && epoch == b->record_epoch));
}

/* Returns the eligible replica that starts latest among those with the records of `longest`. A log
 * that starts earlier may be on a rolled-back disk that predates a DeleteRecords request. */
static int32_t most_trimmed(const struct elector *e, const struct plan *plan, int32_t longest)
{
    if (longest == NO_LEADER || plan->now->recovery == IMAGE_UNDECIDED ||
        find_end(e, plan, longest)->led_at > 0) { /* a leader does not report its start */
        return longest;
    }
    int32_t best = longest;
    for (unsigned i = 0; i < plan->elr.n; i++) {
        int32_t id = plan->elr.ids[i];
        const struct log_end *end = find_end(e, plan, id);
        if (end != NULL && plan_serves(e, plan, id) &&
            end->start > find_end(e, plan, best)->start &&
            has_same_records(end, find_end(e, plan, longest))) {
            best = id;
        }
    }
    return best;
}

/* Returns true if the broker has reported which logs its directories hold. After a recovery of the
 * metadata none has. */
static bool directories_are_known(const struct image_broker *b)
{
    for (unsigned i = 0; i < b->n_directories; i++) {
        if (!b->directories[i].known) {
            return false;
        }
    }
    return true;
}

static bool all_have_reported(const struct image *image)
{
    for (size_t i = 0; i < image_broker_count(image); i++) {
        if (!directories_are_known(image_broker_at(image, i))) {
            return false;
        }
    }
    return true;
}

static void note_stall(struct elector *e, const struct plan *plan)
{
    enum { NAMED_MAX = 5 };
    struct elector_stall *s = &e->outcome.stall;
    for (size_t i = 0; i < image_broker_count(e->image); i++) {
        const struct image_broker *b = image_broker_at(e->image, i);
        bool eligible = has(&plan->elr, b->id);
        if (!directories_are_known(b) || (eligible && (!plan_serves(e, plan, b->id) ||
                                                       find_present_end(e, plan, b->id) == NULL))) {
            elector_put(&s->brokers, b->id);
        }
    }
    s->n_partitions++;
    if (plan->topic != s->last && s->n_topics++ < NAMED_MAX) {
        s->topics = arena_printf(e->arena, "%.*s%s%s", TEXT_ARG(s->topics),
                                 s->topics.len > 0 ? ", " : "", plan->topic->name);
    }
    s->last = plan->topic;
}

/* Step 3 of elector.h. The grace period only saves records that were not committed; it replaces a
 * proof only in an unclean election. In an undecided partition nothing but the comparison of all
 * logs finds the complete replica. */
static int32_t first_eligible(struct elector *e, struct plan *plan)
{
    bool undecided = plan->now->recovery == IMAGE_UNDECIDED;
    const struct log_end *best_end = NULL;
    int32_t best = NO_LEADER;
    unsigned n_reported = 0, n;
    int32_t room[IMAGE_REPLICAS_MAX];
    const int32_t *replicas = replicas_of(e, plan, room, &n);
    for (unsigned i = 0; i < n; i++) {
        int32_t id = replicas[i];
        if (!has(&plan->elr, id) || !plan_serves(e, plan, id)) {
            continue;
        }
        const struct log_end *end =
            undecided ? find_present_end(e, plan, id) : find_end(e, plan, id);
        if (!undecided && (plan->elr.n == 1 || !restarted_while_eligible(e, plan, id))) {
            return id;
        }
        n_reported += end != NULL;
        if (end != NULL && is_longer_log(plan, end, best_end)) {
            best = id;
            best_end = end;
        }
    }
    bool complete = n_reported == plan->elr.n && (!undecided || all_have_reported(e->image));
    int32_t first = plan_first_serving(e, plan, &plan->elr);
    if (complete || (first == NO_LEADER && !undecided)) {
        return most_trimmed(e, plan, best);
    }
    if (plan->ends_timed_out && !undecided && best != NO_LEADER &&
        is_proven_complete(e, plan, best)) {
        return most_trimmed(e, plan, best);
    }
    if (plan->ends_timed_out && plan->unclean_allowed) {
        best = best == NO_LEADER && !undecided ? first : best;
        plan->recovery = best != NO_LEADER ? IMAGE_RECOVERING : plan->recovery;
        return best;
    }
    e->outcome.awaits_ends |= !plan->ends_timed_out;
    if (plan->ends_timed_out) {
        note_stall(e, plan);
    }
    return WAITS;
}

static void elect_eligible(struct elector *e, struct plan *plan)
{
    bool undecided = plan->now->recovery == IMAGE_UNDECIDED;
    int32_t leader = first_eligible(e, plan);
    plan->waits = leader == WAITS;
    if (leader >= 0) {
        plan->leader = leader;
        plan->recovery = undecided ? IMAGE_RECOVERING : plan->recovery;
        elector_drop(&plan->elr, leader);
        elector_add(&plan->isr, leader);
        /* The others may lack records that the leader has or will acknowledge. */
        if (plan->recovery == IMAGE_RECOVERING || plan_has_enough(e, plan)) {
            plan->elr.n = 0;
        }
    }
}

/* Returns the serving replica with the longest reported log; without reports, the first that
 * serves. */
static int32_t furthest_serving(const struct elector *e, const struct plan *plan)
{
    const struct log_end *best_end = NULL;
    int32_t best = NO_LEADER;
    unsigned n;
    int32_t room[IMAGE_REPLICAS_MAX];
    const int32_t *replicas = replicas_of(e, plan, room, &n);
    for (unsigned i = 0; i < n; i++) {
        const struct log_end *end = find_present_end(e, plan, replicas[i]);
        if (end != NULL && plan_serves(e, plan, replicas[i]) &&
            is_longer_log(plan, end, best_end)) {
            best = replicas[i];
            best_end = end;
        }
    }
    return best != NO_LEADER ? best : plan_first_serving(e, plan, NULL);
}

void plan_elect(struct elector *e, struct plan *plan)
{
    if (plan->leader != NO_LEADER && has(&plan->isr, plan->leader) &&
        plan_serves(e, plan, plan->leader)) {
        return;
    }
    plan->leader = plan_first_serving(e, plan, &plan->isr);
    if (plan->leader == NO_LEADER && plan->isr.n == 0) {
        elect_eligible(e, plan);
    }
    if (plan->leader == NO_LEADER && !plan->waits && plan->unclean_allowed) {
        plan->leader = furthest_serving(e, plan);
        if (plan->leader != NO_LEADER) {
            while (plan->isr.n > 0) { /* none of these members serves */
                plan_remove(e, plan, plan->isr.ids[0], ISR_EXIT_DOWN);
            }
            elector_add(&plan->isr, plan->leader);
            plan->elr.n = 0;
            plan->recovery = IMAGE_RECOVERING;
        }
    }
}

void plan_drop_outdated(const struct elector *e, struct plan *plan)
{
    const struct log_end *committed = find_end(e, plan, plan->leader);
    for (unsigned i = 0; i < plan->now->n_elr && is_final_watermark(plan, committed); i++) {
        int32_t id = plan->now->elr[i];
        const struct log_end *end = find_end(e, plan, id);
        if (restarted_while_eligible(e, plan, id) && end != NULL &&
            end->offset < committed->offset) {
            elector_drop(&plan->elr, id);
        }
    }
}

/* ---- what a change records about its leader ---------------------------------------------------*/

/* Lost entries of the metadata may have skipped more epochs than image_forget_leader() does, and a
 * follower takes no batch of an epoch below its log's. */
int32_t plan_min_leader_epoch(const struct elector *e, const struct plan *plan)
{
    const struct image_partition *now = plan->now;
    int64_t epoch = -1;
    for (unsigned i = 0; now->recovery == IMAGE_UNDECIDED && i < now->n_replicas; i++) {
        const struct log_end *end = find_end(e, plan, now->replicas[i]);
        epoch = max_i64(epoch, end != NULL ? end->last_epoch : -1);
    }
    return epoch > now->leader_epoch ? adoption_epoch_after(epoch) : 0;
}

int32_t plan_disk_last_epoch(const struct elector *e, const struct plan *plan)
{
    const struct image_partition *now = plan->now;
    if (plan->leader == NO_LEADER || image_has(now->isr, now->n_isr, plan->leader)) {
        return -1;
    }
    if (plan->recovery == IMAGE_RECOVERING) {
        return 0;
    }
    if (plan->bump_partition_epoch || /* the leader adds its successor to the ISR */
        image_broker(e->image, plan->leader)->epoch < now->elr_since) {
        return -1;
    }
    const struct log_end *end = find_end(e, plan, plan->leader);
    return end == NULL || ends_in_void_epoch(plan, end) ? 0 : (int32_t)max_i64(end->last_epoch, 0);
}

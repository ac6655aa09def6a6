/* The status of this node's replicas. */
#include <chronik/replica/replica_status.h>

#include <chronik/meta/meta.h>
#include <chronik/meta/topic_kind.h>
#include <chronik/replica/replicas.h>
#include <inttypes.h>

/* ---- events -----------------------------------------------------------------------------------*/

enum { NAMED_MAX = 3, NAMED_INTERNAL_MAX = 1, PAUSE_S = 1 };

static const struct {
    enum diag_level level;
    const char *one, *more;
} EVENTS[] = {
    [REPLICA_ISR_SHRANK] = { DIAG_INFO, "the in-sync set has shrunk",
                             "the in-sync sets of more partitions have shrunk" },
    [REPLICA_ISR_GREW] = { DIAG_INFO, "the in-sync set has grown",
                           "the in-sync sets of more partitions have grown" },
    [REPLICA_LEADS] = { DIAG_INFO, "the leadership has moved to this node",
                        "more leaderships have moved to this node" },
    [REPLICA_MOVED] = { DIAG_INFO, "a reassignment has ended", "more reassignments have ended" },
    [REPLICA_UNCLEAN] = { DIAG_WARN, "unclean election: records that were acknowledged may be lost",
                          "unclean elections of more partitions" },
};

static void log_suppressed(struct timer *timer)
{
    struct replicas *r = container_of(timer, struct replicas, stats.pause);
    for (unsigned i = 0; i < REPLICA_EVENTS; i++) {
        unsigned n = r->stats.logged[i] + r->stats.logged_internal[i] -
                     (unsigned)min_u64(r->stats.logged[i], NAMED_MAX) -
                     (unsigned)min_u64(r->stats.logged_internal[i], NAMED_INTERNAL_MAX);
        if (n > 0) {
            diag_log(r->diag, DIAG_REPLICA, EVENTS[i].level, "%s partitions=%u", EVENTS[i].more, n);
        }
        r->stats.logged[i] = r->stats.logged_internal[i] = 0;
    }
}

static void replica_status_put_ids(struct buf *to, const char *name, const int32_t *ids, unsigned n)
{
    buf_printf(to, " %s=", name);
    for (unsigned i = 0; i < n; i++) {
        buf_printf(to, "%s%" PRId32, i > 0 ? "," : "", ids[i]);
    }
}

static void replica_log_event(const struct partition *p, const struct image_partition *state,
                              enum replica_event event)
{
    struct replicas *r = p->replicas;
    struct buf sets = { 0 };
    if (!timer_is_set(&r->stats.pause)) {
        timer_set_in(&r->stats.pause, PAUSE_S * NS_PER_S);
    }
    if (topic_name_is_internal(text_of(p->topic->name))
            ? r->stats.logged_internal[event]++ >= NAMED_INTERNAL_MAX
            : r->stats.logged[event]++ >= NAMED_MAX) {
        return;
    }
    replica_status_put_ids(&sets, "isr", state->isr, state->n_isr);
    replica_status_put_ids(&sets, "replicas", state->replicas, state->n_replicas);
    diag_log(r->diag, DIAG_REPLICA, EVENTS[event].level,
             "%s topic=%s partition=%" PRId32 " leader=%" PRId32 "%.*s", EVENTS[event].one,
             p->topic->name, p->index, state->leader, (int)sets.len, (const char *)sets.data);
    buf_release(&sets);
}

static void replica_note_changes(struct partition *p, const struct image_partition *state,
                                 const struct replica_status *was, bool new_epoch)
{
    if (new_epoch) {
        /* The new leader's previous status shows how it was elected. */
        if (!was->in_sync && was->eligible) {
            p->replicas->stats.from_eligible++;
        } else if (!was->in_sync && state->recovery == IMAGE_RECOVERING) {
            p->replicas->stats.unclean++;
            replica_log_event(p, state, REPLICA_UNCLEAN);
        }
    }
    if (!was->leads && state->n_replicas > 1) {
        replica_log_event(p, state, REPLICA_LEADS);
    }
    if (state->n_isr < was->n_isr) {
        p->replicas->stats.shrinks++;
        replica_log_event(p, state, REPLICA_ISR_SHRANK);
    } else if (state->n_isr > was->n_isr && state->n_replicas > 1) {
        p->replicas->stats.expands++;
        replica_log_event(p, state, REPLICA_ISR_GREW);
    }
    if (was->moves && !p->status.moves) {
        replica_log_event(p, state, REPLICA_MOVED);
    }
}

/* ---- counting ---------------------------------------------------------------------------------*/

static void set_conditions(struct partition *p, uint8_t conditions)
{
    struct replica_stats *all = &p->replicas->stats;
    for (unsigned i = 0; i < REPLICA_CONDITIONS; i++) {
        all->n[i] += (uint64_t)(conditions >> i & 1) - (uint64_t)(p->status.conditions >> i & 1);
    }
    p->status.conditions = conditions;
    catch_up_changed(p->replicas);
}

void replica_status_recount(struct partition *p)
{
    const struct replica_status *s = &p->status;
    unsigned conditions = 0;
    if (p->log == NULL || s->failed || store_is_offline(p->dir.store)) {
        conditions = 1u << REPLICA_OFFLINE;
    } else if (p->leader == p->replicas->node_id) {
        int32_t need = topic_config_need(&p->topic->config, s->n_replicas, s->n_adding);
        conditions = (unsigned)(s->n_isr < s->n_replicas - s->n_adding)
                         << REPLICA_UNDER_REPLICATED |
                     (unsigned)(s->n_isr < need) << REPLICA_UNDER_MIN_ISR |
                     (unsigned)(s->n_isr == need) << REPLICA_AT_MIN_ISR |
                     (unsigned)s->moves << REPLICA_REASSIGNING;
    }
    /* A mistyped topic name must not keep the node unready. */
    if (s->known && !s->in_sync && !s->adding && list_empty(&p->dir.twin_link)) {
        conditions |= 1u << REPLICA_BEHIND;
    }
    if (replica_is_needed(p)) {
        conditions |= 1u << REPLICA_NEEDED;
    }
    set_conditions(p, (uint8_t)conditions);
}

void replica_status_update(struct partition *p, const struct image_partition *state, bool new_epoch)
{
    const struct replica_status was = p->status;
    int32_t self = p->replicas->node_id;
    p->status = (struct replica_status){
        .conditions = was.conditions,
        .n_replicas = state->n_replicas,
        .n_isr = state->n_isr,
        .n_adding = state->n_adding,
        .known = true,
        .in_sync = image_has(state->isr, state->n_isr, self),
        .eligible = image_has(state->elr, state->n_elr, self),
        .adding = image_has(state->adding, state->n_adding, self),
        .moves = state->n_adding + state->n_removing > 0,
        .leads = state->leader == self,
    };
    if (was.known && state->leader == self) {
        replica_note_changes(p, state, &was, new_epoch);
    }
    replica_status_recount(p);
}

void replica_status_fail(struct partition *p)
{
    p->status.failed = true;
    replica_status_recount(p);
}

void replica_status_end(struct partition *p)
{
    set_conditions(p, 0);
}

/* ---- catching up ------------------------------------------------------------------------------*/

bool replica_is_awaited(const struct partition *p)
{
    return (p->status.conditions >> REPLICA_BEHIND & 1) != 0;
}

bool replica_is_needed(const struct partition *p)
{
    const struct replica_status *s = &p->status;
    return s->in_sync &&
           s->n_isr <= topic_config_need(&p->topic->config, s->n_replicas, s->n_adding);
}

/* ---- life cycle, metrics ----------------------------------------------------------------------*/

void replica_stats_init(struct replicas *r)
{
    timer_init(&r->stats.pause, r->loop, log_suppressed);
}

void replica_stats_release(struct replicas *r)
{
    timer_cancel(&r->stats.pause);
}

static double replica_status_read_u64(const void *arg)
{
    return (double)*(const uint64_t *)arg;
}

void replica_stats_metrics(struct replicas *r, struct metrics *metrics)
{
    static const struct {
        const char *name, *help;
    } GAUGES[] = {
        [REPLICA_UNDER_REPLICATED] = { "kafka_server_replicamanager_underreplicatedpartitions",
                                       "Partitions led here with a replica outside the ISR." },
        [REPLICA_UNDER_MIN_ISR] = { "kafka_server_replicamanager_underminisrpartitioncount",
                                    "Partitions led here with fewer replicas in sync than "
                                    "min.insync.replicas." },
        [REPLICA_AT_MIN_ISR] = { "kafka_server_replicamanager_atminisrpartitioncount",
                                 "Partitions led here with just min.insync.replicas in sync." },
        [REPLICA_REASSIGNING] = { "kafka_server_replicamanager_reassigningpartitions",
                                  "Partitions led here that are being reassigned." },
        [REPLICA_OFFLINE] = { "kafka_server_replicamanager_offlinereplicacount",
                              "Replicas here whose log cannot be used." },
    };
    struct replica_stats *s = &r->stats;
    const struct {
        const char *name, *help;
        const uint64_t *value;
    } counters[] = {
        { "kafka_server_replicamanager_isrshrinks_total",
          "ISR shrinks of the partitions that this node leads.", &s->shrinks },
        { "kafka_server_replicamanager_isrexpands_total",
          "ISR expansions of the partitions that this node leads.", &s->expands },
        { "kafka_server_replicamanager_failedisrupdates_total",
          "ISR changes that the controller has refused.", &s->failed_updates },
        { "kafka_controller_controllerstats_uncleanleaderelections_total",
          "Elections of this node to lead a partition whose records it may lack.", &s->unclean },
        { "kafka_controller_controllerstats_electionfromeligibleleaderreplicas_total",
          "Elections of this node as an eligible leader replica outside the ISR.",
          &s->from_eligible },
    };
    metrics_gauge(metrics, "kafka_server_replicamanager_partitioncount",
                  "Partitions with a replica on this node.", "", replica_status_read_u64,
                  &r->n_partitions);
    metrics_gauge(metrics, "kafka_server_replicamanager_leadercount",
                  "Partitions that this node leads.", "", replica_status_read_u64, &r->n_leaders);
    for (size_t i = 0; i < countof(GAUGES); i++) {
        metrics_gauge(metrics, GAUGES[i].name, GAUGES[i].help, "", replica_status_read_u64,
                      &s->n[i]);
    }
    for (size_t i = 0; i < countof(counters); i++) {
        metrics_counter(metrics, counters[i].name, counters[i].help, "", counters[i].value);
    }
}

/* The state of the broker as messages, on SIGUSR1. They ignore the log levels. */
#include <chronik/base/version.h>
#include <chronik/broker/broker.h>
#include <chronik/storage/stats.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

static const char *const STATE_NAMES[] = {
    [BROKER_RECOVERING] = "recovering", [BROKER_JOINING] = "joining",
    [BROKER_REPORTING] = "reporting",   [BROKER_SERVING] = "serving",
    [BROKER_STOPPING] = "stopping",     [BROKER_STOPPED] = "stopped",
};

static const char *const ROLES[] = {
    [PARTITION_OFFLINE] = "offline", [PARTITION_BECOMING] = "becoming leader",
    [PARTITION_LEADER] = "leader",   [PARTITION_FOLLOWER] = "follower",
    [PARTITION_PENDING] = "pending",
};

static void state_dump_line(struct broker *broker, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

static void state_dump_line(struct broker *broker, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    broker->diag->sink(broker->diag, DIAG_INFO, DIAG_BROKER, text);
}

/* ---- the node ---------------------------------------------------------------------------------*/

static void state_dump_broker(struct broker *broker)
{
    uint64_t up_ns = loop_now_ns(broker->loop) - broker->started_ns;
    const struct fencing_reason *fenced =
        broker->state == BROKER_SERVING ? fencing_reason(broker) : NULL;
    const char *self_fenced = fenced != NULL ? fenced->text : "no";
    state_dump_line(broker,
                    "state: %s node=%" PRId32 " broker_epoch=%" PRId64 " up=%" PRIu64
                    " s self_fenced=%s "
                    "caught_up=%s version=%s",
                    STATE_NAMES[broker->state], broker->node_id,
                    broker->meta != NULL ? meta_broker_epoch(broker->meta) : -1, up_ns / NS_PER_S,
                    self_fenced, broker->replicas.catch_up.done ? "yes" : "no", version_of_build);
}

static void state_dump_raft(struct broker *broker)
{
    struct meta_quorum q;
    if (broker->meta == NULL || broker->state < BROKER_JOINING) {
        state_dump_line(broker, "state of the metadata group: not joined yet");
        return;
    }
    meta_quorum(broker->meta, &q);
    state_dump_line(broker,
                    "state of the metadata group: %s leader=%" PRId32 " term=%" PRId64
                    " committed=%" PRId64 " applied=%" PRId64 " snapshot=%" PRId64,
                    meta_is_controller(broker->meta) ? "leads" : "follows", q.leader, q.term,
                    q.committed, q.applied, q.snapshot);
    for (unsigned i = 0; i < q.n_voters; i++) {
        int32_t id = q.voters[i].id;
        bool linked = broker->peers != NULL && peers_link(broker->peers, id, PEER_META) != NULL;
        state_dump_line(broker, "state of voter %" PRId32 ": link=%s end=%" PRId64, id,
                        id == broker->node_id ? "itself"
                        : linked              ? "open"
                                              : "closed",
                        q.voters[i].end);
    }
}

static void state_dump_resources(struct broker *broker)
{
    const struct server_counters *server = server_counters(broker->server);
    const struct server_limits *limits = server_limits(broker->server);
    struct process_usage usage;
    process_usage(&usage);
    state_dump_line(broker,
                    "state of connections: open=%" PRIu64 " most=%u requests_bytes=%" PRIu64
                    " most_bytes=%" PRIu64 " files=%" PRIu64,
                    server->connections_open, limits->connections_max, server->memory_bytes,
                    limits->memory_bytes, usage.open_files);
    for (size_t i = 0; i < broker->stores.n; i++) {
        struct store *store = broker->stores.items[i];
        struct store_memory memory;
        struct store_space space;
        store_memory(store, &memory);
        state_dump_line(
            broker,
            "state of memory: tail_bytes=%" PRIu64 " most_bytes=%" PRIu64
            " unwritten_bytes=%" PRIu64 " journal_file_bytes=%" PRIu64 " resident_bytes=%" PRIu64,
            memory.tail, memory.tail_max, memory.unwritten, memory.journal, usage.resident);
        store_space(store, &space);
        state_dump_line(broker,
                        "state of the disk: full=%s free_bytes=%" PRIu64 " total_bytes=%" PRIu64
                        " data=%s",
                        store_writable(store) == -ENOSPC ? "yes" : "no", space.available,
                        space.total, store_path(store));
    }
}

/* ---- partitions -------------------------------------------------------------------------------*/

struct dump_pass {
    struct broker *broker;
    bool healthy; /* this pass shows the healthy partitions, or the others */
    unsigned shown, left_out;
};

static bool state_dump_is_healthy(const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    return p->log != NULL && log_damage(p->log) == NULL && p->role != PARTITION_OFFLINE &&
           state != NULL && state->n_isr == state->n_replicas;
}

static void state_dump_partition(struct broker *broker, const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    struct buf isr = { 0 };
    for (unsigned i = 0; state != NULL && i < state->n_isr; i++) {
        buf_printf(&isr, "%s%" PRId32, i > 0 ? "," : "", state->isr[i]);
    }
    state_dump_line(
        broker,
        "state of %s-%" PRId32 ": %s leader=%" PRId32 " leader_epoch=%" PRId32
        " isr=%.*s start=%" PRId64 " committed=%" PRId64 " durable=%" PRId64 " end=%" PRId64 "%s%s",
        p->topic->name, p->index, ROLES[p->role], p->leader, p->leader_epoch, (int)isr.len,
        isr.len > 0 ? (const char *)isr.data : "", p->log ? log_start_offset(p->log) : -1,
        p->high_watermark, p->log ? log_durable_end(p->log) : -1, p->log ? log_end(p->log) : -1,
        p->log && log_damage(p->log) ? " damage=" : "",
        p->log && log_damage(p->log) ? log_damage(p->log) : "");
    buf_release(&isr);
}

static void state_dump_visit(struct partition *p, void *arg)
{
    struct dump_pass *pass = arg;
    if (state_dump_is_healthy(p) != pass->healthy) {
        return;
    }
    if (pass->shown < STATE_PARTITIONS_MAX) {
        state_dump_partition(pass->broker, p);
        pass->shown++;
    } else {
        pass->left_out++;
    }
}

static void state_dump_partitions(struct broker *broker)
{
    struct dump_pass pass = { .broker = broker };
    if (!broker->replicas.started) {
        return;
    }
    state_dump_line(broker, "state of partitions: here=%" PRIu64 " led=%" PRIu64,
                    broker->replicas.n_partitions, broker->replicas.n_leaders);
    replicas_each(&broker->replicas, state_dump_visit, &pass);
    pass.healthy = true;
    replicas_each(&broker->replicas, state_dump_visit, &pass);
    if (pass.left_out > 0) {
        state_dump_line(broker, "state: %u more partitions are not shown", pass.left_out);
    }
}

void state_dump(struct broker *broker)
{
    state_dump_broker(broker);
    state_dump_raft(broker);
    state_dump_resources(broker);
    state_dump_partitions(broker);
}

/* The health of this node's log directories. */
#include "health_report.h"

#include "broker/internal.h"

#include <chronik/storage/stray_dirs.h>
#include <inttypes.h>

static void health_report_offline(struct health_report *report, const char *path)
{
    const struct broker *broker = report->broker;
    health_about(report, PROBLEM_DIRECTORY_OFFLINE)->path =
        arena_text(report->arena, text_of(path));
    health_warn(report, HEALTH_DIRECTORY_OFFLINE,
                arena_printf(report->arena, "the log directory %s of node %" PRId32 " is offline",
                             path, broker->node_id),
                health_advice(report));
}

static const char *health_twin_name(const struct health_report *report, const char *topic)
{
    return health_may_name(report, topic) ? topic : "(hidden)";
}

/* Reports each pair of topics among the first refused replicas. */
static void health_report_twins(struct health_report *report)
{
    enum { PAIRS_MAX = 5, SEARCHED_MAX = 10000 };
    const struct broker *broker = report->broker;
    const struct topic_replicas *named[PAIRS_MAX];
    size_t n = 0, n_searched = 0;
    list_each (it, &broker->replicas.log_dirs.twins.refused) {
        const struct partition *p = container_of(it, struct partition, dir.twin_link);
        const struct log *twin = store_find(p->dir.store, &p->dir.twin_id, p->index);
        if (n == PAIRS_MAX || n_searched++ == SEARCHED_MAX) {
            break;
        }
        size_t i = 0;
        while (i < n && named[i] != p->topic) {
            i++;
        }
        if (i < n || twin == NULL) {
            continue;
        }
        named[n++] = p->topic;
        health_warn(report, HEALTH_NAMES_COLLIDE,
                    arena_printf(report->arena,
                                 "the topic %s gets no log on node %" PRId32 ", because the file "
                                 "system of %s ignores case, and the topic %s has that directory",
                                 health_twin_name(report, p->topic->name), broker->node_id,
                                 store_path(p->dir.store),
                                 health_twin_name(report, log_topic(twin).data)),
                    advice_of(ADVICE_DELETE_TWIN, report->arena));
    }
}

static void health_report_kept_logs(struct health_report *report, const struct store *store)
{
    size_t n;
    stray_dirs(store, &n);
    if (n > 0) {
        health_warn(report, HEALTH_DRAIN_INCOMPLETE,
                    arena_printf(report->arena,
                                 "the drained directory %s of node %" PRId32 " has %zu kept or "
                                 "stray log%s, which a drain does not move",
                                 store_path(store), report->broker->node_id, n, n > 1 ? "s" : ""),
                    advice_of(ADVICE_MOVE_KEPT_LOGS, report->arena));
    }
}

void health_check_directories(struct health_report *report)
{
    const struct broker *broker = report->broker;
    const struct image_broker *self = broker_self(broker);
    for (unsigned i = 0; self != NULL && i < self->n_directories; i++) {
        if (self->directories[i].offline) {
            health_report_offline(report, self->directories[i].path);
        }
    }
    health_report_twins(report);
    for (size_t i = 0; i < broker->stores.n; i++) {
        const struct store *store = broker->stores.items[i];
        if (log_dirs_is_listed(&broker->replicas, SETTING_CHRONIK_DRAINED_LOG_DIRS, store)) {
            health_report_kept_logs(report, store);
        }
    }
    if (log_dirs_is_listed(&broker->replicas, SETTING_CHRONIK_DRAINED_LOG_DIRS, broker->store)) {
        health_warn(report, HEALTH_DRAIN_INCOMPLETE,
                    arena_printf(report->arena,
                                 "the metadata of node %" PRId32 " stays in %s, and its own files "
                                 "in %s: a drain moves only replicas",
                                 broker->node_id, broker->options->raft_dir,
                                 store_path(broker->store)),
                    advice_of(ADVICE_MOVE_METADATA, report->arena));
    }
}

/* Stray logs: keeps the files of topics that the cluster does not adopt, for example because
 * another topic has their name.
 *
 * A directory is known to the cluster once the controller has decided on its report, and unassigned
 * logs in a known directory are deleted. This node may crash before it has received the decision or
 * moved all stray logs; until then a marker file in the directory prevents the deletion. */

#include <chronik/io/file.h>
#include <chronik/storage/discard.h>
#include <errno.h>
#include <inttypes.h>

#include "broker/internal.h"

struct stray_logs {
    struct broker *broker;
    /* Valid only during the scan of the logs. */
    const struct meta_report_directory_response *answer;
    unsigned n_moving; /* logs being moved, plus one during the scan */
    bool failed;
};

struct stray_log {
    struct stray_logs *stray_logs;
    struct discard discard;
};

static char *stray_marker_path(const struct broker *broker)
{
    return mem_sprintf("%s/chronik-unsettled", broker->options->data_dir);
}

int stray_logs_expect(const struct broker *broker)
{
    char *path = stray_marker_path(broker);
    int error = file_replace(path, bytes_of(NULL, 0));
    free(path);
    return error;
}

/* Counts down `n_moving`; at zero the node begins to serve. */
static void stray_logs_one_done(struct stray_logs *stray_logs, int error)
{
    struct broker *broker = stray_logs->broker;
    stray_logs->failed |= error != 0;
    if (--stray_logs->n_moving > 0) {
        return;
    }
    if (!stray_logs->failed && broker->state == BROKER_REPORTING) {
        /* A marker that survives is harmless: unassigned logs are kept once more. */
        char *path = stray_marker_path(broker);
        if (file_remove(path) == 0) {
            dir_sync(broker->options->data_dir);
        }
        free(path);

        broker_serve(broker);
    }
    free(stray_logs);
}

static struct text stray_log_reason(const struct stray_logs *stray_logs,
                                    const struct uuid *topic_id)
{
    const struct meta_report_directory_response *answer = stray_logs->answer;
    for (int32_t i = 0; answer != NULL && i < answer->n_topics; i++) {
        if (uuid_equal(&answer->topics[i].id, topic_id)) {
            return answer->topics[i].message;
        }
    }
    return text_of("the cluster has no replica of it on this node");
}

static void stray_log_moved(struct discard *discard, int error)
{
    struct stray_log *one = container_of(discard, struct stray_log, discard);
    struct stray_logs *stray_logs = one->stray_logs;
    free(one);
    stray_logs_one_done(stray_logs, error);
}

static void stray_log_move(struct log *log, void *arg)
{
    struct stray_logs *stray_logs = arg;
    struct broker *broker = stray_logs->broker;
    struct text topic = log_topic(log), why = stray_log_reason(stray_logs, log_topic_id(log));
    int32_t partition = log_partition(log);
    if (image_places(meta_image(broker->meta), log_topic_id(log), partition, broker->node_id)) {
        return;
    }
    struct stray_log *one = mem_zalloc(sizeof *one);
    one->stray_logs = stray_logs;
    one->discard = (struct discard){ .reason = DISCARD_UNASSIGNED, .done = stray_log_moved };
    stray_logs->n_moving++;
    int error = log_discard(log, &one->discard);
    if (error != -EINPROGRESS) {
        stray_log_moved(&one->discard, error);
        return;
    }
    diag_error(broker->diag, DIAG_BROKER,
               "a partition in the directory was not taken over: %.*s; its files are kept in %s "
               "topic=%.*s partition=%" PRId32,
               TEXT_ARG(why), one->discard.dir, TEXT_ARG(topic), partition);
}

void stray_logs_move(struct broker *broker, const struct meta_report_directory_response *answer)
{
    struct stray_logs *stray_logs = mem_zalloc(sizeof *stray_logs);
    *stray_logs = (struct stray_logs){ .broker = broker, .answer = answer, .n_moving = 1 };
    char *path = stray_marker_path(broker);
    bool there = file_exists(path);
    free(path);
    if (there) {
        stores_each(&broker->stores, stray_log_move, stray_logs);
    }
    stray_logs_one_done(stray_logs, 0);
}

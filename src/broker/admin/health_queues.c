/* The health check of the topics that share groups name as their dead-letter queues. */
#include "broker/admin/health_report.h"

#include <chronik/meta/prefix_policy.h>
#include <chronik/wire/topic_name.h>

enum { QUEUES_NOTES_MAX = 5 };

/* Returns true if the topic needed a note. */
static bool queues_check_topic(struct health_report *report, const char *name,
                               const struct config_layers *layers)
{
    const struct topic_replicas *queue =
        replicas_topic(report->broker->coord.replicas, text_of(name));
    struct arena *arena = report->arena;
    enum advice advice = ADVICE_CHANGE_QUEUE;
    const char *fault = NULL;
    if (topic_name_fault(text_of(name)) != NULL) {
        health_warn(report, HEALTH_QUEUE_UNUSABLE,
                    text_of("a group's dead-letter queue has an invalid name"),
                    advice_of(advice, report->arena));
        return true;
    }
    if (queue == NULL &&
        config_bool(layers, SETTING_ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE)) {
        int32_t n_partitions = (int32_t)config_number(layers, SETTING_NUM_PARTITIONS);
        int64_t bytes;
        if (prefix_policy_fit_queue(report->image, layers, text_of(name), n_partitions, arena,
                                    &bytes) != NULL) {
            fault = "cannot be created within the budgets of its topic policies";
        }
    } else if (queue == NULL) {
        fault = "does not exist";
        advice = ADVICE_CREATE_QUEUE;
    } else if (!topic_kind_allows(queue->kind, TOPIC_OP_WRITE)) {
        fault = "is read-only";
    } else if (!queue->config.dlq_enabled) {
        fault = "is not enabled";
        advice = ADVICE_ENABLE_QUEUE;
    } else if (queue->config.log.compact) {
        fault = "is compacted";
        advice = ADVICE_KEEP_LETTERS;
    }
    if (fault == NULL || !health_covers(report, name)) {
        return false;
    }
    health_warn(
        report, HEALTH_QUEUE_UNUSABLE,
        arena_printf(arena, "the dead-letter queue %s %s: dead letters are dropped", name, fault),
        ADVISE(advice, arena, .topic = text_of(name)));
    return true;
}

void queues_check_health(struct health_report *report)
{
    const struct coord *coord = &report->broker->coord;
    const struct config_layers layers =
        config_layers_of(report->image, coord->replicas->node_id, coord->file);
    const char *noted[QUEUES_NOTES_MAX];
    size_t n = 0, n_groups = image_configs_count(report->image, IMAGE_GROUP);
    for (size_t i = 0; i < n_groups && n < countof(noted); i++) {
        struct text group;
        const char *name = config_set_get(image_configs_at(report->image, IMAGE_GROUP, i, &group),
                                          text_of("errors.deadletterqueue.topic.name"));
        bool is_new = name != NULL && name[0] != '\0';
        for (size_t k = 0; k < n && is_new; k++) {
            is_new = strcmp(noted[k], name) != 0;
        }
        if (is_new && queues_check_topic(report, name, &layers)) {
            noted[n++] = name;
        }
    }
}

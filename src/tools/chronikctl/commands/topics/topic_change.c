/* chronikctl topic create, undelete, grow and delete. Each shows its plan, has the cluster
 * validate it, and asks for confirmation before an irreversible change. */
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/admin/topics.h"
#include "tools/shell/units.h"
#include "tools/chronikctl/commands/storage/kept.h"
#include "tools/chronikctl/commands/cluster/clients.h"
#include "tools/chronikctl/commands/warnings.h"
#include "tools/admin/requests.h"

#include <chronik/meta/features.h>

/* ---- create -----------------------------------------------------------------------------------*/

static void topic_put_created(struct ctl *ctl, struct text name, int32_t partitions,
                              int32_t replicas)
{
    output_text(&ctl->output, name);
    output_number(&ctl->output, partitions);
    output_number(&ctl->output, replicas);
}

/* Adds the row of a topic that already exists. */
static void topic_put_existing(struct ctl *ctl, struct text name)
{
    const char *topic = arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(name)).data;
    const struct metadata_response *response = admin_metadata(&ctl->admin, &topic, 1);
    if (response != NULL && response->n_topics == 1 && response->topics->n_partitions > 0) {
        topic_put_created(ctl, name, response->topics->n_partitions,
                          response->topics->partitions->n_replica_nodes);
    }
}

static void topic_fill_settings(struct ctl *ctl, struct create_topics_request_topic *topic)
{
    const struct args *args = &ctl->args;
    topic->configs = ctl_items(ctl, args->n_flags, create_topics_request_config);
    for (size_t i = 0; i < args->n_flags; i++) {
        if (args->flags[i].key == FLAG_SETTING) {
            struct text value = text_of(args->flags[i].value), name = text_cut(&value, '=');
            value = value.data != NULL ? value : text_of("");
            name = setting_name(name, value, &ctl->admin.arena);
            warn_of_setting(ctl, name, value);
            topic->configs[topic->n_configs++] = (struct create_topics_request_config){
                .name = name,
                .value = setting_value(name, value, &ctl->admin.arena),
            };
        }
    }
}

static void topic_create(struct ctl *ctl, bool undeletes)
{
    struct create_topics_request_config undelete = { text_of(UNDELETE_CONFIG), text_of("true") };
    const struct args *args = &ctl->args;
    struct create_topics_request_topic *wanted =
        ctl_items(ctl, args->n_names, create_topics_request_topic);
    struct rights needed = { .n = 0 };
    for (size_t i = 0; i < args->n_names; i++) {
        wanted[i].name = text_of(args->names[i]);
        rights_add(&ctl->admin, &needed, ACL_TOPIC, wanted[i].name, ACL_CREATE);
        wanted[i].num_partitions = args_number(args, FLAG_PARTITIONS, -1);
        wanted[i].replication_factor = (int16_t)args_number(args, FLAG_REPLICAS, -1);
        topic_fill_settings(ctl, &wanted[i]);
        if (undeletes) {
            wanted[i].configs = &undelete;
            wanted[i].n_configs = 1;
        }
    }
    if (needed.n > 1 && !ctl_require(ctl, &needed, &wire_create_topics)) {
        return;
    }
    const struct create_topics_response *response = admin_create_topics(
        &ctl->admin, wanted, args->n_names, CREATE_TOPICS_DEFAULTS, args_has(args, FLAG_PLAN));
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        const struct create_topics_response_topic *made = &response->topics[i];
        if (made->error == KAFKA_NONE) {
            topic_put_created(ctl, made->name, made->num_partitions, made->replication_factor);
        } else if (made->error == KAFKA_TOPIC_ALREADY_EXISTS && args_has(args, FLAG_IF_MISSING)) {
            topic_put_existing(ctl, made->name);
        } else {
            ctl_refused(ctl, "topic", made->name, made->error, made->error_message);
        }
    }
}

void run_topic_create(struct ctl *ctl)
{
    topic_create(ctl, false);
}

void run_topic_undelete(struct ctl *ctl)
{
    if (!kept_undelete(ctl)) {
        ctl_note(ctl, "only the records in the bucket return: records on the disks need a "
                      "finished upgrade, and Read, Write and Delete on the topic or Alter on the "
                      "cluster");
        topic_create(ctl, true);
    }
}

/* ---- grow -------------------------------------------------------------------------------------*/

static int32_t topic_new_count(const struct args *args, const struct topic *topic)
{
    int64_t added = (int64_t)topic->metadata->n_partitions + args_number(args, FLAG_ADD, 0);
    return args_number(args, FLAG_PARTITIONS, (int32_t)min_i64(added, INT32_MAX));
}

static const struct create_partitions_response *
topic_create_partitions(struct ctl *ctl, const struct topics *topics, bool only_check)
{
    struct create_partitions_request_topic *wanted =
        ctl_items(ctl, topics->n, create_partitions_request_topic);
    for (size_t i = 0; i < topics->n; i++) {
        wanted[i] = (struct create_partitions_request_topic){
            .name = text_of(topics->items[i].name),
            .count = topic_new_count(&ctl->args, &topics->items[i]),
            .n_assignments = -1, /* the broker chooses */
        };
    }
    const struct create_partitions_response *response =
        admin_create_partitions(&ctl->admin, wanted, topics->n, only_check);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        if (response->results[i].error != KAFKA_NONE) {
            ctl_refused(ctl, "topic", response->results[i].name, response->results[i].error,
                        response->results[i].error_message);
        }
    }
    return response;
}

void run_topic_grow(struct ctl *ctl)
{
    struct topics topics;
    if (args_has(&ctl->args, FLAG_PARTITIONS) == args_has(&ctl->args, FLAG_ADD)) {
        ctl_fail(ctl, CTL_USAGE,
                 "give either the new number of partitions (-p N), or the number to add (--add N)");
        return;
    }
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics) || topics.n == 0 ||
        topic_create_partitions(ctl, &topics, true) == NULL || ctl->shell.code != CTL_OK) {
        return;
    }
    for (size_t i = 0; i < topics.n; i++) {
        output_text(&ctl->output, text_of(topics.items[i].name));
        output_number(&ctl->output, topics.items[i].metadata->n_partitions);
        output_number(&ctl->output, topic_new_count(&ctl->args, &topics.items[i]));
    }
    if (ctl_confirm(ctl, "grow these topics for good")) {
        topic_create_partitions(ctl, &topics, false);
    }
}

/* ---- delete -----------------------------------------------------------------------------------*/

static void topic_put_deleted(struct ctl *ctl, const struct topic *topic)
{
    output_text(&ctl->output, text_of(topic->name));
    output_number(&ctl->output, topic->metadata->n_partitions);
    output_number(&ctl->output, topic_size(topic));
    output_number(&ctl->output, topic_records(topic));
}

static void topic_delete(struct ctl *ctl, const struct topics *topics)
{
    const struct delete_topics_response *response = admin_delete_topics(&ctl->admin, topics);
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        if (response->topics[i].error != KAFKA_NONE) {
            ctl_refused(ctl, "topic", response->topics[i].name, response->topics[i].error,
                        response->topics[i].error_message);
        } else if (ctl_is_confirmed(ctl)) {
            const struct topic *topic = topics_find(topics, response->topics[i].name);
            if (topic != NULL) {
                topic_put_deleted(ctl, topic);
            }
        }
    }
}

void run_topic_delete(struct ctl *ctl)
{
    struct topics topics;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics) || topics.n == 0 ||
        !ctl_require_topics(ctl, &topics, ACL_DELETE, &wire_delete_topics)) {
        return;
    }
    topics_measure(&ctl->admin, &topics);
    int64_t *sizes = arena_alloc_array(&ctl->admin.arena, topics.n, sizeof *sizes);
    struct text *names = ctl_items(ctl, topics.n, text);
    for (size_t i = 0; i < topics.n; i++) {
        names[i] = topics.items[i].metadata->name;
        sizes[i] = max_i64(topic_size(&topics.items[i]), 0);
        if (!ctl_is_confirmed(ctl)) {
            topic_put_deleted(ctl, &topics.items[i]);
        }
    }
    kept_space_note_removal(ctl, &topics, sizes, true);
    warn_of_internal_topics(ctl, &topics, "deleting it");
    clients_note_topics(ctl, names, topics.n);
    if (ctl_confirm(ctl, "delete these topics with all their records")) {
        topic_delete(ctl, &topics);
    }
}

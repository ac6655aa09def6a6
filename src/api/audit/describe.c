/* The administrative APIs, and the events of each API.
 *
 * Only fields that are named here reach the trail, which keeps secrets out of it. Error messages
 * are left out, because they may repeat a value. A response may lack items, as after a refusal of
 * the whole request, so an index is checked against both messages. */
#include "internal.h"

#include "api/handlers/configs.h"
#include "api/handlers/handlers.h"

#include <chronik/meta/features.h>
#include <chronik/meta/mirror.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/wire/api.h>

static void audit_cluster(struct audit_report *r, int16_t error)
{
    audit_item(r, "cluster", text_of(ACL_CLUSTER_NAME), error);
}

static void audit_broker(struct audit_report *r, int32_t id, int16_t error)
{
    audit_item(r, "broker", arena_printf(&r->request->arena, "%d", (int)id), error);
}

static struct text audit_topic_name(struct audit_report *r, struct text name, const struct uuid *id)
{
    char text[UUID_TEXT_LEN + 1];
    if (name.len > 0 || uuid_is_zero(id)) {
        return name;
    }
    const struct image_topic *topic = image_topic_by_id(meta_image(r->request->api->meta), id);
    return request_text(r->request, topic != NULL ? topic->name : uuid_format(id, text));
}

/* ---- settings ---------------------------------------------------------------------------------*/

static void audit_config_resource(struct audit_report *r, int8_t type, struct text name,
                                  int16_t error)
{
    if (type == IMAGE_BROKER && name.len == 0) {
        audit_cluster(r, error);
        return;
    }
    audit_item(r,
               type == IMAGE_TOPIC            ? "topic"
               : type == IMAGE_GROUP          ? "group"
               : type == IMAGE_BROKER         ? "broker"
               : type == IMAGE_CLIENT_METRICS ? "client-metrics"
               : type == IMAGE_POLICY         ? "policy"
               : type == API_BROKER_LOGGER    ? "broker-logger"
                                              : "unknown",
               name, error);
}

static bool audit_value_has(struct text value, const char *part)
{
    return memmem(value.data, value.len, part, strlen(part)) != NULL;
}

/* Even a public setting may hold a secret: a key beside certificates, or credentials in a URL. */
static void audit_value(struct audit_report *r, struct text name, struct text value, bool is_public)
{
    if (value.data == NULL) {
        value = text_of("(unset)");
    } else if (!is_public || audit_value_has(value, "-----BEGIN ") ||
               (audit_value_has(value, "://") &&
                (audit_value_has(value, "@") || audit_value_has(value, "?")))) {
        value = text_of("(hidden)");
    }
    audit_pair(r, name, value);
}

/* A rejected value is hidden too, since it may be a secret under the wrong name. */
static void audit_setting(struct audit_report *r, int8_t type, struct text name, struct text value,
                          int16_t error)
{
    bool is_public = error == KAFKA_NONE;
    if (is_public && type != IMAGE_CLIENT_METRICS && type != API_BROKER_LOGGER &&
        type != IMAGE_POLICY && !text_is(name, UNDELETE_CONFIG)) {
        const struct config_def *def = config_find(type == IMAGE_TOPIC   ? CONFIG_TOPIC
                                                   : type == IMAGE_GROUP ? CONFIG_GROUP
                                                                         : CONFIG_BROKER,
                                                   name);
        is_public = def != NULL && def->type != CONFIG_PASSWORD;
    }
    audit_value(r, name, value, is_public);
}

static void audit_alter_configs(struct audit_report *r, const void *body, const void *reply)
{
    const struct alter_configs_request *in = body;
    const struct alter_configs_response *out = reply;
    for (int32_t i = 0; i < out->n_responses && i < in->n_resources; i++) {
        const struct alter_configs_request_resource *resource = &in->resources[i];
        int16_t error = out->responses[i].error;
        audit_config_resource(r, resource->resource_type, resource->resource_name, error);
        for (int32_t k = 0; k < resource->n_configs; k++) {
            audit_setting(r, resource->resource_type, resource->configs[k].name,
                          resource->configs[k].value, error);
        }
    }
}

static void audit_incremental_alter_configs(struct audit_report *r, const void *body,
                                            const void *reply)
{
    const struct incremental_alter_configs_request *in = body;
    const struct incremental_alter_configs_response *out = reply;
    enum { DELETES = 1, APPENDS, SUBTRACTS };
    for (int32_t i = 0; i < out->n_responses && i < in->n_resources; i++) {
        const struct incremental_alter_configs_request_resource *resource = &in->resources[i];
        int16_t error = out->responses[i].error;
        audit_config_resource(r, resource->resource_type, resource->resource_name, error);
        for (int32_t k = 0; k < resource->n_configs; k++) {
            const struct incremental_alter_configs_request_config *c = &resource->configs[k];
            if (c->config_operation == APPENDS || c->config_operation == SUBTRACTS) {
                audit_text(r, c->config_operation == APPENDS ? "append" : "subtract", c->name);
            }
            audit_setting(r, resource->resource_type, c->name,
                          c->config_operation == DELETES ? TEXT_NULL : c->value, error);
        }
    }
}

/* ---- topics -----------------------------------------------------------------------------------*/

static void audit_create_topics(struct audit_report *r, const void *body, const void *reply)
{
    const struct create_topics_request *in = body;
    const struct create_topics_response *out = reply;
    for (int32_t i = 0; i < out->n_topics; i++) {
        const struct create_topics_response_topic *topic = &out->topics[i];
        int32_t at = 0;
        while (at < in->n_topics && !text_equal(in->topics[at].name, topic->name)) {
            at++;
        }
        audit_item(r, "topic", topic->name, topic->error);
        if (at == in->n_topics) {
            continue;
        }
        const struct create_topics_request_topic *asked = &in->topics[at];
        audit_number(r, "partitions", max_i64(topic->num_partitions, asked->num_partitions));
        audit_number(r, "replicas", max_i64(topic->replication_factor, asked->replication_factor));
        for (int32_t k = 0; k < asked->n_configs; k++) {
            audit_setting(r, IMAGE_TOPIC, asked->configs[k].name, asked->configs[k].value,
                          topic->error);
        }
    }
}

static void audit_delete_topics(struct audit_report *r, const void *body, const void *reply)
{
    const struct delete_topics_response *out = reply;
    (void)body;
    for (int32_t i = 0; i < out->n_topics; i++) {
        const struct delete_topics_response_topic *topic = &out->topics[i];
        struct text name = audit_topic_name(r, topic->name, &topic->topic_id);
        /* A malformed item goes to the controller without any ACL, and may time out there. */
        bool is_futile = topic->error == KAFKA_REQUEST_TIMED_OUT &&
                         !permits_cluster(r->request, ACL_DELETE) &&
                         (name.len == 0 || !permits(r->request, ACL_TOPIC, name, ACL_DELETE));
        audit_item(r, "topic", name, is_futile ? KAFKA_INVALID_REQUEST : topic->error);
    }
}

static void audit_create_partitions(struct audit_report *r, const void *body, const void *reply)
{
    const struct create_partitions_request *in = body;
    const struct create_partitions_response *out = reply;
    for (int32_t i = 0; i < out->n_results; i++) {
        audit_item(r, "topic", out->results[i].name, out->results[i].error);
        for (int32_t k = 0; k < in->n_topics; k++) {
            if (text_equal(in->topics[k].name, out->results[i].name)) {
                audit_number(r, "partitions", in->topics[k].count);
            }
        }
    }
}

/* The repartition topics of foreign-key joins have names of their own. */
bool audit_is_trimmed_routinely(struct text topic)
{
    return text_ends_with(topic, "-repartition") ||
           (text_ends_with(topic, "-topic") && (audit_value_has(topic, "-subscription-re") ||
                                                audit_value_has(topic, "-SUBSCRIPTION-RE")));
}

static void audit_delete_records(struct audit_report *r, const void *body, const void *reply)
{
    const struct delete_records_request *in = body;
    const struct delete_records_response *out = reply;
    for (int32_t i = 0, at = 0; i < in->n_topics && at < out->n_topics; i++) {
        if (in->topics[i].n_partitions == 0) {
            continue; /* the response omits the topic */
        }
        const struct delete_records_response_topic *topic = &out->topics[at++];
        struct text name = topic->name;
        bool is_purge = audit_is_trimmed_routinely(name);
        for (int32_t k = 0; k < topic->n_partitions && k < in->topics[i].n_partitions; k++) {
            const struct delete_records_response_partition *p = &topic->partitions[k];
            int64_t offset = in->topics[i].partitions[k].offset;
            offset = offset < 0 && p->error == KAFKA_NONE ? p->low_watermark : offset;
            bool is_idle = offset == 0 || (offset > 0 && offset < p->low_watermark);
            r->ring = is_purge ? TRAIL_ACTIVITY : is_idle ? TRAIL_ROUTINE : TRAIL_ADMIN;
            audit_item(r, "topic", name, p->error);
            audit_number(r, "partition", p->partition_index);
            audit_number(r, "offset", offset);
        }
    }
}

static void audit_write_txn_markers(struct audit_report *r, const void *body, const void *reply)
{
    const struct write_txn_markers_request *in = body;
    const struct write_txn_markers_response *out = reply;
    for (int32_t m = 0; m < out->n_markers && m < in->n_markers; m++) {
        for (int32_t i = 0; i < out->markers[m].n_topics; i++) {
            const struct write_txn_markers_response_topic *topic = &out->markers[m].topics[i];
            for (int32_t k = 0; k < topic->n_partitions; k++) {
                audit_item(r, "topic", topic->name, topic->partitions[k].error);
                audit_number(r, "partition", topic->partitions[k].partition_index);
                audit_number(
                    r, in->markers[m].transaction_result ? "commit_producer" : "abort_producer",
                    out->markers[m].producer_id);
            }
        }
    }
}

/* ---- replicas ---------------------------------------------------------------------------------*/

static void audit_elect_leaders(struct audit_report *r, const void *body, const void *reply)
{
    const struct elect_leaders_request *in = body;
    const struct elect_leaders_response *out = reply;
    enum { LISTED_MAX = 250 }; /* a request for all partitions is not split into parts */
    int32_t n_listed = 0, n_unlisted = 0;
    r->action = in->election_type == 1 ? "elect_unclean_leaders" : r->action;
    if (out->error != KAFKA_NONE) {
        audit_cluster(r, out->error);
    }
    for (int32_t i = 0; i < out->n_replica_election_results; i++) {
        const struct elect_leaders_response_topic *topic = &out->replica_election_results[i];
        for (int32_t k = 0; k < topic->n_partition_results; k++) {
            int16_t error = topic->partition_results[k].error;
            if (error != KAFKA_ELECTION_NOT_NEEDED && n_listed++ < LISTED_MAX) {
                audit_item(r, "topic", topic->name, error);
                audit_number(r, "partition", topic->partition_results[k].partition_id);
            } else if (error == KAFKA_NONE) {
                n_unlisted++;
            }
        }
    }
    if (n_unlisted > 0) {
        audit_cluster(r, KAFKA_NONE);
        audit_number(r, "unlisted_partitions", n_unlisted);
    }
}

static void audit_alter_partition_reassignments(struct audit_report *r, const void *body,
                                                const void *reply)
{
    const struct alter_partition_reassignments_request *in = body;
    const struct alter_partition_reassignments_response *out = reply;
    struct buf ids = { 0 };
    for (int32_t i = 0; i < in->n_topics; i++) {
        for (int32_t k = 0; k < in->topics[i].n_partitions; k++) {
            const struct alter_partition_reassignments_request_partition *p =
                &in->topics[i].partitions[k];
            bool has_result =
                out->error == KAFKA_NONE && i < out->n_topics && k < out->topics[i].n_partitions;
            audit_item(r, "topic", in->topics[i].name,
                       has_result ? out->topics[i].partitions[k].error : out->error);
            audit_number(r, "partition", p->partition_index);
            buf_clear(&ids);
            for (int32_t n = 0; n < p->n_replicas && n < IMAGE_REPLICAS_MAX; n++) {
                buf_printf(&ids, n > 0 ? ",%d" : "%d", (int)p->replicas[n]);
            }
            audit_text(r, "replicas",
                       p->n_replicas < 0 ? text_of("(cancel)")
                                         : text_part((const char *)ids.data, ids.len));
        }
    }
    buf_release(&ids);
}

static void audit_alter_replica_log_dirs(struct audit_report *r, const void *body,
                                         const void *reply)
{
    const struct alter_replica_log_dirs_request *in = body;
    const struct alter_replica_log_dirs_response *out = reply;
    enum { PARTITIONS_MAX = 250, PATHS_MAX = 16 }; /* this request is not split into parts */
    int32_t n = 0;
    for (int32_t i = 0; i < out->n_results; i++) {
        const struct alter_replica_log_dirs_response_result *topic = &out->results[i];
        for (int32_t k = 0; k < topic->n_partitions; k++) {
            if (topic->partitions[k].error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
                return;
            }
            if (++n > PARTITIONS_MAX) {
                audit_broker(r, r->request->api->node_id, KAFKA_NONE);
                audit_number(r, "unlisted_topics", out->n_results - i);
                return;
            }
            audit_item(r, "topic", topic->topic_name, topic->partitions[k].error);
            audit_number(r, "partition", topic->partitions[k].partition_index);
        }
        for (int32_t d = 0; d < in->n_dirs && d < PATHS_MAX; d++) {
            audit_text(r, "path", in->dirs[d].path);
        }
    }
}

static void audit_repair_partition(struct audit_report *r, const void *body, const void *reply)
{
    const struct repair_partition_request *in = body;
    const struct repair_partition_response *out = reply;
    audit_item(r, "topic", in->topic, out->error);
    audit_number(r, "partition", in->partition);
    audit_number(r, "unreadable_ranges", out->n_ranges);
    audit_number(r, "gaps", out->n_gaps);
}

/* A copy takes many requests, of which the first and the last are recorded. */
static void audit_restore_records(struct audit_report *r, const struct alter_stray_request *in,
                                  const struct alter_stray_response *out)
{
    r->action = "restore_records";
    if (out->error != KAFKA_NONE) {
        audit_item(r, "topic", in->topic, out->error);
    }
    for (int32_t i = 0; i < out->n_results; i++) {
        audit_item(r, "topic", in->topic, out->results[i].error);
        audit_number(r, "partition", in->spans[i].partition);
        audit_number(r, "offset", out->results[i].start);
        audit_number(r, "previous", in->spans[i].end);
    }
}

static void audit_alter_stray(struct audit_report *r, const void *body, const void *reply)
{
    const struct alter_stray_request *in = body;
    const struct alter_stray_response *out = reply;
    static const char *const ACTIONS[] = {
        [STRAY_COPY] = "copy_stray",          [STRAY_COMPARE] = "compare_stray",
        [STRAY_DROP] = "drop_stray",          [STRAY_SALVAGE] = "salvage_stray",
        [STRAY_OPEN_TOPIC] = "restore_topic", [STRAY_DROP_TOPIC] = "drop_deleted_topic",
        [STRAY_COMMIT] = "restore_offsets",   [STRAY_DROP_RESET] = "drop_kept_offsets",
        [STRAY_CONCLUDE] = "salvage_stray",
    };
    if (in->action == STRAY_SHOW) {
        audit_restore_records(r, in, out);
        return;
    }
    bool copies =
        in->action == STRAY_COPY || in->action == STRAY_SALVAGE || in->action == STRAY_CONCLUDE;
    bool is_first =
        in->segment == 0 && in->position == 0 && (out->segment != 0 || out->position != 0);
    if (out->error == KAFKA_NONE && ((copies && !is_first && !out->is_done) ||
                                     (in->action == STRAY_COMMIT && out->offsets == 0))) {
        return;
    }
    r->action = (uint8_t)in->action < countof(ACTIONS) ? ACTIONS[in->action] : r->action;
    if (in->action == STRAY_DROP_RESET) {
        audit_item(r, "group", in->topic, out->error);
        return;
    }
    if (in->action == STRAY_DROP) {
        audit_item(r, "stray", in->path, out->error);
        return;
    }
    audit_item(r, "topic", audit_topic_name(r, in->topic, &in->topic_id), out->error);
    if (copies) {
        audit_text(r, "path", in->path);
        audit_text(r, "complete", text_of(out->is_done ? "true" : "false"));
    }
}

/* ---- groups -----------------------------------------------------------------------------------*/

/* `offset` is negative if the request has no offset. */
static void audit_group_partition(struct audit_report *r, struct text topic, int32_t partition,
                                  int64_t offset)
{
    audit_text(r, "topic", topic);
    audit_number(r, "partition", partition);
    if (offset >= 0) {
        audit_number(r, "offset", offset);
    }
}

static void audit_previous_offset(struct audit_report *r, const int16_t *item)
{
    const struct audit_previous *previous = audit_take_previous(r->request, item);
    if (previous != NULL && *item == KAFKA_NONE) {
        audit_number(r, "previous", previous->offset);
    }
}

static void audit_offset_commit(struct audit_report *r, const void *body, const void *reply)
{
    const struct offset_commit_request *in = body;
    const struct offset_commit_response *out = reply;
    r->action = r->request->audit.is_reset ? "reset_offsets" : r->action;
    r->ring = r->request->audit.is_reset ? TRAIL_ROUTINE : TRAIL_COMMITS;
    for (int32_t i = 0; i < out->n_topics && i < in->n_topics; i++) {
        const struct offset_commit_request_topic *topic = &in->topics[i];
        struct text name = audit_topic_name(r, topic->name, &topic->topic_id);
        for (int32_t k = 0; k < out->topics[i].n_partitions && k < topic->n_partitions; k++) {
            const struct offset_commit_request_partition *p = &topic->partitions[k];
            int16_t error = out->topics[i].partitions[k].error;
            audit_item(r, "group", in->group_id, error);
            audit_group_partition(r, name, p->partition_index, p->committed_offset);
            audit_previous_offset(r, &out->topics[i].partitions[k].error);
            if (error == KAFKA_NONE) {
                audit_count_commit(r->request, in->group_id, name, p->partition_index);
            }
        }
    }
}

static void audit_reset_offsets(struct audit_report *r, const void *body, const void *reply)
{
    const struct reset_offsets_request *in = body;
    const struct reset_offsets_response *out = reply;
    audit_item(r, "group", in->group_id, out->error);
    if (out->error == KAFKA_NONE) {
        audit_number(r, "removed_members", out->member_count);
    }
    for (int32_t i = 0; i < out->n_previous; i++) {
        audit_group_partition(r, in->offsets[i].topic, in->offsets[i].partition,
                              in->offsets[i].offset);
        if (out->error == KAFKA_NONE && out->previous[i] >= 0) {
            audit_number(r, "previous", out->previous[i]);
        }
    }
}

static void audit_offset_delete(struct audit_report *r, const void *body, const void *reply)
{
    const struct offset_delete_request *in = body;
    const struct offset_delete_response *out = reply;
    if (out->error != KAFKA_NONE) {
        audit_item(r, "group", in->group_id, out->error);
        return;
    }
    for (int32_t i = 0; i < out->n_topics; i++) {
        const struct offset_delete_response_topic *topic = &out->topics[i];
        for (int32_t k = 0; k < topic->n_partitions; k++) {
            audit_item(r, "group", in->group_id, topic->partitions[k].error);
            audit_group_partition(r, topic->name, topic->partitions[k].partition_index, -1);
            audit_previous_offset(r, &topic->partitions[k].error);
        }
    }
}

static void audit_delete_groups(struct audit_report *r, const void *body, const void *reply)
{
    const struct delete_groups_response *out = reply;
    (void)body;
    for (int32_t i = 0; i < out->n_results; i++) {
        const int16_t *error = &out->results[i].error;
        audit_item(r, "group", out->results[i].group_id, *error);
        for (const struct audit_previous *p;
             (p = audit_take_previous(r->request, error)) != NULL;) {
            if (*error == KAFKA_NONE) {
                audit_group_partition(r, p->topic, p->partition, -1);
                audit_number(r, "previous", p->offset);
            }
        }
    }
}

static void audit_leave_group(struct audit_report *r, const void *body, const void *reply)
{
    const struct leave_group_request *in = body;
    const struct leave_group_response *out = reply;
    r->action = "remove_members";
    if (out->error != KAFKA_NONE) {
        audit_item(r, "group", in->group_id, out->error);
    }
    for (int32_t i = 0; i < out->n_members; i++) {
        const struct leave_group_response_member *m = &out->members[i];
        audit_item(r, "group", in->group_id, m->error);
        audit_text(r, "member", m->member_id.len > 0 ? m->member_id : m->group_instance_id);
    }
}

static void audit_alter_share_group_offsets(struct audit_report *r, const void *body,
                                            const void *reply)
{
    const struct alter_share_group_offsets_request *in = body;
    const struct alter_share_group_offsets_response *out = reply;
    if (out->error != KAFKA_NONE) {
        audit_item(r, "group", in->group_id, out->error);
        return;
    }
    for (int32_t i = 0; i < out->n_topics && i < in->n_topics; i++) {
        const struct alter_share_group_offsets_request_topic *topic = &in->topics[i];
        for (int32_t k = 0; k < out->topics[i].n_partitions && k < topic->n_partitions; k++) {
            audit_item(r, "group", in->group_id, out->topics[i].partitions[k].error);
            audit_group_partition(r, topic->topic_name, topic->partitions[k].partition_index,
                                  topic->partitions[k].start_offset);
        }
    }
}

static void audit_delete_share_group_offsets(struct audit_report *r, const void *body,
                                             const void *reply)
{
    const struct delete_share_group_offsets_request *in = body;
    const struct delete_share_group_offsets_response *out = reply;
    if (out->error != KAFKA_NONE) {
        audit_item(r, "group", in->group_id, out->error);
        return;
    }
    for (int32_t i = 0; i < out->n_topics; i++) {
        audit_item(r, "group", in->group_id, out->topics[i].error);
        audit_text(r, "topic", out->topics[i].topic_name);
    }
}

/* ---- security ---------------------------------------------------------------------------------*/

static void audit_acl(struct audit_report *r, const struct create_acls_request_creation *acl,
                      int16_t error)
{
    const char *type = acl_type_word(acl->resource_type);
    audit_item_end(r);
    audit_item(r, type != NULL ? type : "unknown", acl->resource_name, error);
    audit_text(r, "principal", acl->principal);
    audit_text(r,
               acl->permission_type == ACL_DENY    ? "deny"
               : acl->permission_type == ACL_ALLOW ? "allow"
                                                   : "operation",
               text_of(acl_operation_word(acl->operation)));
    audit_text(r, "host", acl->host);
    if (acl->resource_pattern_type == ACL_PREFIXED) {
        audit_text(r, "pattern", text_of("prefixed"));
    }
}

static void audit_create_acls(struct audit_report *r, const void *body, const void *reply)
{
    const struct create_acls_request *in = body;
    const struct create_acls_response *out = reply;
    for (int32_t i = 0; i < out->n_results && i < in->n_creations; i++) {
        audit_acl(r, &in->creations[i], out->results[i].error);
    }
}

/* Records the deleted ACLs, or the filter if it has matched no ACL or many ACLs. */
static void audit_delete_acls(struct audit_report *r, const void *body, const void *reply)
{
    const struct delete_acls_request *in = body;
    const struct delete_acls_response *out = reply;
    enum { LISTED_MAX = 25 };
    for (int32_t i = 0; i < out->n_filter_results && i < in->n_filters; i++) {
        const struct delete_acls_response_filter_result *result = &out->filter_results[i];
        const struct delete_acls_request_filter *f = &in->filters[i];
        if (result->n_matching_acls == 0 || result->n_matching_acls > LISTED_MAX) {
            const struct create_acls_request_creation acl = {
                .resource_type = f->resource_type_filter,
                .resource_name = f->resource_name_filter,
                .resource_pattern_type = f->pattern_type_filter,
                .principal = f->principal_filter,
                .host = f->host_filter,
                .operation = f->operation,
                .permission_type = f->permission_type,
            };
            audit_acl(r, &acl, result->error);
            audit_number(r, "filter_matches", result->n_matching_acls);
            continue;
        }
        for (int32_t k = 0; k < result->n_matching_acls; k++) {
            const struct delete_acls_response_matching_acl *m = &result->matching_acls[k];
            const struct create_acls_request_creation acl = {
                .resource_type = m->resource_type,
                .resource_name = m->resource_name,
                .resource_pattern_type = m->pattern_type,
                .principal = m->principal,
                .host = m->host,
                .operation = m->operation,
                .permission_type = m->permission_type,
            };
            audit_acl(r, &acl, m->error);
        }
    }
}

static struct text audit_scram_name(int8_t mechanism)
{
    bool is_known = mechanism == SASL_SCRAM_256 || mechanism == SASL_SCRAM_512;
    return text_of(is_known ? sasl_mechanism_name((enum sasl_mechanism)mechanism) : "unknown");
}

static void audit_alter_user_scram_credentials(struct audit_report *r, const void *body,
                                               const void *reply)
{
    const struct alter_user_scram_credentials_request *in = body;
    const struct alter_user_scram_credentials_response *out = reply;
    for (int32_t i = 0; i < out->n_results; i++) {
        struct text user = out->results[i].user;
        audit_item(r, "user", user, out->results[i].error);
        for (int32_t k = 0; k < in->n_deletions; k++) {
            if (text_equal(in->deletions[k].name, user)) {
                audit_text(r, "delete", audit_scram_name(in->deletions[k].mechanism));
            }
        }
        for (int32_t k = 0; k < in->n_upsertions; k++) {
            if (text_equal(in->upsertions[k].name, user)) {
                audit_text(r, "set", audit_scram_name(in->upsertions[k].mechanism));
            }
        }
    }
}

static void audit_alter_client_quotas(struct audit_report *r, const void *body, const void *reply)
{
    const struct alter_client_quotas_request *in = body;
    const struct alter_client_quotas_response *out = reply;
    for (int32_t i = 0; i < out->n_entries && i < in->n_entries; i++) {
        const struct alter_client_quotas_request_entry *entry = &in->entries[i];
        audit_item(r, "quota", entry->n_entities > 0 ? entry->entities->entity_name : TEXT_NULL,
                   out->entries[i].error);
        for (int32_t k = 0; k < entry->n_entities; k++) {
            struct text name = entry->entities[k].entity_name;
            audit_pair(r, entry->entities[k].entity_type,
                       name.data != NULL ? name : text_of("(default)"));
        }
        for (int32_t k = 0; k < entry->n_ops && k < QUOTA_KINDS; k++) {
            const struct alter_client_quotas_request_op *op = &entry->ops[k];
            audit_pair(r, op->key,
                       op->remove ? text_of("(unset)")
                                  : arena_printf(&r->request->arena, "%.15g", op->value));
        }
        audit_item_end(r);
    }
}

static void audit_token(struct audit_report *r, int16_t error, int64_t expires_ms)
{
    audit_item(r, acl_type_word(ACL_TOKEN), tokens_changed_id(r->request), error);
    if (error == KAFKA_NONE) {
        audit_number(r, "expires_ms", expires_ms);
    }
}

static void audit_create_delegation_token(struct audit_report *r, const void *body,
                                          const void *reply)
{
    const struct create_delegation_token_response *out = reply;
    (void)body;
    audit_token(r, out->error, out->expiry_timestamp_ms);
    audit_text(r, "owner", out->principal_name);
}

static void audit_renew_delegation_token(struct audit_report *r, const void *body,
                                         const void *reply)
{
    const struct renew_delegation_token_response *out = reply;
    (void)body;
    audit_token(r, out->error, out->expiry_timestamp_ms);
}

static void audit_expire_delegation_token(struct audit_report *r, const void *body,
                                          const void *reply)
{
    const struct expire_delegation_token_response *out = reply;
    (void)body;
    audit_token(r, out->error, out->expiry_timestamp_ms);
}

/* ---- the cluster ------------------------------------------------------------------------------*/

static void audit_update_features(struct audit_report *r, const void *body, const void *reply)
{
    const struct update_features_request *in = body;
    const struct update_features_response *out = reply;
    for (int32_t i = 0; i < in->n_feature_updates; i++) {
        bool has_result = out->error == KAFKA_NONE && i < out->n_results;
        audit_cluster(r, has_result ? out->results[i].error : out->error);
        audit_text(r, "feature", in->feature_updates[i].feature);
        audit_number(r, "level", in->feature_updates[i].max_version_level);
    }
}

static void audit_unregister_broker(struct audit_report *r, const void *body, const void *reply)
{
    const struct unregister_broker_request *in = body;
    const struct unregister_broker_response *out = reply;
    audit_broker(r, in->broker_id, out->error);
}

static void audit_add_raft_voter(struct audit_report *r, const void *body, const void *reply)
{
    const struct add_raft_voter_request *in = body;
    const struct add_raft_voter_response *out = reply;
    audit_broker(r, in->voter_id, out->error);
}

static void audit_remove_raft_voter(struct audit_report *r, const void *body, const void *reply)
{
    const struct remove_raft_voter_request *in = body;
    const struct remove_raft_voter_response *out = reply;
    audit_broker(r, in->voter_id, out->error);
}

static void audit_alter_mirrors(struct audit_report *r, const void *body, const void *reply)
{
    const struct alter_mirrors_request *in = body;
    const struct alter_mirrors_response *out = reply;
    audit_item(r, "mirror", in->mirror, out->error);
    audit_text(r, "action", text_of(mirror_action_word(in->action)));
    if (in->force) {
        audit_text(r, "force", text_of("true"));
    }
    for (int32_t i = 0; i < in->n_settings; i++) {
        enum mirror_setting setting;
        struct text name = in->settings[i].name, value = in->settings[i].value;
        bool is_public = out->error == KAFKA_NONE && mirror_setting_find(name, &setting) &&
                         !mirror_setting_is_secret(setting) && setting != MIRROR_OAUTH_EXTENSIONS;
        audit_value(r, name, value, is_public);
    }
    for (int32_t i = 0; i < in->n_topics; i++) {
        audit_text(r, "topic", in->topics[i].name);
    }
}

/* ---- the table --------------------------------------------------------------------------------*/

const struct audit_row audit_table[] = {
    { &wire_offset_commit, audit_offset_commit, AUDIT_ROUTINE },
    { &wire_leave_group, audit_leave_group, AUDIT_ROUTINE },
    { &wire_create_topics, audit_create_topics, AUDIT_SELF_LOGGED },
    { &wire_delete_topics, audit_delete_topics, AUDIT_SELF_LOGGED },
    { &wire_delete_records, audit_delete_records, 0 },
    { &wire_write_txn_markers, audit_write_txn_markers, AUDIT_REPAIRS },
    { &wire_create_acls, audit_create_acls, AUDIT_SELF_LOGGED },
    { &wire_delete_acls, audit_delete_acls, AUDIT_SELF_LOGGED },
    { &wire_alter_configs, audit_alter_configs, AUDIT_SELF_LOGGED },
    { &wire_alter_replica_log_dirs, audit_alter_replica_log_dirs, AUDIT_REPAIRS },
    { &wire_create_partitions, audit_create_partitions, AUDIT_SELF_LOGGED },
    { &wire_create_delegation_token, audit_create_delegation_token,
      AUDIT_SELF_LOGGED | AUDIT_ROUTINE },
    { &wire_renew_delegation_token, audit_renew_delegation_token,
      AUDIT_SELF_LOGGED | AUDIT_ROUTINE },
    { &wire_expire_delegation_token, audit_expire_delegation_token,
      AUDIT_SELF_LOGGED | AUDIT_ROUTINE },
    { &wire_delete_groups, audit_delete_groups, AUDIT_ROUTINE },
    { &wire_elect_leaders, audit_elect_leaders, 0 },
    { &wire_incremental_alter_configs, audit_incremental_alter_configs, AUDIT_SELF_LOGGED },
    { &wire_alter_partition_reassignments, audit_alter_partition_reassignments, AUDIT_SELF_LOGGED },
    { &wire_offset_delete, audit_offset_delete, AUDIT_ROUTINE },
    { &wire_alter_client_quotas, audit_alter_client_quotas, AUDIT_SELF_LOGGED },
    { &wire_alter_user_scram_credentials, audit_alter_user_scram_credentials, AUDIT_SELF_LOGGED },
    { &wire_update_features, audit_update_features, 0 },
    { &wire_unregister_broker, audit_unregister_broker, AUDIT_SELF_LOGGED },
    { &wire_add_raft_voter, audit_add_raft_voter, AUDIT_REPAIRS },
    { &wire_remove_raft_voter, audit_remove_raft_voter, AUDIT_REPAIRS },
    { &wire_alter_share_group_offsets, audit_alter_share_group_offsets, AUDIT_ROUTINE },
    { &wire_delete_share_group_offsets, audit_delete_share_group_offsets, AUDIT_ROUTINE },
    { &wire_reset_offsets, audit_reset_offsets, AUDIT_ROUTINE },
    { &wire_repair_partition, audit_repair_partition, AUDIT_REPAIRS },
    { &wire_alter_stray, audit_alter_stray, AUDIT_REPAIRS },
    { &wire_alter_mirrors, audit_alter_mirrors, AUDIT_SELF_LOGGED },
};

const unsigned audit_table_count = countof(audit_table);

static bool audit_only_validates(const struct request *request)
{
    const struct wire_struct *s = request->entry->wire->request;
    for (unsigned i = 0; i < s->n_fields; i++) {
        if (strcmp(s->fields[i].name, "validate_only") == 0) {
            return ((const uint8_t *)request->body)[s->fields[i].offset] != 0;
        }
    }
    return false;
}

/* A consumer leaves alone and under its member id. */
static bool audit_removes_members(const struct request *request)
{
    const struct leave_group_request *in = request->body;
    return in->n_members > 1 ||
           (in->n_members == 1 && (in->members->member_id.len == 0 || audit_is_from_tool(request)));
}

int audit_classify(const struct audit_row *row, const struct request *request)
{
    const struct repair_partition_request *repair = request->body;
    const struct alter_stray_request *stray = request->body;
    const struct incremental_alter_configs_request *configs = request->body;
    if (row->wire == &wire_offset_commit || /* see audit_note_commit() */
        (row->wire == &wire_leave_group && !audit_removes_members(request)) ||
        (row->wire == &wire_repair_partition && !repair->gives_up) ||
        (row->wire == &wire_alter_stray &&
         (stray->action == STRAY_COMPARE || stray->action == STRAY_PEEK)) ||
        audit_only_validates(request)) {
        return -1;
    }
    if (row->wire == &wire_incremental_alter_configs && configs->n_resources == 1 &&
        configs->resources->resource_type == API_BROKER_LOGGER) {
        return AUDIT_REPAIRS;
    }
    return (int)row->flags;
}

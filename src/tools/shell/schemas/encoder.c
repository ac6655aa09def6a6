/* Fetches a schema once, and encodes records with the schema's id in front. */
#include "encoder.h"

#include "client.h"
#include "document.h"
#include "tools/shell/profile.h"

#include <chronik/meta/acl.h>

/* A Protobuf payload gets its message indexes before the value is looked at. */
static bool encoder_check_message(struct schema_encoder *e, struct format_work *work)
{
    if (e->schema->format != &format_protobuf) {
        return e->message.data == NULL ||
               format_fail(work, "only a Protobuf schema has messages to choose from");
    }
    format_protobuf.encode(work, e->schema, e->message, &(struct json_node){ .type = NODE_OBJECT },
                           &e->out);
    return e->out.len > 0;
}

bool encoder_open(struct schema_encoder *e, struct shell *shell, const char *subject,
                  const char *message)
{
    struct schema_client client;
    struct format_work work;
    struct text name = text_of(subject), version = document_cut_version(&name);
    const struct json_node *document = NULL;
    bool ok = false;
    *e = (struct schema_encoder){ .shell = shell, .message = text_of(message) };
    if (schema_client_open(&client, shell)) {
        document = schema_get(&client, "/subjects/%s/versions/%.*s", schema_escape(&client, name),
                              TEXT_ARG(version));
    }
    if (document != NULL) {
        format_work_init(&work, &client.arena);
        e->id = document_number(document, "id");
        e->schema = document_parse(&work, document, schema_find_version, &client);
        ok = e->schema != NULL && (e->id >= 0 || format_fail(&work, "the registry gave no id")) &&
             encoder_check_message(e, &work);
        if (!ok) {
            shell_fail(shell, CTL_FAILED, "%s: %.*s", subject, TEXT_ARG(work.error));
        }
    }
    schema_client_report(&client);
    arena_take(&shell->admin->arena, &client.arena);
    schema_client_close(&client);
    return ok;
}

/* Returns true if the cluster has a registry's topic, and the user may look up the registry's
 * address. These requests need no new connection, and log no denial for an ordinary producer. */
static bool encoder_may_find_registry(struct admin *admin)
{
    struct describe_cluster_request rights = describe_cluster_request_default;
    rights.include_cluster_authorized_operations = true;
    const struct describe_cluster_response *cluster =
        admin_try(admin, admin_begin(admin, &wire_describe_cluster, 0, CLIENT_ANY, &rights));
    if (cluster == NULL || !(cluster->cluster_authorized_operations & 1 << ACL_DESCRIBE_CONFIGS)) {
        return false;
    }
    const char *topic = "_schemas";
    const struct client_metadata wanted = { .names = &topic, .n_names = 1 };
    const struct metadata_response *metadata =
        admin_try(admin, admin_begin_metadata(admin, wanted));
    return metadata != NULL && metadata->n_topics == 1 &&
           metadata->topics->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

bool encoder_has_subject(struct shell *shell, const char *topic)
{
    struct schema_client client;
    struct text why; /* plain records need no registry, so this is no failure */
    if (profile_lookup(shell, shell->settings, "schema.registry.url", &why).len == 0 &&
        !encoder_may_find_registry(shell->admin)) {
        return false;
    }
    bool has = schema_client_open(&client, shell) &&
               schema_get(&client, "/subjects/%s-value/versions", topic) != NULL;
    schema_client_close(&client);
    return has;
}

void encoder_close(struct schema_encoder *e)
{
    arena_release(&e->scratch);
    buf_release(&e->out);
}

struct text encoder_apply(struct schema_encoder *e, struct bytes *data)
{
    struct format_work work;
    if (e->schema == NULL || data->data == NULL) {
        return TEXT_NULL;
    }
    const struct text json = text_part((const char *)data->data, data->len);
    if (!text_is_utf8(json)) {
        return text_of("the JSON is not UTF-8: convert the input with iconv");
    }
    arena_reset(&e->scratch);
    format_work_init(&work, &e->scratch);
    buf_clear(&e->out);
    buf_put_u8(&e->out, 0);
    buf_put_be32(&e->out, (uint32_t)e->id);
    const struct json_node *value = json_tree_parse(&work, json, false);
    if (value == NULL && text_starts_with(work.error, "line 1:")) { /* the caller names the line */
        text_cut(&work.error, ':');
    }
    if (value == NULL || !e->schema->format->encode(&work, e->schema, e->message, value, &e->out)) {
        return text_trim(work.error);
    }
    if (work.warning.data != NULL && !e->has_warned) {
        e->has_warned = true;
        shell_note(e->shell, "warning: %.*s", TEXT_ARG(work.warning));
    }
    *data = buf_bytes(&e->out);
    return TEXT_NULL;
}

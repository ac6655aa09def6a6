/* The connection: calls, their errors, and the guard against changes. */
#include "admin.h"
#include "nodes.h"
#include "rights.h"

#include <chronik/wire/codec.h>
#include <errno.h>

enum {
    ADMIN_CHANGE_TIMEOUT_MS = 30000,
    RESPONSES_MAX = 256 << 20, /* bytes in memory: the metadata of a million partitions */
};

/* Requests that change something. */
static const struct wire_api *const CHANGES[] = {
    &wire_add_raft_voter,
    &wire_alter_client_quotas,
    &wire_alter_configs,
    &wire_alter_mirrors,
    &wire_alter_partition_reassignments,
    &wire_alter_replica_log_dirs,
    &wire_alter_share_group_offsets,
    &wire_alter_stray,
    &wire_alter_user_scram_credentials,
    &wire_create_acls,
    &wire_create_delegation_token,
    &wire_create_partitions,
    &wire_create_topics,
    &wire_delete_acls,
    &wire_delete_groups,
    &wire_delete_records,
    &wire_delete_share_group_offsets,
    &wire_delete_topics,
    &wire_elect_leaders,
    &wire_expire_delegation_token,
    &wire_incremental_alter_configs,
    &wire_init_producer_id,
    &wire_offset_commit,
    &wire_offset_delete,
    &wire_remove_raft_voter,
    &wire_renew_delegation_token,
    &wire_reset_offsets,
    &wire_unregister_broker,
    &wire_unregister_controller,
    &wire_update_features,
    &wire_write_txn_markers,
};

/* Requests for the cluster's state, which need Describe on the cluster. */
static const struct {
    const struct wire_api *api;
    size_t error_at; /* in the response */
} ADMIN_STATE_READS[] = {
    { &wire_describe_log_dirs, offsetof(struct describe_log_dirs_response, error) },
    { &wire_describe_mirrors, offsetof(struct describe_mirrors_response, error) },
    { &wire_describe_quorum, offsetof(struct describe_quorum_response, error) },
    { &wire_list_partition_reassignments,
      offsetof(struct list_partition_reassignments_response, error) },
};

void admin_init(struct admin *admin, void (*on_error)(void *owner, const struct admin_error *error),
                void *owner)
{
    *admin = (struct admin){
        .change_timeout_ms = ADMIN_CHANGE_TIMEOUT_MS,
        .on_error = on_error,
        .owner = owner,
    };
    arena_init(&admin->arena, 0);
    arena_init(&admin->responses, RESPONSES_MAX);
}

void admin_make_loop(struct admin *admin)
{
    check(admin->loop != NULL || loop_new(LOOP_THREADS, &admin->loop) == 0);
}

int admin_connect(struct admin *admin, const struct client_options *options)
{
    check(admin->client == NULL);
    admin_make_loop(admin);
    bool has_name = !options->login.is_token && (SASL_BY_PASSWORD & 1 << options->login.mechanism);
    admin->user = has_name ? options->login.user : TEXT_NULL;
    return client_new(admin->loop, options, &admin->client);
}

void admin_reset(struct admin *admin)
{
    admin->access = NULL;
    arena_reset(&admin->arena);
    arena_reset(&admin->responses);
}

void admin_disconnect(struct admin *admin)
{
    if (admin->client != NULL) {
        client_free(admin->client);
        admin->client = NULL;
    }
}

void admin_release(struct admin *admin)
{
    admin_disconnect(admin);
    loop_free(admin->loop);
    arena_release(&admin->responses);
    arena_release(&admin->arena);
    buf_release(&admin->offered);
}

struct text admin_offer(struct admin *admin, struct remedy remedy)
{
    if (remedy.commands.len > 0 && !admin->is_quiet) {
        buf_printf(&admin->offered, "%.*s\n", TEXT_ARG(remedy.commands));
    }
    return remedy.text;
}

struct admin_alarm {
    struct timer timer;
    bool rang;
};

static void admin_alarm_rings(struct timer *timer)
{
    container_of(timer, struct admin_alarm, timer)->rang = true;
    loop_stop(timer->loop);
}

void admin_sleep(struct admin *admin, unsigned ms)
{
    struct admin_alarm alarm = { .rang = false };
    timer_init(&alarm.timer, admin->loop, admin_alarm_rings);
    timer_set_in(&alarm.timer, ms * NS_PER_MS);
    while (!alarm.rang) {
        loop_run(admin->loop);
    }
}

void admin_report(struct admin *admin, const struct admin_error *error)
{
    admin->n_errors++;
    if (!admin->is_quiet) {
        admin->on_error(admin->owner, error);
    }
}

void admin_refused(struct admin *admin, const char *what, struct text name, int16_t error,
                   struct text message)
{
    const struct admin_error refusal = {
        .what = what, .name = name, .error = error, .message = message
    };
    admin_report(admin, &refusal);
}

void *admin_grow(struct admin *admin, void *items, size_t n, size_t size)
{
    if ((n & (n - 1)) != 0) { /* the capacity is a power of two */
        return items;
    }
    void *more = arena_zalloc_array(&admin->arena, max_u64(2 * n, 1), size);
    return n > 0 ? memcpy(more, items, n * size) : more;
}

char *admin_string(struct admin *admin, struct text text)
{
    char *copy = arena_zalloc(&admin->arena, text.len + 1);
    return text.len > 0 ? memcpy(copy, text.data, text.len) : copy;
}

/* ---- requests ---------------------------------------------------------------------------------*/

/* Returns true after ending the call with the denial that a broker would send. If no broker can be
 * asked for the user's rights, a call for any broker gets that failure instead of a second wait. */
static bool admin_deny(struct admin *admin, struct client_call *call)
{
    const int16_t error = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    for (size_t i = 0; i < countof(ADMIN_STATE_READS); i++) {
        if (ADMIN_STATE_READS[i].api != call->api) {
            continue;
        }
        bool is_known = admin->access != NULL;
        if (admin_lacks(admin, ACL_DESCRIBE)) {
            call->error = 0;
            call->response = arena_alloc(&admin->arena, call->api->response->size);
            wire_defaults(call->api->response, call->response);
            memcpy((char *)call->response + ADMIN_STATE_READS[i].error_at, &error, sizeof error);
            return true;
        }
        call->error = admin->access->error;
        return !is_known && call->node < 0 && call->error != 0 && call->error != -EPROTONOSUPPORT;
    }
    return false;
}

struct client_call *admin_begin_about(struct admin *admin, const struct wire_api *api,
                                      int16_t oldest, int32_t node, struct client_subject subject,
                                      const void *request)
{
    struct client_call *call = arena_zalloc(&admin->arena, sizeof *call);
    call->api = api;
    call->request = arena_dup(&admin->arena, request, api->request->size);
    call->min_version = oldest;
    call->node = node;
    call->subject = subject;
    call->arena = &admin->responses;
    call->error = -EROFS;
    bool is_change = false;
    for (size_t i = 0; i < countof(CHANGES); i++) {
        is_change |= CHANGES[i] == api && !admin->is_dry_run;
    }
    if (is_change ? !admin->is_read_only : !admin_deny(admin, call)) {
        client_begin(admin->client, call);
    }
    return call;
}

struct client_call *admin_begin(struct admin *admin, const struct wire_api *api, int16_t oldest,
                                int32_t node, const void *request)
{
    const struct client_subject none = { .kind = CLIENT_NO_SUBJECT };
    return admin_begin_about(admin, api, oldest, node, none, request);
}

struct client_call *admin_begin_metadata(struct admin *admin, struct client_metadata wanted)
{
    const struct client_call call = client_metadata_call(&admin->arena, wanted);
    return admin_begin(admin, call.api, call.min_version, call.node, call.request);
}

bool admin_may_change(struct admin *admin)
{
    const struct client_call refused = { .error = -EROFS };
    if (admin->is_read_only) {
        admin_response(admin, &refused);
    }
    return !admin->is_read_only;
}

void admin_wait(struct admin *admin)
{
    client_wait(admin->client);
}

void *admin_response(struct admin *admin, const struct client_call *call)
{
    if (call->error != 0) {
        admin_report(admin, &(struct admin_error){ .call = call });
        return NULL;
    }
    return call->response;
}

void *admin_finish(struct admin *admin, struct client_call *call)
{
    admin_wait(admin);
    nodes_await(admin, call);
    return admin_response(admin, call);
}

void *admin_try(struct admin *admin, const struct client_call *call)
{
    admin_wait(admin);
    return call->error == 0 ? call->response : NULL;
}

void *admin_request(struct admin *admin, const struct wire_api *api, int16_t oldest, int32_t node,
                    const void *request)
{
    return admin_finish(admin, admin_begin(admin, api, oldest, node, request));
}

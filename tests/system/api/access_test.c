/* Access rules of a real broker: for each request and each right that it may need, the refusal
 * without that right, and none with it. Then what may not be seen, what changes while clients wait,
 * and the log. */
#include "steps.h"

#include "../../support/walk.h"
#include "api/audit/internal.h"

#include <chronik/api/table.h>
#include <chronik/base/diag_lines.h>

static const char *const SETTINGS[] = {
    "listeners=SASL_PLAINTEXT://localhost:0",
    "sasl.enabled.mechanisms=PLAIN",
    "sasl.jaas.config=PlainLoginModule required user_admin=\"a\" user_app=\"a\" user_guest=\"a\";",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:admin",
    "group.initial.rebalance.delay.ms=0",
    "delegation.token.secret.key=key",
    NULL,
};

static void log_in(struct client *client, const struct daemon *daemon, const char *user)
{
    char message[32] = "";
    size_t len = strlen(user);
    memcpy(message + 1, user, len);
    memcpy(message + len + 2, "a", 1);
    const struct sasl_handshake_request plain = { .mechanism = text_of("PLAIN") };
    const struct sasl_authenticate_request in = { bytes_of(message, len + 3) };
    client_open(client, daemon);
    assert_error(CALL(client, sasl_handshake, 1, &plain)->error, KAFKA_NONE);
    assert_error(CALL(client, sasl_authenticate, 2, &in)->error, KAFKA_NONE);
}

/* ---- rules ------------------------------------------------------------------------------------*/

/* Adds "read topic"; of the cluster, or of all names unless `name` is given. */
static void add_rule(struct client *admin, const char *user, enum acl_permission permission,
                     struct text right, const char *name)
{
    struct create_acls_request_creation rule = { .resource_pattern_type = ACL_LITERAL,
                                                 .principal = text_of(user),
                                                 .host = text_of("*"),
                                                 .permission_type = permission };
    const struct create_acls_request in = { &rule, 1 };
    assert_true(acl_find_operation(text_cut(&right, ' '), &rule.operation));
    assert_true(acl_find_type(right, &rule.resource_type));
    rule.resource_name = rule.resource_type == ACL_CLUSTER ? text_of(ACL_CLUSTER_NAME)
                                                           : text_of(name != NULL ? name : "*");
    assert_error(CALL(admin, create_acls, 3, &in)->results[0].error, KAFKA_NONE);
}

/* Deletes what denies anything, or what allows it. */
static int32_t delete_rules(struct client *admin, const char *user, enum acl_permission permission)
{
    struct delete_acls_request_filter filter = { .resource_type_filter = ACL_ANY_TYPE,
                                                 .pattern_type_filter = ACL_ANY_PATTERN,
                                                 .principal_filter = text_of(user),
                                                 .operation = ACL_ANY_OPERATION,
                                                 .permission_type = permission };
    const struct delete_acls_request in = { &filter, 1 };
    const struct delete_acls_response *out = CALL(admin, delete_acls, 3, &in);
    assert_error(out->filter_results[0].error, KAFKA_NONE);
    return out->filter_results[0].n_matching_acls;
}

/* ---- the table --------------------------------------------------------------------------------*/

struct access_case {
    const struct wire_api *api;
    int16_t version;
    const char *denied; /* "create cluster,create topic": either would be enough */
    enum kafka_error refusal;
    const char *field; /* one that is given, or has this number; NULL: none */
    int8_t number;
};

#define T KAFKA_TOPIC_AUTHORIZATION_FAILED
#define G KAFKA_GROUP_AUTHORIZATION_FAILED
#define C KAFKA_CLUSTER_AUTHORIZATION_FAILED
#define X KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED

static const struct access_case CASES[] = {
    { &wire_produce, 12, "write topic", T, NULL, 0 },
    { &wire_produce, 12, "write transactional-id", X, "transactional_id", 0 },
    { &wire_fetch, 12, "read topic", T, NULL, 0 },
    { &wire_fetch, 12, "cluster-action cluster", C, "replica_id", 2 },
    { &wire_list_offsets, 9, "describe topic", T, NULL, 0 },
    { &wire_metadata, 9, "describe topic", T, NULL, 0 },
    { &wire_offset_commit, 9, "read group", G, NULL, 0 },
    { &wire_offset_commit, 9, "read topic", T, NULL, 0 },
    { &wire_offset_fetch, 1, "describe group", G, NULL, 0 },
    { &wire_offset_fetch, 7, "describe group", G, NULL, 0 },
    { &wire_offset_fetch, 9, "describe group", G, NULL, 0 },
    { &wire_offset_fetch, 9, "describe topic", T, NULL, 0 },
    { &wire_find_coordinator, 3, "describe group", G, "key_type", 0 },
    { &wire_find_coordinator, 6, "describe group", G, "key_type", 0 },
    { &wire_find_coordinator, 6, "describe transactional-id", X, "key_type", 1 },
    { &wire_find_coordinator, 6, "cluster-action cluster", C, "key_type", 2 },
    { &wire_join_group, 0, "read group", G, NULL, 0 },
    { &wire_join_group, 9, "read group", G, NULL, 0 },
    { &wire_heartbeat, 4, "read group", G, NULL, 0 },
    { &wire_leave_group, 0, "read group", G, NULL, 0 },
    { &wire_leave_group, 5, "read group", G, NULL, 0 },
    { &wire_sync_group, 5, "read group", G, NULL, 0 },
    { &wire_describe_groups, 6, "describe group", G, NULL, 0 },
    { &wire_create_topics, 7, "create cluster,create topic", T, NULL, 0 },
    { &wire_delete_records, 2, "delete topic", T, NULL, 0 },
    { &wire_init_producer_id, 5, "idempotent-write cluster,write topic", C, NULL, 0 },
    { &wire_init_producer_id, 5, "write transactional-id", X, "transactional_id", 0 },
    { &wire_add_partitions_to_txn, 3, "write transactional-id", X, NULL, 0 },
    { &wire_add_partitions_to_txn, 3, "write topic", T, NULL, 0 },
    { &wire_add_partitions_to_txn, 5, "cluster-action cluster", C, NULL, 0 },
    { &wire_add_offsets_to_txn, 4, "write transactional-id", X, NULL, 0 },
    { &wire_add_offsets_to_txn, 4, "read group", G, NULL, 0 },
    { &wire_end_txn, 5, "write transactional-id", X, NULL, 0 },
    { &wire_write_txn_markers, 2, "alter cluster,cluster-action cluster", C, NULL, 0 },
    { &wire_txn_offset_commit, 5, "write transactional-id", X, NULL, 0 },
    { &wire_txn_offset_commit, 5, "read group", G, NULL, 0 },
    { &wire_txn_offset_commit, 5, "read topic", T, NULL, 0 },
    { &wire_describe_producers, 0, "read topic", T, NULL, 0 },
    { &wire_describe_transactions, 0, "describe transactional-id", X, NULL, 0 },
    { &wire_offset_for_leader_epoch, 4, "cluster-action cluster,describe topic", T, NULL, 0 },
    { &wire_describe_acls, 3, "describe cluster", C, NULL, 0 },
    { &wire_create_acls, 3, "alter cluster", C, NULL, 0 },
    { &wire_delete_acls, 3, "alter cluster", C, NULL, 0 },
    { &wire_describe_configs, 4, "describe-configs topic", T, "resource_type", 2 },
    { &wire_describe_configs, 4, "describe-configs cluster", C, "resource_type", 4 },
    { &wire_describe_configs, 4, "describe-configs group", G, "resource_type", 32 },
    { &wire_alter_configs, 2, "alter-configs topic", T, "resource_type", 2 },
    { &wire_alter_configs, 2, "alter-configs cluster", C, "resource_type", 4 },
    { &wire_alter_configs, 2, "alter-configs group", G, "resource_type", 32 },
    { &wire_alter_replica_log_dirs, 2, "alter cluster", C, NULL, 0 },
    { &wire_describe_log_dirs, 4, "describe cluster", C, NULL, 0 },
    { &wire_create_partitions, 3, "alter topic", T, NULL, 0 },
    { &wire_elect_leaders, 0, "alter cluster", C, NULL, 0 },
    { &wire_elect_leaders, 2, "alter cluster", C, NULL, 0 },
    { &wire_incremental_alter_configs, 1, "alter-configs topic", T, "resource_type", 2 },
    { &wire_incremental_alter_configs, 1, "alter-configs cluster", C, "resource_type", 8 },
    { &wire_incremental_alter_configs, 1, "alter-configs group", G, "resource_type", 32 },
    { &wire_alter_partition_reassignments, 1, "alter cluster", C, NULL, 0 },
    { &wire_list_partition_reassignments, 0, "describe cluster", C, NULL, 0 },
    { &wire_offset_delete, 0, "read topic", T, NULL, 0 },
    { &wire_offset_delete, 0, "delete group", G, NULL, 0 },
    /* While "t" is a classic group, these make no share group. */
    { &wire_share_group_heartbeat, 1, "read group", G, NULL, 0 },
    { &wire_share_group_heartbeat, 1, "describe topic", T, NULL, 0 },
    { &wire_alter_share_group_offsets, 0, "read group", G, NULL, 0 },
    { &wire_delete_groups, 2, "delete group", G, NULL, 0 },
    { &wire_describe_client_quotas, 1, "describe-configs cluster", C, NULL, 0 },
    { &wire_alter_client_quotas, 1, "alter-configs cluster", C, NULL, 0 },
    { &wire_describe_user_scram_credentials, 0, "describe cluster", C, NULL, 0 },
    { &wire_alter_user_scram_credentials, 0, "alter cluster", C, NULL, 0 },
    { &wire_describe_quorum, 2, "describe cluster", C, NULL, 0 },
    { &wire_update_features, 2, "alter cluster", C, NULL, 0 },
    { &wire_unregister_broker, 0, "alter cluster", C, NULL, 0 },
    { &wire_consumer_group_heartbeat, 1, "read group", G, NULL, 0 },
    { &wire_consumer_group_heartbeat, 1, "describe topic", T, "member_epoch", 1 },
    { &wire_consumer_group_describe, 1, "describe group", G, NULL, 0 },
    { &wire_list_config_resources, 1, "describe-configs cluster", C, NULL, 0 },
    { &wire_describe_topic_partitions, 0, "describe topic", T, NULL, 0 },
    { &wire_share_group_describe, 1, "describe group", G, NULL, 0 },
    { &wire_share_fetch, 2, "read group", G, "group_id", 0 },
    { &wire_share_acknowledge, 2, "read group", G, "group_id", 0 },
    { &wire_add_raft_voter, 1, "alter cluster", C, NULL, 0 },
    { &wire_remove_raft_voter, 0, "alter cluster", C, NULL, 0 },
    { &wire_streams_group_heartbeat, 1, "read group", G, NULL, 0 },
    { &wire_streams_group_describe, 1, "describe group", G, NULL, 0 },
    { &wire_describe_share_group_offsets, 1, "describe group", G, NULL, 0 },
    { &wire_describe_share_group_offsets, 1, "describe topic", T, NULL, 0 },
    { &wire_delete_share_group_offsets, 0, "delete group", G, NULL, 0 },
    { &wire_unregister_controller, 0, "alter cluster", C, NULL, 0 },
    { &wire_reset_offsets, 0, "read group", G, NULL, 0 },
    { &wire_reset_offsets, 0, "read topic", T, NULL, 0 },
    { &wire_describe_usage, 0, "describe topic", T, NULL, 0 },
    { &wire_describe_usage, 0, "describe group", G, "group", 0 },
    { &wire_describe_connections, 0, "describe cluster", C, NULL, 0 },
    { &wire_describe_remote, 0, "describe cluster", C, NULL, 0 },
    { &wire_describe_health, 0, "describe cluster", C, NULL, 0 },
    { &wire_repair_partition, 0, "alter cluster", C, NULL, 0 },
    { &wire_describe_strays, 0, "describe cluster", C, NULL, 0 },
    { &wire_alter_stray, 0, "alter cluster,write topic", C, NULL, 0 },
    { &wire_alter_mirrors, 0, "alter cluster", C, NULL, 0 },
    { &wire_describe_mirrors, 0, "describe cluster", C, NULL, 0 },
    { &wire_describe_events, 0, "describe-configs cluster", C, NULL, 0 },
    { &wire_delete_topics, 5, "delete cluster,delete topic", T, NULL, 0 }, /* then it is gone */
    { &wire_delete_topics, 5, "delete cluster,describe topic", T, NULL, 0 },
};

/* These are about things that are left out, or not created; the tests below have them. */
static const struct {
    const struct wire_api *api;
    const char *right;
} OTHERS[] = {
    { &wire_describe_configs, "describe cluster" },
    { &wire_alter_configs, "write topic" }, /* in tests/system/chronikctl */
    { &wire_alter_configs, "create cluster" },
    { &wire_alter_configs, "create topic" },
    { &wire_incremental_alter_configs, "write topic" },
    { &wire_incremental_alter_configs, "create cluster" },
    { &wire_incremental_alter_configs, "create topic" },
    { &wire_describe_connections, "describe topic" },    /* in connections_test.c */
    { &wire_describe_usage, "describe cluster" },        /* in tests/system/kept */
    { &wire_describe_events, "describe-configs topic" }, /* in tests/system/chronikctl */
    { &wire_describe_events, "describe-configs group" }, /* in tests/system/chronikctl */
    { &wire_create_topics, "read topic" },               /* in tests/system/chronikctl */
    { &wire_alter_stray, "read topic" },                 /* in tests/system/chronikctl */
    { &wire_alter_stray, "read group" },                 /* in tests/system/chronikctl */
    { &wire_alter_stray, "delete topic" },               /* in tests/system/chronikctl */
    { &wire_alter_stray, "describe topic" },             /* in tests/system/chronikctl */
    { &wire_alter_stray, "alter-configs topic" },        /* in tests/system/disks */
    { &wire_describe_remote, "describe topic" },         /* in tests/system/chronikctl */
    { &wire_describe_health, "describe-configs cluster" },
    { &wire_describe_health, "describe group" },
    { &wire_describe_health, "describe topic" },
    { &wire_describe_strays, "describe topic" },         /* in tests/system/disks */
    { &wire_describe_strays, "describe group" },         /* in tests/system/disks */
    { &wire_create_topics, "delete topic" },             /* in tests/system/disks */
    { &wire_create_topics, "delete cluster" },           /* in tests/system/disks */
    { &wire_create_topics, "describe topic" },           /* in tests/system/disks */
    { &wire_alter_mirrors, "describe topic" },           /* in tests/system/mirror */
    { &wire_alter_mirrors, "delete cluster" },           /* in tests/system/mirror */
    { &wire_alter_mirrors, "delete topic" },             /* in tests/system/mirror */
    { &wire_streams_group_heartbeat, "describe topic" }, /* in streams_test.c */
    { &wire_streams_group_heartbeat, "create cluster" },
    { &wire_streams_group_heartbeat, "create topic" },
    { &wire_streams_group_describe, "describe topic" },
    { &wire_share_group_describe, "describe topic" },
    { &wire_share_fetch, "read topic" },
    { &wire_share_acknowledge, "read topic" },
    { &wire_alter_share_group_offsets, "read topic" },
    { &wire_delete_share_group_offsets, "read topic" },
    { &wire_metadata, "create cluster" },
    { &wire_metadata, "create topic" },
    { &wire_create_topics, "alter cluster" },
    { &wire_create_topics, "describe-configs topic" },
    { &wire_list_groups, "describe cluster" },
    { &wire_list_groups, "describe group" },
    { &wire_consumer_group_describe, "describe topic" },
    { &wire_describe_transactions, "describe topic" },
    { &wire_list_transactions, "describe transactional-id" },
    { &wire_create_delegation_token, "create-tokens user" },
    { &wire_expire_delegation_token, "alter cluster" },
    { &wire_describe_delegation_token, "describe delegation-token" },
    { &wire_describe_delegation_token, "describe-tokens user" },
};

/* Fills a request: one element in each array, "t" as every text that has to be there, all else
 * as by default. */
static void fill(struct client *client, const struct access_case *c, const struct wire_struct *s,
                 uint8_t *body)
{
    for (unsigned i = 0; i < s->n_fields; i++) {
        const struct wire_field *f = &s->fields[i];
        bool is_meant = c->field != NULL && strcmp(f->name, c->field) == 0;
        bool may_be_null = c->version >= f->nullable_since && c->version <= f->nullable_until;
        /* The copies of DescribeHealth need no right on the cluster. */
        if (c->version < f->since || c->version > f->until ||
            (c->api == &wire_describe_health && strcmp(f->name, "replicas") == 0)) {
            continue;
        }
        if (f->kind == WIRE_ARRAY) {
            size_t size = f->element == WIRE_STRUCT ? f->of->size : sizeof(struct text);
            uint8_t *item = arena_zalloc(&client->arena, size);
            const int32_t one = 1;
            if (f->element == WIRE_STRUCT) {
                memcpy(item, f->of->defaults, size);
                fill(client, c, f->of, item);
            } else if (f->element == WIRE_STRING) {
                *(struct text *)item = text_of("t");
            }
            memcpy(body + f->offset, &item, sizeof item);
            memcpy(body + f->count_offset, &one, sizeof one);
        } else if (f->kind == WIRE_STRING) {
            *(struct text *)(body + f->offset) = text_of(may_be_null && !is_meant ? NULL : "t");
        } else if (is_meant && f->kind == WIRE_INT32) {
            *(int32_t *)(body + f->offset) = (uint8_t)c->number;
        } else if (is_meant) {
            body[f->offset] = (uint8_t)c->number; /* an int8, or a bool */
        } else if (strcmp(f->name, "acks") == 0) {
            *(int16_t *)(body + f->offset) = 1;
        }
    }
}

/* Which refusals are among the errors of a reply? */
static void note_refusal(void *arg, const struct wire_field *f, uint8_t kind, void *value)
{
    unsigned *found = arg;
    int16_t error;
    if (f->is_error && kind == WIRE_INT16) {
        memcpy(&error, value, sizeof error);
        *found |= error == T ? 1 : error == G ? 2 : error == C ? 4 : error == X ? 8 : 0;
    }
}

static unsigned refusals(struct client *app, const struct access_case *c)
{
    unsigned found = 0;
    uint8_t *body = arena_zalloc(&app->arena, c->api->request->size);
    memcpy(body, c->api->request->defaults, c->api->request->size);
    fill(app, c, c->api->request, body);
    walk(c->api->response, c->version, client_call(app, c->api, c->version, body), note_refusal,
         &found);
    client_forget(app);
    return found;
}

/* A group with an offset of that topic; its coordinator serves then. */
static void make_group(struct client *admin, const char *group, const char *topic_name)
{
    struct offset_commit_request_partition partition = offset_commit_request_partition_default;
    struct offset_commit_request_topic topic = { .name = text_of(topic_name),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    struct offset_commit_request commit = offset_commit_request_default;
    const struct find_coordinator_request find = { .key = text_of(group) };
    int16_t error;
    assert_error(CALL(admin, find_coordinator, 3, &find)->error, KAFKA_NONE);
    commit.group_id = text_of(group);
    commit.topics = &topic;
    commit.n_topics = 1;
    do { /* the coordinator may have just begun */
        error = CALL(admin, offset_commit, 8, &commit)->topics[0].partitions[0].error;
    } while (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS || error == KAFKA_NOT_COORDINATOR);
    assert_error(error, KAFKA_NONE);
}

static void each_right_is_needed_and_enough(void **state)
{
    static const char *const ALL[] = { "all topic", "all group", "all cluster",
                                       "all transactional-id" };
    struct client admin, app;
    log_in(&admin, *state, "admin");
    make_topic(&admin, "t", 1, NULL);
    make_group(&admin, "t", "t");
    log_in(&app, *state, "app");
    for (size_t i = 0; i < countof(ALL); i++) {
        add_rule(&admin, "User:app", ACL_ALLOW, text_of(ALL[i]), NULL);
    }
    for (size_t i = 0; i < countof(CASES); i++) {
        const struct access_case *c = &CASES[i];
        unsigned expected = 0;
        struct text rest = text_of(c->denied);
        while (rest.len > 0) {
            add_rule(&admin, "User:app", ACL_DENY, text_cut(&rest, ','), NULL);
        }
        note_refusal(&expected, &(struct wire_field){ .is_error = true }, WIRE_INT16,
                     &(int16_t){ (int16_t)c->refusal });
        unsigned without = refusals(&app, c);
        assert_true(delete_rules(&admin, "User:app", ACL_DENY) > 0);
        unsigned with = refusals(&app, c);
        if (without != expected || with != 0) {
            fail_msg("%s %d: without '%s' refusals %x instead of %x; with it %x", c->api->name,
                     c->version, c->denied, without, expected, with);
        }
        client_forget(&admin);
    }
    assert_int_equal(delete_rules(&admin, "User:app", ACL_ALLOW), countof(ALL));
    client_close(&app);
    client_close(&admin);
}

static bool is_tried(const struct wire_api *api, const char *right)
{
    bool tried = false;
    for (size_t i = 0; i < countof(CASES); i++) {
        tried = tried || (CASES[i].api->key == api->key && strstr(CASES[i].denied, right) != NULL);
    }
    for (size_t i = 0; i < countof(OTHERS); i++) {
        tried = tried || (OTHERS[i].api->key == api->key && strcmp(OTHERS[i].right, right) == 0);
    }
    return tried;
}

static void every_row_of_the_table_is_tried(void **state)
{
    (void)state;
    for (unsigned i = 0; i < api_table_count; i++) {
        for (const struct api_right *r = api_table[i].needs.rights; r->type != 0; r++) {
            char right[64];
            snprintf(right, sizeof right, "%s %s", acl_operation_word(r->operation),
                     acl_type_word(r->type));
            if (!is_tried(api_table[i].wire, right)) {
                fail_msg("%s may need '%s', and no case tries it", api_table[i].wire->name, right);
            }
        }
    }
}

/* Most of these requests fail. Two users take turns, so that no failure is merely counted. */
static void every_audited_request_leaves_an_event(void **state)
{
    static const char *const ALL[] = { "all topic", "all group", "all cluster" };
    struct client users[2];
    log_in(&users[0], *state, "admin");
    log_in(&users[1], *state, "guest");
    for (size_t i = 0; i < countof(ALL); i++) {
        add_rule(users, "User:guest", ACL_ALLOW, text_of(ALL[i]), NULL);
    }
    for (unsigned i = 0; i < audit_table_count; i++) {
        const struct wire_api *api = audit_table[i].wire;
        const struct access_case c = {
            .api = api, .version = api->advertised_max, .field = "gives_up", .number = 1
        };
        const struct describe_events_request in = {
            .kind = text_of(""),
            .resource_type = text_of(""),
            .resource = text_of(""),
            .search = text_of(""),
            .principal = text_of(i % 2 == 0 ? "User:admin" : "User:guest"),
            .action = text_of(api == &wire_alter_stray   ? "copy_stray"
                              : api == &wire_leave_group ? "remove_members"
                                                         : api->name),
        };
        if (api == &wire_offset_commit) {
            make_topic(users, "audited", 1, NULL);
            make_group(&users[i % 2], "audited", "audited");
        } else {
            CALL(&users[i % 2], list_groups, 0, &list_groups_request_default);
            refusals(&users[i % 2], &c);
        }
        /* The response to this change waits for all earlier events. */
        add_rule(users, "User:guest", ACL_ALLOW, text_of(ALL[0]), NULL);
        if (CALL(users, describe_events, 0, &in)->n_events == 0) {
            fail_msg("%s has left no event", api->name);
        }
    }
    assert_int_equal(delete_rules(users, "User:guest", ACL_ALLOW), countof(ALL));
    client_close(&users[0]);
    client_close(&users[1]);
}

/* ---- what may not be seen ---------------------------------------------------------------------*/

static struct metadata_response_topic *ask_topic(struct client *client, const char *name)
{
    struct metadata_request_topic topic = metadata_request_topic_default;
    const struct metadata_request in = { .topics = &topic,
                                         .n_topics = 1,
                                         .allow_auto_topic_creation = true };
    topic.name = text_of(name);
    return CALL(client, metadata, 12, &in)->topics;
}

static void topics_of_others_do_not_show(void **state)
{
    struct client admin, guest;
    const struct metadata_request all = { .n_topics = -1 };
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    make_topic(&admin, "mine", 1, NULL);
    struct uuid id = make_topic(&admin, "secret", 1, NULL);
    assert_int_equal(CALL(&guest, metadata, 12, &all)->n_topics, 0);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("describe topic"), "mine");
    const struct metadata_response *seen = CALL(&guest, metadata, 12, &all);
    assert_int_equal(seen->n_topics, 1);
    assert_text(seen->topics[0].name, "mine");
    const char *const hidden[] = { "secret", "absent" }; /* nobody can tell which one is there */
    for (size_t i = 0; i < countof(hidden); i++) {
        struct metadata_response_topic *topic = ask_topic(&guest, hidden[i]);
        assert_error(topic->error, T);
        assert_text(topic->name, hidden[i]);
        assert_true(uuid_is_zero(&topic->topic_id));
    }
    struct delete_topics_request_topic by_id = { .name = TEXT_NULL, .topic_id = id };
    const struct delete_topics_request in = { .topics = &by_id, .n_topics = 1, .timeout_ms = 9000 };
    const struct delete_topics_response *out = CALL(&guest, delete_topics, 6, &in);
    assert_error(out->topics[0].error, T);
    assert_null(out->topics[0].name.data);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 1);
    client_close(&guest);
    client_close(&admin);
}

static void topics_are_made_in_passing_by_who_may(void **state)
{
    struct client admin, guest;
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("describe topic"), "new");
    assert_error(ask_topic(&guest, "new")->error, T);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("create topic"), "new");
    assert_error(ask_topic(&guest, "new")->error, KAFKA_NONE);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("describe topic"), "newer");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("create cluster"), NULL);
    assert_error(ask_topic(&guest, "newer")->error, KAFKA_NONE);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 4);
    client_close(&guest);
    client_close(&admin);
}

static void who_makes_a_topic_may_not_see_its_settings(void **state)
{
    struct client admin, guest;
    struct create_topics_request_topic topic = create_topics_request_topic_default;
    const struct create_topics_request in = {
        .topics = &topic, .n_topics = 1, .timeout_ms = 30000, .validate_only = true
    };
    topic.name = text_of("newest");
    topic.num_partitions = 1;
    topic.replication_factor = 1;
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("create topic"), "newest");
    const struct create_topics_response *out = CALL(&guest, create_topics, 7, &in);
    assert_error(out->topics[0].error, KAFKA_NONE);
    assert_error(out->topics[0].topic_config_error, T);
    assert_int_equal(out->topics[0].n_configs, 0);
    assert_int_equal(out->topics[0].num_partitions, -1);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("describe-configs topic"), "newest");
    out = CALL(&guest, create_topics, 7, &in);
    assert_error(out->topics[0].topic_config_error, KAFKA_NONE);
    assert_true(out->topics[0].n_configs > 0);

    /* A mount can read every topic of the bucket. */
    struct create_topics_request_config mount = { text_of("chronik.mount"), text_of("") };
    topic.configs = &mount;
    topic.n_configs = 1;
    assert_error(CALL(&guest, create_topics, 7, &in)->topics[0].error, C);

    /* A name is a duplicate even if the rights refuse its other occurrence. */
    struct create_topics_request_topic pair[2] = { topic, topic };
    struct create_topics_request twice = in;
    pair[0].n_configs = 0;
    twice.topics = pair;
    twice.n_topics = 2;
    assert_error(CALL(&guest, create_topics, 7, &twice)->topics[0].error, KAFKA_INVALID_REQUEST);

    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("alter cluster"), NULL);
    assert_error(CALL(&guest, create_topics, 7, &in)->topics[0].error, KAFKA_INVALID_CONFIG);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 3);
    client_close(&guest);
    client_close(&admin);
}

static void groups_of_others_do_not_show(void **state)
{
    struct client admin, guest;
    const struct list_groups_request all = { .n_states_filter = 0 };
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    make_group(&admin, "theirs", "mine");
    assert_int_equal(CALL(&guest, list_groups, 5, &all)->n_groups, 0);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("describe group"), "theirs");
    assert_int_equal(CALL(&guest, list_groups, 5, &all)->n_groups, 1);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 1);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("describe cluster"), NULL);
    assert_int_equal(CALL(&guest, list_groups, 5, &all)->n_groups, 1);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 1);
    client_close(&guest);
    client_close(&admin);
}

static void patterns_and_descriptions_leave_out_topics_of_others(void **state)
{
    struct client admin, guest;
    struct text name = text_of("wild");
    const struct consumer_group_describe_request describe = { .group_ids = &name,
                                                              .n_group_ids = 1 };
    struct consumer_group_heartbeat_request join = consumer_group_heartbeat_request_default;
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    struct uuid id = make_topic(&admin, "wild-open", 1, NULL);
    make_topic(&admin, "wild-closed", 1, NULL);
    make_group(&admin, "wild", "wild-open");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("read group"), "wild");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("describe topic"), "wild-open");
    join.group_id = join.member_id = name;
    join.rebalance_timeout_ms = 30000;
    join.n_topic_partitions = 0;
    join.subscribed_topic_regex = text_of("wild-.*");
    const struct consumer_group_heartbeat_response *out =
        CALL(&guest, consumer_group_heartbeat, 1, &join);
    assert_error(out->error, KAFKA_NONE);
    assert_int_equal(out->assignment->n_topic_partitions, 1);
    assert_true(uuid_equal(&out->assignment->topic_partitions[0].topic_id, &id));
    assert_error(CALL(&guest, consumer_group_describe, 1, &describe)->groups[0].error, KAFKA_NONE);
    const struct describe_health_request why = { .groups = describe.group_ids, .n_groups = 1 };
    assert_true(CALL(&guest, describe_health, 1, &why)->rebalances[0].reason.len > 0);
    add_rule(&admin, "User:guest", ACL_DENY, text_of("describe topic"), "wild-open");
    assert_error(CALL(&guest, consumer_group_describe, 1, &describe)->groups[0].error, T);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_DENY), 1);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 2);
    assert_int_equal(CALL(&guest, describe_health, 1, &why)->rebalances[0].reason.len, 0);
    client_close(&guest);
    client_close(&admin);
}

/* The last messages name topics, groups and users. */
static void the_log_is_told_to_who_may_describe_the_cluster(void **state)
{
    static const char *const RIGHTS[] = { "describe-configs cluster", "describe cluster" };
    struct client admin, guest;
    struct text name = text_of(DIAG_LINES_NAME);
    struct describe_configs_request_resource logger = { .resource_type = 8,
                                                        .resource_name = text_of("1"),
                                                        .configuration_keys = &name,
                                                        .n_configuration_keys = 1 };
    const struct describe_configs_request in = { .resources = &logger, .n_resources = 1 };
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    for (unsigned i = 0; i < countof(RIGHTS); i++) {
        const struct describe_configs_response *out = CALL(&guest, describe_configs, 4, &in);
        assert_error(out->results[0].error, C);
        assert_int_equal(out->results[0].n_configs, 0);
        add_rule(&admin, "User:guest", ACL_ALLOW, text_of(RIGHTS[i]), NULL);
    }
    assert_true(CALL(&guest, describe_configs, 4, &in)->results[0].n_configs > 0);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), countof(RIGHTS));
    client_close(&guest);
    client_close(&admin);
}

static void metrics_need_the_rights_of_the_log(void **state)
{
    static const char *const RIGHTS[] = { "describe cluster", "describe-configs cluster" };
    const struct describe_health_request in = { .pages = true };
    struct client admin, guest;
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    for (unsigned i = 0; i < countof(RIGHTS); i++) {
        const struct describe_health_response *out = CALL(&guest, describe_health, 1, &in);
        assert_error(out->error, C);
        assert_int_equal(out->metrics.len, 0);
        add_rule(&admin, "User:guest", ACL_ALLOW, text_of(RIGHTS[i]), NULL);
    }
    assert_true(CALL(&guest, describe_health, 1, &in)->metrics.len > 0);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), countof(RIGHTS));
    client_close(&guest);
    client_close(&admin);
}

static void tokens_of_others_need_rights(void **state)
{
    static const char *const SEE[][2] = { { "describe-tokens user", "User:app" },
                                          { "describe delegation-token", NULL } };
    struct client admin, guest;
    struct create_delegation_token_request in = create_delegation_token_request_default;
    const struct describe_delegation_token_request all = { .n_owners = -1 };
    in.owner_principal_type = text_of("User");
    in.owner_principal_name = text_of("app");
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    assert_error(CALL(&guest, create_delegation_token, 3, &in)->error,
                 KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("create-tokens user"), "User:app");
    const struct expire_delegation_token_request end = {
        CALL(&guest, create_delegation_token, 3, &in)->hmac, -1
    };
    for (unsigned i = 0; i < countof(SEE); i++) {
        assert_int_equal(CALL(&guest, describe_delegation_token, 3, &all)->n_tokens, 0);
        add_rule(&admin, "User:guest", ACL_ALLOW, text_of(SEE[i][0]), SEE[i][1]);
        assert_int_equal(CALL(&guest, describe_delegation_token, 3, &all)->n_tokens, 1);
        delete_rules(&admin, "User:guest", ACL_ALLOW);
    }
    assert_error(CALL(&guest, expire_delegation_token, 2, &end)->error,
                 KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("alter cluster"), NULL);
    assert_error(CALL(&guest, expire_delegation_token, 2, &end)->error, KAFKA_NONE);
    delete_rules(&admin, "User:guest", ACL_ALLOW);
    client_close(&guest);
    client_close(&admin);
}

/* ---- changes under way ------------------------------------------------------------------------*/

/* A fetch waits; the rule that allowed it goes; then there is a record. */
static void a_fetch_that_waits_obeys_the_newest_rules(void **state)
{
    struct client admin, guest;
    struct fetch_request_partition partition = fetch_request_partition_default;
    struct fetch_request_topic topic = { .name = text_of("awaited"),
                                         .partitions = &partition,
                                         .n_partitions = 1 };
    struct fetch_request in = fetch_request_default;
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    make_topic(&admin, "awaited", 1, NULL);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("read topic"), "awaited");
    partition.partition_max_bytes = in.max_bytes = 1 << 20;
    in.topics = &topic;
    in.n_topics = 1;
    in.min_bytes = 1;
    in.max_wait_ms = 60000;
    in.session_epoch = -1;
    int32_t sent = client_send(&guest, &wire_fetch, 12, &in);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 1);
    assert_int_equal(produce_some(&admin, "awaited", 0, 1), 0);
    const struct fetch_response *out = client_receive(&guest, &wire_fetch, 12, sent);
    assert_error(out->topics[0].partitions[0].error, T);
    assert_int_equal(out->topics[0].partitions[0].records.view.len, 0);
    client_close(&guest);
    client_close(&admin);
}

static struct join_group_request join_as(const char *group, const char *member)
{
    static struct join_group_request_protocol protocol;
    struct join_group_request in = join_group_request_default;
    protocol = (struct join_group_request_protocol){ text_of("range"), bytes_of("x", 1) };
    in.group_id = text_of(group);
    in.session_timeout_ms = in.rebalance_timeout_ms = 60000;
    in.member_id = text_of(member);
    in.protocol_type = text_of("consumer");
    in.protocols = &protocol;
    in.n_protocols = 1;
    return in;
}

/* A member waits for another one; the rule that allowed it goes; then the other one comes. */
static void a_join_that_waits_obeys_the_newest_rules(void **state)
{
    struct client admin, guest;
    struct join_group_request in = join_as("waits", "");
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    make_group(&admin, "waits", "mine");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("read group"), "waits");
    const struct join_group_response *out = CALL(&admin, join_group, 3, &in);
    assert_error(out->error, KAFKA_NONE);
    char *member = text_dup(out->member_id);
    int32_t sent = client_send(&guest, &wire_join_group, 3, &in);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 1);
    in = join_as("waits", member);
    assert_error(CALL(&admin, join_group, 3, &in)->error, KAFKA_NONE);
    out = client_receive(&guest, &wire_join_group, 3, sent);
    assert_error(out->error, G);
    assert_int_equal(out->n_members, 0);
    free(member);
    client_close(&guest);
    client_close(&admin);
}

/* What a heartbeat, an assignment, a commit and a leave of that member are told, in this order. */
static void expect_of_member(struct client *client, const char *group,
                             const struct join_group_response *member, enum kafka_error expected)
{
    struct offset_commit_request_partition partition = offset_commit_request_partition_default;
    struct offset_commit_request_topic topic = { .name = text_of("mine"),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    const struct heartbeat_request beat = { text_of(group), member->generation, member->member_id,
                                            TEXT_NULL };
    const struct sync_group_request sync = { .group_id = text_of(group),
                                             .generation = member->generation,
                                             .member_id = member->member_id };
    struct offset_commit_request commit = offset_commit_request_default;
    const struct leave_group_request leave = { .group_id = text_of(group),
                                               .member_id = member->member_id };
    commit.group_id = text_of(group);
    commit.generation_id_or_member_epoch = member->generation;
    commit.member_id = member->member_id;
    commit.topics = &topic;
    commit.n_topics = 1;
    assert_error(CALL(client, heartbeat, 2, &beat)->error, expected);
    assert_error(CALL(client, sync_group, 2, &sync)->error, expected);
    assert_error(CALL(client, offset_commit, 8, &commit)->topics[0].partitions[0].error, expected);
    assert_error(CALL(client, leave_group, 2, &leave)->error, expected);
}

/* Somebody else knows the id of a member, and has no right to its group, but to another one. */
static void a_member_is_safe_from_others(void **state)
{
    struct client admin, guest;
    struct join_group_request in = join_as("safe", "");
    struct sync_group_request_assignment all = { .assignment = bytes_of("all", 3) };
    struct sync_group_request sync = { .assignments = &all, .n_assignments = 1 };
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    make_group(&admin, "safe", "mine");
    make_group(&admin, "other", "mine");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("read group"), "other");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("read topic"), "mine");
    const struct join_group_response *member = CALL(&admin, join_group, 3, &in);
    assert_error(member->error, KAFKA_NONE);
    sync.group_id = text_of("safe");
    sync.generation = member->generation;
    sync.member_id = all.member_id = member->member_id;
    assert_error(CALL(&admin, sync_group, 2, &sync)->error, KAFKA_NONE);
    expect_of_member(&guest, "safe", member, G);
    expect_of_member(&guest, "other", member, KAFKA_UNKNOWN_MEMBER_ID);
    expect_of_member(&admin, "safe", member, KAFKA_NONE);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 2);
    client_close(&guest);
    client_close(&admin);
}

static void operations_are_told_as_they_are_allowed(void **state)
{
    struct client admin, guest;
    struct metadata_request_topic topic = metadata_request_topic_default;
    const struct metadata_request in = { .topics = &topic,
                                         .n_topics = 1,
                                         .include_topic_authorized_operations = true };
    const struct describe_cluster_request cluster = { .include_cluster_authorized_operations = true,
                                                      .endpoint_type = 1 };
    topic.name = text_of("mine");
    log_in(&admin, *state, "admin");
    log_in(&guest, *state, "guest");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("write topic"), "mine");
    assert_int_equal(CALL(&guest, metadata, 12, &in)->topics[0].topic_authorized_operations,
                     1 << ACL_WRITE | 1 << ACL_DESCRIBE);
    assert_int_equal(CALL(&admin, metadata, 12, &in)->topics[0].topic_authorized_operations, 0xdf8);
    assert_int_equal(CALL(&guest, describe_cluster, 1, &cluster)->cluster_authorized_operations, 0);
    assert_int_equal(CALL(&admin, describe_cluster, 1, &cluster)->cluster_authorized_operations,
                     0x1fa0);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 1);
    client_close(&guest);
    client_close(&admin);
}

static void rules_are_listed_by_resource(void **state)
{
    struct client admin;
    const struct describe_acls_request all = { .resource_type_filter = ACL_ANY_TYPE,
                                               .pattern_type_filter = ACL_ANY_PATTERN,
                                               .operation = ACL_ANY_OPERATION,
                                               .permission_type = ACL_ANY_PERMISSION };
    struct create_acls_request_creation bad = { .resource_type = ACL_TOPIC,
                                                .resource_name = text_of("t"),
                                                .principal = text_of("nobody"),
                                                .host = text_of("*") };
    const struct create_acls_request in = { &bad, 1 };
    log_in(&admin, *state, "admin");
    assert_int_equal(CALL(&admin, describe_acls, 3, &all)->n_resources, 0);
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("read topic"), "a");
    add_rule(&admin, "User:guest", ACL_ALLOW, text_of("read group"), "a");
    add_rule(&admin, "User:other", ACL_DENY, text_of("read topic"), "a");
    const struct describe_acls_response *out = CALL(&admin, describe_acls, 3, &all);
    assert_int_equal(out->n_resources, 2);
    assert_int_equal(out->resources[0].n_acls, 2);
    assert_text(out->resources[0].acls[1].principal, "User:other");
    assert_int_equal(out->resources[1].resource_type, ACL_GROUP);
    assert_error(CALL(&admin, create_acls, 3, &in)->results[0].error, KAFKA_INVALID_REQUEST);
    assert_int_equal(delete_rules(&admin, "User:guest", ACL_ALLOW), 2);
    assert_int_equal(delete_rules(&admin, "User:other", ACL_DENY), 1);
    client_close(&admin);
}

/* Runs last. Names that clients choose must not become commands in somebody's shell. */
static void the_log_says_why_and_what_to_do(void **state)
{
    struct client guest;
    log_in(&guest, *state, "guest");
    assert_error(ask_topic(&guest, "orders")->error, T);
    assert_error(ask_topic(&guest, "x;reboot")->error, T);
    char *said = daemon_output(*state);
    assert_non_null(strstr(said, "to allow it: chronikctl acl allow User:guest describe topic "
                                 "orders user=guest operation=describe topic=orders"));
    assert_non_null(strstr(said, "no rule allows it user=guest operation=describe topic=x;reboot"));
    assert_non_null(strstr(said, "a rule denies it rule_principal=User:app"));
    assert_non_null(strstr(said, "access rule deleted principal=User:guest may=read topic=a "));
    free(said);
    client_close(&guest);
}

static int start(void **state)
{
    struct daemon *daemon = mem_zalloc(sizeof *daemon);
    daemon_init(daemon);
    daemon_start(daemon, SETTINGS);
    *state = daemon;
    return 0;
}

static void a_share_group_reaches_only_the_topics_of_its_user(void **state)
{
    struct client admin, app;
    struct text name = text_of("queue"), id = text_of("workers");
    log_in(&admin, *state, "admin");
    log_in(&app, *state, "app");
    add_rule(&admin, "User:app", ACL_ALLOW, text_of("all group"), NULL);
    struct share_fetch_request_partition fetched = { 0 };
    struct share_fetch_request_topic topic = { .topic_id = make_topic(&admin, name.data, 1, NULL),
                                               .partitions = &fetched,
                                               .n_partitions = 1 };
    struct alter_share_group_offsets_request_partition start = { 0 };
    struct alter_share_group_offsets_request_topic altered = { name, &start, 1 };
    const struct alter_share_group_offsets_request alter = { id, &altered, 1 };
    while (CALL(&admin, alter_share_group_offsets, 0, &alter)->error != KAFKA_NONE) {
        client_forget(&admin); /* the coordinator may have just begun */
    }
    assert_error(CALL(&app, alter_share_group_offsets, 0, &alter)->topics[0].partitions[0].error,
                 T);
    struct delete_share_group_offsets_request_topic deleted = { name };
    const struct delete_share_group_offsets_request delete = { id, &deleted, 1 };
    assert_error(CALL(&app, delete_share_group_offsets, 0, &delete)->topics[0].error, T);
    struct describe_share_group_offsets_request_group all = { .group_id = id, .n_topics = -1 };
    const struct describe_share_group_offsets_request offsets = { &all, 1 };
    assert_int_equal(CALL(&app, describe_share_group_offsets, 1, &offsets)->groups[0].n_topics, 0);
    assert_int_equal(CALL(&admin, describe_share_group_offsets, 1, &offsets)->groups[0].n_topics,
                     1);

    const struct share_group_heartbeat_request join = { id, text_of("m"), 0, TEXT_NULL, &name, 1 };
    const struct share_group_describe_request describe = { .group_ids = &id, .n_group_ids = 1 };
    assert_int_equal(CALL(&admin, share_group_heartbeat, 1, &join)->assignment->n_topic_partitions,
                     1);
    assert_error(CALL(&app, share_group_describe, 1, &describe)->groups[0].error, T);

    const struct share_fetch_request fetch = { .group_id = id,
                                               .member_id = text_of("AAAAAAAAAAAAAAAAAAAAAQ"),
                                               .max_bytes = 1,
                                               .max_records = 1,
                                               .topics = &topic,
                                               .n_topics = 1 };
    assert_error(CALL(&app, share_fetch, 2, &fetch)->topics[0].partitions[0].error, T);
    struct share_acknowledge_request_acknowledgement_batch batch = { 0, 0, &(int8_t){ 1 }, 1 };
    struct share_acknowledge_request_partition acked = { 0, &batch, 1 };
    const struct share_acknowledge_request ack = {
        .group_id = id,
        .member_id = fetch.member_id,
        .share_session_epoch = 1,
        .topics = &(struct share_acknowledge_request_topic){ topic.topic_id, &acked, 1 },
        .n_topics = 1,
    };
    assert_error(CALL(&app, share_acknowledge, 2, &ack)->topics[0].partitions[0].error, T);
    assert_int_equal(delete_rules(&admin, "User:app", ACL_ALLOW), 1);
    client_close(&app);
    client_close(&admin);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_row_of_the_table_is_tried),
        cmocka_unit_test(each_right_is_needed_and_enough),
        cmocka_unit_test(topics_of_others_do_not_show),
        cmocka_unit_test(topics_are_made_in_passing_by_who_may),
        cmocka_unit_test(who_makes_a_topic_may_not_see_its_settings),
        cmocka_unit_test(groups_of_others_do_not_show),
        cmocka_unit_test(patterns_and_descriptions_leave_out_topics_of_others),
        cmocka_unit_test(the_log_is_told_to_who_may_describe_the_cluster),
        cmocka_unit_test(metrics_need_the_rights_of_the_log),
        cmocka_unit_test(tokens_of_others_need_rights),
        cmocka_unit_test(a_fetch_that_waits_obeys_the_newest_rules),
        cmocka_unit_test(a_join_that_waits_obeys_the_newest_rules),
        cmocka_unit_test(a_member_is_safe_from_others),
        cmocka_unit_test(operations_are_told_as_they_are_allowed),
        cmocka_unit_test(rules_are_listed_by_resource),
        cmocka_unit_test(the_log_says_why_and_what_to_do),
        cmocka_unit_test(a_share_group_reaches_only_the_topics_of_its_user),
    };
    const struct CMUnitTest on_empty_trail[] = {
        cmocka_unit_test(every_audited_request_leaves_an_event),
    };
    return cmocka_run_group_tests(tests, start, stop_daemon) +
           cmocka_run_group_tests(on_empty_trail, start, stop_daemon);
}

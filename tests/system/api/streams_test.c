/* StreamsGroupHeartbeat and StreamsGroupDescribe, as a word count uses them.
 *
 * Each test has a group of its own, which is also the name of its source topic. Subtopology 0
 * writes GROUP-repartition; subtopology 1 reads that and has the state GROUP-changelog. */
#include "steps.h"

#include <chronik/meta/acl.h>
#include <unistd.h>

struct member {
    struct client client;
    const char *group;
    struct streams_group_heartbeat_request in;
    struct streams_group_heartbeat_response *out;
    struct streams_group_heartbeat_response told; /* the tasks of the last reply that had them */
};

static const char *const SETTINGS[] = {
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "group.initial.rebalance.delay.ms=0",
    "group.streams.min.heartbeat.interval.ms=100",
    "group.streams.heartbeat.interval.ms=100",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
    NULL,
};

static int start(void **state)
{
    static struct daemon daemon;
    daemon_init(&daemon);
    daemon_start(&daemon, SETTINGS);
    *state = &daemon;
    return 0;
}

static int stop(void **state)
{
    daemon_release(*state);
    return 0;
}

/* ---- a member ---------------------------------------------------------------------------------*/

#define KEEP(m, ...) arena_dup(&(m)->client.arena, &(__VA_ARGS__), sizeof(__VA_ARGS__))

static struct text topic_of(struct member *m, const char *suffix)
{
    return arena_printf(&m->client.arena, "%s%s", m->group, suffix);
}

/* Prepares a join; each member is a process of its own. */
static void member_open(struct member *m, void **state, const char *group, const char *id)
{
    const struct find_coordinator_request find = { .key = text_of(group) };
    *m = (struct member){ .group = group, .in = streams_group_heartbeat_request_default };
    client_open(&m->client, *state);
    assert_error(CALL(&m->client, find_coordinator, 3, &find)->error, KAFKA_NONE);

    struct text source = text_of(group), through = topic_of(m, "-repartition");
    struct streams_group_heartbeat_request_key_value compact = { text_of("cleanup.policy"),
                                                                 text_of("compact") };
    struct streams_group_heartbeat_request_topic_info repartition = { .name = through };
    struct streams_group_heartbeat_request_topic_info changelog = {
        topic_of(m, "-changelog"), .topic_configs = KEEP(m, compact), .n_topic_configs = 1
    };
    struct streams_group_heartbeat_request_subtopology subtopologies[] = {
        { text_of("0"), .source_topics = KEEP(m, source), .n_source_topics = 1,
          .repartition_sink_topics = KEEP(m, through), .n_repartition_sink_topics = 1 },
        { text_of("1"), .repartition_source_topics = KEEP(m, repartition),
          .n_repartition_source_topics = 1, .state_changelog_topics = KEEP(m, changelog),
          .n_state_changelog_topics = 1 },
    };
    struct streams_group_heartbeat_request_topology topology = { 0, KEEP(m, subtopologies), 2 };
    m->in.group_id = text_of(group);
    m->in.member_id = m->in.process_id = text_of(id);
    m->in.rebalance_timeout_ms = 60000;
    m->in.endpoint_information_epoch = -1;
    m->in.topology = KEEP(m, topology);
    m->in.n_active_tasks = m->in.n_standby_tasks = m->in.n_warmup_tasks = 0;
}

/* Sends the request as it is, again while the coordinator begins. */
static enum kafka_error send_heartbeat(struct member *m)
{
    do {
        m->out = CALL(&m->client, streams_group_heartbeat, 1, &m->in);
    } while (m->out->error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
             m->out->error == KAFKA_NOT_COORDINATOR);
    return (enum kafka_error)m->out->error;
}

/* A heartbeat; the next one confirms the tasks of its reply. */
static void beat(struct member *m)
{
    assert_error(send_heartbeat(m), KAFKA_NONE);
    m->in.member_epoch = m->out->member_epoch;
    m->in.endpoint_information_epoch = m->out->endpoint_information_epoch;
    m->in.topology = NULL;
    if (m->out->n_active_tasks >= 0) {
        m->told = *m->out;
        m->in.active_tasks = (void *)m->told.active_tasks;
        m->in.standby_tasks = (void *)m->told.standby_tasks;
        m->in.warmup_tasks = (void *)m->told.warmup_tasks;
        m->in.n_active_tasks = m->told.n_active_tasks;
        m->in.n_standby_tasks = m->told.n_standby_tasks;
        m->in.n_warmup_tasks = m->told.n_warmup_tasks;
    }
}

static int32_t count_tasks(const struct streams_group_heartbeat_response_task_set *sets, int32_t n)
{
    int32_t count = 0;
    for (int32_t i = 0; i < n; i++) {
        count += sets[i].n_partitions;
    }
    return count;
}

#define N_TASKS(m, role) count_tasks((m)->told.role##_tasks, (m)->told.n_##role##_tasks)

static struct streams_group_describe_response_group *describe(struct member *m)
{
    struct text id = text_of(m->group);
    const struct streams_group_describe_request in = { .group_ids = &id, .n_group_ids = 1 };
    return CALL(&m->client, streams_group_describe, 1, &in)->groups;
}

/* Heartbeats of both until the group is stable and they have confirmed it; `b` may be NULL. */
static void settle(struct member *a, struct member *b)
{
    for (int stable = 0; stable < 3;) {
        beat(a);
        if (b != NULL) {
            beat(b);
        }
        stable = text_is(describe(a)->group_state, "Stable") ? stable + 1 : 0;
    }
}

/* The lone member of a new group with a source topic of that width. */
static void member_start(struct member *m, void **state, const char *group, int32_t partitions)
{
    member_open(m, state, group, "a");
    make_topic(&m->client, group, partitions, NULL);
    settle(m, NULL);
}

static void member_leave(struct member *m)
{
    m->in.member_epoch = -1;
    assert_error(send_heartbeat(m), KAFKA_NONE);
}

static void assert_status(const struct member *m, int8_t code, const char *detail)
{
    assert_int_equal(m->out->n_status, 1);
    assert_int_equal(m->out->status[0].status_code, code);
    assert_text(m->out->status[0].status_detail, detail);
}

static void configure(struct member *m, const char *name, const char *value)
{
    struct incremental_alter_configs_request_config config = { .name = text_of(name),
                                                               .value = text_of(value) };
    struct incremental_alter_configs_request_resource group = { 32, text_of(m->group), &config, 1 };
    const struct incremental_alter_configs_request in = { .resources = &group, .n_resources = 1 };
    assert_error(CALL(&m->client, incremental_alter_configs, 1, &in)->responses[0].error,
                 KAFKA_NONE);
}

static int32_t width_of(struct member *m, const char *suffix)
{
    struct metadata_request_topic topic = { .name = topic_of(m, suffix) };
    const struct metadata_request in = { .topics = &topic, .n_topics = 1 };
    return CALL(&m->client, metadata, 12, &in)->topics[0].n_partitions;
}

static enum kafka_error commit(struct member *m, int16_t version, int32_t epoch, int32_t index)
{
    struct offset_commit_request_partition partition = offset_commit_request_partition_default;
    struct offset_commit_request_topic topic = { .name = text_of(m->group),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    struct offset_commit_request in = offset_commit_request_default;
    partition.partition_index = index;
    partition.committed_offset = 7;
    in.group_id = text_of(m->group);
    in.member_id = epoch >= 0 ? m->in.member_id : text_of("");
    in.generation_id_or_member_epoch = epoch;
    in.topics = &topic;
    in.n_topics = 1;
    return CALL(&m->client, offset_commit, version, &in)->topics[0].partitions[0].error;
}

static struct offset_fetch_response_group *fetch(struct member *m, struct text id, int32_t epoch)
{
    struct offset_fetch_request_group group = { text_of(m->group), id, epoch, NULL, -1 };
    const struct offset_fetch_request in = { .groups = &group, .n_groups = 1 };
    return CALL(&m->client, offset_fetch, 9, &in)->groups;
}

/* ---- topics -----------------------------------------------------------------------------------*/

static void a_group_waits_for_its_source_and_creates_its_internal_topics(void **state)
{
    struct member a;
    member_open(&a, state, "late", "a");
    beat(&a);
    assert_status(&a, 1, "Source topics late are missing.");
    assert_text(describe(&a)->group_state, "NotReady");
    make_topic(&a.client, "late", 3, NULL);
    while (a.out->status[0].status_code == 1) {
        beat(&a);
    }
    assert_status(&a, 3, "Internal topics are missing: late-changelog, late-repartition");
    assert_int_equal(width_of(&a, "-repartition"), 3);
    assert_int_equal(width_of(&a, "-changelog"), 3);
    settle(&a, NULL);
    assert_int_equal(a.out->n_status, 0);
    assert_int_equal(N_TASKS(&a, active), 6);

    struct text policy = text_of("cleanup.policy");
    struct describe_configs_request_resource topic = { 2, topic_of(&a, "-changelog"), &policy, 1 };
    const struct describe_configs_request in = { .resources = &topic, .n_resources = 1 };
    assert_text(CALL(&a.client, describe_configs, 4, &in)->results[0].configs[0].value, "compact");
    client_close(&a.client);
}

static void a_source_that_grows_takes_all_tasks_away(void **state)
{
    struct member a;
    member_start(&a, state, "grown", 2);
    struct create_partitions_request_topic topic = { text_of("grown"), 3, NULL, -1 };
    const struct create_partitions_request in = { &topic, 1, .timeout_ms = 30000 };
    assert_error(CALL(&a.client, create_partitions, 3, &in)->results[0].error, KAFKA_NONE);
    while (N_TASKS(&a, active) > 0) {
        beat(&a);
    }
    assert_status(
        &a, 2,
        "Existing topic grown-repartition has different number of partitions: expected 3, "
        "found 2");
    client_close(&a.client);
}

static void a_topic_that_cannot_be_created_is_explained(void **state)
{
    struct member a;
    member_open(&a, state, "odd", "a");
    make_topic(&a.client, "odd", 1, NULL);
    a.in.topology->subtopologies[1].state_changelog_topics->topic_configs->value = text_of("never");
    beat(&a);
    char *detail = text_dup(a.out->status[0].status_detail);
    assert_non_null(strstr(detail, "; Creation failed: odd-changelog ("));
    assert_non_null(strstr(detail, "cleanup.policy"));
    free(detail);
    client_close(&a.client);
}

/* Only a rule that denies is in force, so every other operation on the resource is allowed. */
static void deny(struct member *m, enum acl_type type, const char *name,
                 enum acl_operation operation)
{
    struct create_acls_request_creation rules[] = {
        { type, text_of(name), ACL_LITERAL, text_of("User:*"), text_of("*"), ACL_ALL, ACL_ALLOW },
        { type, text_of(name), ACL_LITERAL, text_of("User:*"), text_of("*"), operation, ACL_DENY },
    };
    const struct create_acls_request in = { rules, 2 };
    assert_error(CALL(&m->client, create_acls, 3, &in)->results[1].error, KAFKA_NONE);
}

static void topics_are_created_and_shown_with_the_rights_of_the_client(void **state)
{
    struct member a, b;
    member_open(&a, state, "guarded", "a");
    member_open(&b, state, "guarded", "b");
    make_topic(&a.client, "guarded", 1, NULL);
    deny(&a, ACL_CLUSTER, ACL_CLUSTER_NAME, ACL_CREATE);
    deny(&a, ACL_TOPIC, "guarded-changelog", ACL_CREATE);
    beat(&a);
    assert_status(&a, 3,
                  "Internal topics are missing: guarded-changelog, guarded-repartition; "
                  "Unauthorized to CREATE on topics guarded-changelog.");
    assert_int_equal(width_of(&a, "-repartition"), 0);
    assert_error(describe(&a)->error, KAFKA_NONE);

    deny(&a, ACL_TOPIC, "guarded-repartition", ACL_DESCRIBE);
    assert_error(send_heartbeat(&b), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_error(describe(&a)->error, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_null(describe(&a)->topology);
    assert_int_equal(describe(&a)->n_members, 0);
    client_close(&a.client);
    client_close(&b.client);
}

static void bad_requests_are_refused_and_leave_no_group(void **state)
{
    static char long_id[2000];
    struct member a;
    member_open(&a, state, "bad", "a");
    const struct streams_group_heartbeat_request good = a.in;
    struct streams_group_heartbeat_request_subtopology *first = a.in.topology->subtopologies;

    a.in.topology = NULL;
    assert_error(send_heartbeat(&a), KAFKA_INVALID_REQUEST);
    a.in.member_epoch = 3;
    assert_error(send_heartbeat(&a), KAFKA_GROUP_ID_NOT_FOUND);
    a.in = good;
    a.in.process_id = text_part(memset(long_id, 'p', sizeof long_id), sizeof long_id);
    assert_error(send_heartbeat(&a), KAFKA_INVALID_REQUEST);
    a.in = good;
    first->source_topics[0] = text_of("__consumer_offsets");
    assert_error(send_heartbeat(&a), KAFKA_STREAMS_INVALID_TOPOLOGY);
    first->n_source_topics = 0;
    assert_error(send_heartbeat(&a), KAFKA_STREAMS_INVALID_TOPOLOGY);
    assert_text(a.out->error_message, "No source topics found for subtopology 0");
    first->n_source_topics = 20000; /* enough for a job */
    first->source_topics = arena_alloc_array(&a.client.arena, 20000, sizeof(struct text));
    for (int i = 0; i < first->n_source_topics; i++) {
        first->source_topics[i] = text_of("wide");
    }
    assert_error(send_heartbeat(&a), KAFKA_STREAMS_INVALID_TOPOLOGY);
    assert_error(describe(&a)->error, KAFKA_GROUP_ID_NOT_FOUND);
    client_close(&a.client);
}

/* ---- tasks ------------------------------------------------------------------------------------*/

static void a_task_with_state_moves_when_its_warmup_has_caught_up(void **state)
{
    struct member a, b;
    member_start(&a, state, "warm", 2);
    member_open(&b, state, "warm", "b");
    settle(&a, &b);
    assert_int_equal(N_TASKS(&a, active), 3);
    assert_int_equal(N_TASKS(&b, active), 1);
    assert_int_equal(N_TASKS(&b, warmup), 1);

    struct streams_group_heartbeat_request_task_offset at = { text_of("1"),
                                                              b.told.warmup_tasks->partitions[0],
                                                              5 },
                                                       end = at;
    b.in.task_offsets = &at;
    b.in.task_end_offsets = &end;
    b.in.n_task_offsets = b.in.n_task_end_offsets = 1;
    end.offset = 10006;
    settle(&a, &b);
    assert_int_equal(N_TASKS(&b, warmup), 1);
    assert_int_equal(describe(&a)->members[1].task_end_offsets[0].offset, 10006);
    at.offset = 6;
    settle(&a, &b);
    assert_int_equal(N_TASKS(&a, active), 2);
    assert_int_equal(N_TASKS(&b, active), 2);
    assert_int_equal(N_TASKS(&b, warmup), 0);
    client_close(&a.client);
    client_close(&b.client);
}

/* Kafka Streams does not know where a changelog ends from which it has fetched nothing. */
static void a_warmup_with_nothing_to_restore_ends(void **state)
{
    struct member a, b;
    member_start(&a, state, "idle", 2);
    member_open(&b, state, "idle", "b");
    settle(&a, &b);
    assert_int_equal(a.out->task_offset_interval_ms, 60000);
    assert_int_equal(b.out->task_offset_interval_ms, 100);
    struct streams_group_heartbeat_request_task_offset end = { text_of("1"),
                                                               b.told.warmup_tasks->partitions[0],
                                                               INT64_MAX };
    b.in.task_end_offsets = &end;
    b.in.n_task_end_offsets = 1;

    /* Another changelog of the task is restored for more than twice the idle time. */
    struct streams_group_heartbeat_request_task_offset position = end;
    b.in.task_offsets = &position;
    b.in.n_task_offsets = 1;
    for (position.offset = 100000; position.offset <= 1200000; position.offset += 100000) {
        usleep(100 * 1000);
        beat(&b);
        beat(&a);
        assert_int_equal(N_TASKS(&a, active), 3);
    }
    while (N_TASKS(&b, warmup) > 0) {
        settle(&a, &b);
    }
    assert_int_equal(N_TASKS(&b, active), 2);
    client_close(&a.client);
    client_close(&b.client);
}

static void standbys_and_endpoints_are_told_and_outlive_a_restart(void **state)
{
    struct member a, b;
    member_start(&a, state, "queried", 2);
    configure(&a, "streams.num.standby.replicas", "1");
    configure(&a, "streams.num.warmup.replicas", "0");
    member_open(&b, state, "queried", "b");
    b.in.user_endpoint =
        &(struct streams_group_heartbeat_request_endpoint){ text_of("b.example"), 8080 };
    settle(&a, &b);
    assert_int_equal(N_TASKS(&a, standby), 1);
    assert_int_equal(N_TASKS(&b, standby), 1);
    assert_int_equal(a.out->n_partitions_by_user_endpoint, -1);
    int32_t epoch = a.in.member_epoch;

    daemon_kill(*state);
    daemon_start(*state, SETTINGS);
    struct client before = a.client;
    client_open(&a.client, *state);
    beat(&a);
    assert_int_equal(a.out->member_epoch, epoch);
    assert_int_equal(N_TASKS(&a, active), 2);
    assert_int_equal(a.out->n_partitions_by_user_endpoint, 1);
    const struct streams_group_heartbeat_response_endpoint_partitions *of_b =
        a.out->partitions_by_user_endpoint;
    assert_text(of_b->user_endpoint.host, "b.example");
    assert_int_equal(of_b->n_active_partitions, 2);
    assert_text(of_b->standby_partitions[0].topic, "queried-repartition");
    assert_text(describe(&a)->group_state, "Stable");
    assert_int_equal(describe(&a)->group_epoch, epoch);
    client_close(&before);
    client_close(&a.client);
    client_close(&b.client);
}

static void a_request_to_shut_down_reaches_all_until_the_group_is_empty(void **state)
{
    struct member a, b, c;
    member_start(&a, state, "fatal", 1);
    member_open(&b, state, "fatal", "b");
    member_open(&c, state, "fatal", "c");
    settle(&a, &b);
    b.in.shutdown_application = true;
    member_leave(&b);
    beat(&a);
    assert_status(
        &a, 4,
        "Streams group member b encountered a fatal error and requested a shutdown for the "
        "entire application.");
    member_leave(&a);
    beat(&c);
    assert_int_equal(c.out->n_status, 0);
    client_close(&a.client);
    client_close(&b.client);
    client_close(&c.client);
}

/* ---- offsets, and other kinds of groups -------------------------------------------------------*/

static void old_epochs_commit_for_tasks_that_they_still_have(void **state)
{
    struct member a, b;
    member_start(&a, state, "commits", 2);
    int32_t old = a.in.member_epoch;
    member_open(&b, state, "commits", "b");
    settle(&a, &b);
    int32_t kept = a.told.active_tasks[0].partitions[0];
    assert_true(a.in.member_epoch > old);
    assert_error(commit(&a, 9, old, kept), KAFKA_NONE);
    assert_error(commit(&a, 9, old, 1 - kept), KAFKA_STALE_MEMBER_EPOCH);
    assert_error(commit(&b, 9, old, 1 - kept), KAFKA_STALE_MEMBER_EPOCH);
    assert_error(commit(&a, 9, a.in.member_epoch + 1, kept), KAFKA_STALE_MEMBER_EPOCH);
    assert_error(commit(&a, 8, a.in.member_epoch, kept), KAFKA_UNSUPPORTED_VERSION);
    assert_error(commit(&a, 9, -1, kept), KAFKA_UNKNOWN_MEMBER_ID);
    assert_error(fetch(&a, a.in.member_id, old)->error, KAFKA_STALE_MEMBER_EPOCH);
    assert_int_equal(fetch(&a, a.in.member_id, a.in.member_epoch)->n_topics, 1);
    client_close(&a.client);
    client_close(&b.client);
}

static struct join_group_response *join_classic(struct member *m)
{
    struct join_group_request_protocol protocol = { text_of("stream"), bytes_of("", 0) };
    struct join_group_request in = join_group_request_default;
    in.group_id = text_of(m->group);
    in.member_id = text_of("");
    in.session_timeout_ms = in.rebalance_timeout_ms = 60000;
    in.protocol_type = text_of("consumer");
    in.protocols = &protocol;
    in.n_protocols = 1;
    return CALL(&m->client, join_group, 3, &in);
}

static void an_empty_group_changes_its_protocol_and_keeps_its_offsets(void **state)
{
    struct member a, b;
    struct text id = text_of("both"), type = text_of("Streams");
    const struct delete_groups_request delete = { &id, 1 };
    const struct list_groups_request list = { .types_filter = &type, .n_types_filter = 1 };
    member_start(&a, state, "both", 1);
    member_open(&b, state, "both", "b");
    assert_error(commit(&a, 9, a.in.member_epoch, 0), KAFKA_NONE);
    assert_error(join_classic(&a)->error, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_error(CALL(&a.client, delete_groups, 2, &delete)->results->error, KAFKA_NON_EMPTY_GROUP);
    member_leave(&a);
    assert_text(describe(&a)->group_state, "Empty");
    int32_t n_listed = CALL(&a.client, list_groups, 5, &list)->n_groups;

    const struct join_group_response *classic = join_classic(&a);
    assert_error(classic->error, KAFKA_NONE);
    assert_int_equal(CALL(&a.client, list_groups, 5, &list)->n_groups, n_listed - 1);
    assert_error(send_heartbeat(&b), KAFKA_GROUP_ID_NOT_FOUND);
    assert_text(describe(&a)->error_message, "Group both is not a streams group.");
    const struct leave_group_request leave = { .group_id = id, .member_id = classic->member_id };
    assert_error(CALL(&a.client, leave_group, 2, &leave)->error, KAFKA_NONE);

    settle(&b, NULL);
    assert_int_equal(fetch(&b, TEXT_NULL, -1)->topics[0].partitions[0].committed_offset, 7);
    member_leave(&b);
    assert_error(CALL(&a.client, delete_groups, 2, &delete)->results->error, KAFKA_NONE);
    assert_text(describe(&a)->error_message, "Group both not found.");
    assert_int_equal(fetch(&b, TEXT_NULL, -1)->n_topics, 0);
    client_close(&a.client);
    client_close(&b.client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_waits_for_its_source_and_creates_its_internal_topics),
        cmocka_unit_test(a_source_that_grows_takes_all_tasks_away),
        cmocka_unit_test(a_topic_that_cannot_be_created_is_explained),
        cmocka_unit_test(topics_are_created_and_shown_with_the_rights_of_the_client),
        cmocka_unit_test(bad_requests_are_refused_and_leave_no_group),
        cmocka_unit_test(a_task_with_state_moves_when_its_warmup_has_caught_up),
        cmocka_unit_test(a_warmup_with_nothing_to_restore_ends),
        cmocka_unit_test(standbys_and_endpoints_are_told_and_outlive_a_restart),
        cmocka_unit_test(a_request_to_shut_down_reaches_all_until_the_group_is_empty),
        cmocka_unit_test(old_epochs_commit_for_tasks_that_they_still_have),
        cmocka_unit_test(an_empty_group_changes_its_protocol_and_keeps_its_offsets),
    };
    return cmocka_run_group_tests(tests, start, stop);
}

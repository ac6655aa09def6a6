/* Consumer groups with a real daemon: both versions, administration, parked heartbeats on a
 * connection, topics that appear, and a restart. tests/unit/coord/consumer_test.c has the rules. */
#include "steps.h"

static struct consumer_group_heartbeat_request joining(const char *group, const char *member,
                                                       struct text *topic)
{
    struct consumer_group_heartbeat_request in = consumer_group_heartbeat_request_default;
    in.group_id = text_of(group);
    in.member_id = text_of(member);
    in.rebalance_timeout_ms = 60000;
    in.subscribed_topic_names = topic;
    in.n_subscribed_topic_names = topic != NULL;
    in.n_topic_partitions = 0;
    return in;
}

/* Asks again while the coordinator loads. */
static struct consumer_group_heartbeat_response *
heartbeat(struct client *client, int16_t version, const struct consumer_group_heartbeat_request *in)
{
    const struct find_coordinator_request find = { .key = in->group_id };
    struct consumer_group_heartbeat_response *out;
    do {
        CALL(client, find_coordinator, 0, &find);
        out = CALL(client, consumer_group_heartbeat, version, in);
    } while (out->error == KAFKA_NOT_COORDINATOR ||
             out->error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    return out;
}

/* The heartbeat with which a member says that it owns what it was told. */
static struct consumer_group_heartbeat_request
acknowledging(struct client *client, const char *group,
              const struct consumer_group_heartbeat_response *told)
{
    struct consumer_group_heartbeat_request in = consumer_group_heartbeat_request_default;
    assert_error(told->error, KAFKA_NONE);
    in.group_id = text_of(group);
    in.member_id = told->member_id;
    in.member_epoch = told->member_epoch;
    in.n_topic_partitions = told->assignment->n_topic_partitions;
    in.topic_partitions = arena_zalloc_array(&client->arena, (size_t)in.n_topic_partitions,
                                             sizeof *in.topic_partitions);
    for (int32_t i = 0; i < in.n_topic_partitions; i++) {
        in.topic_partitions[i].topic_id = told->assignment->topic_partitions[i].topic_id;
        in.topic_partitions[i].partitions = told->assignment->topic_partitions[i].partitions;
        in.topic_partitions[i].n_partitions = told->assignment->topic_partitions[i].n_partitions;
    }
    return in;
}

static struct consumer_group_describe_response_group *describe(struct client *client,
                                                               int16_t version, const char *group)
{
    struct text id = text_of(group);
    const struct consumer_group_describe_request in = { .group_ids = &id, .n_group_ids = 1 };
    return CALL(client, consumer_group_describe, version, &in)->groups;
}

static void a_group_is_joined_described_and_listed_in_every_version(void **state)
{
    struct text topic = text_of("versions"), type = text_of("Consumer");
    const struct list_groups_request list = { .types_filter = &type, .n_types_filter = 1 };
    struct client client;
    client_open(&client, *state);
    make_topic(&client, topic.data, 4, NULL);
    for (int16_t version = 0; version <= 1; version++) {
        struct text id = text_of(version == 0 ? "v0" : "v1");
        const struct consumer_group_heartbeat_request in =
            joining(id.data, version ? "m" : "", &topic);
        const struct consumer_group_heartbeat_response *out = heartbeat(&client, version, &in);
        assert_error(out->error, KAFKA_NONE);
        assert_int_equal(out->member_id.len, version == 0 ? UUID_TEXT_LEN : 1);
        assert_int_equal(out->assignment->topic_partitions[0].n_partitions, 4);

        const struct consumer_group_describe_response_group *group =
            describe(&client, version, id.data);
        assert_text(group->group_state, "Stable");
        assert_text(group->assignor_name, "uniform");
        assert_int_equal(group->assignment_epoch, 2);
        assert_int_equal(group->members[0].member_type, version == 0 ? -1 : 1);
        assert_text(group->members[0].target_assignment.topic_partitions[0].topic_name, "versions");
        const struct describe_groups_request classic = { .groups = &id, .n_groups = 1 };
        assert_error(CALL(&client, describe_groups, 6, &classic)->groups[0].error,
                     KAFKA_GROUP_ID_NOT_FOUND);
    }
    assert_error(describe(&client, 1, "none")->error, KAFKA_GROUP_ID_NOT_FOUND);
    const struct list_groups_response *listed = CALL(&client, list_groups, 5, &list);
    assert_int_equal(listed->n_groups, 2);
    assert_text(listed->groups[0].protocol_type, "consumer");
    client_close(&client);
}

static void set_group_config(struct client *client, const char *group, const char *name,
                             const char *value)
{
    struct incremental_alter_configs_request_config config = { .name = text_of(name),
                                                               .value = text_of(value) };
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = 32, .resource_name = text_of(group), .configs = &config, .n_configs = 1
    };
    const struct incremental_alter_configs_request in = { .resources = &resource,
                                                          .n_resources = 1 };
    assert_error(CALL(client, incremental_alter_configs, 1, &in)->responses[0].error, KAFKA_NONE);
}

/* With this interval a heartbeat stays for five seconds; a hundred of them would end the test. */
static void a_parked_heartbeat_holds_up_no_request(void **state)
{
    struct text topic = text_of("parked");
    struct client client, other;
    client_open(&client, *state);
    make_topic(&client, topic.data, 2, NULL);
    set_group_config(&client, "parked", "consumer.heartbeat.interval.ms", "15000");
    struct consumer_group_heartbeat_request in = joining("parked", "m", &topic);
    const struct consumer_group_heartbeat_response *out = heartbeat(&client, 1, &in);
    assert_int_equal(out->heartbeat_interval_ms, 15000);
    in = acknowledging(&client, "parked", out);
    struct offset_fetch_request_group group = { .group_id = in.group_id,
                                                .member_id = in.member_id,
                                                .n_topics = -1 };
    const struct offset_fetch_request fetch = { .groups = &group, .n_groups = 1 };
    for (int i = 0; i < 100; i++) {
        group.member_epoch = in.member_epoch + i % 2;
        int32_t first = client_send(&client, &wire_consumer_group_heartbeat, 1, &in);
        int32_t second = client_send(&client, &wire_offset_fetch, 9, &fetch);
        out = client_receive(&client, &wire_consumer_group_heartbeat, 1, first);
        assert_error(out->error, KAFKA_NONE);
        const struct offset_fetch_response *fetched =
            client_receive(&client, &wire_offset_fetch, 9, second);
        assert_error(fetched->groups[0].error, i % 2 ? KAFKA_STALE_MEMBER_EPOCH : KAFKA_NONE);
    }
    client_open(&other, *state);
    client_send(&other, &wire_consumer_group_heartbeat, 1, &in);
    client_close(&other);
    assert_int_equal(describe(&client, 1, "parked")->n_members, 1);
    client_close(&client);
}

static void a_pattern_takes_new_topics_also_after_a_restart(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "wild-1", 1, NULL);
    struct consumer_group_heartbeat_request in = joining("wild", "m", NULL);
    in.subscribed_topic_regex = text_of("wild-[0-9]+");
    const struct consumer_group_heartbeat_response *out = heartbeat(&client, 1, &in);
    assert_int_equal(out->assignment->n_topic_partitions, 1);
    for (int32_t n = 2; n <= 3; n++) {
        struct client admin;
        in = acknowledging(&client, "wild", out);
        if (n == 3) {
            daemon_kill(*state);
            daemon_start(*state, GROUP_SETTINGS);
        }
        client_open(&admin, *state);
        make_topic(&admin, n == 2 ? "wild-2" : "wild-3", 1, NULL);
        do {
            out = heartbeat(&admin, 1, &in);
            assert_error(out->error, KAFKA_NONE);
            in.member_epoch = out->member_epoch;
        } while (out->assignment == NULL);
        assert_int_equal(out->assignment->n_topic_partitions, n);
        arena_take(&client.arena, &admin.arena);
        client_close(&admin);
    }
    client_close(&client);
}

static void the_feature_turns_the_protocol_off_and_on(void **state)
{
    struct text topic = text_of("versions");
    const struct consumer_group_heartbeat_request in = joining("switched", "m", &topic);
    struct client client;
    client_open(&client, *state);
    for (int16_t level = 0; level <= 1; level++) {
        struct update_features_request_feature_update update = { .feature =
                                                                     text_of("group.version"),
                                                                 .max_version_level = level,
                                                                 .upgrade_type = level ? 1 : 2 };
        const struct update_features_request set = { .timeout_ms = 30000,
                                                     .feature_updates = &update,
                                                     .n_feature_updates = 1 };
        enum kafka_error expected = level == 0 ? KAFKA_UNSUPPORTED_VERSION : KAFKA_NONE;
        assert_error(CALL(&client, update_features, 2, &set)->error, KAFKA_NONE);
        assert_error(heartbeat(&client, 1, &in)->error, expected);
        assert_error(describe(&client, 1, "switched")->error, expected);
    }
    client_close(&client);
}

/* Joins "back" as a static classic member that subscribes to the topic "back". */
static struct join_group_response *join_classic(struct client *client, int16_t version,
                                                struct text member, const char *type)
{
    struct join_group_request_protocol range = { .name = text_of("range"),
                                                 .metadata =
                                                     bytes_of("\0\0\0\0\0\1\0\4back\0\0\0\0", 16) };
    struct join_group_request in = join_group_request_default;
    in.group_id = text_of("back");
    in.member_id = member;
    in.group_instance_id = text_of("instance");
    in.session_timeout_ms = in.rebalance_timeout_ms = 600000;
    in.protocol_type = text_of(type);
    in.protocols = &range;
    in.n_protocols = 1;
    return CALL(client, join_group, version, &in);
}

static void a_static_member_converts_a_stable_group_back_without_a_rebalance(void **state)
{
    struct text topic = text_of("back");
    struct consumer_group_heartbeat_request in = joining("back", "m", &topic);
    struct sync_group_request sync = sync_group_request_default;
    struct client client;
    client_open(&client, *state);
    make_topic(&client, topic.data, 4, NULL);
    in.instance_id = text_of("instance");
    int32_t epoch = 0;
    for (int16_t version = 9; version >= 8; version--) { /* 8 cannot skip the assignment */
        /* A converted group is also stable before its first assignment, which raises the epoch. */
        const struct consumer_group_describe_response_group *group;
        do {
            assert_error(heartbeat(&client, 1, &in)->error, KAFKA_NONE);
            group = describe(&client, 1, "back");
        } while (!text_is(group->group_state, "Stable") || group->assignment_epoch == epoch);
        epoch = group->assignment_epoch;
        struct join_group_response *out = join_classic(&client, version, in.member_id, "connect");
        assert_error(out->error, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
        assert_text(out->member_id, "");

        out = join_classic(&client, version, text_of(""), "consumer");
        assert_error(out->error, KAFKA_NONE);
        assert_int_equal(out->generation, epoch);
        assert_int_equal(out->skip_assignment, version == 9);
        assert_error(describe(&client, 1, "back")->error, KAFKA_GROUP_ID_NOT_FOUND);
        sync.group_id = in.group_id;
        sync.member_id = out->member_id;
        sync.generation = epoch;
        const struct sync_group_response *synced = CALL(&client, sync_group, 3, &sync);
        assert_error(synced->error, version == 9 ? KAFKA_NONE : KAFKA_REBALANCE_IN_PROGRESS);
        assert_int_equal(synced->assignment.len, version == 9 ? 36 : 0); /* four partitions */
    }
    client_close(&client);
}

static void offsets_of_unknown_topics_are_listed_last(void **state)
{
    struct text topic = text_of("order");
    const struct consumer_group_heartbeat_request join = joining("order", "m", &topic);
    struct offset_fetch_request_group group = offset_fetch_request_group_default;
    const struct offset_fetch_request in = { .groups = &group, .n_groups = 1 };
    struct offset_fetch_request_group_topic topics[2] = { 0 };
    struct client client;
    client_open(&client, *state);
    memset(&topics[0].topic_id, 7, sizeof topics[0].topic_id);
    topics[1].topic_id = make_topic(&client, topic.data, 1, NULL);
    assert_error(heartbeat(&client, 1, &join)->error, KAFKA_NONE);
    group.group_id = join.group_id;
    group.topics = topics;
    group.n_topics = 2;
    const struct offset_fetch_response_group *out = CALL(&client, offset_fetch, 10, &in)->groups;
    assert_int_equal(out->n_topics, 2);
    assert_true(uuid_equal(&out->topics[0].topic_id, &topics[1].topic_id));
    assert_true(uuid_equal(&out->topics[1].topic_id, &topics[0].topic_id));
    client_close(&client);
}

/* The member's epoch can change while its OffsetFetch is in flight. */
static void a_fetch_with_an_old_epoch_counts_after_a_live_reset(void **state)
{
    struct text topic = text_of("reset");
    struct consumer_group_heartbeat_request join = joining("reset", "a", &topic);
    struct reset_offsets_request_offset target = { .topic = topic, .metadata = text_of("") };
    const struct reset_offsets_request reset = { .group_id = topic,
                                                 .offsets = &target,
                                                 .n_offsets = 1 };
    struct client client;
    client_open(&client, *state);
    make_topic(&client, topic.data, 1, NULL);
    int32_t old_epoch = heartbeat(&client, 1, &join)->member_epoch;
    join.member_epoch = -1;
    assert_error(heartbeat(&client, 1, &join)->error, KAFKA_NONE);
    assert_error(CALL(&client, reset_offsets, 0, &reset)->error, KAFKA_NONE);
    join.member_epoch = 0;
    int32_t epoch = heartbeat(&client, 1, &join)->member_epoch;

    struct offset_fetch_request_group_topic asked = { .name = topic,
                                                      .partition_indexes = &target.partition,
                                                      .n_partition_indexes = 1 };
    struct offset_fetch_request_group group = { .group_id = topic,
                                                .member_id = join.member_id,
                                                .member_epoch = old_epoch,
                                                .topics = &asked,
                                                .n_topics = 1 };
    const struct offset_fetch_request fetch = { .groups = &group, .n_groups = 1 };
    assert_error(CALL(&client, offset_fetch, 9, &fetch)->groups->error, KAFKA_NONE);

    struct offset_commit_request_partition progress = { .committed_offset = 1 };
    struct offset_commit_request_topic to = { .name = topic,
                                              .partitions = &progress,
                                              .n_partitions = 1 };
    const struct offset_commit_request commit = { .group_id = topic,
                                                  .member_id = join.member_id,
                                                  .generation_id_or_member_epoch = epoch,
                                                  .topics = &to,
                                                  .n_topics = 1 };
    assert_error(CALL(&client, offset_commit, 9, &commit)->topics->partitions->error, KAFKA_NONE);
    client_close(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_is_joined_described_and_listed_in_every_version),
        cmocka_unit_test(a_static_member_converts_a_stable_group_back_without_a_rebalance),
        cmocka_unit_test(offsets_of_unknown_topics_are_listed_last),
        cmocka_unit_test(a_fetch_with_an_old_epoch_counts_after_a_live_reset),
        cmocka_unit_test(a_parked_heartbeat_holds_up_no_request),
        cmocka_unit_test(a_pattern_takes_new_topics_also_after_a_restart),
        cmocka_unit_test(the_feature_turns_the_protocol_off_and_on),
    };
    return cmocka_run_group_tests(tests, start_daemon_for_groups, stop_daemon);
}

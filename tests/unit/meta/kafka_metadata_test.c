/* Kafka's metadata log: a real one (tests/support/kafka), and small ones made here. */
#include "../../support/test.h"

#include <chronik/io/file.h>
#include <chronik/meta/config.h>
#include <chronik/meta/kafka_metadata.h>
#include <chronik/meta/kafka_record.h>
#include <chronik/wire/codec.h>
#include <chronik/wire/records.h>
#include <errno.h>
#include <unistd.h>

static const char *setting(const struct image *image, enum image_resource type, const char *of,
                           const char *name)
{
    return image_config(image_configs(image, type, text_of(of)), text_of(name)).data;
}

static void a_real_log_tells_topics_and_settings(void **state)
{
    struct kafka_metadata k;
    struct buf left = { 0 };
    (void)state;
    assert_int_equal(kafka_metadata_load(KAFKA_DIRECTORY "/" KRAFT_LOG_DIR, &k), 0);
    assert_int_equal(image_topic_count(k.image), 5);
    assert_null(image_topic(k.image, text_of("gone")));
    assert_true(image_topic(k.image, text_of("__consumer_offsets"))->internal);
    assert_int_equal(image_topic(k.image, text_of("__consumer_offsets"))->n_partitions, 2);

    assert_string_equal(setting(k.image, IMAGE_TOPIC, "keep", "retention.ms"), "-1");
    assert_null(setting(k.image, IMAGE_TOPIC, "keep", "max.message.bytes")); /* unset again */
    assert_string_equal(setting(k.image, IMAGE_TOPIC, "table", "cleanup.policy"), "compact");
    assert_string_equal(setting(k.image, IMAGE_TOPIC, "__consumer_offsets", "cleanup.policy"),
                        "compact");
    assert_string_equal(setting(k.image, IMAGE_BROKER, "", "log.retention.ms"), "-1");

    const struct image_partition *p = &image_topic(k.image, text_of("keep"))->partitions[0];
    assert_int_equal(p->n_replicas, 1);
    assert_int_equal(p->isr[0], 1);
    assert_int_equal(image_next_producer_id(k.image) % 1000, 0);
    assert_true(image_next_producer_id(k.image) >= 1000);
    kafka_metadata_name_left(&k, &left);
    assert_int_equal(left.len, 0);
    kafka_metadata_release(&k);
}

/* ---- logs made here ---------------------------------------------------------------------------*/

struct fixture {
    char dir[64];
    struct batch_builder builder;
    struct buf file;
    int64_t next;
};

static int set_up(void **state)
{
    struct fixture *fixture = mem_zalloc(sizeof *fixture);
    snprintf(fixture->dir, sizeof fixture->dir, "/tmp/chronik-kraft.XXXXXX");
    assert_non_null(mkdtemp(fixture->dir));
    batch_builder_init(&fixture->builder);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    if (!test_keeps(fixture->dir)) {
        dir_remove_all(fixture->dir);
    }
    batch_builder_release(&fixture->builder);
    buf_release(&fixture->file);
    free(fixture);
    return 0;
}

static void put_batch(struct fixture *fixture, struct bytes key, struct bytes value)
{
    fixture->builder.base_offset = fixture->next++;
    fixture->builder.leader_epoch = 7;
    batch_builder_add(&fixture->builder, 0, key, value, bytes_of(NULL, 0), 0);
    struct bytes batch = batch_builder_finish(&fixture->builder);
    buf_put(&fixture->file, batch.data, batch.len);
    batch_builder_reset(&fixture->builder);
}

static void put_control(struct fixture *fixture, uint8_t type)
{
    const uint8_t key[] = { 0, 0, 0, type };
    fixture->builder.attributes = BATCH_CONTROL;
    put_batch(fixture, bytes_of(key, sizeof key), bytes_of("", 0));
    fixture->builder.attributes = 0;
}

/* A setting of all brokers: each says which record counted last. */
static void put_setting(struct fixture *fixture, const char *name, const char *value)
{
    struct buf record = { 0 };
    const uint8_t head[] = { 1, 4, 0, IMAGE_BROKER, 1 };
    buf_put(&record, head, sizeof head);
    buf_put_u8(&record, (uint8_t)(strlen(name) + 1));
    buf_put(&record, name, strlen(name));
    buf_put_u8(&record, (uint8_t)(strlen(value) + 1));
    buf_put(&record, value, strlen(value));
    buf_put_u8(&record, 0);
    put_batch(fixture, bytes_of(NULL, 0), buf_bytes(&record));
    buf_release(&record);
}

/* One without fields that count: 23 begins a transaction, 24 ends it, 25 aborts it. */
static void put_mark(struct fixture *fixture, uint8_t type, uint8_t version)
{
    const uint8_t record[] = { 1, type, version, 0 };
    put_batch(fixture, bytes_of(NULL, 0), bytes_of(record, sizeof record));
}

static void put_record(struct fixture *fixture, uint8_t type, const struct wire_api *schema,
                       const void *message)
{
    const uint8_t head[] = { 1, type, 0 };
    struct chain body = { 0 };
    struct buf record = { 0 };
    wire_encode(schema->request, 0, true, message, &body);
    buf_put(&record, head, sizeof head);
    chain_copy(&body, buf_reserve(&record, body.len));
    record.len += body.len;
    put_batch(fixture, bytes_of(NULL, 0), buf_bytes(&record));
    chain_release(&body);
    buf_release(&record);
}

static void put_user(struct fixture *fixture, const char *name, uint8_t letter)
{
    uint8_t keys[32];
    memset(keys, letter, sizeof keys);
    const struct user_scram_credential_record record = {
        .name = text_of(name),
        .mechanism = SASL_SCRAM_256,
        .salt = bytes_of(keys, 8),
        .stored_key = bytes_of(keys, sizeof keys),
        .server_key = bytes_of(keys, sizeof keys),
        .iterations = 4096,
    };
    put_record(fixture, 11, &meta_user_scram_credential_record, &record);
}

static void put_rule(struct fixture *fixture, uint8_t id, const char *topic, int8_t operation)
{
    const struct access_control_entry_record record = {
        .id = { { id } },
        .resource_type = ACL_TOPIC,
        .resource_name = text_of(topic),
        .pattern_type = ACL_LITERAL,
        .principal = text_of("User:app"),
        .host = text_of("*"),
        .operation = operation,
        .permission_type = ACL_ALLOW,
    };
    put_record(fixture, 18, &meta_access_control_entry_record, &record);
}

static void save(struct fixture *fixture, const char *name)
{
    char *path = mem_sprintf("%s/%s", fixture->dir, name);
    assert_int_equal(file_replace(path, buf_bytes(&fixture->file)), 0);
    buf_clear(&fixture->file);
    free(path);
}

static void save_snapshot(struct fixture *fixture, const char *name, const char *value, bool whole)
{
    fixture->next = 0;
    put_control(fixture, 3);
    put_setting(fixture, "a", value);
    if (whole) {
        put_control(fixture, 4);
    }
    save(fixture, name);
}

static void expect(struct fixture *fixture, const char *name, const char *value)
{
    struct kafka_metadata k;
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), 0);
    const char *found = setting(k.image, IMAGE_BROKER, "", name);
    if (value != NULL) {
        assert_non_null(found);
        assert_string_equal(found, value);
    } else {
        assert_null(found);
    }
    kafka_metadata_release(&k);
}

static void aborted_and_unfinished_transactions_do_not_count(void **state)
{
    struct fixture *fixture = *state;
    put_setting(fixture, "a", "1");
    put_mark(fixture, 23, 0);
    put_setting(fixture, "a", "aborted");
    put_mark(fixture, 25, 0);
    put_mark(fixture, 23, 0);
    put_setting(fixture, "b", "ended");
    put_mark(fixture, 24, 0);
    put_mark(fixture, 23, 0);
    put_setting(fixture, "a", "unfinished");
    save(fixture, "00000000000000000000.log");
    expect(fixture, "a", "1");
    expect(fixture, "b", "ended");
}

static void the_newest_whole_snapshot_and_the_log_behind_it_count(void **state)
{
    struct fixture *fixture = *state;
    save_snapshot(fixture, "00000000000000000010-0000000003.checkpoint", "older", true);
    save_snapshot(fixture, "00000000000000000020-0000000007.checkpoint", "newest", true);
    save_snapshot(fixture, "00000000000000000030-0000000007.checkpoint", "torn", false);
    save_snapshot(fixture, "00000000000000000040-0000000007.checkpoint.part", "part", true);
    fixture->next = 15;
    for (int i = 0; i < 5; i++) {
        put_setting(fixture, "a", "below the snapshot");
    }
    put_setting(fixture, "b", "above it");
    save(fixture, "00000000000000000015.log");
    expect(fixture, "a", "newest");
    expect(fixture, "b", "above it");

    struct kafka_metadata k;
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), 0);
    assert_int_equal(k.end.epoch, 7);
    assert_int_equal(k.end.offset, 21);
    kafka_metadata_release(&k);
}

static void a_torn_end_is_passed_over_and_a_gap_is_not(void **state)
{
    struct fixture *fixture = *state;
    struct kafka_metadata k;
    put_setting(fixture, "a", "1");
    put_setting(fixture, "a", "torn");
    fixture->file.len -= 3;
    save(fixture, "00000000000000000000.log");
    expect(fixture, "a", "1");
    fixture->next = 9;
    put_setting(fixture, "a", "2");
    save(fixture, "00000000000000000009.log");
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), -EBADMSG);
    assert_null(k.image);
}

static void users_and_access_rules_are_told(void **state)
{
    struct fixture *fixture = *state;
    struct kafka_metadata k;
    struct buf left = { 0 };
    const struct remove_user_scram_credential_record left_user = { text_of("gone"),
                                                                   SASL_SCRAM_256 };
    const struct remove_access_control_entry_record left_rule = { { { 2 } } };
    put_user(fixture, "app", 'a');
    put_user(fixture, "gone", 'g');
    put_user(fixture, "app", 'b'); /* a new password */
    put_record(fixture, 22, &meta_remove_user_scram_credential_record, &left_user);
    put_rule(fixture, 1, "orders", ACL_READ);
    put_rule(fixture, 2, "gone", ACL_READ);
    put_rule(fixture, 3, "orders", 99); /* of a later Kafka */
    put_record(fixture, 19, &meta_remove_access_control_entry_record, &left_rule);
    save(fixture, "00000000000000000000.log");
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), 0);

    assert_int_equal(image_credential_count(k.image), 1);
    const struct scram_credential *c = image_credential(k.image, text_of("app"), SASL_SCRAM_256);
    assert_non_null(c);
    assert_int_equal(c->stored_key[0], 'b');
    struct arena arena;
    struct acl_rule *rules;
    arena_init(&arena, 0);
    assert_int_equal(acl_find(image_acl(k.image), NULL, &arena, &rules), 1);
    assert_true(text_is(rules[0].name, "orders") && text_is(rules[0].principal, "User:app"));
    arena_release(&arena);
    kafka_metadata_name_left(&k, &left);
    assert_non_null(memmem(left.data, left.len, "access rules", 12));
    buf_release(&left);
    kafka_metadata_release(&k);
}

static void what_is_not_known_is_named_or_refused(void **state)
{
    struct fixture *fixture = *state;
    struct kafka_metadata k;
    struct buf left = { 0 };
    put_mark(fixture, 10, 0);
    put_mark(fixture, 200, 5);
    save(fixture, "00000000000000000000.log");
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), 0);
    kafka_metadata_name_left(&k, &left);
    buf_put_u8(&left, 0);
    assert_string_equal((char *)left.data, "delegation tokens");
    buf_release(&left);
    kafka_metadata_release(&k);

    fixture->next = 0;
    put_mark(fixture, 9, 1); /* a topic is removed, as a later version says it */
    save(fixture, "00000000000000000000.log");
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), -ENOTSUP);
}

static void put_quota(struct fixture *fixture, const char *key, double value, bool remove)
{
    struct client_quota_record_entity entities[] = { { text_of("user"), text_of("app") },
                                                     { text_of("client-id"), TEXT_NULL } };
    const struct client_quota_record record = {
        .entities = entities, .n_entities = 2, .key = text_of(key), .value = value, .remove = remove
    };
    struct chain body = { 0 };
    struct buf bytes = { 0 };
    const uint8_t head[] = { 1, 14, 0 };
    buf_put(&bytes, head, sizeof head);
    wire_encode(meta_client_quota_record.request, 0, true, &record, &body);
    chain_copy(&body, buf_reserve(&bytes, body.len));
    bytes.len += body.len;
    put_batch(fixture, bytes_of(NULL, 0), buf_bytes(&bytes));
    chain_release(&body);
    buf_release(&bytes);
}

static void quotas_are_read(void **state)
{
    struct fixture *fixture = *state;
    struct kafka_metadata k;
    put_quota(fixture, "producer_byte_rate", 5, false);
    put_quota(fixture, "consumer_byte_rate", 6, false);
    put_quota(fixture, "of.a.later.kafka", 7, false);
    put_quota(fixture, "producer_byte_rate", 0, true);
    save(fixture, "00000000000000000000.log");
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), 0);
    assert_int_equal(quotas_count(image_quotas(k.image)), 1);
    const struct quota *quota = quotas_at(image_quotas(k.image), 0);
    assert_true(text_is(quota->entity.user, "app") && quota->entity.client.data == NULL);
    assert_true(quota->values[QUOTA_CONSUMED] == 6 && quota->values[QUOTA_PRODUCED] == 0);
    kafka_metadata_release(&k);
}

static void without_a_log_there_is_nothing(void **state)
{
    struct fixture *fixture = *state;
    struct kafka_metadata k;
    struct buf before = { 0 }, after = { 0 };
    assert_int_equal(kafka_metadata_load("/nowhere", &k), -ENOENT);
    assert_int_equal(kafka_metadata_load(fixture->dir, &k), -ENOENT);
    kraft_log_fingerprint(fixture->dir, &before);
    assert_int_equal(before.len, 0);
    put_setting(fixture, "a", "1");
    save(fixture, "00000000000000000000.log");
    kraft_log_fingerprint(fixture->dir, &before);
    put_setting(fixture, "a", "longer");
    save(fixture, "00000000000000000000.log");
    kraft_log_fingerprint(fixture->dir, &after);
    assert_false(bytes_equal(buf_bytes(&before), buf_bytes(&after)));
    buf_release(&before);
    buf_release(&after);
}

int main(void)
{
#define MADE_HERE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_real_log_tells_topics_and_settings),
        MADE_HERE(aborted_and_unfinished_transactions_do_not_count),
        MADE_HERE(the_newest_whole_snapshot_and_the_log_behind_it_count),
        MADE_HERE(a_torn_end_is_passed_over_and_a_gap_is_not),
        MADE_HERE(users_and_access_rules_are_told),
        MADE_HERE(what_is_not_known_is_named_or_refused),
        MADE_HERE(quotas_are_read),
        MADE_HERE(without_a_log_there_is_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

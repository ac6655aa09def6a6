/* The schema registry and its log: commits, changes of leader, compaction, other writers. */
#include "registry_fixture.h"

#include "coord/registry/rest.h"
#include "meta/image/internal.h"

#include <chronik/meta/features.h>
#include <chronik/meta/mirror.h>

#define ADD(subject, type) "POST /subjects/" subject "/versions {'schema':'`" type "`'}"
#define KEY(subject, version)                                                                      \
    "{'keytype':'SCHEMA','subject':'" subject "','version':" version ",'magic':1}"
#define OLD_KEY         "{'subject':'a','version':1,'magic':0,'keytype':'SCHEMA'}"
#define VALUE(id, type) " {'id':" id ",'schema':'`" type "`'}\n"

static struct registry *registry_of(struct registry_fixture *fx)
{
    return fx->base.machine;
}

static bool is_repaired(void *fx)
{
    return !timer_is_set(&registry_of(fx)->repair);
}

static bool awaits_commit(void *fx)
{
    return !list_empty(&((struct registry_fixture *)fx)->base.waits);
}

/* Acts in the turn that has started a registration's job, so before the loop can notice its end. */
struct intruder {
    struct loop_task task;
    struct registry_fixture *fx;
    const char *produces; /* NULL: it unloads the registry */
};

static void intrude(struct loop_task *task)
{
    struct intruder *intruder = container_of(task, struct intruder, task);
    struct list *first = list_first(&registry_of(intruder->fx)->lanes[LANE_WRITE].requests);
    assert_true(first != NULL && container_of(first, struct rest, link)->in_job != NULL);
    if (intruder->produces != NULL) {
        assert_null(registry_produce(intruder->fx, intruder->produces));
    } else {
        fixture_reload(&intruder->fx->base);
    }
}

static void await_with_intruder(struct registry_exchange *exchange, const char *produces)
{
    struct intruder intruder = { .fx = exchange->fx, .produces = produces };
    loop_task_init(&intruder.task, intrude);
    loop_defer(exchange->fx->base.loop, LOOP_SUBMIT, &intruder.task);
    registry_await(exchange);
}

static void records_have_confluents_form(void **state)
{
    static const char KEY_BYTES[] =
        "{\"keytype\":\"SCHEMA\",\"subject\":\"a\",\"version\":1,\"magic\":1}";
    static const char VALUE_BYTES[] =
        "{\"subject\":\"a\",\"version\":1,\"id\":1,\"schema\":\"\\\"int\\\"\",\"deleted\":false}";
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    assert_true(
        bytes_equal(fx->base.records[0].record.key, bytes_of(KEY_BYTES, strlen(KEY_BYTES))));
    assert_true(
        bytes_equal(fx->base.records[0].record.value, bytes_of(VALUE_BYTES, strlen(VALUE_BYTES))));
}

static void concurrent_writers_take_turns(void **state)
{
    struct registry_exchange *first = registry_send(*state, ADD("a", "int"));
    struct registry_exchange *other = registry_send(*state, ADD("a", "string"));
    expect(ADD("a", "int"), "{'id':1}");
    expect_response(first, "{'id':1}");
    expect_response(other, "{'error_code':409*");
    for (int i = 0; i < 1000; i++) {
        first = registry_send(*state, "DELETE /subjects/b");
    }
    expect_error("DELETE /subjects/b", 42901);
    expect_response(first, "{'error_code':40401*");
}

static void nothing_uncommitted_is_shown(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    fx->base.commits_at_once = false;
    struct registry_exchange *write = registry_send(fx, ADD("a", "long"));
    fixture_run_until(&fx->base, awaits_commit, fx);
    struct registry_exchange *read = registry_send(fx, "GET /schemas/ids/2");
    expect("GET /schemas/ids/1", "*int*");
    assert_false(write->is_done || read->is_done);
    fixture_reload(&fx->base);
    assert_error(write->error, KAFKA_REQUEST_TIMED_OUT);
    assert_error(read->error, KAFKA_NOT_COORDINATOR);
    expect(ADD("a", "long"), "{'id':2}");
}

/* Another writer gives a second id to a schema that the topic's subject already has. */
static void an_uncommitted_id_is_not_valid_in_a_record(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("t-value", "int"), "{'id':1}");
    fx->base.commits_at_once = false;
    registry_inherit(fx, KEY("b", "1") VALUE("2", "int"));
    const struct registry_exchange *verdict = registry_ask_verdict(
        fx, (struct registry_verify_request_schema){ .topic = text_of("t"), .id = 2 });
    expect("GET /schemas/ids/1", "*int*");
    expect("GET /schemas/ids/1", "*int*");
    assert_false(verdict->is_done);
    fixture_reload(&fx->base);
    assert_int_equal(verdict->status, -1);
}

static void unload_during_a_job_declines_the_request(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    struct registry_exchange *write = registry_send(fx, ADD("a", "long"));
    await_with_intruder(write, NULL);
    assert_error(write->error, KAFKA_NOT_COORDINATOR);
    expect(ADD("a", "double"), "{'id':2}");
}

static void a_full_registry_refuses_only_its_largest_holder(void **state)
{
    struct registry_fixture *fx = *state;
    image_put_feature(fx->base.image, text_of(LEVEL_FEATURE), LEVEL_OF_HOLDERS);
    fx->user = "shop";
    expect(ADD("shop", "int"), "{'id':1}");
    fx->user = "admin";
    expect("DELETE /subjects/shop/versions/1", "1");
    registry_compact(fx);
    struct catalog *catalog = &registry_of(fx)->catalog;
    assert_true(text_is(holders_largest(&catalog->holders)->principal, "shop"));
    holder_charge(&catalog->holders, holders_largest(&catalog->holders), CATALOG_BYTES_MAX);
    catalog->bytes += CATALOG_BYTES_MAX;
    fx->user = "shop";
    expect(ADD("shop", "long"), "{'error_code':50001*256 MiB*");
    fx->user = "pay";
    expect(ADD("pay", "long"), "{'id':2}");
}

static void refused_writes_leave_reads_working(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    fx->base.refuse = KAFKA_COORDINATOR_NOT_AVAILABLE;
    expect(ADD("a", "long"), "{'error_code':50001*replicas*");
    fx->base.refuse = KAFKA_THROTTLING_QUOTA_EXCEEDED;
    struct registry_exchange *write = registry_send(fx, ADD("a", "long"));
    registry_await(write);
    assert_error(write->error, KAFKA_NOT_COORDINATOR); /* the listener sends the request again */
    expect(ADD("a", "int"), "{'id':1}");
    fx->base.refuse = KAFKA_NONE;
    registry_of(fx)->catalog.bytes += CATALOG_BYTES_MAX;
    expect(ADD("a", "long"), "{'error_code':50001*256 MiB*");
    assert_non_null(registry_produce(fx, KEY("b", "1") VALUE("2", "long")));
    expect("DELETE /subjects/a/versions/1", "1");
}

static void id_is_not_reused_after_compaction(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    expect("DELETE /subjects/a", "[1]");
    expect("DELETE /subjects/a?permanent=true", "[1]");
    assert_null(registry_produce(fx, "{'keytype':'NOOP','magic':0}"));
    registry_compact(fx);
    expect(ADD("a", "long"), "{'id':2}");

    assert_null(registry_produce(fx, KEY("a", "1")));
    fixture_run_until(&fx->base, is_repaired, fx);
    registry_compact(fx);
    expect(ADD("a", "null"), "{'id':3}");
}

static void ids_skip_ahead_once_after_a_restore(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    fx->base.log.restored_end = (int64_t)fx->base.n_records;
    fixture_reload(&fx->base);
    expect(ADD("a", "long"), "{'id':100002}");
    registry_compact(fx);
    expect(ADD("a", "double"), "{'id':100003}");
    expect(ADD(":.x:a", "int"), "{'id':100001}");
}

static struct image_topic *add_topic(struct registry_fixture *fx, int32_t n_partitions)
{
    struct image_topic *topic =
        image_add_topic(fx->base.image, &(struct uuid){ { 1 } }, text_of("_schemas"));
    image_add_partitions(fx->base.image, topic, n_partitions);
    return topic;
}

static void mirrored_topic_is_read_only_then_ids_skip_ahead(void **state)
{
    struct image_topic *topic = add_topic(*state, 1);
    struct image_mirrored mirrored = { .mirrored_end = 1 };
    registry_inherit(*state, KEY("a", "1") VALUE("1", "int"));
    topic->mirror_state = MIRROR_ACTIVE;
    expect(ADD("a", "int"), "{'id':1}");
    expect(ADD("a", "long"), "{'error_code':50001*read-only until it is promoted*");
    topic->mirror_state = MIRROR_STOPPING;
    expect(ADD("a", "long"), "{'error_code':50001*being promoted*");
    topic->mirror_state = MIRROR_STOPPED;
    topic->partitions[0].mirror = &mirrored;
    expect(ADD("a", "long"), "{'id':100002}");
    topic->partitions[0].mirror = NULL;
    topic->mirror_state = MIRROR_NONE;
}

static void several_partitions_refuse_writes(void **state)
{
    add_topic(*state, 2);
    expect(ADD("a", "int"), "{'error_code':50001*several partitions*");
}

static void hard_delete_covers_every_spelling(void **state)
{
    struct registry_fixture *fx = *state;
    registry_inherit(fx, OLD_KEY VALUE("1", "int"));
    expect("DELETE /subjects/a/versions/1", "1");
    expect("DELETE /subjects/a/versions/1?permanent=true", "1");
    registry_compact(fx);
    expect("GET /subjects?deleted=true", "[]");

    registry_inherit(fx, OLD_KEY VALUE("2", "int") KEY("a", "1"));
    fixture_run_until(&fx->base, is_repaired, fx);
    registry_compact(fx);
    expect("GET /subjects?deleted=true", "[]");
}

static void old_log_is_taken_over(void **state)
{
    struct registry_fixture *fx = *state;
    registry_inherit(fx, OLD_KEY " {'id': 4, 'schema': '{`type`: `int`}', 'references': null}");
    registry_inherit(fx, "{'keytype':'CONFIG','subject':null} {'compatibilityLevel':'FULL'}");
    registry_inherit(fx, KEY("b", "1") VALUE("5", "long"));
    registry_inherit(fx, "{'keytype':'DELETE_SUBJECT','subject':'b'} {'version':2}");
    registry_inherit(fx, KEY("b", "2") VALUE("4", "null"));
    registry_inherit(fx, KEY("c", "3") " {'id':9,'schema':'`bytes`','deleted':true}");
    registry_inherit(fx, "garbage x\n{'keytype':'KEK'} {}\n" KEY("d", "1") " {'id':12,");
    fixture_reload(&fx->base);
    assert_int_equal(registry_of(fx)->catalog.n_skipped, 3);
    expect("GET /subjects", "['a','b']");
    expect("GET /subjects/b/versions", "[2]");
    expect("GET /config", "{'compatibilityLevel':'FULL'}");
    expect("GET /schemas/ids/4/schema", "{'type': 'int'}");
    expect("GET /subjects/b/versions/2/schema", "'null'");
    expect("GET /schemas/ids/9/schema", "'bytes'");
    expect(ADD("a", "int"), "{'id':4}");
    expect(ADD("e", "null"), "{'id':13}");
}

static void unparsable_predecessor_refuses_the_comparison(void **state)
{
    registry_inherit(*state, KEY("a", "1") " {'id':1,'schema':'`int`','references':[{'name':'R','"
                                           "subject':'a','version':1}]}");
    expect(ADD("a", "long"), "{'error_code':409*CANNOT_COMPARE*circle*");
}

static void other_writers_cannot_change_an_id(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    assert_non_null(registry_produce(fx, KEY("b", "1") VALUE("1", "long")));
    assert_non_null(registry_produce(fx, OLD_KEY VALUE("2", "long")));
    assert_non_null(registry_produce(fx, KEY("a", "1") " {}"));
    assert_non_null(
        registry_produce(fx, KEY("b", "1") VALUE("2", "long") KEY("c", "1") VALUE("2", "null")));
    assert_null(registry_produce(fx, KEY("b", "1") VALUE("1", "int")));
    assert_null(registry_produce(fx, KEY("a", "1") "\n" KEY("a", "1") VALUE("2", "long")));
    expect("GET /subjects/a/versions/1/schema", "'long'");
}

static void other_writers_cannot_reuse_a_deleted_id(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    assert_non_null(registry_produce(fx, KEY("a", "1") "\n" KEY("b", "1") VALUE("1", "long")));
    assert_null(registry_produce(fx, KEY("a", "1")));
    assert_non_null(registry_produce(fx, KEY("b", "1") VALUE("1", "long")));
    fixture_run_until(&fx->base, is_repaired, fx);
    registry_compact(fx);
    assert_non_null(registry_produce(fx, KEY("b", "1") VALUE("1", "long")));
    assert_null(registry_produce(fx, KEY("b", "1") VALUE("1", "int") KEY("b", "1")));
    expect("PUT /mode {'mode':'IMPORT'}", "*");
    assert_null(registry_produce(fx, KEY("b", "1") VALUE("1", "long")));
}

static void redpandas_records_count_only_at_their_offset(void **state)
{
#define SEQ_KEY(node) "{'keytype':'SCHEMA','subject':'a','version':1,'seq':0,'node':" node "}"
    registry_inherit(*state, SEQ_KEY("1") VALUE("1", "int") SEQ_KEY("2") VALUE("1", "long"));
    expect("GET /schemas/ids/1/schema", "'int'");
    assert_non_null(registry_produce(*state, SEQ_KEY("3") VALUE("1", "int")));
}

static void uncommitted_write_delays_no_other_subject(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", "int"), "{'id':1}");
    expect(ADD("b", "int"), "{'id':1}");
    fx->base.commits_at_once = false;
    registry_send(fx, "DELETE /subjects/b");
    fixture_run_until(&fx->base, awaits_commit, fx);
    struct registry_exchange *read = registry_send(fx, "GET /subjects/b/versions?deletedOnly=true");
    expect("GET /subjects/a/versions/latest", "*'id':1,*");
    expect("GET /subjects/a/versions", "[1]");
    expect("POST /subjects/a {'schema':'`int`'}", "*'id':1,*");
    expect(ADD("a", "int"), "{'id':1}");
    assert_false(read->is_done);
}

static void comparison_is_repeated_after_another_writer(void **state)
{
    struct registry_exchange *write = registry_send(*state, ADD("a", "int"));
    await_with_intruder(write, KEY("a", "1") VALUE("1", "string"));
    expect_response(write, "{'error_code':409*");
}

static void long_lists_and_deletes_take_several_turns(void **state)
{
    enum { N = 1500 };
    struct registry_fixture *fx = *state;
    struct buf numbers = { 0 };
    for (int i = 1; i <= N; i++) {
        int version = i * 7 % N + 1;
        registry_inherit(
            fx, arena_printf(&fx->base.arena, KEY("a", "%d") VALUE("%d", "int"), version, i).data);
        buf_printf(&numbers, "%c%d", i == 1 ? '[' : ',', i);
    }
    buf_put(&numbers, "]", sizeof "]");
    struct registry_exchange *list = registry_send(fx, "GET /subjects/a/versions");
    expect_response(list, (char *)numbers.data);
    assert_true(list->n_parts > 1);
    expect("GET /subjects/a/versions?offset=1400&limit=2", "[1401,1402]");
    expect("DELETE /subjects/a", (char *)numbers.data);
    expect("DELETE /subjects/a?permanent=true", (char *)numbers.data);
    expect("GET /subjects?deleted=true", "[]");
    buf_release(&numbers);
}

/* A list in several parts could mix the states before and after a write. The readers together use
 * up the budget of a turn. */
static void a_thousand_versions_are_listed_from_one_state(void **state)
{
    struct registry_fixture *fx = *state;
    struct registry_exchange *lists[8];
    for (int i = 1; i <= 1000; i++) {
        registry_inherit(
            fx, arena_printf(&fx->base.arena, KEY("a", "%d") VALUE("%d", "int"), i, i).data);
    }
    for (size_t i = 0; i < countof(lists); i++) {
        lists[i] = registry_send(fx, "GET /subjects/a/versions");
    }
    for (size_t i = 0; i < countof(lists); i++) {
        expect_response(lists[i], "[1,2,*,999,1000]");
        assert_int_equal(lists[i]->n_parts, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        registry_test(records_have_confluents_form),
        registry_test(concurrent_writers_take_turns),
        registry_test(nothing_uncommitted_is_shown),
        registry_test(an_uncommitted_id_is_not_valid_in_a_record),
        registry_test(unload_during_a_job_declines_the_request),
        registry_test(a_full_registry_refuses_only_its_largest_holder),
        registry_test(refused_writes_leave_reads_working),
        registry_test(id_is_not_reused_after_compaction),
        registry_test(ids_skip_ahead_once_after_a_restore),
        registry_test(mirrored_topic_is_read_only_then_ids_skip_ahead),
        registry_test(several_partitions_refuse_writes),
        registry_test(hard_delete_covers_every_spelling),
        registry_test(old_log_is_taken_over),
        registry_test(unparsable_predecessor_refuses_the_comparison),
        registry_test(other_writers_cannot_change_an_id),
        registry_test(other_writers_cannot_reuse_a_deleted_id),
        registry_test(redpandas_records_count_only_at_their_offset),
        registry_test(uncommitted_write_delays_no_other_subject),
        registry_test(comparison_is_repeated_after_another_writer),
        registry_test(a_thousand_versions_are_listed_from_one_state),
        registry_test(long_lists_and_deletes_take_several_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

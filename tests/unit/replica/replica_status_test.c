/* The state of a node's replicas: what is counted, on which node, and what is logged. */
#include "replica_fixture.h"

#include "../meta/image_case.h"

static struct replica_fixture fx;
static struct buf said;

static void keep(struct diag *diag, enum diag_level level, enum diag_module module,
                 const char *message)
{
    (void)diag;
    (void)module;
    buf_printf(&said, "%s %s\n", diag_level_name(level), message);
}

/* A topic with three replicas, all in sync, led by node 1. */
static void begin(void)
{
    replica_fixture_init(&fx, 2);
    fx.diag.sink = keep;
    make_topic(&fx, 3, true);
}

static void end(void)
{
    replica_fixture_release(&fx);
    buf_release(&said);
}

static void becomes(int32_t leader, const char *isr)
{
    change(&fx, leader, isr);
    tell_all(&fx);
}

static const struct replica_stats *at(int32_t id)
{
    return &fx.nodes[id].replicas.stats;
}

/* How many lines say this; they are forgotten. */
static unsigned times_said(const char *text)
{
    unsigned n = 0;
    buf_put_u8(&said, '\0');
    for (const char *at = (const char *)said.data; (at = strstr(at, text)) != NULL; at++) {
        n++;
    }
    said.len = 0;
    return n;
}

static void the_leader_counts_what_its_partition_lacks(void **state)
{
    (void)state;
    begin();
    assert_int_equal(at(1)->n[REPLICA_UNDER_REPLICATED], 0);
    assert_int_equal(at(1)->n[REPLICA_AT_MIN_ISR], 0);
    becomes(1, "12");
    assert_int_equal(at(1)->n[REPLICA_UNDER_REPLICATED], 1);
    assert_int_equal(at(1)->n[REPLICA_AT_MIN_ISR], 1);
    becomes(1, "1");
    assert_int_equal(at(1)->n[REPLICA_UNDER_REPLICATED], 1);
    assert_int_equal(at(1)->n[REPLICA_AT_MIN_ISR], 0);
    assert_int_equal(at(1)->n[REPLICA_UNDER_MIN_ISR], 1);
    assert_int_equal(at(2)->n[REPLICA_UNDER_MIN_ISR], 0);
    becomes(1, "123");
    becomes(2, "23"); /* another one leads, and has the loss */
    assert_int_equal(at(1)->n[REPLICA_UNDER_REPLICATED], 0);
    assert_int_equal(at(2)->n[REPLICA_UNDER_REPLICATED], 1);
    assert_int_equal(at(1)->shrinks, 2);
    assert_int_equal(at(1)->expands, 1);
    assert_int_equal(at(2)->shrinks, 1);
    assert_int_equal(at(3)->shrinks + at(3)->expands, 0);
    end();
}

static void a_failed_directory_takes_its_replicas_offline(void **state)
{
    (void)state;
    begin();
    becomes(1, "12");
    replicas_fail(&fx.nodes[1].replicas, fx.nodes[1].store);
    assert_int_equal(at(1)->n[REPLICA_OFFLINE], 1);
    assert_int_equal(at(1)->n[REPLICA_UNDER_REPLICATED], 0);
    end();
}

static void what_becomes_of_a_partition_is_said_once(void **state)
{
    (void)state;
    begin();
    said.len = 0;
    becomes(1, "12");
    assert_int_equal(times_said("INFO the in-sync set has shrunk topic=t partition=0 leader=1 "
                                "isr=1,2 replicas=1,2,3"),
                     1);
    becomes(1, "123");
    assert_int_equal(times_said("INFO the in-sync set has grown"), 1);
    end();
}

static void many_changes_are_counted(void **state)
{
    (void)state;
    begin();
    for (unsigned i = 0; i < 20; i++) {
        becomes(1, "12");
        becomes(1, "123");
    }
    run_ms(&fx, 1100);
    unsigned before = times_said("\n");
    assert_int_equal(before, 8); /* three of each kind, and two counts */
    becomes(1, "12");
    assert_int_equal(times_said("has shrunk"), 1);
    end();
}

static void a_new_leader_reports_an_unclean_election(void **state)
{
    (void)state;
    begin();
    becomes(1, "1");
    make_eligible(&fx, 3);
    tell_all(&fx);
    becomes(3, "3");
    assert_int_equal(at(3)->from_eligible, 1);
    assert_int_equal(times_said("unclean"), 0);
    change_uncleanly(&fx, 2);
    tell_all(&fx);
    assert_int_equal(times_said("WARN unclean election"), 1);
    assert_int_equal(at(2)->unclean, 1);
    assert_int_equal(at(1)->unclean + at(3)->unclean, 0);
    end();
}

static void a_node_is_behind_until_its_replicas_are_in_sync(void **state)
{
    (void)state;
    begin();
    becomes(1, "13");
    assert_true(replica_is_awaited(partition_at(&fx, 2)));
    assert_false(replica_is_awaited(partition_at(&fx, 3)));
    assert_false(replica_is_needed(partition_at(&fx, 2)));
    assert_true(replica_is_needed(partition_at(&fx, 3)));
    becomes(1, "123");
    assert_false(replica_is_awaited(partition_at(&fx, 2)));
    assert_false(replica_is_needed(partition_at(&fx, 3)));
    end();
}

static void a_node_is_unready_whenever_a_replica_is_outside_the_isr(void **state)
{
    (void)state;
    begin();
    struct replicas *r = &fx.nodes[2].replicas;
    catch_up_start(r);
    assert_true(r->catch_up.done);
    becomes(1, "13");
    run_ms(&fx, 12000);
    assert_false(r->catch_up.done);
    assert_true(r->catch_up.has_been_done);
    assert_int_equal(times_said("WARN not ready"), 1);
    becomes(1, "123");
    run_ms(&fx, 1);
    assert_true(r->catch_up.done);
    end();
}

/* ---- metrics ----------------------------------------------------------------------------------*/

static struct buf page;

static void render(int32_t id, bool each)
{
    struct topic_metrics topics;
    page.len = 0;
    topic_metrics_init(&topics, &fx.nodes[id].replicas, each);
    while (!topic_metrics_write(&topics, 0)) { /* one topic at a time */
    }
    topic_metrics_append(&topics, &page);
    topic_metrics_release(&topics);
    buf_put_u8(&page, '\0');
}

static bool shows(const char *line)
{
    char *whole = mem_sprintf("\n%s\n", line);
    bool found = strstr((const char *)page.data, whole) != NULL;
    free(whole);
    return found;
}

/* A scrape calls again in each turn that the metrics of groups need. */
static void a_complete_page_gets_no_topic_twice(void **state)
{
    (void)state;
    struct topic_metrics topics;
    begin();
    topic_metrics_init(&topics, &fx.nodes[1].replicas, false);
    assert_true(topic_metrics_write(&topics, UINT64_MAX));
    size_t len = topics.families[0].len;
    assert_true(len > 0);
    assert_true(topic_metrics_write(&topics, UINT64_MAX));
    assert_int_equal(topics.families[0].len, len);
    topic_metrics_release(&topics);
    end();
}

static void each_partition_has_its_series(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 10);
    becomes(1, "12");
    render(1, false);
    assert_true(shows("kafka_cluster_partition_underreplicated{topic=\"t\",partition=\"0\"} 1"));
    assert_true(shows("kafka_cluster_partition_underminisr{topic=\"t\",partition=\"0\"} 0"));
    assert_true(shows("kafka_cluster_partition_atminisr{topic=\"t\",partition=\"0\"} 1"));
    assert_true(shows("kafka_cluster_partition_replicascount{topic=\"t\",partition=\"0\"} 3"));
    assert_true(shows("kafka_log_log_logstartoffset{topic=\"t\",partition=\"0\"} 0"));
    assert_true(shows("kafka_log_log_logendoffset{topic=\"t\",partition=\"0\"} 10"));
    assert_true(shows("kafka_log_log_numlogsegments{topic=\"t\",partition=\"0\"} 1"));
    assert_true(shows("kafka_topic_partition_leader{topic=\"t\",partition=\"0\"} 1"));
    assert_true(shows("kafka_topic_partition_leader_is_preferred{topic=\"t\",partition=\"0\"} 1"));
    render(2, false); /* a follower has its log */
    assert_true(shows("kafka_log_log_logendoffset{topic=\"t\",partition=\"0\"} 0"));
    assert_null(strstr((const char *)page.data, "kafka_cluster_partition_replicascount{"));
    buf_release(&page);
    end();
}

/* Of 1,201 partitions one is not well. */
static void many_partitions_are_added_up(void **state)
{
    static const int32_t replicas[] = { 1, 2 };
    (void)state;
    begin();
    for (uint8_t i = 0; i < 20; i++) {
        char name[] = { 'm', 'a', 'n', 'y', '-', (char)('a' + i), '\0' };
        apply_topic(fx.image, name, (uint8_t)(i + 2), 60, replicas, 2);
        replicas_topic_changed(&fx.nodes[1].replicas, image_topic(fx.image, text_of(name)));
    }
    becomes(1, "1");
    render(1, false);
    assert_true(shows("kafka_cluster_partition_replicascount{topic=\"many-a\"} 120"));
    assert_true(shows("kafka_cluster_partition_underminisr{topic=\"many-t\"} 0"));
    assert_true(shows("kafka_cluster_partition_underminisr{topic=\"t\",partition=\"0\"} 1"));
    assert_null(strstr((const char *)page.data, "topic=\"many-a\",partition="));
    render(1, true);
    assert_true(shows("kafka_cluster_partition_atminisr{topic=\"many-t\",partition=\"59\"} 1"));
    buf_release(&page);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_leader_counts_what_its_partition_lacks),
        cmocka_unit_test(a_failed_directory_takes_its_replicas_offline),
        cmocka_unit_test(what_becomes_of_a_partition_is_said_once),
        cmocka_unit_test(many_changes_are_counted),
        cmocka_unit_test(a_new_leader_reports_an_unclean_election),
        cmocka_unit_test(a_node_is_behind_until_its_replicas_are_in_sync),
        cmocka_unit_test(a_node_is_unready_whenever_a_replica_is_outside_the_isr),
        cmocka_unit_test(a_complete_page_gets_no_topic_twice),
        cmocka_unit_test(each_partition_has_its_series),
        cmocka_unit_test(many_partitions_are_added_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Replicas that move by themselves: what the controller begins, and what comes of it. */
#include "decide_case.h"

#include "meta/controller/moves/moves.h"

#include <chronik/meta/duty.h>

/* ---- a cluster that copies --------------------------------------------------------------------*/

static void raise_level(struct decide_case *t, int16_t level)
{
    struct command_set_features_feature f = { text_of(LEVEL_FEATURE), level };
    const struct command_set_features c = { .features = &f, .n_features = 1 };
    assert_int_equal(apply_one(t->image, COMMAND_SET_FEATURES, &c).error, KAFKA_NONE);
}

static void begin_to_move(struct decide_case *t, unsigned brokers, const char *racks)
{
    begin(t, brokers, racks);
    raise_level(t, LEVEL_OF_MOVES);
}

static void set_duty(struct decide_case *t, int32_t broker, const char *duty)
{
    char name[12];
    struct command_change_configs_change change = { text_of("chronik.duty"), text_of(duty) };
    snprintf(name, sizeof name, "%d", (int)broker);
    const struct command_change_configs c = {
        .type = IMAGE_BROKER, .name = text_of(name), .changes = &change, .n_changes = 1
    };
    assert_int_equal(apply_one(t->image, COMMAND_CHANGE_CONFIGS, &c).error, KAFKA_NONE);
}

/* One duty after the other, until none is left: how many partitions begin to move. */
static size_t do_duties(struct decide_case *t)
{
    const struct command_id id = { .node = -1 };
    size_t begun = 0;
    t->c.moves.scan = SCAN_DUE;
    for (unsigned n = 0; n < 1000; n++) {
        decision_release(&t->d);
        decision_init(&t->d, &t->arena, &id, 0);
        controller_decide_duty(&t->c, &t->d);
        if (t->d.n == 0) {
            return begun;
        }
        begun += t->d.moves != NULL ? t->d.moves->n : 0;
        assert_int_equal(apply_decision(t->image, &t->d).n_refused, 0);
    }
    fail_msg("there is always something to do");
    return 0;
}

static void lose(struct decide_case *t, int32_t broker)
{
    controller_find_node(&t->c, broker)->gone = true;
    do_duties(t);
}

static void come_back(struct decide_case *t, int32_t broker)
{
    controller_find_node(&t->c, broker)->gone = false;
    apply_state(t->image, broker, false);
}

/* The leader finds all replicas in sync that serve. */
static void copy(struct decide_case *t, const struct image_topic *topic, int32_t partition)
{
    const struct image_partition *p = &topic->partitions[partition];
    struct meta_change_isr_request_member isr[IMAGE_REPLICAS_MAX];
    struct meta_change_isr_request_partition asked = { .topic_id = topic->id,
                                                       .partition = partition,
                                                       .leader_epoch = p->leader_epoch,
                                                       .partition_epoch = p->epoch,
                                                       .isr = isr };
    if (p->leader < 0) {
        return;
    }
    for (unsigned i = 0; i < p->n_replicas; i++) {
        if (broker_usable(t->image, p->replicas[i])) {
            isr[asked.n_isr++] = (struct meta_change_isr_request_member){ p->replicas[i], -1 };
        }
    }
    const struct meta_change_isr_request request = {
        .epoch = image_broker(t->image, p->leader)->epoch, .partitions = &asked, .n_partitions = 1
    };
    if (asked.n_isr > (int32_t)p->n_isr) {
        assert_int_equal(decide_as(t, p->leader, META_CHANGE_ISR, &request), DECIDE_DONE);
        apply_decision(t->image, &t->d);
        t->sequence++;
    }
}

static void copy_all(struct decide_case *t)
{
    for (size_t i = 0; i < image_topic_count(t->image); i++) {
        const struct image_topic *topic = image_topic_at(t->image, i);
        for (int32_t k = 0; k < topic->n_partitions; k++) {
            copy(t, topic, k);
        }
    }
}

static void assert_moves(const struct decide_case *t, const char *replicas, const char *adding,
                         const char *removing)
{
    const struct image_partition *p = partition_of(t->image, "t", 0);
    assert_ids(p->replicas, p->n_replicas, replicas);
    assert_ids(p->adding, p->n_adding, adding);
    assert_ids(p->removing, p->n_removing, removing);
}

/* Asks for other replicas of partition 0 of "t", as people do. */
static enum kafka_error ask_to_move(struct decide_case *t, const int32_t *replicas, int32_t n)
{
    struct meta_reassign_request_partition partition = { .replicas = (int32_t *)(uintptr_t)replicas,
                                                         .n_replicas = n };
    struct meta_reassign_request_topic topic = { .name = text_of("t"),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    const struct meta_reassign_request request = { .topics = &topic,
                                                   .n_topics = 1,
                                                   .allow_factor_change = true };
    decide_and_apply(t, META_REASSIGN, &request);
    return (enum kafka_error)((struct meta_reassign_response *)t->response)
        ->topics[0]
        .partitions[0]
        .error;
}

static void delete_topic(struct decide_case *t, uint8_t id)
{
    const struct command_delete_topic gone = { .topic_id = { { id } } };
    assert_int_equal(apply_one(t->image, COMMAND_DELETE_TOPIC, &gone).error, KAFKA_NONE);
}

static void assert_says(struct text message, const char *expected)
{
    char text[512];
    snprintf(text, sizeof text, "%.*s", TEXT_ARG(message));
    if (strstr(text, expected) == NULL) {
        fail_msg("\"%s\" does not say \"%s\"", text, expected);
    }
}

/* ---- draining ---------------------------------------------------------------------------------*/

static void a_replica_leaves_when_its_successor_is_in_sync(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 4, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 2, 1, 3 }, 3);
    set_duty(&t, 2, "draining");
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 1); /* that goes first */
    assert_moves(&t, "4 1 3 2", "4", "2");
    assert_true(partition_of(t.image, "t", 0)->own_move);
    assert_int_equal(do_duties(&t), 0);
    copy_all(&t);
    assert_moves(&t, "4 1 3", "", "");
    assert_false(partition_of(t.image, "t", 0)->own_move);
    assert_int_equal(do_duties(&t), 0);
    assert_int_equal(t.d.moves->n_empty, 1);
    assert_int_equal(t.d.moves->empty[0], 2);
    end(&t);
}

static void a_copy_under_way_keeps_its_brokers_busy(void **state)
{
    enum { PARTITIONS = MOVES_AT_ONCE + 5 };
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 4, NULL);
    apply_topic(t.image, "t", 1, PARTITIONS, (int32_t[]){ 1, 2, 3 }, 3);
    set_duty(&t, 2, "draining");
    assert_int_equal(do_duties(&t), MOVES_AT_ONCE);
    assert_int_equal(do_duties(&t), 0);
    copy_all(&t);
    assert_int_equal(do_duties(&t), PARTITIONS - MOVES_AT_ONCE);
    end(&t);
}

static void a_broker_that_is_to_stay_after_all_stays(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    set_duty(&t, 2, "draining");
    set_duty(&t, 3, "draining");
    do_duties(&t);
    assert_moves(&t, "1 4 5 2 3", "4 5", "2 3");
    set_duty(&t, 2, "active");
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->n_adding, 1);
    assert_ids(partition_of(t.image, "t", 0)->removing, 1, "3");
    set_duty(&t, 3, "active");
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->n_replicas, 3);
    assert_ids(partition_of(t.image, "t", 0)->isr, 3, "1 2 3");
    end(&t);
}

static void a_resting_broker_leads_nothing_and_gets_nothing(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 4, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    apply_topic(t.image, "alone", 2, 1, (int32_t[]){ 1 }, 1);
    set_duty(&t, 1, "resting");
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);
    assert_int_equal(partition_of(t.image, "alone", 0)->leader, 1);
    t.c.balance.is_due = true;
    assert_int_equal(do_duties(&t), 0);
    struct meta_create_topics_request_topic topic = { .name = text_of("new"),
                                                      .partitions = 6,
                                                      .replication = 3 };
    const struct meta_create_topics_request request = { .topics = &topic, .n_topics = 1 };
    decide_and_apply(&t, META_CREATE_TOPICS, &request);
    for (int32_t i = 0; i < 6; i++) {
        const struct image_partition *p = partition_of(t.image, "new", i);
        assert_false(image_has(p->replicas, p->n_replicas, 1));
    }
    set_duty(&t, 1, "active");
    t.c.balance.is_due = true;
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 1);
    end(&t);
}

/* Sets what a broker is to do as a client does: the error, and the message in `t->response`. */
static enum kafka_error ask_broker(struct decide_case *t, const char *broker, const char *setting,
                                   const char *value, bool validate_only)
{
    struct meta_change_configs_request_change change = { .name = text_of(setting),
                                                         .value = text_of(value) };
    struct meta_change_configs_request_resource resource = {
        .type = IMAGE_BROKER, .name = text_of(broker), .changes = &change, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .resources = &resource,
                                                         .n_resources = 1,
                                                         .validate_only = validate_only };
    decide_and_apply(t, META_CHANGE_CONFIGS, &request);
    return (enum kafka_error)((struct meta_change_configs_response *)t->response)
        ->resources[0]
        .error;
}

static enum kafka_error ask_duty(struct decide_case *t, const char *broker, const char *duty,
                                 bool validate_only)
{
    return ask_broker(t, broker, "chronik.duty", duty, validate_only);
}

static void assert_duty_says(const struct decide_case *t, const char *expected)
{
    assert_says(((struct meta_change_configs_response *)t->response)->resources[0].message,
                expected);
}

static void a_drain_that_cannot_end_is_refused(void **state)
{
    struct decide_case t;
    (void)state;
    begin(&t, 4, "aabb");
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 3, 2 }, 3);
    assert_int_equal(ask_duty(&t, "1", "draining", false), KAFKA_INVALID_CONFIG);
    assert_duty_says(&t, "raise it first");
    raise_level(&t, LEVEL_OF_MOVES);
    assert_int_equal(ask_duty(&t, "9", "draining", false), KAFKA_BROKER_ID_NOT_REGISTERED);
    assert_int_equal(ask_duty(&t, "01", "draining", false), KAFKA_BROKER_ID_NOT_REGISTERED);
    assert_int_equal(ask_duty(&t, "1", "draining", true), KAFKA_NONE);
    assert_int_equal(do_duties(&t), 0);
    assert_int_equal(ask_duty(&t, "1", "draining", false), KAFKA_NONE);
    for (unsigned validate = 0; validate < 2; validate++) {
        assert_int_equal(ask_duty(&t, "2", "draining", validate), KAFKA_POLICY_VIOLATION);
        assert_duty_says(&t, "cannot drain broker 2: 1 topic has up to 3 replicas, and 2 brokers "
                             "would remain that serve and are active (t)");
    }
    assert_int_equal(ask_duty(&t, "1", "active", false), KAFKA_NONE);
    delete_topic(&t, 1);
    apply_topic(t.image, "u", 2, 1, (int32_t[]){ 1, 3 }, 2);
    lose(&t, 4); /* 3 is the only one of its rack that is left */
    assert_int_equal(ask_duty(&t, "3", "draining", false), KAFKA_POLICY_VIOLATION);
    assert_duty_says(&t, "would be in fewer racks than now (u)");
    assert_int_equal(ask_duty(&t, "3", "draining-any-rack", false), KAFKA_NONE);
    end(&t);
}

static void a_broker_that_another_ones_drain_needs_cannot_be_drained(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 4, 5 }, 3);
    assert_int_equal(ask_duty(&t, "1", "draining", false), KAFKA_NONE);
    assert_int_equal(ask_duty(&t, "2", "draining", false), KAFKA_NONE);
    assert_int_equal(ask_duty(&t, "3", "draining", false),
                     KAFKA_POLICY_VIOLATION); /* it is empty */
    end(&t);
}

enum { GB = 1000 * 1000 * 1000 };

static void set_disk(struct decide_case *t, int32_t broker, uint64_t total_gb, uint64_t free_gb,
                     uint64_t logs_gb)
{
    struct controller_node *node = controller_find_node(&t->c, broker);
    node->disk_bytes = total_gb * GB;
    node->disk_free = free_gb * GB;
    node->disk_logs = logs_gb * GB;
}

static void a_drain_that_would_fill_the_others_is_refused(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 4, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    set_disk(&t, 1, 4000, 100, 1000); /* it has other files, which stay */
    set_disk(&t, 2, 1000, 500, 400);
    set_disk(&t, 3, 1000, 200, 700);
    assert_int_equal(ask_duty(&t, "1", "draining", true), KAFKA_NONE); /* 4 has not told yet */
    set_disk(&t, 4, 1000, 500, 500);
    assert_int_equal(ask_duty(&t, "1", "draining", true), KAFKA_POLICY_VIOLATION);
    assert_duty_says(&t, "cannot drain broker 1: the others would be 93 % full; 250 GB more are "
                         "needed below the limit of 85 % (chronik.disk.limit)");
    assert_int_equal(ask_broker(&t, "", "chronik.disk.limit", "95", false), KAFKA_NONE);
    assert_int_equal(ask_duty(&t, "1", "draining", false), KAFKA_NONE);
    assert_int_equal(ask_duty(&t, "2", "draining", false), KAFKA_POLICY_VIOLATION); /* as well */
    end(&t);
}

static void a_wish_about_voters_counts_from_level_3_on(void **state)
{
    static const char *const VALUES[] = { "auto", "preferred", "never" };
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 4, NULL);
    assert_int_equal(ask_broker(&t, "2", "chronik.voter", "never", false), KAFKA_INVALID_CONFIG);
    assert_duty_says(&t, "chronik.voter is available from chronik.version 3 on: raise it first");
    assert_int_equal(broker_voter_wish(t.image, 2), VOTER_AUTO);
    raise_level(&t, LEVEL_OF_VOTERS);
    for (unsigned i = 0; i < countof(VALUES); i++) {
        assert_int_equal(ask_broker(&t, "2", "chronik.voter", VALUES[i], false), KAFKA_NONE);
        assert_int_equal(broker_voter_wish(t.image, 2), i);
    }
    assert_int_equal(ask_broker(&t, "2", "chronik.voter", "always", false), KAFKA_INVALID_CONFIG);
    assert_int_equal(ask_broker(&t, "9", "chronik.voter", "never", false),
                     KAFKA_BROKER_ID_NOT_REGISTERED);
    assert_int_equal(broker_voter_wish(t.image, 9), VOTER_AUTO);
    end(&t);
}

static void three_brokers_stay_free_to_vote(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 4, NULL);
    raise_level(&t, LEVEL_OF_VOTERS);
    assert_int_equal(ask_broker(&t, "2", "chronik.voter", "never", false), KAFKA_NONE);
    assert_int_equal(ask_broker(&t, "3", "chronik.voter", "never", false), KAFKA_POLICY_VIOLATION);
    assert_duty_says(&t, "broker 3 has to be free to vote: 2 others that serve may, and 3 are "
                         "needed");
    assert_int_equal(ask_broker(&t, "", "chronik.voters", "1", false), KAFKA_NONE);
    assert_int_equal(ask_broker(&t, "3", "chronik.voter", "never", false), KAFKA_NONE);
    apply_state(t.image, 4, true);
    assert_int_equal(ask_broker(&t, "1", "chronik.voter", "never", false), KAFKA_POLICY_VIOLATION);
    end(&t);
}

/* ---- absent brokers ---------------------------------------------------------------------------*/

static void set_overdue(struct decide_case *t, const int32_t *ids, size_t n)
{
    t->c.moves.overdue = mem_realloc_array(t->c.moves.overdue, n, sizeof *ids);
    if (n > 0) {
        memcpy(t->c.moves.overdue, ids, n * sizeof *ids);
    }
    t->c.moves.n_overdue = n;
}

static void end_absences(struct decide_case *t)
{
    free(t->c.moves.overdue);
    end(t);
}

static void replicas_of_an_absent_broker_are_made_anew(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    lose(&t, 2);
    assert_moves(&t, "1 2 3", "", "");
    set_overdue(&t, (int32_t[]){ 2 }, 1);
    do_duties(&t);
    assert_moves(&t, "1 4 3 2", "4", "2");
    come_back(&t, 2); /* before the new one is in sync */
    set_overdue(&t, NULL, 0);
    do_duties(&t);
    assert_moves(&t, "1 2 3", "", "");
    lose(&t, 2);
    set_overdue(&t, (int32_t[]){ 2 }, 1);
    do_duties(&t);
    copy_all(&t);
    come_back(&t, 2);
    set_overdue(&t, NULL, 0);
    do_duties(&t);
    assert_moves(&t, "1 4 3", "", ""); /* what is done is done */
    end_absences(&t);
}

static void no_broker_is_replaced_when_it_may_be_the_network(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 7, "aabbccc");
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 3, 5 }, 3);
    lose(&t, 1);
    lose(&t, 2);
    set_overdue(&t, (int32_t[]){ 1, 2 }, 2); /* a whole rack */
    do_duties(&t);
    assert_moves(&t, "1 3 5", "", "");
    assert_true(t.d.moves->too_many_absent);
    set_overdue(&t, NULL, 0);
    come_back(&t, 2);
    lose(&t, 4);
    lose(&t, 6); /* three of seven */
    set_overdue(&t, (int32_t[]){ 1, 4, 6 }, 3);
    do_duties(&t);
    assert_moves(&t, "1 3 5", "", "");
    come_back(&t, 6);
    set_overdue(&t, (int32_t[]){ 1, 4 }, 2);
    do_duties(&t);
    assert_moves(&t, "2 3 5 1", "2", "1");
    end_absences(&t);
}

/* ---- what people ask for ----------------------------------------------------------------------*/

static void moves_of_people_are_not_undone(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    assert_int_equal(ask_to_move(&t, (int32_t[]){ 1, 2, 4 }, 3), KAFKA_NONE);
    assert_false(partition_of(t.image, "t", 0)->own_move);
    do_duties(&t);
    assert_moves(&t, "1 2 4 3", "4", "3");
    set_duty(&t, 4, "draining"); /* then it is another one, and 3 leaves all the same */
    do_duties(&t);
    assert_moves(&t, "1 2 5 3", "5", "3");
    set_duty(&t, 4, "active");
    do_duties(&t);
    assert_moves(&t, "1 2 5 3", "5", "3");
    set_duty(&t, 4, "draining");
    assert_int_equal(ask_to_move(&t, (int32_t[]){ 1, 2, 4 }, 3), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    end(&t);
}

/* While its first one has an old and a new replica. */
static void new_partitions_have_as_many_replicas_as_the_others_keep(void **state)
{
    struct decide_case t;
    struct meta_create_partitions_request_topic topic = { .name = text_of("t"), .count = 2 };
    const struct meta_create_partitions_request request = { .topics = &topic, .n_topics = 1 };
    (void)state;
    begin_to_move(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    set_duty(&t, 2, "draining");
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->n_replicas, 4);
    decide_and_apply(&t, META_CREATE_PARTITIONS, &request);
    assert_int_equal(partition_of(t.image, "t", 1)->n_replicas, 3);
    end(&t);
}

/* ---- topics that grow -------------------------------------------------------------------------*/

static void create(struct decide_case *t, const char *name, int16_t replication)
{
    struct meta_create_topics_request_topic topic = { .name = text_of(name),
                                                      .partitions = 1,
                                                      .replication = replication };
    const struct meta_create_topics_request request = { .topics = &topic, .n_topics = 1 };
    decide_and_apply(t, META_CREATE_TOPICS, &request);
    assert_int_equal(((struct meta_create_topics_response *)t->response)->topics[0].error,
                     KAFKA_NONE);
}

static void join(struct decide_case *t, int32_t broker)
{
    controller_add_node(&t->c, broker, false)->level = LEVEL_MAX;
    apply_register(t->image, broker, 1, NULL);
    apply_state(t->image, broker, false);
    do_duties(t);
}

static void topics_grow_with_the_cluster(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 1, NULL);
    create(&t, "t", -1);
    create(&t, "asked", 1);
    join(&t, 2);
    assert_moves(&t, "1", "", ""); /* from one straight to three */
    join(&t, 3);
    assert_moves(&t, "1 2 3", "2 3", "");
    copy_all(&t);
    assert_moves(&t, "1 2 3", "", "");
    assert_int_equal(partition_of(t.image, "asked", 0)->n_replicas, 1);
    assert_int_equal(ask_to_move(&t, (int32_t[]){ 1 }, 1), KAFKA_NONE);
    do_duties(&t);
    assert_moves(&t, "1", "", ""); /* now an operator has asked for that */
    end(&t);
}

static void internal_topics_of_before_grow_too(void **state)
{
    struct decide_case t;
    (void)state;
    begin(&t, 3, NULL);
    struct command_create_partitions_made made = { .name = text_of("t"), .internal = true };
    int32_t one = 1;
    struct command_create_partitions_partition p = {
        .leader = 1, .replicas = &one, .n_replicas = 1, .isr = &one, .n_isr = 1, .n_directories = -1
    };
    const struct command_create_partitions c = {
        .topic_id = { { 1 } }, .made = &made, .partitions = &p, .n_partitions = 1
    };
    assert_int_equal(apply_one(t.image, COMMAND_CREATE_PARTITIONS, &c).error, KAFKA_NONE);
    do_duties(&t);
    assert_moves(&t, "1", "", "");
    raise_level(&t, LEVEL_OF_MOVES);
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->n_adding, 2);
    end(&t);
}

/* ---- removing ---------------------------------------------------------------------------------*/

static enum kafka_error ask_to_remove(struct decide_case *t, int32_t broker)
{
    const struct meta_remove_broker_request request = { .id = broker };
    decide_and_apply(t, META_REMOVE_BROKER, &request);
    return (enum kafka_error)((struct meta_remove_broker_response *)t->response)->error;
}

static void assert_remove_says(const struct decide_case *t, const char *expected)
{
    assert_says(((struct meta_remove_broker_response *)t->response)->message, expected);
}

static void a_removed_broker_leaves_no_trace_but_its_id(void **state)
{
    struct decide_case t;
    (void)state;
    begin_to_move(&t, 3, NULL);
    join(&t, 4);
    join(&t, 5);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 4, 3 }, 3);
    apply_topic(t.image, "alone", 2, 1, (int32_t[]){ 4 }, 1);
    assert_int_equal(ask_to_remove(&t, 9), KAFKA_BROKER_ID_NOT_REGISTERED);
    assert_int_equal(ask_to_remove(&t, 2), KAFKA_INVALID_REQUEST);
    assert_remove_says(&t, "it votes on the metadata");
    assert_int_equal(ask_to_remove(&t, 4), KAFKA_INVALID_REQUEST);
    assert_remove_says(&t, "has replicas of 2 partitions: drain it first");
    lose(&t, 4);
    assert_int_equal(ask_to_remove(&t, 4), KAFKA_INVALID_REQUEST);
    assert_remove_says(&t, "the only copy of 1 partitions (alone, ...)");
    delete_topic(&t, 2);
    set_duty(&t, 4, "resting");
    assert_int_equal(ask_to_remove(&t, 4), KAFKA_NONE);
    assert_null(image_broker(t.image, 4));
    assert_null(image_configs(t.image, IMAGE_BROKER, text_of("4")));
    assert_int_equal(ask_to_remove(&t, 4), KAFKA_BROKER_ID_NOT_REGISTERED);
    do_duties(&t);
    copy_all(&t);
    assert_false(image_has(partition_of(t.image, "t", 0)->replicas, 3, 4));
    assert_int_equal(partition_of(t.image, "t", 0)->n_replicas, 3);
    const struct meta_register_broker_request back = { .incarnation = { { 4, 2 } },
                                                       .raft_directory = { { 4 } } };
    assert_int_equal(decide_as(&t, 4, META_REGISTER_BROKER, &back), DECIDE_DONE);
    assert_int_equal(((struct meta_register_broker_response *)t.response)->error,
                     KAFKA_INVALID_REGISTRATION);
    assert_int_equal(ask_to_remove(&t, 5), KAFKA_NONE); /* it has nothing */
    end(&t);
}

/* ---- any cluster ------------------------------------------------------------------------------*/

enum { CLUSTERS = 3000, BROKERS_MAX = 12, PARTITIONS_MAX = 200 };

struct any_cluster {
    struct decide_case t;
    struct prng *prng;
    unsigned n_brokers;
    unsigned n_isr[PARTITIONS_MAX]; /* at the beginning: it never gets smaller */
    size_t n_needed, n_begun;       /* replicas that have to move; moves */
};

typedef void visitor(struct any_cluster *a, const struct image_topic *topic, int32_t i, size_t n);

static void each_partition(struct any_cluster *a, visitor *visit)
{
    size_t n = 0;
    for (size_t t = 0; t < image_topic_count(a->t.image); t++) {
        const struct image_topic *topic = image_topic_at(a->t.image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            visit(a, topic, i, n++);
        }
    }
}

static bool is_to_leave(const struct decide_case *t, int32_t broker)
{
    return broker_duty(t->image, broker) == DUTY_DRAINING ||
           image_has(t->c.moves.overdue, (unsigned)t->c.moves.n_overdue, broker);
}

static bool can_take(const struct decide_case *t, int32_t broker)
{
    return broker_usable(t->image, broker) && broker_duty(t->image, broker) == DUTY_ACTIVE;
}

static void note_need(struct any_cluster *a, const struct image_topic *topic, int32_t i, size_t n)
{
    const struct image_partition *p = &topic->partitions[i];
    a->n_isr[n] = p->n_isr;
    for (unsigned k = 0; k < p->n_replicas; k++) {
        a->n_needed += is_to_leave(&a->t, p->replicas[k]);
    }
    a->n_needed += topic->by_default && p->n_replicas < 3;
}

static void check_step(struct any_cluster *a, const struct image_topic *topic, int32_t i, size_t n)
{
    const struct image_partition *p = &topic->partitions[i];
    assert_true(p->n_isr >= a->n_isr[n]);
    for (unsigned k = 0; k < p->n_adding; k++) {
        assert_true(can_take(&a->t, p->adding[k]));
    }
}

static void check_limits(const struct any_cluster *a)
{
    unsigned coming[BROKERS_MAX + 1] = { 0 };
    for (size_t t = 0; t < image_topic_count(a->t.image); t++) {
        const struct image_topic *topic = image_topic_at(a->t.image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            for (unsigned k = 0; k < p->n_adding; k++) {
                coming[p->adding[k]] += !image_has(p->isr, p->n_isr, p->adding[k]);
            }
        }
    }
    for (unsigned i = 0; i < countof(coming); i++) {
        assert_true(coming[i] <= 2 * MOVES_AT_ONCE);
    }
}

static void copy_some(struct any_cluster *a, const struct image_topic *topic, int32_t i, size_t n)
{
    (void)n;
    if (prng_below(a->prng, 3) > 0) {
        copy(&a->t, topic, i);
    }
}

/* Every departing replica has left, if a broker could take it. */
static void check_end(struct any_cluster *a, const struct image_topic *topic, int32_t i, size_t n)
{
    const struct image_partition *p = &topic->partitions[i];
    bool has_place = false, leaves = false;
    (void)n;
    for (int32_t id = 1; id <= (int32_t)a->n_brokers; id++) {
        bool holds = image_has(p->replicas, p->n_replicas, id);
        has_place = has_place || (!holds && can_take(&a->t, id));
        leaves = leaves || (holds && is_to_leave(&a->t, id));
    }
    assert_false(leaves && has_place && p->leader >= 0 && !a->t.d.moves->too_many_absent);
}

static void fill(struct any_cluster *a)
{
    unsigned topics = (unsigned)prng_below(a->prng, 6) + 1;
    for (unsigned i = 0; i < topics; i++) {
        char name[12];
        int16_t most = (int16_t)min_u64(a->n_brokers, 4);
        snprintf(name, sizeof name, "t%u", i);
        struct meta_create_topics_request_topic topic = {
            .name = text_of(name),
            .partitions = (int32_t)prng_below(a->prng, 30) + 1,
            .replication = (int16_t)(prng_below(a->prng, (uint64_t)most + 1)),
        };
        topic.replication = topic.replication == 0 ? -1 : topic.replication;
        const struct meta_create_topics_request request = { .topics = &topic, .n_topics = 1 };
        decide_and_apply(&a->t, META_CREATE_TOPICS, &request);
    }
}

static void begin_any(struct any_cluster *a, struct prng *prng)
{
    static const char *const DUTIES[] = { "draining", "resting", "active" };
    char racks[BROKERS_MAX + 1] = "";
    *a = (struct any_cluster){ .prng = prng };
    a->n_brokers = (unsigned)prng_below(prng, BROKERS_MAX - 2) + 3;
    for (unsigned i = 0; i < a->n_brokers; i++) {
        racks[i] = (char)('a' + prng_below(prng, 4));
    }
    begin_to_move(&a->t, a->n_brokers, prng_below(prng, 2) ? racks : NULL);
    fill(a);
    if (prng_below(prng, 2)) {
        int32_t lost = (int32_t)prng_below(prng, a->n_brokers) + 1;
        lose(&a->t, lost);
        set_overdue(&a->t, &lost, 1);
    }
    for (unsigned i = 0; i < a->n_brokers / 3; i++) {
        set_duty(&a->t, (int32_t)prng_below(prng, a->n_brokers) + 1, DUTIES[prng_below(prng, 3)]);
    }
}

/* Whatever a cluster is like: its moves come to an end, and none is made for nothing, such as one
 * that another one takes back. */
static void a_plan_that_is_carried_out_leads_to_none(void **state)
{
    struct prng prng;
    (void)state;
    prng_init(&prng, 13);
    for (unsigned i = 0; i < CLUSTERS / test_share(); i++) {
        struct any_cluster a;
        uint64_t before;
        begin_any(&a, &prng);
        each_partition(&a, note_need);
        do {
            before = image_index(a.t.image);
            a.n_begun += do_duties(&a.t);
            each_partition(&a, check_step);
            check_limits(&a);
            each_partition(&a, copy_some);
            if (image_index(a.t.image) == before) {
                copy_all(&a.t);
            }
        } while (image_index(a.t.image) != before);
        assert_true(a.n_begun <= a.n_needed);
        assert_int_equal(do_duties(&a.t), 0);
        each_partition(&a, check_end);
        end_absences(&a.t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replica_leaves_when_its_successor_is_in_sync),
        cmocka_unit_test(a_copy_under_way_keeps_its_brokers_busy),
        cmocka_unit_test(a_broker_that_is_to_stay_after_all_stays),
        cmocka_unit_test(a_resting_broker_leads_nothing_and_gets_nothing),
        cmocka_unit_test(a_drain_that_cannot_end_is_refused),
        cmocka_unit_test(a_broker_that_another_ones_drain_needs_cannot_be_drained),
        cmocka_unit_test(a_drain_that_would_fill_the_others_is_refused),
        cmocka_unit_test(a_wish_about_voters_counts_from_level_3_on),
        cmocka_unit_test(three_brokers_stay_free_to_vote),
        cmocka_unit_test(replicas_of_an_absent_broker_are_made_anew),
        cmocka_unit_test(no_broker_is_replaced_when_it_may_be_the_network),
        cmocka_unit_test(moves_of_people_are_not_undone),
        cmocka_unit_test(new_partitions_have_as_many_replicas_as_the_others_keep),
        cmocka_unit_test(topics_grow_with_the_cluster),
        cmocka_unit_test(internal_topics_of_before_grow_too),
        cmocka_unit_test(a_removed_broker_leaves_no_trace_but_its_id),
        cmocka_unit_test(a_plan_that_is_carried_out_leads_to_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

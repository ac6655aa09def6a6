/* Nodes that rejoin with another log directory: which may, and what becomes of their replicas. */
#include "decide_case.h"

#include <chronik/base/node_plan.h>

static const int32_t ABC[] = { 1, 2, 3 };

static void set_level(struct decide_case *t, int16_t level)
{
    struct meta_set_features_request_feature f = { text_of(LEVEL_FEATURE), level };
    const struct meta_set_features_request request = { .features = &f, .n_features = 1 };
    decide_and_apply(t, META_SET_FEATURES, &request);
}

/* Three brokers; the log directory of each was /srv/data, in a file system of its own. */
static void begin_three(struct decide_case *t)
{
    begin(t, 3, NULL);
    set_level(t, LEVEL_OF_VOTERS);
    for (unsigned i = 0; i < 3; i++) {
        struct image_directory *d =
            (struct image_directory *)(uintptr_t)&image_broker(t->image, ABC[i])->directories[0];
        d->path = mem_strdup("/srv/data");
        d->mount = mem_strdup("/srv");
        d->bytes = 3600000000000;
    }
}

/* The broker's process is over, and that is known. */
static void end_broker(struct decide_case *t, int32_t id)
{
    struct elector e;
    struct arena arena;
    struct config_layers layers = config_layers_of(t->image, 1, NULL);
    arena_init(&arena, 0);
    elector_init(&e, t->image, &arena, &layers);
    elector_take_down(&e, id);
    elector_fence(&e);
    const struct command_change_partitions changes = elector_command(&e);
    if (changes.n_changes > 0) {
        assert_int_equal(apply_one(t->image, COMMAND_CHANGE_PARTITIONS, &changes).error, 0);
    }
    elector_release(&e);
    arena_release(&arena);
    apply_state(t->image, id, true);
    controller_find_node(&t->c, id)->gone = true;
}

/* Broker 3 asks with the directory of that number; the answer. */
static const struct meta_admit_node_response *ask(struct decide_case *t, int32_t id,
                                                  uint8_t directory, const char *path,
                                                  const char *mount, bool accept_loss)
{
    const struct meta_admit_node_request request = { .directory = { { directory, 200 } },
                                                     .node_id = id,
                                                     .path = text_of(path),
                                                     .mount = text_of(mount),
                                                     .bytes = 40000000000,
                                                     .accept_loss = accept_loss };
    decide_and_apply(t, META_ADMIT_NODE, &request);
    return t->response;
}

static void expect_back(struct decide_case *t, int32_t id, uint8_t directory, bool accept_loss)
{
    const struct meta_admit_node_response *r =
        ask(t, id, directory, "/srv/data", "/srv", accept_loss);
    assert_int_equal(r->error, KAFKA_NONE);
    assert_int_equal(r->node_id, id);
}

static void expect_loss(const struct meta_admit_node_response *r, const char *lines)
{
    assert_non_null(memmem(r->plan.data, r->plan.len, lines, strlen(lines)));
}

static void expect_refused(const struct meta_admit_node_response *r, enum kafka_error error,
                           const char *why)
{
    char message[512];
    snprintf(message, sizeof message, "%.*s", TEXT_ARG(r->message));
    assert_int_equal(r->error, error);
    if (strstr(message, why) == NULL) {
        fail_msg("it says \"%s\" and not \"%s\"", message, why);
    }
}

static void register_with(struct decide_case *t, int32_t id, uint8_t directory, bool accept_loss)
{
    struct uuid given = { { directory, 200 } };
    const struct meta_register_broker_request request = { .incarnation = { { (uint8_t)id, 9 } },
                                                          .raft_directory = given,
                                                          .previous_epoch = -1,
                                                          .directories = &given,
                                                          .n_directories = 1,
                                                          .accept_loss = accept_loss };
    assert_int_equal(decide_as(t, id, META_REGISTER_BROKER, &request), DECIDE_DONE);
    const struct meta_register_broker_response *r = t->response;
    assert_int_equal(r->error, KAFKA_NONE);
    assert_int_equal(apply_decision(t->image, &t->d).n_refused, 0);
}

static void a_node_comes_back_with_an_empty_disk(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    end_broker(&t, 3);
    expect_back(&t, 3, 1, false);
    expect_back(&t, 3, 1, false); /* again: the answer got lost */
    expect_back(&t, 3, 2, false); /* and that disk died, too */
    register_with(&t, 3, 2, false);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "1 2");
    assert_elr(p, "");
    const struct image_broker *b = image_broker(t.image, 3);
    assert_int_equal(b->n_directories, 1);
    assert_true(b->directories[0].known); /* it brings no topics */
    assert_false(image_reserves(t.image, 3));
    end(&t);
}

/* Whatever it was in when it went: its copy does not count any more. */
static void what_it_had_is_not_in_sync(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    end_broker(&t, 2);
    end_broker(&t, 3);
    assert_elr(partition_of(t.image, "t", 0), "3");
    expect_back(&t, 3, 1, false);
    register_with(&t, 3, 1, false);
    assert_isr(partition_of(t.image, "t", 0), "1");
    assert_elr(partition_of(t.image, "t", 0), "");
    end(&t);
}

/* With its disk it could have led: all had failed together. */
static void nor_does_it_lead_where_no_other_serves(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    apply_topic(t.image, "t", 1, 1, &ABC[1], 2);
    end_broker(&t, 2);
    end_broker(&t, 3);
    assert_elr(partition_of(t.image, "t", 0), "2 3");
    expect_back(&t, 3, 1, false);
    register_with(&t, 3, 1, false);
    assert_elr(partition_of(t.image, "t", 0), "2");
    end(&t);
}

static void the_old_disk_comes_back_in_the_same_way(void **state)
{
    struct decide_case t;
    struct uuid old = { { 3, 100 } };
    (void)state;
    begin_three(&t);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    end_broker(&t, 3);
    expect_back(&t, 3, 1, false);
    register_with(&t, 3, 1, false);
    apply_state(t.image, 3, false);
    const struct meta_admit_node_request request = { .directory = old, .node_id = 3 };
    decide_and_apply(&t, META_ADMIT_NODE, &request);
    expect_refused(t.response, KAFKA_DUPLICATE_BROKER_REGISTRATION, "node 3 runs, with another");
    end_broker(&t, 3);
    decide_and_apply(&t, META_ADMIT_NODE, &request);
    assert_int_equal(((struct meta_admit_node_response *)t.response)->error, KAFKA_NONE);
    assert_int_equal(image_reserved_for(t.image, &old), 3);
    end(&t);
}

/* Neither while it serves, nor while it has only begun to. */
static void it_waits_for_the_process_before(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    expect_refused(ask(&t, 3, 1, "/srv/data", "/srv", false), KAFKA_DUPLICATE_BROKER_REGISTRATION,
                   "node 3 runs, with another log directory: stop that process");
    apply_state(t.image, 3, true);
    controller_find_node(&t.c, 3)->incarnation = image_broker(t.image, 3)->incarnation;
    expect_refused(ask(&t, 3, 1, "/srv/data", "/srv", false), KAFKA_DUPLICATE_BROKER_REGISTRATION,
                   "node 3 runs");
    end(&t);
}

static void a_disk_that_is_not_mounted_is_none(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    end_broker(&t, 3);
    expect_refused(ask(&t, 3, 1, "/srv/data", "/", false), KAFKA_KAFKA_STORAGE_ERROR,
                   "[directory-unmounted] /srv/data");
    assert_false(image_reserves(t.image, 3));
    assert_int_equal(ask(&t, 3, 1, "/other", "/", false)->error, KAFKA_NONE);
    assert_int_equal(ask(&t, 3, 2, "/srv/data", "/srv/data", false)->error, KAFKA_NONE);
    end(&t);
}

static void only_copies_are_not_given_up_unasked(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    apply_topic(t.image, "one", 1, 1, (int32_t[]){ 3 }, 1);
    apply_topic(t.image, "late", 2, 5, (int32_t[]){ 3, 1 }, 2);
    apply_topic(t.image, "safe", 3, 1, ABC, 3);
    end_broker(&t, 1); /* it stays eligible: nothing is acknowledged without it */
    end_broker(&t, 3);
    apply_state(t.image, 1, false);
    controller_find_node(&t.c, 1)->gone = false;
    expect_refused(ask(&t, 3, 1, "/srv/data", "/srv", false), KAFKA_KAFKA_STORAGE_ERROR,
                   "[directory-missing]");
    expect_loss(t.response, "\nloss=one 0 0\nid=");
    expect_back(&t, 3, 1, true);
    register_with(&t, 3, 1, true);
    assert_elr(partition_of(t.image, "one", 0), "3");
    assert_int_equal(partition_of(t.image, "one", 0)->recovery, IMAGE_UNDECIDED);
    assert_isr(partition_of(t.image, "late", 0), "1");
    assert_int_equal(partition_of(t.image, "late", 0)->recovery, IMAGE_RECOVERED);
    end(&t);
}

/* The node has settled what its directory holds, serves, and reports where its log of t-0 ends. */
static void report_end(struct decide_case *t, int32_t id, int64_t end)
{
    const struct image_broker *b = image_broker(t->image, id);
    struct meta_broker_state_request_end log = { .topic_id = { { 1 } }, .end_offset = end };
    const struct meta_broker_state_request request = { .epoch = b->epoch,
                                                       .ends = &log,
                                                       .n_ends = 1 };
    const struct command_id of = { .node = id, .incarnation = b->incarnation, .sequence = 99 };
    struct controller_node *node = controller_find_node(&t->c, id);
    node->gone = false;
    node->incarnation = b->incarnation;
    decision_release(&t->d);
    decision_init(&t->d, &t->arena, &of, 1);
    assert_int_equal(controller_decide(&t->c, META_BROKER_STATE, &request, &t->d, &t->response),
                     DECIDE_DONE);
    if (t->d.n > 0) {
        assert_int_equal(apply_decision(t->image, &t->d).n_refused, 0);
    }
}

/* Three brokers, whose directories are settled, and t-0 on 3, 1 and 2, with 3 alone in sync. */
static void begin_with_one_in_sync(struct decide_case *t)
{
    int32_t three = 3;
    begin_three(t);
    for (int32_t id = 1; id <= 3; id++) {
        const struct image_broker *b = image_broker(t->image, id);
        const struct command_settle_directory settles = { id, b->epoch, b->directories[0].id };
        assert_int_equal(apply_one(t->image, COMMAND_SETTLE_DIRECTORY, &settles).error, 0);
    }
    apply_topic(t->image, "t", 1, 1, (int32_t[]){ 3, 1, 2 }, 3);
    const struct command_change_partitions_change alone = { .topic_id = { { 1 } },
                                                            .leader = -2,
                                                            .recovery = -1,
                                                            .isr = &three,
                                                            .n_isr = 1,
                                                            .n_elr = 0,
                                                            .n_replicas = -1,
                                                            .n_adding = -1,
                                                            .n_removing = -1,
                                                            .n_directories = -1,
                                                            .own_move = -1 };
    const struct command_change_partitions command = {
        (struct command_change_partitions_change *)(uintptr_t)&alone, 1
    };
    assert_int_equal(apply_one(t->image, COMMAND_CHANGE_PARTITIONS, &command).error, KAFKA_NONE);
}

/* Where other replicas have something, the most complete one remains: that of a broker that is down
 * is waited for, and no empty log leads. */
static void the_rest_of_what_is_given_up_is_kept(void **state)
{
    struct decide_case t;
    (void)state;
    begin_with_one_in_sync(&t);
    end_broker(&t, 2);
    end_broker(&t, 3);
    expect_refused(ask(&t, 3, 1, "/srv/data", "/srv", false), KAFKA_KAFKA_STORAGE_ERROR,
                   "[directory-missing]");
    expect_loss(t.response, "\nloss=t 0 0 1,2\nid=");
    expect_back(&t, 3, 1, true);
    register_with(&t, 3, 1, true);
    assert_elr(partition_of(t.image, "t", 0), "1 2");
    report_end(&t, 1, 150);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);
    report_end(&t, 2, 200);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 2);
    assert_isr(p, "2");
    assert_elr(p, "");
    assert_int_equal(p->recovery, IMAGE_RECOVERING);
    end(&t);
}

/* Each would count on the other one. */
static void the_last_of_two_lost_disks_is_the_only_copy(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    apply_topic(t.image, "t", 1, 1, &ABC[1], 2);
    end_broker(&t, 2);
    end_broker(&t, 3);
    expect_back(&t, 2, 1, false);
    expect_refused(ask(&t, 3, 2, "/srv/data", "/srv", false), KAFKA_KAFKA_STORAGE_ERROR,
                   "[directory-missing]");
    expect_loss(t.response, "\nloss=t 0 0");
    end(&t);
}

/* It has forgotten its id with its disk, and is the same node: with the same address, and its
 * directory at the same path. */
static void a_node_is_known_by_its_place(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    struct image_broker *b = (struct image_broker *)(uintptr_t)image_broker(t.image, 3);
    b->node_host = mem_strdup("three.example");
    b->node_port = 9093;
    end_broker(&t, 3);
    struct meta_admit_node_request request = { .directory = { { 1, 200 } },
                                               .node_id = -1,
                                               .path = text_of("/srv/data"),
                                               .mount = text_of("/"),
                                               .node_host = text_of("three.example"),
                                               .node_port = 9093 };
    decide_and_apply(&t, META_ADMIT_NODE, &request);
    expect_refused(t.response, KAFKA_KAFKA_STORAGE_ERROR, "[directory-unmounted]");
    request.mount = text_of("/srv");
    decide_and_apply(&t, META_ADMIT_NODE, &request);
    assert_int_equal(((struct meta_admit_node_response *)t.response)->node_id, 3);
    request.directory.bytes[0] = 2; /* another node on that machine */
    request.node_port = 9094;
    decide_and_apply(&t, META_ADMIT_NODE, &request);
    assert_int_equal(((struct meta_admit_node_response *)t.response)->node_id, 4);
    end(&t);
}

static void a_node_with_a_random_port_is_known_by_its_address_for_clients(void **state)
{
    enum difference { NOTHING, NODE_HOST, CLIENT_HOST, CLIENT_PORT, PATH, SETTING, LIFE, CASES };
    (void)state;
    for (enum difference other = 0; other < CASES; other++) {
        struct decide_case t;
        begin_three(&t);
        struct image_broker *b = (struct image_broker *)(uintptr_t)image_broker(t.image, 3);
        b->node_host = mem_strdup("three.example");
        b->node_port = 40000;
        if (other != LIFE) {
            end_broker(&t, 3);
        }
        const struct image_endpoint *client = &image_broker(t.image, 3)->endpoints[0];
        const struct meta_admit_node_request request = {
            .directory = { { 1, 200 } },
            .node_id = -1,
            .path = text_of(other == PATH ? "/srv/other" : "/srv/data"),
            .mount = text_of("/srv"),
            .node_host = text_of(other == NODE_HOST ? "four.example" : "three.example"),
            .node_port = 40001,
            .client_host = text_of(other == SETTING       ? NULL
                                   : other == CLIENT_HOST ? "four.example"
                                                          : client->host),
            .client_port = (uint16_t)(client->port + (other == CLIENT_PORT)),
        };
        decide_and_apply(&t, META_ADMIT_NODE, &request);
        const struct meta_admit_node_response *r = t.response;
        if (other == LIFE) {
            expect_refused(r, KAFKA_DUPLICATE_BROKER_REGISTRATION, "to clients, as this node does");
        } else {
            assert_int_equal(r->error, KAFKA_NONE);
            assert_int_equal(r->node_id, other == NOTHING ? 3 : 4);
        }
        end(&t);
    }
}

/* Machines with one host name, for example: its id has nothing to do with it. */
static void a_node_with_the_address_of_another_hears_of_that(void **state)
{
    struct decide_case t;
    (void)state;
    begin_three(&t);
    struct image_broker *b = (struct image_broker *)(uintptr_t)image_broker(t.image, 3);
    b->node_host = mem_strdup("debian");
    b->node_port = 9093;
    const struct meta_admit_node_request request = { .directory = { { 1, 200 } },
                                                     .node_id = -1,
                                                     .path = text_of("/srv/data"),
                                                     .mount = text_of("/srv"),
                                                     .node_host = text_of("debian"),
                                                     .node_port = 9093 };
    decide_and_apply(&t, META_ADMIT_NODE, &request);
    expect_refused(t.response, KAFKA_DUPLICATE_BROKER_REGISTRATION, "at debian:9093");
    end(&t);
}

static void below_the_level_ids_are_not_given_back(void **state)
{
    struct decide_case t;
    (void)state;
    begin(&t, 3, NULL);
    set_level(&t, LEVEL_OF_VOTERS - 1);
    end_broker(&t, 3);
    expect_refused(ask(&t, 3, 1, "/srv/data", "/srv", false), KAFKA_INVALID_REGISTRATION,
                   "node 3 was here with another directory");
    end(&t);
}

static void consent_does_not_cover_a_loss_that_arose_later(void **state)
{
    struct decide_case t;
    char id[NODE_PLAN_ID_LEN + 1];
    struct meta_admit_node_request request = {
        .directory = { { 1, 200 } }, .node_id = 3, .plan = text_of(""), .consents = true
    };
    (void)state;
    begin_three(&t);
    for (uint8_t n = 1; n <= 2; n++) {
        apply_state(t.image, 3, false);
        apply_topic(t.image, n == 1 ? "first" : "second", n, 1, (int32_t[]){ 3 }, 1);
        end_broker(&t, 3);
        decide_and_apply(&t, META_ADMIT_NODE, &request);
        const struct meta_admit_node_response *r = t.response;
        expect_refused(r, KAFKA_KAFKA_STORAGE_ERROR, "[directory-missing]");
        struct node_plan *plan = node_plan_decode(r->plan);
        assert_int_equal(plan->problems[0].n_losses, n);
        request.plan = text_of(node_plan_id(plan, id));
        node_plan_free(plan);
    }
    decide_and_apply(&t, META_ADMIT_NODE, &request);
    assert_true(image_reserves(t.image, 3));
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_comes_back_with_an_empty_disk),
        cmocka_unit_test(what_it_had_is_not_in_sync),
        cmocka_unit_test(nor_does_it_lead_where_no_other_serves),
        cmocka_unit_test(the_old_disk_comes_back_in_the_same_way),
        cmocka_unit_test(it_waits_for_the_process_before),
        cmocka_unit_test(a_disk_that_is_not_mounted_is_none),
        cmocka_unit_test(only_copies_are_not_given_up_unasked),
        cmocka_unit_test(the_rest_of_what_is_given_up_is_kept),
        cmocka_unit_test(the_last_of_two_lost_disks_is_the_only_copy),
        cmocka_unit_test(consent_does_not_cover_a_loss_that_arose_later),
        cmocka_unit_test(a_node_is_known_by_its_place),
        cmocka_unit_test(a_node_with_a_random_port_is_known_by_its_address_for_clients),
        cmocka_unit_test(a_node_with_the_address_of_another_hears_of_that),
        cmocka_unit_test(below_the_level_ids_are_not_given_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

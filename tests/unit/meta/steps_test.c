/* Three voters whose snapshots and entries are too large for one turn. */
#include "meta_cluster.h"

#include "meta/node/internal.h"

static void a_large_snapshot_is_taken_installed_and_loaded(void **state)
{
    struct cluster *k = *state;
    form(k);
    unsigned here = leader_of(k), away = (here + 1) % NODES;
    assert_equal_images(k);
    k->cut[away] = true;
    assert_int_equal(meta_case_create(&k->nodes[here].c, "large", 6000), KAFKA_NONE);
    for (unsigned n = 0; n < 420; n++) { /* well beyond what is kept behind a snapshot */
        char name[16];
        snprintf(name, sizeof name, "t%u", n);
        assert_int_equal(meta_case_create(&k->nodes[here].c, name, 1), KAFKA_NONE);
    }
    k->cut[away] = false;
    assert_equal_images(k);
    assert_int_equal(k->nodes[away].c.topics_created, 421);
    assert_true(k->nodes[away].c.meta->controller.snapshot_and_log_bytes > IMAGE_STEP_BYTES);

    close_node(k, away);
    open_node(k, away);
    assert_equal_images(k);
}

static void a_request_to_be_fenced_is_answered_after_its_last_batch(void **state)
{
    struct cluster *k = *state;
    form(k);
    struct meta_case *c = &k->nodes[(leader_of(k) + 1) % NODES].c;
    assert_int_equal(meta_case_create(c, "t", 30), KAFKA_NONE);
    for (unsigned i = 0; i < NODES; i++) {
        k->nodes[i].c.meta->controller.changes_max = 3;
        k->nodes[i].c.meta->step_bytes = 1;
    }
    uint64_t before = image_index(c->meta->image);
    meta_case_serve(c, true, false);
    assert_true(image_index(c->meta->image) >= before + 10);
    assert_true(image_broker(c->meta->image, c->meta->node_id)->fenced);
    for (int32_t i = 0; i < 30; i++) {
        const struct image_partition *p = &image_topic_at(c->meta->image, 0)->partitions[i];
        assert_false(image_has(p->isr, p->n_isr, c->meta->node_id));
    }
    assert_equal_images(k);
}

#define WITH_CLUSTER(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLUSTER(a_large_snapshot_is_taken_installed_and_loaded),
        WITH_CLUSTER(a_request_to_be_fenced_is_answered_after_its_last_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Plans that give each node its share. */
#include "../../support/test.h"

#include "tools/admin/balance.h"

enum { MANY = 600, NODES_MAX = 6, REPLICAS = 3, GIB = 1 << 30 };

struct cluster {
    struct balance b;
    struct balance_node nodes[NODES_MAX];
    struct balance_partition partitions[MANY];
    int32_t replicas[MANY][REPLICAS];
};

/* Ten partitions a topic, spread over the first `n_used` nodes. */
static struct cluster *begin(size_t n_nodes, size_t n_used, size_t n_partitions, int32_t n_replicas)
{
    struct cluster *c = mem_zalloc(sizeof *c);
    for (size_t i = 0; i < n_nodes; i++) {
        c->nodes[i] = (struct balance_node){ .is_open = true, .room = INT64_MAX };
    }
    for (size_t i = 0; i < n_partitions; i++) {
        for (int32_t r = 0; r < n_replicas; r++) {
            c->replicas[i][r] = (int32_t)((i + (size_t)r) % n_used);
        }
        c->partitions[i] = (struct balance_partition){
            .topic = (int32_t)(i / 10), .nodes = c->replicas[i], .n_nodes = n_replicas, .bytes = GIB
        };
    }
    c->b = (struct balance){ .nodes = c->nodes,
                             .n_nodes = n_nodes,
                             .partitions = c->partitions,
                             .n_partitions = n_partitions,
                             .n_topics = (int32_t)(n_partitions + 9) / 10,
                             .max_bytes = INT64_MAX };
    return c;
}

static int32_t replicas_of_topic(const struct cluster *c, int32_t topic, int32_t node)
{
    int32_t n = 0;
    for (size_t i = 0; i < c->b.n_partitions; i++) {
        for (int32_t r = 0; r < c->partitions[i].n_nodes; r++) {
            n += c->partitions[i].topic == topic && c->partitions[i].nodes[r] == node;
        }
    }
    return n;
}

static void a_new_node_gets_its_share_of_each_topic(void **state)
{
    (void)state;
    struct cluster *c = begin(4, 3, 120, 3);
    balance_plan(&c->b);
    for (int32_t i = 0; i < 4; i++) {
        assert_in_range(c->nodes[i].replicas, 84, 96);
        assert_in_range(c->nodes[i].leaders, 28, 32);
        assert_int_equal(c->nodes[i].bytes, (int64_t)c->nodes[i].replicas * GIB);
        for (int32_t topic = 0; topic < 12; topic++) {
            assert_in_range(replicas_of_topic(c, topic, i), 5, 10);
        }
    }
    free(c);
}

static void leaders_are_shared_within_their_leader_rack(void **state)
{
    static const uint8_t RANKS[] = { 1, 1, 0, 1, 1, 0 };
    (void)state;
    struct cluster *c = begin(6, 6, 120, 2);
    for (int32_t i = 0; i < 120; i++) {
        c->nodes[i % 6].rack = i % 3;
        c->partitions[i].ranks = RANKS;
    }
    balance_plan(&c->b);
    for (int32_t i = 0; i < 120; i++) {
        assert_int_equal(RANKS[c->replicas[i][0]], 0);
        assert_int_equal(RANKS[c->replicas[i][1]], 1);
    }
    assert_in_range(c->nodes[2].leaders, 56, 64);
    struct cluster *before = mem_dup(c, sizeof *c);
    balance_plan(&c->b);
    assert_memory_equal(c->replicas, before->replicas, sizeof c->replicas);
    free(before);
    free(c);
}

static void a_balanced_cluster_is_left_alone(void **state)
{
    (void)state;
    struct cluster *c = begin(4, 4, 120, 3), *same = begin(4, 4, 120, 3);
    balance_plan(&c->b);
    assert_memory_equal(c->replicas, same->replicas, sizeof c->replicas);
    free(same);
    free(c);
}

static void a_plan_does_not_undo_the_last_one(void **state)
{
    (void)state;
    struct cluster *c = begin(5, 3, 200, 2);
    balance_plan(&c->b);
    int32_t(*planned)[REPLICAS] = mem_zalloc(sizeof c->replicas);
    memcpy(planned, c->replicas, sizeof c->replicas);
    balance_plan(&c->b);
    assert_memory_equal(c->replicas, planned, sizeof c->replicas);
    free(planned);
    free(c);
}

static void data_is_shared_by_the_size_of_disks(void **state)
{
    (void)state;
    struct cluster *c = begin(3, 3, 300, 1);
    c->nodes[0].total = c->nodes[1].total = (int64_t)1000 * GIB;
    c->nodes[2].total = (int64_t)2000 * GIB;
    balance_plan(&c->b);
    assert_in_range(c->nodes[0].replicas, 70, 80);
    assert_in_range(c->nodes[1].replicas, 70, 80);
    assert_in_range(c->nodes[2].replicas, 140, 160);
    free(c);
}

static void one_large_partition_outweighs_many_small_ones(void **state)
{
    (void)state;
    struct cluster *c = begin(2, 2, 40, 1);
    for (size_t i = 0; i < 40; i += 2) { /* all on the first node */
        c->partitions[i].bytes = (int64_t)10 * GIB;
    }
    balance_plan(&c->b);
    assert_in_range(c->nodes[0].bytes / GIB, 102, 118);
    assert_in_range(c->nodes[0].replicas, 18, 22);
    free(c);
}

static void replicas_go_into_different_racks(void **state)
{
    (void)state;
    struct cluster *c = begin(4, 2, 20, 2);
    c->nodes[2].rack = c->nodes[3].rack = 1; /* the first two nodes share a rack */
    balance_plan(&c->b);
    for (size_t i = 0; i < 20; i++) {
        const int32_t *nodes = c->partitions[i].nodes;
        assert_int_not_equal(c->nodes[nodes[0]].rack, c->nodes[nodes[1]].rack);
    }
    free(c);
}

static void moves_respect_their_limits(void **state)
{
    (void)state;
    struct cluster *c = begin(5, 2, 20, 2);
    c->nodes[2].is_open = false; /* it rests */
    c->nodes[3].room = 3 * (int64_t)GIB;
    for (size_t i = 0; i < 10; i++) {
        c->partitions[i].stays = true;
    }
    balance_plan(&c->b);
    assert_int_equal(c->nodes[2].replicas, 0);
    assert_int_equal(c->nodes[3].replicas, 3);
    assert_in_range(c->nodes[4].replicas, 7, 10);
    for (size_t i = 0; i < 10; i++) {
        assert_int_equal(c->partitions[i].nodes[0], (int32_t)(i % 2));
    }
    free(c);
    c = begin(3, 2, 20, 2);
    c->b.max_bytes = 2 * (int64_t)GIB;
    balance_plan(&c->b);
    assert_int_equal(c->nodes[2].replicas, 2);
    free(c);
}

static void leaders_change_without_a_copy(void **state)
{
    (void)state;
    struct cluster *c = begin(3, 3, 30, 3);
    for (size_t i = 0; i < 30; i++) { /* the first node leads all */
        for (int32_t r = 0; r < 3; r++) {
            c->replicas[i][r] = r;
        }
    }
    balance_plan(&c->b);
    for (size_t i = 0; i < 3; i++) {
        assert_in_range(c->nodes[i].leaders, 9, 11);
        assert_int_equal(c->nodes[i].replicas, 30);
    }
    free(c);
}

/* Each ends within what begins none. */
static void plans_of_many_partitions_end(void **state)
{
    (void)state;
    struct cluster *c = begin(NODES_MAX, 3, MANY, 3);
    for (size_t i = 0; i < MANY; i++) {
        c->partitions[i].bytes = (int64_t)(i * 7919 % 1000) << 20;
    }
    for (unsigned plans = 0; plans < 4; plans++) {
        balance_plan(&c->b);
    }
    for (size_t i = 0; i < NODES_MAX; i++) {
        assert_in_range(c->nodes[i].replicas, 240, 360);
    }
    free(c);
}

static void a_large_plan_comes_in_parts(void **state)
{
    enum { PARTITIONS = 12000 };
    struct balance_node nodes[4];
    int32_t(*replicas)[3] = mem_zalloc_array(PARTITIONS, sizeof *replicas);
    struct balance b = { .nodes = nodes,
                         .n_nodes = countof(nodes),
                         .partitions = mem_zalloc_array(PARTITIONS, sizeof *b.partitions),
                         .n_partitions = PARTITIONS,
                         .n_topics = 1,
                         .max_bytes = INT64_MAX };
    (void)state;
    for (size_t i = 0; i < countof(nodes); i++) {
        nodes[i] = (struct balance_node){ .is_open = true, .room = INT64_MAX };
    }
    for (int32_t i = 0; i < PARTITIONS; i++) {
        memcpy(replicas[i], (int32_t[]){ i % 3, (i + 1) % 3, (i + 2) % 3 }, sizeof *replicas);
        b.partitions[i] = (struct balance_partition){ .nodes = replicas[i], .n_nodes = 3 };
    }
    balance_plan(&b);
    assert_int_equal(nodes[3].replicas, 2000);
    assert_in_range(b.n_missing, 6000, 7000); /* its share is 9,000 */
    free(b.partitions);
    free(replicas);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_plan_comes_in_parts),
        cmocka_unit_test(a_new_node_gets_its_share_of_each_topic),
        cmocka_unit_test(leaders_are_shared_within_their_leader_rack),
        cmocka_unit_test(a_balanced_cluster_is_left_alone),
        cmocka_unit_test(a_plan_does_not_undo_the_last_one),
        cmocka_unit_test(data_is_shared_by_the_size_of_disks),
        cmocka_unit_test(one_large_partition_outweighs_many_small_ones),
        cmocka_unit_test(replicas_go_into_different_racks),
        cmocka_unit_test(moves_respect_their_limits),
        cmocka_unit_test(leaders_change_without_a_copy),
        cmocka_unit_test(plans_of_many_partitions_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

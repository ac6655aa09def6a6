/* Which nodes the controller sets aside, and what they give up. Node 1 is the controller. */
#include "decide_case.h"

#include "meta/controller/moves/move_brokers.h"
#include "meta/controller/moves/placement.h"
#include "meta/controller/brokers/triage.h"

#include <chronik/io/timer.h>

enum { TICK_MS = 300, SESSION_MS = 1500, N = 3 };

static struct decide_case t;
static struct vitals vitals[N + 1]; /* by node id */

static void begin_at(int16_t level, const char *min_isr)
{
    struct command_set_features_feature feature = { text_of(LEVEL_FEATURE), level };
    struct command_change_configs_change change = { text_of("min.insync.replicas"),
                                                    text_of(min_isr) };
    begin(&t, N, NULL);
    apply_one(t.image, COMMAND_SET_FEATURES,
              &(struct command_set_features){ .features = &feature, .n_features = 1 });
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 3, 2, 1 }, 3);
    apply_one(t.image, COMMAND_CHANGE_CONFIGS,
              &(struct command_change_configs){
                  .type = IMAGE_TOPIC, .name = text_of("t"), .changes = &change, .n_changes = 1 });
    memset(vitals, 0, sizeof vitals);
    t.c.now_ns = NS_PER_S;
}

static void run_duties(void)
{
    unsigned n_rounds = 0;
    do {
        decision_release(&t.d);
        decision_init(&t.d, &t.arena, &(struct command_id){ .node = -1 }, 0);
        controller_decide_duty(&t.c, &t.d);
        if (t.d.n > 0) {
            apply_decision(t.image, &t.d);
        }
        assert_true(++n_rounds < 20);
    } while (t.d.n > 0);
}

static void pass_ms(unsigned ms)
{
    for (unsigned passed = 0; passed < ms; passed += TICK_MS) {
        t.c.now_ns += TICK_MS * NS_PER_MS;
        for (int32_t id = 1; id <= N; id++) {
            struct node_watch *watch = &controller_find_node(&t.c, id)->watch;
            watch->vitals = vitals[id];
            watch->reported_ns = t.c.now_ns;
        }
        controller_watch(&t.c, SESSION_MS * NS_PER_MS);
        run_duties();
    }
}

static void begin_settled(const char *min_isr)
{
    begin_at(LEVEL_OF_IMPAIRMENTS, min_isr);
    pass_ms(2 * SESSION_MS);
}

static const struct image_partition *partition(void)
{
    return image_partition(t.image, &(struct uuid){ { 1 } }, 0);
}

static void expect_state(int32_t leader, unsigned n_isr, enum impairment of_3)
{
    assert_int_equal(partition()->leader, leader);
    assert_int_equal(partition()->n_isr, n_isr);
    assert_int_equal(image_broker(t.image, 3)->impairment, of_3);
}

static void rejoin_3(void)
{
    struct meta_change_isr_request_member all[] = { { 1, -1 }, { 2, -1 }, { 3, -1 } };
    assert_int_equal(change_isr(&t, partition()->leader, 0, 0, all, 3), KAFKA_NONE);
}

static void a_former_leader_stays_in_sync_until_it_knows_its_successor(void **state)
{
    (void)state;
    begin_settled("2");
    controller_find_node(&t.c, 3)->applied = image_index(t.image);
    vitals[3].room = VITALS_ROOM_NONE;
    pass_ms(SESSION_MS + 3 * TICK_MS);
    expect_state(2, 3, IMPAIRMENT_FULL_DISK);
    controller_find_node(&t.c, 3)->applied = image_index(t.image);
    pass_ms(TICK_MS);
    expect_state(2, 2, IMPAIRMENT_FULL_DISK);
    vitals[3].room = VITALS_ROOM_SCARCE;
    pass_ms(TICK_MS);
    expect_state(2, 2, IMPAIRMENT_FULL_DISK);
    vitals[3].room = VITALS_ROOM_AMPLE;
    pass_ms(TICK_MS);
    expect_state(2, 2, IMPAIRMENT_NONE);
    end(&t);
}

static void a_node_without_keys_leads_only_if_the_cluster_needs_it(void **state)
{
    (void)state;
    begin_settled("2");
    vitals[3].lacks_keys = true;
    pass_ms(SESSION_MS);
    expect_state(3, 3, IMPAIRMENT_NONE); /* an older release would take the value for slowness */
    vitals[1].omits_keys = vitals[2].omits_keys = true;
    pass_ms(SESSION_MS);
    assert_true(watch_all_lack_keys(&t.c, SESSION_MS * NS_PER_MS));
    end(&t);

    begin_at(LEVEL_OF_MISSING_KEYS, "2");
    vitals[1].lacks_keys = vitals[2].lacks_keys = vitals[3].lacks_keys = true;
    pass_ms(2 * SESSION_MS);
    expect_state(3, 3, IMPAIRMENT_NONE);
    assert_true(watch_all_lack_keys(&t.c, SESSION_MS * NS_PER_MS));
    vitals[1] = (struct vitals){ .omits_keys = true };
    pass_ms(SESSION_MS);
    expect_state(3, 3, IMPAIRMENT_NONE);
    assert_false(watch_all_lack_keys(&t.c, SESSION_MS * NS_PER_MS));
    vitals[1].omits_keys = false;
    pass_ms(SESSION_MS);
    expect_state(1, 3, IMPAIRMENT_NO_KEYS);
    assert_false(watch_all_lack_keys(&t.c, SESSION_MS * NS_PER_MS));
    vitals[1].room = VITALS_ROOM_NONE;
    pass_ms(2 * SESSION_MS);
    expect_state(3, 2, IMPAIRMENT_NONE);
    end(&t);
}

static void a_node_that_starts_without_keys_is_set_aside_at_once(void **state)
{
    (void)state;
    begin_at(LEVEL_OF_MISSING_KEYS, "2");
    pass_ms(2 * SESSION_MS);
    controller_find_node(&t.c, 3)->watch.serves_since_ns = t.c.now_ns;
    vitals[3].lacks_keys = true;
    pass_ms(TICK_MS);
    expect_state(2, 3, IMPAIRMENT_NO_KEYS);
    end(&t);
}

static void no_isr_falls_below_its_minimum(void **state)
{
    (void)state;
    begin_settled("3");
    vitals[3].room = VITALS_ROOM_NONE;
    pass_ms(SESSION_MS + 3 * TICK_MS);
    expect_state(2, 3, IMPAIRMENT_FULL_DISK);
    end(&t);

    begin_settled("2");
    vitals[3].room = vitals[2].room = VITALS_ROOM_NONE;
    pass_ms(SESSION_MS + 3 * TICK_MS);
    expect_state(1, 3, IMPAIRMENT_FULL_DISK);
    end(&t);
}

static void slowness_leaves_two_replicas(void **state)
{
    struct meta_change_isr_request_member two[] = { { 3, -1 }, { 1, -1 } };
    (void)state;
    begin_settled("1");
    assert_int_equal(change_isr(&t, 3, 0, 0, two, 2), KAFKA_NONE);
    vitals[3].loop_ms = 400;
    pass_ms(WATCH_PERSIST_MS - 2 * TICK_MS);
    expect_state(3, 2, IMPAIRMENT_NONE);
    pass_ms(5 * TICK_MS);
    expect_state(1, 2, IMPAIRMENT_SLOW_PROCESSOR);
    end(&t);
}

enum other_fault { OTHER_IS_FULL, OTHER_IS_FENCED, OTHER_FAULTS };

static void set_fault_of_2(enum other_fault fault, bool is_present)
{
    if (fault == OTHER_IS_FULL) {
        vitals[2].room = is_present ? VITALS_ROOM_NONE : VITALS_ROOM_AMPLE;
    } else {
        apply_state(t.image, 2, is_present);
    }
}

static void a_slow_node_is_not_set_aside_beside_another_fault(void **state)
{
    (void)state;
    for (enum other_fault fault = 0; fault < OTHER_FAULTS; fault++) {
        begin_settled("2");
        set_fault_of_2(fault, true);
        vitals[3].loop_ms = 400;
        pass_ms(3 * WATCH_PERSIST_MS);
        assert_int_equal(image_broker(t.image, 3)->impairment, IMPAIRMENT_NONE);
        set_fault_of_2(fault, false);
        pass_ms(WATCH_PERSIST_MS - 2 * TICK_MS);
        assert_int_equal(image_broker(t.image, 3)->impairment, IMPAIRMENT_NONE);
        pass_ms(4 * TICK_MS);
        assert_int_equal(image_broker(t.image, 3)->impairment, IMPAIRMENT_SLOW_PROCESSOR);
        set_fault_of_2(fault, true);
        pass_ms(SESSION_MS + TICK_MS);
        assert_int_equal(image_broker(t.image, 3)->impairment, IMPAIRMENT_NONE);
        end(&t);
    }
}

static void a_saturated_node_returns_to_the_isrs_without_its_leaderships(void **state)
{
    (void)state;
    begin_settled("2");
    vitals[3].disk_ms = 400;
    pass_ms(WATCH_PERSIST_MS + SESSION_MS);
    expect_state(2, 2, IMPAIRMENT_SLOW_DISK);
    vitals[2] = (struct vitals){ .has_saturated_peer = true, .saturated_peer = 3 };
    pass_ms(TICK_MS);
    vitals[2].has_saturated_peer = false;
    rejoin_3();
    for (unsigned s = 0; s < 2 * WATCH_EXCUSE_S; s += 3) {
        pass_ms(3000);
        t.c.balance.is_due = true;
        expect_state(2, 3, IMPAIRMENT_NONE);
    }
    vitals[3].disk_ms = 0;
    pass_ms(WATCH_EXCUSE_S * 1000 - SESSION_MS);
    expect_state(2, 3, IMPAIRMENT_NONE);
    pass_ms(WATCH_PERSIST_MS + SESSION_MS);
    expect_state(3, 3, IMPAIRMENT_NONE);
    vitals[3].disk_ms = 400;
    pass_ms(WATCH_PERSIST_MS + SESSION_MS);
    expect_state(2, 2, IMPAIRMENT_SLOW_DISK);
    end(&t);
}

/* A controller of an earlier release records both impairments. */
static void a_slow_member_spares_a_full_node(void **state)
{
    (void)state;
    begin_settled("2");
    for (int32_t id = 2; id <= 3; id++) {
        const struct command_set_impairment command = {
            .id = id,
            .epoch = image_broker(t.image, id)->epoch,
            .impairment = id == 2 ? IMPAIRMENT_FULL_DISK : IMPAIRMENT_SLOW_DISK,
        };
        assert_int_equal(apply_one(t.image, COMMAND_SET_IMPAIRMENT, &command).error, KAFKA_NONE);
    }
    assert_true(impairment_is_spared(t.image, partition(), 2, image_broker(t.image, 2)));
    assert_false(impairment_is_spared(t.image, partition(), 2, image_broker(t.image, 3)));
    end(&t);
}

static void a_second_slow_node_replaces_the_first(void **state)
{
    (void)state;
    begin_settled("2");
    vitals[3].disk_ms = 400;
    pass_ms(WATCH_PERSIST_MS + SESSION_MS);
    expect_state(2, 2, IMPAIRMENT_SLOW_DISK);
    vitals[2].links[0] = (struct vitals_link){ 1, 2000, true };
    pass_ms(TICK_MS);
    assert_int_equal(image_broker(t.image, 2)->impairment, IMPAIRMENT_BROKEN_LINK);
    assert_int_equal(image_broker(t.image, 3)->impairment, IMPAIRMENT_NONE);
    end(&t);
}

static void a_delay_that_follows_the_leadership_moves_it_only_once(void **state)
{
    (void)state;
    begin_settled("2");
    for (unsigned passed_ms = 0; passed_ms < 5 * WATCH_PERSIST_MS; passed_ms += TICK_MS) {
        for (int32_t id = 1; id <= N; id++) {
            vitals[id].loop_ms = id == partition()->leader ? 400 : 0;
        }
        pass_ms(TICK_MS);
    }
    assert_int_equal(partition()->leader_epoch, 1);
    for (int32_t id = 1; id <= N; id++) {
        assert_int_equal(image_broker(t.image, id)->impairment, IMPAIRMENT_NONE);
    }
    end(&t);
}

static void a_reassignment_does_not_spare_a_slow_node(void **state)
{
    (void)state;
    begin_settled("2");
    vitals[3].loop_ms = 400;
    pass_ms(WATCH_PERSIST_MS + SESSION_MS);
    const struct image_broker *slow = image_broker(t.image, 3);
    struct image_partition adding = *partition(), removing = *partition();
    assert_true(impairment_is_spared(t.image, partition(), 2, slow));
    adding.adding = (int32_t[]){ 3 };
    removing.removing = (int32_t[]){ 1 };
    adding.n_adding = removing.n_removing = 1;
    assert_false(impairment_is_spared(t.image, &adding, 2, slow));
    assert_false(impairment_is_spared(t.image, &removing, 2, slow));
    end(&t);
}

static void new_replicas_avoid_an_impaired_node(void **state)
{
    struct arena arena;
    struct move_brokers brokers;
    struct placement placement;
    struct prng prng;
    (void)state;
    begin_settled("2");
    vitals[3].room = VITALS_ROOM_NONE;
    pass_ms(SESSION_MS + 3 * TICK_MS);
    arena_init(&arena, 0);
    prng_init(&prng, 1);
    move_brokers_init(&brokers, t.image, &arena);
    placement_init(&placement, t.image, &prng, &arena);
    for (size_t i = 0; i < N; i++) {
        assert_int_equal(brokers.items[i].accepts_replicas, brokers.items[i].id != 3);
        assert_int_equal(placement.brokers[i].resting, placement.brokers[i].id == 3);
    }
    arena_release(&arena);
    end(&t);
}

static void an_impairment_outlasts_a_fencing(void **state)
{
    (void)state;
    begin_settled("2");
    vitals[1].links[0] = (struct vitals_link){ 3, 2000, true };
    vitals[2].links[0] = vitals[1].links[0];
    pass_ms(SESSION_MS);
    expect_state(2, 2, IMPAIRMENT_BROKEN_LINK);
    apply_state(t.image, 3, true);
    memset(vitals, 0, sizeof vitals);
    pass_ms(2 * WATCH_PERSIST_MS);
    apply_state(t.image, 3, false);
    pass_ms(WATCH_PERSIST_MS);
    expect_state(2, 2, IMPAIRMENT_BROKEN_LINK);
    pass_ms(SESSION_MS + 2 * TICK_MS);
    expect_state(2, 2, IMPAIRMENT_NONE);
    end(&t);
}

static void a_node_without_descriptors_is_set_aside_unless_all_are(void **state)
{
    (void)state;
    begin_settled("2");
    vitals[1].room = vitals[2].room = vitals[3].room = VITALS_ROOM_NO_DESCRIPTORS;
    pass_ms(2 * SESSION_MS);
    expect_state(3, 3, IMPAIRMENT_NONE);
    vitals[1].room = vitals[2].room = VITALS_ROOM_AMPLE;
    pass_ms(2 * SESSION_MS);
    expect_state(2, 2, IMPAIRMENT_NO_DESCRIPTORS);
    vitals[3].room = VITALS_ROOM_SCARCE;
    pass_ms(TICK_MS);
    expect_state(2, 2, IMPAIRMENT_NONE);
    end(&t);
}

static void nothing_moves_below_the_level(void **state)
{
    (void)state;
    begin_at(LEVEL_OF_IMPAIRMENTS - 1, "2");
    vitals[3] = (struct vitals){ .room = VITALS_ROOM_NONE, .loop_ms = 400 };
    pass_ms(2 * WATCH_PERSIST_MS);
    expect_state(3, 3, IMPAIRMENT_NONE);
    end(&t);
}

static void each_relapse_doubles_the_probation(void **state)
{
    static const unsigned WAITS_S[] = { 0, 30, 60, 120 };
    (void)state;
    begin_settled("2");
    for (size_t i = 0; i < countof(WAITS_S); i++) {
        vitals[3].room = VITALS_ROOM_NONE;
        pass_ms(SESSION_MS + 3 * TICK_MS);
        vitals[3].room = VITALS_ROOM_AMPLE;
        pass_ms(2 * TICK_MS);
        rejoin_3();
        t.c.balance.is_due = true;
        if (WAITS_S[i] > 0) {
            pass_ms(WAITS_S[i] * 1000 - 2 * TICK_MS);
            expect_state(2, 3, IMPAIRMENT_NONE);
        }
        pass_ms(3 * TICK_MS);
        expect_state(3, 3, IMPAIRMENT_NONE);
    }
    end(&t);
}

/* ---- every combination of delays --------------------------------------------------------------*/

static const uint32_t DELAYS_MS[] = { 0, 60, 400, 2000 };

/* Returns the worst delay that involves the node, or that does not involve it. */
static uint32_t worst_ms(const struct triage_node *nodes, int32_t id, bool involves)
{
    uint64_t worst = 0;
    for (const struct triage_node *node = nodes; node < nodes + N; node++) {
        const struct vitals *v = &node->vitals;
        if ((node->id == id) == involves) {
            worst = max_u64(worst, max_u64(v->disk_ms, v->loop_ms));
        }
        if ((node->id == id || v->links[0].peer == id) == involves) {
            worst = max_u64(worst, v->links[0].delay_ms);
        }
    }
    return (uint32_t)worst;
}

static void a_culprit_is_far_slower_than_all_other_nodes(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < 1U << (6 * N); bits++) {
        struct triage_node nodes[N];
        bool has_broken_link = false, has_candidate = false;
        for (int32_t i = 0; i < N; i++) {
            unsigned own = bits >> (6 * i);
            uint32_t link_ms = DELAYS_MS[own >> 4 & 3];
            nodes[i] = (struct triage_node){ .id = i + 1,
                                             .vitals.disk_ms = DELAYS_MS[own & 3],
                                             .vitals.loop_ms = DELAYS_MS[own >> 2 & 3] };
            nodes[i].vitals.links[0] =
                (struct vitals_link){ (i + 1) % N + 1, link_ms, link_ms >= SESSION_MS };
            has_broken_link |= link_ms >= SESSION_MS;
        }
        struct triage_verdict verdict = triage_delays(nodes, N, 100);
        for (int32_t id = 1; id <= N; id++) {
            uint32_t own_ms = worst_ms(nodes, id, true);
            bool is_candidate =
                own_ms >= max_u64(100, (uint64_t)TRIAGE_FACTOR * worst_ms(nodes, id, false));
            assert_true(is_candidate || verdict.culprit != id);
            has_candidate |= is_candidate;
        }
        assert_int_equal(verdict.culprit >= 0, has_candidate);
        assert_int_equal(verdict.culprit >= 0, verdict.impairment != IMPAIRMENT_NONE);
        verdict = triage_delays(nodes, N, 0);
        assert_true(verdict.culprit < 0 ||
                    (has_broken_link && verdict.impairment == IMPAIRMENT_BROKEN_LINK));
    }
}

static void a_short_stall_hides_no_broken_link(void **state)
{
    (void)state;
    struct triage_node nodes[N] = { { .id = 1, .vitals.loop_ms = 400, .rank = 1 },
                                    { .id = 2, .vitals.links[0] = { 1, 2000, true } },
                                    { .id = 3 } };
    assert_int_equal(triage_delays(nodes, N, 100).impairment, IMPAIRMENT_BROKEN_LINK);
    nodes[0].vitals.loop_ms = 1000;
    assert_int_equal(triage_delays(nodes, N, 100).impairment, IMPAIRMENT_SLOW_PROCESSOR);
}

static void a_busy_disk_is_not_slow(void **state)
{
    struct triage_node nodes[] = { { .id = 1, .vitals = { .disk_ms = 400, .written_kb = 1000 } },
                                   { .id = 2, .vitals = { .written_kb = 499 } },
                                   { .id = 3, .vitals.links[0] = { .peer = 1, .delay_ms = 800 } } };
    (void)state;
    assert_int_not_equal(triage_delays(nodes, N, 100).culprit, 1);
    nodes[1].vitals.written_kb++;
    assert_int_equal(triage_delays(nodes, N, 100).culprit, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_former_leader_stays_in_sync_until_it_knows_its_successor),
        cmocka_unit_test(a_node_without_keys_leads_only_if_the_cluster_needs_it),
        cmocka_unit_test(a_node_that_starts_without_keys_is_set_aside_at_once),
        cmocka_unit_test(no_isr_falls_below_its_minimum),
        cmocka_unit_test(slowness_leaves_two_replicas),
        cmocka_unit_test(a_slow_node_is_not_set_aside_beside_another_fault),
        cmocka_unit_test(a_saturated_node_returns_to_the_isrs_without_its_leaderships),
        cmocka_unit_test(a_slow_member_spares_a_full_node),
        cmocka_unit_test(a_second_slow_node_replaces_the_first),
        cmocka_unit_test(a_delay_that_follows_the_leadership_moves_it_only_once),
        cmocka_unit_test(a_reassignment_does_not_spare_a_slow_node),
        cmocka_unit_test(new_replicas_avoid_an_impaired_node),
        cmocka_unit_test(an_impairment_outlasts_a_fencing),
        cmocka_unit_test(a_node_without_descriptors_is_set_aside_unless_all_are),
        cmocka_unit_test(nothing_moves_below_the_level),
        cmocka_unit_test(each_relapse_doubles_the_probation),
        cmocka_unit_test(a_culprit_is_far_slower_than_all_other_nodes),
        cmocka_unit_test(a_short_stall_hides_no_broken_link),
        cmocka_unit_test(a_busy_disk_is_not_slow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

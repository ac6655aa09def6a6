"""Planted bugs of Raft, the metadata and the controller, for tests/sim/mutants."""

MUTANTS = {
    "elects-out-of-the-in-sync-set (16)": (
        "src/meta/controller/elector.c",
        "plan->leader = plan_first_serving(e, plan, &plan->isr);",
        "plan->leader = plan_first_serving(e, plan, NULL);",
        "meta-elector_test", "members_that_leave_a_set_below_the_minimum_stay_eligible",
    ),
    "one-that-is-eligible-too-long (16)": (
        "src/meta/controller/elector.c",
        "        if (plan->recovery == IMAGE_RECOVERING || is_large_enough(e, plan)) {",
        "        if (undecided || plan->isr.n > IMAGE_REPLICAS_MAX) {",
        "meta-elector_test", "with_a_minimum_of_one_only_the_last_leader_is_eligible",
    ),
    "a-deposed-controller-refuses (1)": (
        "src/meta/node/queue.c",
        "    return meta->peers.n_voters < 2 || meta->queue.confirmed_ns >= asked->came_ns;",
        "    return meta->peers.n_voters < 2 || asked->came_ns > 0;",
        "meta-meta_cluster_test", "a_controller_that_is_cut_off_refuses_nothing",
    ),
    "a-node-is-fed-without-an-entry (metadata)": (
        "src/meta/node/observer_feed.c",
        "        feed->next++;",
        "        feed->next += feed->next % 16 == 0 ? 2 : 1;",
    ),
    "a-node-id-is-given-twice (metadata)": (
        "src/meta/controller/controller_admit.c",
        "image_broker(c->image, id) == NULL && !image_reserves(c->image, id) &&",
        "image_broker(c->image, id) == NULL &&",
        "meta-admit_test", "the_lowest_id_that_never_existed_is_given",
    ),
    "a-lost-disk-proves-everything (3)": (
        "src/meta/controller/controller_directories.c",
        "[VERDICT_GIVE_UP] = DIRECTORY_LOST,",
        "[VERDICT_GIVE_UP] = DIRECTORY_ONLINE,",
        "meta-rejoin_test", "what_it_had_is_not_in_sync",
    ),
    "two-lost-disks-count-on-each-other (3)": (
        "src/meta/controller/controller_plan.c",
        "if (ids[i] != broker && !is_lost) {",
        "if (ids[i] != broker && (!is_lost || broker >= 0)) {",
        "meta-rejoin_test", "the_last_of_two_lost_disks_is_the_only_copy",
    ),
    "an-old-disk-brings-topics (3)": (
        "src/meta/image/image_apply.c",
        ".known = replaces || (known",
        ".known = (replaces && c->id < 0) || (known",
        "meta-rejoin_test", "a_node_comes_back_with_an_empty_disk",
    ),
    "an-unmounted-disk-is-a-new-one (3)": (
        "src/meta/controller/controller_plan.c",
        "found->mount.len < strlen(registered->mount)",
        "found->mount.len > strlen(registered->mount)",
        "meta-rejoin_test", "a_disk_that_is_not_mounted_is_none",
    ),
    "silent-observers-are-not-missed (metadata)": (
        "src/meta/node/liveness.c",
        "    bool gone = peer->process_exited || now >= ends,",
        "    bool gone = peer->process_exited || (peer->votes && now >= ends),",
        "meta-observer_test", "the_controller_hears_whether_it_lives", "hangs",
    ),
    "a-replica-goes-before-its-successor-is-in-sync (5)": (
        "src/meta/controller/elector_moves.c",
        "    return late.n == 0 && stay.n >= need &&",
        "    return late.n < IMAGE_REPLICAS_MAX && stay.n + need > 0 &&",
        "meta-reassign_test", "a_move_ends_when_all_new_replicas_are_in_sync",
    ),
    "a-move-ends-with-too-few-in-sync (5)": (
        "src/meta/controller/elector_moves.c",
        "    return late.n == 0 && stay.n >= need &&",
        "    return late.n == 0 && stay.n + need > 0 &&",
        "meta-reassign_test", "a_move_waits_until_enough_remaining_replicas_are_in_sync",
    ),
    "a-leader-goes-before-it-knows-its-successor (groups)": (
        "src/meta/controller/elector_moves.c",
        "    if (!waits || successor == NO_LEADER) {",
        "    if (!waits || successor == NO_LEADER || ids->n > 0) {",
        "meta-reassign_test", "a_leader_goes_when_it_knows_its_successor",
    ),
    "new-replicas-count-for-min-isr (5)": (
        "include/chronik/meta/config.h",
        "(int32_t)(all ? n_replicas : n_replicas - n_adding)",
        "(int32_t)(all ? n_replicas : n_replicas + 0 * n_adding)",
        "replica-isr_test", "replicas_that_are_being_added_are_not_waited_for",
    ),
    "who-comes-back-is-replaced-all-the-same (moves)": (
        "src/meta/controller/moves.c",
        "    if (replica_to_keep(p, now) >= 0) {",
        "    if (replica_to_keep(p, now) >= 0 && now->n_replicas == 0) {",
        "meta-moves_test", "a_broker_that_is_to_stay_after_all_stays",
    ),
    "moves-under-way-are-not-counted (moves)": (
        "src/meta/controller/moves.c",
        "        if (!is_in_sync(now, now->adding[i]) && to != NULL) {",
        "        if (!is_in_sync(now, now->adding[i]) && to != NULL && to->busy > MOVES_AT_ONCE) {",
        "meta-moves_test", "a_copy_under_way_keeps_its_brokers_busy",
    ),
    "a-snapshot-is-newer-than-the-level (metadata)": (
        "src/meta/image/image_state.c",
        "level <= LEVEL_OF_KEYS ? level : wire_version_at(&meta_image_state, level)",
        "(int16_t)max_i64(level, meta_image_state.max_version)",
        "meta-levels_test", "nothing_newer_is_written_below_its_level",
    ),
    "a-move-ends-when-it-is-asked-for-again (5)": (
        "src/meta/controller/elector_moves.c",
        "    m->adding = without(&target, &before);",
        "    m->adding = without(&target, before.n > 0 ? &now : &before);",
        "meta-reassign_test", "a_move_that_is_asked_for_again_goes_on",
    ),
    # Rules of docs/decisions/raft.md for the library that runs Raft: each is left out.
    "raft-rule-1-sets-of-servers-come-first": (
        "src/raft/receive.c",
        "        if (m->entries[i].type != RAFT_CHANGE) {",
        "        if (m->entries[i].type != RAFT_CHANGE || i > 0) {",
        "raft-node_test", "rule_1_a_truncated_set_of_servers_is_not_used",
    ),
    "raft-rule-2-a-second-set-commits-the-first": (
        "src/raft/receive.c",
        "m->entries[0].type == RAFT_CHANGE && open > 0 &&",
        "m->entries[0].type == RAFT_CHANGE && open == UINT64_MAX &&",
        "raft-node_test", "rule_2_a_rollback_goes_to_the_last_committed_set",
    ),
    "raft-rule-3-the-commit-index-is-clamped": (
        "src/raft/receive.c",
        "min_u64(m->leader_commit, m->prev_log_index + m->n_entries)",
        "max_u64(m->leader_commit, 0)",
        "raft-sim_test",
    ),
    "raft-rule-4-refusals-tell-the-higher-term": (
        "src/raft/step.c",
        "        m->request_vote_result.term < raft_current_term(&node->raft)) {",
        "        m->request_vote_result.term + 1 == 0) {",
        "raft-node_test", "rule_4_a_refused_candidate_learns_of_the_higher_term",
    ),
    "raft-rule-5-below-the-snapshot-all-agree": (
        "src/raft/receive.c",
        "bool compacted = m->prev_log_index < s->index &&",
        "bool compacted = s->index == UINT64_MAX &&",
        "raft-node_test", "rule_5_what_lies_below_the_snapshot_is_taken_as_agreed",
    ),
    "raft-rule-6-never-down-to-one-voter": (
        "src/raft/members.c",
        "        voters_in(members, n) < voters_min) {",
        "        voters_in(members, n) < min_u64(voters_min, 1)) {",
        "raft-sim_test",
    ),
    "raft-rule-7-who-is-asked-votes": (
        "src/raft/receive.c",
        "    if (raft_state(&node->raft) != RAFT_FOLLOWER) {",
        "    if (raft_state(&node->raft) != RAFT_FOLLOWER || set.n > 0) {",
        "raft-node_test",
    ),
    "raft-rule-9-others-keep-their-places": (
        "src/raft/members.c",
        "    return one && old == n_now && new == n;",
        "    return old <= n_now && new <= n;",
        "raft-node_test", "rule_9_one_server_changes_and_the_others_keep_their_places",
    ),
    "raft-rule-10-who-has-caught-up-gets-a-vote": (
        "src/raft/members.c",
        "            raft_node_match(node, members[i].id) < needed) {",
        "            raft_node_match(node, members[i].id) + needed == 0) {",
        "raft-sim_test",
    ),
    "raft-refusals-name-what-can-be-common": (
        "src/raft/reject_hint.c",
        "        m->last_log_index = IS_TERM | term;",
        "        m->last_log_index = m->rejected - 1;",
        "raft-node_test", "logs_that_differ_agree_after_one_refusal",
    ),
    "reconfig-a-successor-votes-first": (
        "src/raft/reconfig.c",
        "    if (removable == n && voters > wanted) {",
        "    if (removable == n && voters >= wanted && voters > 2) {",
        "raft-sim_test",
    ),
    "reconfig-two-voters-are-no-place-to-stay": (
        "src/raft/reconfig.c",
        "voters == 1 && wanted > 2 ? 2 : 1",
        "1",
        "raft-reconfig_test", "one_voter_becomes_three",
    ),
    "reconfig-a-lost-voter-makes-way": (
        "src/raft/reconfig.c",
        "removable < n && servers[removable].lost;",
        "removable < n && servers[removable].lost && voters > RAFT_MEMBERS_MAX;",
        "raft-reconfig_test", "a_lost_voter_makes_way",
    ),
    "reconfig-rests-without-a-majority": (
        "src/raft/reconfig.c",
        "    if (2 * alive <= voters) {",
        "    if (voters == 0) {",
        "raft-reconfig_test", "nothing_is_done_without_a_majority",
    ),
    "a-lone-voter-gives-way-to-the-dead (17)": (
        "src/meta/controller/controller_duties.c",
        "    if (no_peer_heard_yet(c) || others_may_have_ended_too(c)) {",
        "    if (no_peer_heard_yet(c) && others_may_have_ended_too(c) && c->n_nodes == 0) {",
        "meta-controller_test", "a_lone_voter_waits_for_others_before_it_fences_itself",
    ),
    "votes-leave-before-durable (2)": (
        "src/raft/step.c",
        "    while (node->vote_ticket == 0 && !list_empty(&node->outgoing)) {",
        "    while (!list_empty(&node->outgoing)) {",
        "raft-node_test",
    ),
    "a-proposal-is-asked-for-once (liveness)": (
        "src/meta/node/requests.c",
        "        if (r->response == NULL && r->asked >= 0 && r->asked_ns < before_ns) {",
        "        if (r->response == NULL && r->asked >= 0 && r->asked_ns == before_ns) {",
        "meta-meta_cluster_test",
    ),
    "taken-over-from-who-was-not-in-sync (adoption)": (
        "src/meta/controller/controller_adopt.c",
        "best_of(reported, n, known ? known->isr : NULL, known ? known->n_isr : 0)",
        "best_of(reported, n, NULL, 0)",
        "meta-adopt_test", "an_in_sync_replica_leads_even_if_another_has_more",
    ),
    "the-shorter-log-is-taken-over (adoption)": (
        "src/meta/controller/controller_adopt.c",
        "h->end_offset > best->end_offset",
        "h->end_offset < best->end_offset",
        "meta-adopt_test", "an_in_sync_replica_leads_even_if_another_has_more",
    ),
    "a-voter-without-its-raft-directory-votes (3)": (
        "src/meta/node/peers.c",
        "        return uuid_equal(&known, raft_directory) ? META_KNOWN : META_REPLACED;",
        "        return raft_directory != NULL ? META_KNOWN : META_REPLACED;",
        "meta-meta_cluster_test", "a_restarted_node_recognises_a_voter_that_lost_its_directory",
    ),
    "each-node-has-its-own-number (min isr)": (
        "src/meta/controller/controller_configs.c",
        "    if (d->level < LEVEL_OF_MIN_ISR || (now.data",
        "    if (d->level >= 0 || (now.data",
        "meta-controller_test", "a_cluster_goes_by_one_min_insync_replicas",
    ),
    "a-survivor-trusts-in-sync-sets (recovery)": (
        "src/meta/node/unsafe_recovery.c",
        "            image_forget_leader(image, &image->topics[t]->partitions[i]);",
        "            struct image_partition *p = &image->topics[t]->partitions[i];\n"
        "            if (p->n_isr > 0) {\n"
        "                p->leader_epoch += 1 << 16;\n"
        "            } else {\n"
        "                image_forget_leader(image, p);\n"
        "            }",
        "meta-unsafe_recovery_test", "what_the_lost_voters_may_have_done_is_passed_over",
    ),
    "histories-are-mixed (recovery)": (
        "src/meta/node/voters.c",
        "    return own == 0 ? 0\n",
        "    return own < UINT64_MAX ? 0\n",
        "meta-history_test", "a_heartbeat_of_a_later_lineage_ends_a_voter",
    ),
    "clients-keep-an-empty-cluster (recovery)": (
        "src/broker/membership/abandon.c",
        "        if (!image_topic_at(image, i)->internal) {",
        "        if (image_topic_at(image, i)->n_partitions > 0) {",
        "tests/system/cluster/run", "an_empty_majority_gives_way",
    ),
    "metadata-of-a-replica-go-back (recovery)": (
        "src/meta/node/observer.c",
        "    return meta->caught_up || meta_replica_has_log(meta);",
        "    return meta->caught_up;",
        "meta-history_test", "a_replica_with_entries_takes_no_older_state",
    ),
    "an-accepted-loss-is-total (recovery)": (
        "src/meta/controller/elector.c",
        "        if (id != broker && image_broker(e->image, id) != NULL &&",
        "        if (id != broker && image_broker(e->image, id) == NULL &&",
        "meta-rejoin_test", "the_rest_of_what_is_given_up_is_kept",
    ),
    "controller-spins-on-a-vote (liveness)": (
        "src/meta/node/queue.c",
        "    if (error != -EAGAIN) {\n        meta_after_raft",
        "    if (true) {\n        meta_after_raft",
        "meta-meta_cluster_test", "duties_wait_while_a_vote_is_written", "hangs",
    ),
}

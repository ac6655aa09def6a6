/* The problems that a node finds without a controller: its metadata is missing or outdated, or the
 * nodes that it waits for do not come.
 *
 * A wait proves no loss. The node therefore only offers a plan and keeps waiting, and it withdraws
 * the plan when the wait ends. */
#include "broker/internal.h"
#include "broker/membership/discovery.h"

#include <chronik/broker/inventory.h>
#include <chronik/io/file.h>
#include <chronik/meta/adoption.h>
#include <chronik/meta/verdict.h>
#include <inttypes.h>

enum { STALLED_TICKS = 5, OUTDATED_S = 15 };

/* A peer with a lost disk is refused once, and asks to join. A peer that serves keeps dialling. */
enum { OUTDATED_TICKS = 3 };

/* ---- plans ------------------------------------------------------------------------------------*/

/* Releases `detail`. */
static struct node_plan *diagnosis_plan(const struct broker *broker, enum problem problem,
                                        struct buf *detail, struct text basis)
{
    struct node_plan *plan = node_plan_new(broker->node_id);
    node_plan_add(plan, problem, text_of(broker->options->raft_dir),
                  text_trim(text_part((const char *)detail->data, detail->len)), basis);
    buf_release(detail);
    return plan;
}

static struct node_plan *diagnosis_no_metadata(const struct broker *broker, enum problem problem)
{
    const char *before = stamps_raft_dir(broker);
    struct buf detail = { 0 };
    if (before != NULL && strcmp(before, broker->options->raft_dir) != 0) {
        buf_printf(&detail, "The metadata was in %s. ", before);
    }
    for (unsigned i = 0; i < broker->options->n_data_dirs; i++) {
        const struct broker_directory *directory = &broker->directories.items[i];
        if (!directory->is_open || store_identity(directory->store)->cluster_id[0] == '\0') {
            buf_printf(&detail, "The log directory %s is empty or unreadable. ",
                       store_path(directory->store));
        }
    }
    return diagnosis_plan(broker, problem, &detail, verdict_history(stamps_newest_mark(broker)));
}

static struct node_plan *diagnosis_older_metadata(const struct broker *broker, enum problem problem)
{
    struct buf detail = { 0 };
    return diagnosis_plan(broker, problem, &detail, stamps_newest_mark(broker));
}

static struct node_plan *diagnosis_of_voter(const struct broker *broker, enum problem problem)
{
    struct buf detail = { 0 };
    buf_printf(&detail, "This node's last entry has term %" PRIu64 " and index %" PRIu64 ".",
               broker->consent.last_term, broker->consent.last_index);
    return diagnosis_plan(broker, problem, &detail,
                          text_of(store_identity(broker->store)->cluster_id));
}

/* Returns NULL if no node is missing. */
static struct node_plan *diagnosis_missing_nodes(const struct broker *broker)
{
    struct history_mark mark = history_mark_of(meta_image(broker->meta));
    struct buf names = { 0 }, detail = { 0 };
    char history[UUID_TEXT_LEN + 1];
    if (!inventory_misses_brokers(broker, &names)) {
        return NULL;
    }
    buf_printf(&detail, "Missing nodes: %.*s.", (int)names.len, (const char *)names.data);
    buf_release(&names);
    return diagnosis_plan(broker, PROBLEM_NODES_MISSING, &detail,
                          text_of(uuid_format(&mark.history, history)));
}

/* Returns NULL unless this node is the controller, and waits for nodes of a Kafka cluster. */
static struct node_plan *diagnosis_missing_kafka_nodes(const struct broker *broker)
{
    struct node_plan *plan = node_plan_new(broker->node_id);
    if (broker->meta == NULL ||
        !meta_adoption_plan(broker->meta, text_of(broker->options->data_dir), plan)) {
        node_plan_free(plan);
        return NULL;
    }
    return plan;
}

/* ---- during the start -------------------------------------------------------------------------*/

/* Restarts the broker if the plan is accepted, and returns NULL; otherwise returns the plan. */
static struct node_plan *diagnosis_follow(struct broker *broker, struct node_plan *plan,
                                          enum restart_action action)
{
    if (!consent_covers(broker, plan)) {
        return plan;
    }
    consent_log_use(broker, plan);
    node_plan_free(plan);
    broker_restart(broker, action);
    return NULL;
}

void diagnosis_refuse_founder(struct broker *broker)
{
    struct buf detail = { 0 };
    timer_cancel(&broker->step_again);
    if (broker->state_request != NULL) { /* its answer would continue the start */
        meta_cancel(broker->meta, broker->state_request);
        broker->state_request = NULL;
    }
    if (broker->options->asks_to_join && broker->options->cluster_id[0] == '\0') {
        buf_printf(&detail,
                   "--join was given, but this is the metadata of a cluster that this node "
                   "has begun. Omit --join to continue that cluster, and name its other nodes in "
                   "controller.quorum.bootstrap.servers.");
    } else {
        buf_printf(&detail, "This node is the only voter in its metadata, but other nodes have "
                            "metadata that it lacks.");
    }
    struct node_plan *plan =
        diagnosis_plan(broker, PROBLEM_VOTER_OUTDATED, &detail, stamps_newest_mark(broker));
    plan = diagnosis_follow(broker, plan, RESTART_WITHOUT_METADATA);
    if (plan != NULL) {
        consent_refuse(broker, plan, EXIT_CONFIG);
    }
}

/* Without consent a founder creates no new metadata beside its logs. It may only get the metadata
 * from other voters. */
void diagnosis_find_metadata(struct broker *broker)
{
    struct directory_facts facts = { .metadata = METADATA_MISSING };
    if (!stamps_miss_metadata(broker)) {
        startup_next(broker);
        return;
    }
    struct node_plan *plan = diagnosis_no_metadata(broker, PROBLEM_METADATA_MISSING);
    facts.has_consent = consent_covers(broker, plan);
    if (stamps_find_metadata_elsewhere(broker) && !broker->options->accept_loss) {
        facts.metadata = METADATA_MISPLACED;
    }
    struct directory_verdict verdict = directory_judge(&facts);
    bool is_founder = broker->membership.founder;
    if (verdict.action == VERDICT_USE && is_founder) {
        consent_log_use(broker, plan);
        startup_next(broker);
    } else if (facts.metadata == METADATA_MISPLACED ||
               (is_founder && broker->options->n_voters < 2)) {
        consent_refuse(broker, diagnosis_no_metadata(broker, verdict.of_metadata), EXIT_STORAGE);
    } else if (is_founder) {
        broker_move(broker, BROKER_JOINING);
        check(rejoin_start(broker, "the Raft directory is missing, so the metadata has to come "
                                   "from the other voters"));
    } else {
        diag_warn(broker->diag, DIAG_BROKER,
                  "%s is missing, so the metadata has to come from the voters",
                  broker->options->raft_dir);
        startup_next(broker);
    }
    node_plan_free(plan);
}

bool diagnosis_accepts_older_metadata(const struct broker *broker, enum problem problem)
{
    struct node_plan *plan = diagnosis_older_metadata(broker, problem);
    bool accepts = consent_covers(broker, plan);
    node_plan_free(plan);
    return accepts;
}

bool diagnosis_awaits_nodes(const struct broker *broker)
{
    struct node_plan *plan = diagnosis_missing_nodes(broker);
    bool awaits = plan != NULL && !consent_covers(broker, plan);
    if (plan != NULL && !awaits) {
        consent_log_use(broker, plan);
    }
    node_plan_free(plan);
    return awaits;
}

/* ---- while the node waits ---------------------------------------------------------------------*/

/* With `counts_refusals`, a voter also counts if it runs, and objects only to a secret or release.
 * An empty node or a node of another cluster may have replaced a lost voter. */
static bool diagnosis_reaches_majority(const struct broker *broker, bool counts_refusals)
{
    unsigned n = 0;
    for (unsigned i = 0; i < broker->membership.n_voters; i++) {
        int32_t id = broker->membership.voters[i].id;
        enum peer_refusal why = counts_refusals ? addresses_refusal_by(broker, id) : PEER_ACCEPTED;
        n += id == broker->node_id || cluster_link(broker, id) != NULL ||
             why == PEER_WRONG_SECRET || why == PEER_WRONG_VERSION || why == PEER_OLD_RELEASE;
    }
    return broker->membership.n_voters == 0 || 2 * n > broker->membership.n_voters;
}

static struct node_plan *diagnosis_without_controller(struct broker *broker)
{
    struct consent *consent = &broker->consent;
    if (broker->meta != NULL) {
        meta_last_entry(broker->meta, &consent->last_term, &consent->last_index);
    }
    if (consent->last_index <= 1) { /* the first entry only names the voters */
        if (broker->membership.founder || !broker->options->may_found ||
            directories_identity(broker).cluster_id[0] == '\0' ||
            voters_find_configured(broker, broker->node_id) == NULL ||
            broker->state != BROKER_JOINING) {
            return NULL;
        }
        struct node_plan *plan = diagnosis_no_metadata(broker, PROBLEM_METADATA_MISSING);
        return broker->options->origin == ORIGIN_JOINED
                   ? diagnosis_follow(broker, plan, RESTART_AS_FOUNDER)
                   : plan;
    }
    if (broker->state == BROKER_JOINING && broker->meta != NULL &&
        consent->n_ticks_refusing >= OUTDATED_TICKS) {
        return diagnosis_follow(broker, diagnosis_of_voter(broker, PROBLEM_VOTER_OUTDATED),
                                RESTART_WITHOUT_METADATA);
    }
    if (broker->state == BROKER_JOINING && broker->meta != NULL &&
        meta_is_older_copy(broker->meta)) {
        return diagnosis_older_metadata(broker, PROBLEM_METADATA_OLDER);
    }
    if (diagnosis_reaches_majority(broker, true)) {
        bool waits = diagnosis_reaches_majority(broker, false) && broker->meta != NULL &&
                     meta_waits_after_rollback(broker->meta);
        return waits ? diagnosis_older_metadata(broker, PROBLEM_VOTER_ROLLED_BACK) : NULL;
    }
    struct node_plan *plan = diagnosis_of_voter(broker, PROBLEM_VOTERS_LOST);
    if (loop_now_ns(broker->loop) < broker->membership.conflict.rejected_until_ns) {
        node_plan_add(plan, PROBLEM_DIRECTORY_MISMATCH, text_of(broker->options->data_dir),
                      text_of("A running voter belongs to another cluster than this directory. To "
                              "join that cluster without this node's records, keep the present "
                              "directories, and start this node with empty directories."),
                      TEXT_NULL);
    }
    return diagnosis_follow(broker, plan, RESTART_AS_ONLY_VOTER);
}

bool diagnosis_expects_adoption(const struct broker *broker)
{
    if (broker->meta == NULL || !meta_is_controller(broker->meta)) {
        return false;
    }
    const struct image *image = meta_image(broker->meta);
    for (size_t i = 0; i < image_broker_count(image); i++) {
        const struct image_broker *b = image_broker_at(image, i);
        if (b->fenced && !adoption_misses(b)) {
            return true;
        }
    }
    return false;
}

/* A restart would move the controller to a node that has no consent. */
bool diagnosis_give_up_kafka_nodes(struct broker *broker, const char *id)
{
    struct node_plan *plan = diagnosis_missing_kafka_nodes(broker);
    char current[NODE_PLAN_ID_LEN + 1];
    if (plan == NULL) {
        return false;
    }
    if (strcmp(node_plan_id(plan, current), id) == 0) {
        consent_log_use(broker, plan);
        meta_adoption_give_up(broker->meta);
    }
    node_plan_free(plan);
    return true;
}

struct node_plan *diagnosis_tick(struct broker *broker)
{
    struct consent *consent = &broker->consent;
    if (broker->step < STARTUP_JOIN || broker->step == STARTUP_OPEN_METADATA ||
        broker->membership.disconnecting ||
        node_plan_has(consent->judged, PROBLEM_VOTER_OUTDATED)) {
        return NULL;
    }
    if (callers_hold_node(broker)) {
        return callers_plan(broker);
    }
    if (loop_now_ns(broker->loop) >= consent->outdated_until_ns) {
        consent->n_ticks_refusing = 0;
    }
    if (broker->membership.has_refused_disk) {
        consent->n_ticks_refusing++;
        broker->membership.has_refused_disk = false;
        consent->outdated_until_ns = loop_now_ns(broker->loop) + OUTDATED_S * NS_PER_S;
    }
    bool has_controller = broker->meta != NULL
                              ? meta_controller(broker->meta) >= 0 && !broker->fencing.no_controller
                              : join_client_has_controller(broker);
    consent->n_ticks_stalled = has_controller ? 0 : consent->n_ticks_stalled + 1;
    struct node_plan *plan = NULL;
    if (consent->n_ticks_stalled >= STALLED_TICKS) {
        plan = diagnosis_without_controller(broker);
    } else if (broker->step == STARTUP_REPORT) {
        plan = diagnosis_missing_nodes(broker);
    }
    if (plan != NULL && consent_covers(broker, plan)) {
        node_plan_free(plan); /* this start has already followed the plan */
        plan = NULL;
    }
    return plan != NULL ? plan : diagnosis_missing_kafka_nodes(broker);
}

/* ---- between the stop and the next start ------------------------------------------------------*/

static int diagnosis_set_aside(const struct broker *broker, const char *dir, const char *path)
{
    if (!file_exists(path)) {
        return 0;
    }
    char *aside = mem_sprintf("%s.old.%" PRId64, path, loop_wall_ms(broker->loop));
    int error = file_rename(path, aside);
    error = error != 0 ? error : dir_sync(dir);
    if (error != 0) {
        diag_error(broker->diag, DIAG_BROKER, "cannot rename %s: %s; check the directory", path,
                   strerror(-error));
    } else {
        diag_info(broker->diag, DIAG_BROKER, "%s is kept as %s", path, aside);
    }
    free(aside);
    return error;
}

void diagnosis_finish(struct broker *broker)
{
    const struct options *options = broker->options;
    enum restart_action action = broker->consent.action;
    check(broker->state == BROKER_STOPPED);
    if (action != RESTART_WITHOUT_METADATA && action != RESTART_AS_FOUNDER) {
        return;
    }
    char *voters = mem_sprintf("%s/" VOTERS_FILE, options->data_dir);
    if (diagnosis_set_aside(broker, options->metadata_dir, options->raft_dir) != 0 ||
        (action == RESTART_AS_FOUNDER &&
         diagnosis_set_aside(broker, options->data_dir, voters) != 0)) {
        broker->exit_code = EXIT_STORAGE;
    }
    free(voters);
}

/* The node's plan and the operator's consent (chronik/broker/consent.h).
 *
 * What can go wrong: the plan cannot be saved, as on a full disk. The log and /readyz still show
 * it, and a node that keeps running tries again every second. */
#include "broker/internal.h"

#include <chronik/io/file.h>
#include <chronik/io/job.h>
#include <errno.h>

#define ACCEPTED_FILE "chronik-accepted"

enum { PLAN_BYTES_MAX = 256 << 20, REOPEN_S = 30 };

const struct node_plan *consent_plan(const struct broker *broker)
{
    return broker->consent.diagnosed != NULL ? broker->consent.diagnosed : broker->consent.judged;
}

bool consent_is_awaited(const struct broker *broker)
{
    struct config_layers layers = options_layers(broker->options);
    return config_bool(&layers, SETTING_CHRONIK_RECOVERY_WAIT);
}

/* --accept-loss accepts what the node's own disks have lost. It never gives up other nodes, which
 * may only be slow to start. */
bool consent_covers(const struct broker *broker, const struct node_plan *plan)
{
    bool needs_id =
        node_plan_has(plan, PROBLEM_VOTERS_LOST) || node_plan_has(plan, PROBLEM_VOTER_OUTDATED) ||
        node_plan_has(plan, PROBLEM_NODES_MISSING) ||
        node_plan_has(plan, PROBLEM_VOTER_ROLLED_BACK) ||
        (node_plan_has(plan, PROBLEM_METADATA_MISSING) && !broker->stamps.lacks_metadata);
    return (broker->options->accept_loss && !needs_id) ||
           node_plan_covers(broker->consent.accepted, plan);
}

/* ---- messages ---------------------------------------------------------------------------------*/

void consent_put_command(const struct broker *broker, struct buf *to)
{
    const char *dir = broker->options->data_dir;
    buf_printf(to, PROBLEM_PLAN_COMMAND " %s", dir[0] == '-' ? "./" : "");
    text_put_shell(text_of(dir), to);
}

void consent_describe(const struct broker *broker, struct buf *to)
{
    const struct node_plan *plan = consent_plan(broker);
    if (plan == NULL) {
        return;
    }
    for (size_t i = 0; i < plan->n_problems; i++) {
        node_problem_describe(&plan->problems[i], to);
        buf_put_u8(to, '\n');
    }
    for (enum problem problem = PROBLEM_NONE + 1; problem < PROBLEM_COUNT; problem++) {
        if (!node_plan_has(plan, problem)) {
            continue;
        }
        const struct problem_info *info = problem_info(problem);
        buf_printf(to, "Safe choice: %s See " PROBLEM_MANUAL "#%s\n", info->remedy, info->id);
        if (info->loss != NULL) {
            buf_printf(to, "With consent: %s\n", info->loss);
        }
    }
    if (node_plan_has(plan, PROBLEM_VOTERS_LOST)) { /* every network partition causes this plan */
        buf_printf(to, "To see the plan: ");
        consent_put_command(broker, to);
        buf_put_u8(to, '\n');
    } else if (node_plan_takes_consent(plan)) {
        buf_printf(to, "To consent (omit --apply to see the whole plan): ");
        consent_put_command(broker, to);
        buf_printf(to, " --apply %s\n", broker->consent.shown_id);
    }
}

void consent_log_use(const struct broker *broker, const struct node_plan *plan)
{
    for (size_t i = 0; i < plan->n_problems; i++) {
        struct buf line = { 0 };
        if (problem_info(plan->problems[i].problem)->loss != NULL) {
            node_problem_describe(&plan->problems[i], &line);
            diag_warn(broker->diag, DIAG_BROKER, "going on with the operator's consent: %.*s",
                      (int)line.len, (const char *)line.data);
        }
        buf_release(&line);
    }
}

/* Logs the plan if it has changed. */
static void consent_show(struct broker *broker)
{
    struct consent *consent = &broker->consent;
    char id[NODE_PLAN_ID_LEN + 1] = "";
    struct buf lines = { 0 };
    if (consent_plan(broker) != NULL) {
        node_plan_id(consent_plan(broker), id);
    }
    if (strcmp(id, consent->shown_id) == 0) {
        return;
    }
    memcpy(consent->shown_id, id, sizeof id);
    consent->is_dirty = true;
    consent_describe(broker, &lines);
    for (struct text rest = text_part((const char *)lines.data, lines.len); rest.len > 0;) {
        struct text line = text_cut(&rest, '\n');
        diag_log(broker->diag, DIAG_BROKER, consent->diagnosed != NULL ? DIAG_WARN : DIAG_ERROR,
                 "%.*s", TEXT_ARG(line));
    }
    buf_release(&lines);
}

/* ---- the files --------------------------------------------------------------------------------*/

/* Empty content removes the file. */
static int consent_put_file(const char *dir, const char *name, struct bytes content)
{
    char *path = mem_sprintf("%s/%s", dir, name);
    int error = 0;
    if (content.len > 0) {
        error = file_replace(path, content);
    } else if (file_exists(path)) {
        error = file_remove(path);
        error = error != 0 ? error : dir_sync(dir);
    }
    free(path);
    return error;
}

/* Accepted plans expire like the consent to them. */
static struct node_plan *consent_read_plan(const char *dir, bool is_accepted, int64_t wall_ms)
{
    char *path = mem_sprintf("%s/%s", dir, is_accepted ? ACCEPTED_FILE : NODE_PLAN_FILE);
    struct buf content = { 0 };
    bool is_valid = file_exists(path) && file_load(path, PLAN_BYTES_MAX, &content) == 0 &&
                    (!is_accepted || node_consent_is_recent(buf_bytes(&content), wall_ms));
    struct node_plan *plan = is_valid ? node_plan_decode(buf_bytes(&content)) : NULL;
    buf_release(&content);
    free(path);
    return plan;
}

static bool consent_file_names(const char *dir, const char *id, int64_t wall_ms)
{
    char *path = mem_sprintf("%s/" NODE_CONSENT_FILE, dir);
    struct buf content = { 0 };
    bool names = file_load(path, KIB(1), &content) == 0 &&
                 node_consent_is_recent(buf_bytes(&content), wall_ms) &&
                 text_starts_with(text_part((const char *)content.data, content.len), id);
    buf_release(&content);
    free(path);
    return names;
}

void consent_load(struct broker *broker)
{
    struct consent *consent = &broker->consent;
    const char *dir = broker->options->data_dir;
    char id[NODE_PLAN_ID_LEN + 1];
    int64_t wall_ms = loop_wall_ms(broker->loop);
    check(consent->accepted == NULL && !consent->is_syncing);
    struct node_plan *saved = consent_read_plan(dir, false, wall_ms);
    struct node_plan *earlier = consent_read_plan(dir, true, wall_ms);
    if (saved == NULL || !consent_file_names(dir, node_plan_id(saved, id), wall_ms)) {
        consent->accepted = earlier;
        node_plan_free(saved);
        return;
    }
    diag_info(broker->diag, DIAG_BROKER, "the operator has consented plan=%s", id);
    for (size_t i = 0; earlier != NULL && i < earlier->n_problems; i++) {
        node_plan_add_copy(saved, &earlier->problems[i]);
    }
    node_plan_free(earlier);
    consent->accepted = saved;

    struct buf content = { 0 };
    node_plan_encode(saved, &content);
    node_consent_put_time(wall_ms, &content);
    consent->is_dirty = consent_put_file(dir, ACCEPTED_FILE, buf_bytes(&content)) == 0;
    buf_release(&content);
}

/* A job that updates the files, and looks for consent. */
struct consent_sync {
    struct job job;
    struct broker *broker;
    char *dir;
    char id[NODE_PLAN_ID_LEN + 1];
    struct buf plan;
    int64_t wall_ms;
    bool writes, keeps_accepted;
    bool has_consent;
    int error;
};

static void consent_sync_run(struct job *job)
{
    struct consent_sync *s = container_of(job, struct consent_sync, job);
    const struct bytes none = bytes_of(NULL, 0);
    s->has_consent = s->id[0] != '\0' && consent_file_names(s->dir, s->id, s->wall_ms);
    if (s->writes && !s->keeps_accepted) {
        s->error = consent_put_file(s->dir, ACCEPTED_FILE, none);
    }
    if (s->writes && s->error == 0 && !s->has_consent) {
        s->error = consent_put_file(s->dir, NODE_CONSENT_FILE, none);
    }
    if (s->writes && s->error == 0) {
        s->error = consent_put_file(s->dir, NODE_PLAN_FILE, buf_bytes(&s->plan));
    }
}

static void consent_sync(struct broker *broker);

static void consent_sync_done(struct job *job)
{
    struct consent_sync *s = container_of(job, struct consent_sync, job);
    struct broker *broker = s->broker;
    struct consent *consent = &broker->consent;
    bool has_consent = s->has_consent, is_outdated = consent->is_dirty;
    int error = s->error;
    buf_release(&s->plan);
    free(s->dir);
    free(s);
    check(consent->is_syncing);
    consent->is_syncing = false;
    consent->is_dirty |= error != 0;
    if (broker->state >= BROKER_STOPPING) {
        return;
    }
    if (is_outdated) {
        consent_sync(broker);
    } else if (has_consent && consent->diagnosed != NULL &&
               diagnosis_give_up_kafka_nodes(broker, consent->shown_id)) {
        consent_watch(broker);
    } else if (has_consent && error == 0 && !consent_covers(broker, consent_plan(broker))) {
        broker_restart(broker, RESTART_WITH_CONSENT);
    } else if (consent->exit_code != 0 && !consent_is_awaited(broker)) {
        if (error != 0) {
            diag_warn(broker->diag, DIAG_BROKER, "cannot save the plan in %s: %s; check the disk",
                      broker->options->data_dir, strerror(-error));
        }
        broker_fail(broker, consent->exit_code);
    } else if (consent->is_dirty || consent_plan(broker) != NULL) {
        consent_watch(broker);
    }
}

static void consent_sync(struct broker *broker)
{
    struct consent *consent = &broker->consent;
    consent_show(broker);
    if (consent->is_syncing || (!consent->is_dirty && consent_plan(broker) == NULL)) {
        return;
    }
    struct consent_sync *s = mem_zalloc(sizeof *s);
    s->broker = broker;
    s->dir = mem_strdup(broker->options->data_dir);
    s->wall_ms = loop_wall_ms(broker->loop);
    s->writes = consent->is_dirty;
    s->keeps_accepted = broker->state != BROKER_SERVING;
    memcpy(s->id, consent->shown_id, sizeof s->id);
    if (s->writes && consent_plan(broker) != NULL) {
        node_plan_encode(consent_plan(broker), &s->plan);
    }
    consent->is_dirty = false;
    consent->is_syncing = true;
    job_start(broker->loop, &s->job, consent_sync_run, consent_sync_done);
}

/* ---- refusals ---------------------------------------------------------------------------------*/

static void consent_replace(struct node_plan **slot, struct node_plan *plan)
{
    node_plan_free(*slot);
    *slot = plan;
}

void consent_refuse(struct broker *broker, struct node_plan *plan, int exit_code)
{
    struct consent *consent = &broker->consent;
    check(broker->state < BROKER_SERVING);
    check(plan != NULL ? plan->n_problems > 0 : exit_code == 0);
    if (consent->exit_code == 0) {
        consent->refused_ns = loop_now_ns(broker->loop);
    }
    consent->exit_code = exit_code;
    consent->n_ticks_stalled = 0;
    consent_replace(&consent->judged, plan);
    consent_replace(&consent->diagnosed, NULL);
    consent_sync(broker);
}

void consent_refuse_for(struct broker *broker, enum problem problem, const char *path,
                        struct text detail, int exit_code)
{
    check(problem_info(problem)->loss == NULL);
    struct node_plan *plan = node_plan_new(broker->node_id);
    node_plan_add(plan, problem, text_of(path), detail, TEXT_NULL);
    consent_refuse(broker, plan, exit_code);
}

/* ---- the controller's plans -------------------------------------------------------------------*/

static void consent_add_offset(struct log *log, void *arg)
{
    struct node_loss *loss = node_problem_find_loss(arg, log_topic(log), log_partition(log));
    if (loss != NULL) {
        loss->from_offset = max_i64(loss->from_offset, log_durable_end(log));
    }
}

struct consent_namesakes {
    const struct image *image;
    const char *names[10]; /* the first ones, sorted */
    size_t n;
    bool has_more;
};

static void consent_add_namesake(struct log *log, void *arg)
{
    struct consent_namesakes *found = arg;
    const struct image_topic *topic = image_topic(found->image, log_topic(log));
    size_t at = 0;
    if (topic == NULL || uuid_equal(&topic->id, log_topic_id(log)) ||
        image_has_deleted(found->image, log_topic_id(log))) {
        return;
    }
    while (at < found->n && strcmp(found->names[at], topic->name) < 0) {
        at++;
    }
    if (at < found->n && found->names[at] == topic->name) {
        return;
    }
    found->has_more |= found->n == countof(found->names);
    found->n += !found->has_more;
    if (at < found->n) {
        memmove(&found->names[at + 1], &found->names[at],
                (found->n - at - 1) * sizeof *found->names);
        found->names[at] = topic->name;
    }
}

/* Older metadata keeps a topic that was deleted and created again, so the later topic loses. */
static void consent_name_namesakes(struct broker *broker, struct node_plan *plan,
                                   struct node_problem *problem)
{
    struct consent_namesakes found = { .image = meta_image(broker->meta) };
    struct buf names = { 0 };
    stores_each(&broker->stores, consent_add_namesake, &found);
    for (size_t i = 0; i < found.n; i++) {
        buf_printf(&names, "%s%s", i > 0 ? ", " : "", found.names[i]);
    }
    if (found.n > 0) {
        problem->detail = arena_printf(
            &plan->arena,
            "%.*s%sThese topics were deleted and created again: %.*s%s. With consent, the deleted "
            "topics keep the names, and are served without the later records. Those records are "
            "kept, and can be restored under other names.",
            TEXT_ARG(problem->detail), problem->detail.len > 0 ? " " : "", (int)names.len,
            (const char *)names.data, found.has_more ? " and others" : "");
    }
    buf_release(&names);
}

bool consent_is_given(const struct broker *broker)
{
    return broker->consent.proposed != NULL && consent_covers(broker, broker->consent.proposed);
}

/* Returns the problems of the controller's plan that are not accepted, or NULL. */
static struct node_plan *consent_unsolved(const struct broker *broker)
{
    const struct node_plan *proposed = broker->consent.proposed;
    struct node_plan *rest = NULL;
    bool is_given = consent_is_given(broker);
    for (size_t i = 0; proposed != NULL && i < proposed->n_problems; i++) {
        if (!is_given || problem_info(proposed->problems[i].problem)->loss == NULL) {
            rest = rest != NULL ? rest : node_plan_new(proposed->node_id);
            node_plan_add_copy(rest, &proposed->problems[i]);
        }
    }
    return rest;
}

enum consent_reply consent_receive(struct broker *broker, struct bytes encoded, int exit_code)
{
    struct consent *consent = &broker->consent;
    struct node_plan *plan = node_plan_decode(encoded);
    char id[NODE_PLAN_ID_LEN + 1];
    check(broker->step == STARTUP_JOIN || broker->step == STARTUP_REGISTER);
    if (plan == NULL) {
        return CONSENT_NO_PLAN;
    }
    bool is_new = strcmp(node_plan_id(plan, id), consent->proposed_id) != 0;
    for (size_t i = 0; i < plan->n_problems; i++) {
        stores_each(&broker->stores, consent_add_offset, &plan->problems[i]);
        if (plan->problems[i].problem == PROBLEM_METADATA_OLDER && broker->meta != NULL) {
            consent_name_namesakes(broker, plan, &plan->problems[i]);
        }
    }
    memcpy(consent->proposed_id, id, sizeof id);
    consent_replace(&consent->proposed, plan);
    if (is_new) {
        return CONSENT_ASK_AGAIN;
    }
    plan = consent_unsolved(broker);
    if (plan == NULL) {
        return CONSENT_NO_PLAN;
    }
    consent_refuse(broker, plan, exit_code);
    return CONSENT_REFUSED;
}

void consent_granted(struct broker *broker)
{
    if (consent_is_given(broker)) {
        consent_log_use(broker, broker->consent.proposed);
    }
    broker->consent.is_dirty = true; /* an earlier start may have left a plan */
    consent_refuse(broker, broker->directories.n_rejected > 0 ? consent_unsolved(broker) : NULL, 0);
    consent_replace(&broker->consent.proposed, NULL);
    broker->consent.proposed_id[0] = '\0';
}

/* ---- life cycle -------------------------------------------------------------------------------*/

/* The controller is asked again and again, but only a new start examines the disks again. */
static void consent_tick(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, consent.tick);
    struct consent *consent = &broker->consent;
    check(broker->state < BROKER_STOPPING);
    if (consent->exit_code != 0 && consent_is_awaited(broker) &&
        (broker->step < STARTUP_JOIN || broker->stores.n_missing > 0) &&
        loop_now_ns(broker->loop) >= consent->refused_ns + REOPEN_S * NS_PER_S) {
        broker_restart(broker, RESTART_PROCESS);
        return;
    }
    consent_replace(&consent->diagnosed, diagnosis_tick(broker));
    if (broker->state < BROKER_STOPPING) {
        consent_sync(broker);
    }
    if (broker->state < BROKER_SERVING || broker->fencing.no_controller ||
        diagnosis_expects_adoption(broker)) {
        consent_watch(broker);
    }
}

void consent_watch(struct broker *broker)
{
    if (broker->state < BROKER_STOPPING && !timer_is_set(&broker->consent.tick)) {
        timer_set_in(&broker->consent.tick, NS_PER_S);
    }
}

void consent_expire(struct broker *broker)
{
    check(broker->state == BROKER_SERVING && broker->consent.exit_code == 0);
    consent_replace(&broker->consent.accepted, NULL);
    consent_replace(&broker->consent.diagnosed, NULL);
    broker->consent.is_dirty = true;
    consent_sync(broker);
}

void consent_init(struct broker *broker)
{
    timer_init(&broker->consent.tick, broker->loop, consent_tick);
}

/* A plan does not outlive the metadata that it describes. The loop has ended, so no job can write
 * the file again. After a failure, the node's next plan or its admission replaces the file. */
static void consent_remove_outdated_plan(const struct broker *broker)
{
    enum restart_action action = broker->consent.action;
    if (action == RESTART_WITHOUT_METADATA || action == RESTART_AS_FOUNDER) {
        (void)consent_put_file(broker->options->data_dir, NODE_PLAN_FILE, bytes_of(NULL, 0));
    }
}

void consent_release(struct broker *broker)
{
    consent_remove_outdated_plan(broker);
    consent_replace(&broker->consent.judged, NULL);
    consent_replace(&broker->consent.diagnosed, NULL);
    consent_replace(&broker->consent.accepted, NULL);
    consent_replace(&broker->consent.proposed, NULL);
}

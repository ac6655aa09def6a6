/* Reads the plan that a node has saved in its log directory, and writes the consent beside it.
 *
 * The node alone judges its directories (chronik/base/node_plan.h). It judges them again before it
 * uses the consent, so an outdated plan file can cause no loss. */
#include "recovery.h"

#include <chronik/base/node_plan.h>
#include <chronik/base/properties.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>
#include <errno.h>

enum { RECOVER_FILE_MAX = 256 << 20 };                           /* bytes */
enum { RECOVER_FULL_BYTES = 1 << 20, RECOVER_FULL_INODES = 16 }; /* a start needs more */

static const char *recover_path(struct ctl *ctl, struct text dir, const char *name)
{
    return arena_printf(&ctl->admin.arena, "%.*s/%s", TEXT_ARG(text_trim(dir)), name).data;
}

static void recover_fail_file(struct ctl *ctl, const char *path, int error)
{
    ctl_fail(ctl, error == -EACCES ? CTL_DENIED : CTL_FAILED, "%s: %s%s", path, strerror(-error),
             error == -EACCES ? "; run this command as the node's user" : "");
}

void recover_consent(struct ctl *ctl, const struct recovery_step *step)
{
    const struct text dir = step->finding.fact.path;
    const char *path = recover_path(ctl, dir, NODE_CONSENT_FILE);
    struct buf content = { 0 };
    check(ctl->admin.loop != NULL || loop_new(LOOP_THREADS, &ctl->admin.loop) == 0);
    buf_printf(&content, "%.*s\n", TEXT_ARG(step->proof));
    node_consent_put_time(loop_wall_ms(ctl->admin.loop), &content);
    int error = -EACCES; /* the node might be unable to read another user's file */
    if (process_owns(recover_path(ctl, dir, NODE_PLAN_FILE))) {
        error = file_replace(path, buf_bytes(&content));
    }
    buf_release(&content);
    if (error != 0) {
        recover_fail_file(ctl, path, error);
    } else {
        ctl_note(ctl, "The consent is valid for an hour. Start the node, unless it is running.");
    }
}

/* ---- from the node's plan to those of the command ---------------------------------------------*/

/* `end` 0: the node has no log; -1: unknown. */
static void recover_add_copy(struct recovery *r, const struct node_loss *loss, int32_t node,
                             int64_t end)
{
    struct replica_copy copy = { .node = node, .log = describe_health_response_copy_default };
    copy.log.topic = arena_text(&r->ctl->admin.arena, loss->topic);
    copy.log.partition = loss->partition;
    if (end > 0) {
        copy.state = REPLICA_COPY_OFFLINE;
        copy.log.end = end;
    } else if (end == 0) {
        copy.state = REPLICA_COPY_MISSING;
    }
    r->copies = findings_grow(r->ctl, r->copies, r->n_copies, sizeof copy);
    r->copies[r->n_copies++] = copy;
}

static void recover_add_losses(struct recovery *r, struct recovery_plan *consent, int32_t node,
                               const struct node_problem *problem)
{
    const struct text effect = text_of(problem_info(problem->problem)->loss);
    recovery_add_loss(r, consent, (struct recovery_loss){ TEXT_NULL, -1, -1, -1, effect });
    for (size_t i = 0; i < problem->n_losses; i++) {
        const struct node_loss *loss = &problem->losses[i];
        const struct recovery_loss lost = {
            .topic = arena_text(&r->ctl->admin.arena, loss->topic),
            .partition = loss->partition,
            .first = loss->from_offset,
            .end = -1,
            .what = text_of(loss->replicas.len > 0 ? "the records that no other replica has"
                                                   : "all records"),
        };
        recovery_add_loss(r, consent, lost);
        if (problem->problem != PROBLEM_NODES_MISSING) { /* those copies are on other nodes */
            recover_add_copy(r, loss, node, loss->from_offset);
        }
        int64_t other;
        for (struct text rest = loss->replicas;
             rest.len > 0 && text_to_i64(text_cut(&rest, ','), &other);) {
            recover_add_copy(r, loss, (int32_t)other, -1);
        }
    }
}

static void recover_add_problem(struct recovery *r, int32_t node,
                                const struct node_problem *problem)
{
    struct arena *arena = &r->ctl->admin.arena;
    const struct problem_info *info = problem_info(problem->problem);
    struct finding *f = findings_append(r->ctl, &r->findings, problem->problem);
    f->is_fault = true;
    f->fact.node = node;
    f->fact.path = arena_text(arena, problem->path);
    f->message = text_trim(arena_printf(arena, "%.*s: %s %.*s", TEXT_ARG(problem->path),
                                        info->cause, TEXT_ARG(problem->detail)));

    enum action action = problem_actions[problem->problem].safe;
    struct recovery_step step = { .finding = *f };
    if (action == ACTION_START_NODE) { /* other nodes are meant */
        step.finding = finding_of(problem->problem);
    }
    step.finding.fact.value = finding_remedy(r->ctl, f).text;
    recovery_add_step(r, recovery_plan_of(r, action != ACTION_NONE ? action : ACTION_FOLLOW_ADVICE),
                      step);
}

static void recover_add_node_plan(struct recovery *r, const struct node_plan *plan, struct text dir)
{
    char id[NODE_PLAN_ID_LEN + 1];
    for (size_t i = 0; i < plan->n_problems; i++) {
        recover_add_problem(r, plan->node_id, &plan->problems[i]);
    }
    if (!node_plan_takes_consent(plan)) {
        return;
    }
    struct recovery_plan *consent = recovery_add_plan(r, ACTION_CONSENT);
    consent->id = arena_text(&r->ctl->admin.arena, text_of(node_plan_id(plan, id)));
    for (size_t i = 0; i < plan->n_problems; i++) {
        const struct node_problem *problem = &plan->problems[i];
        if (problem_info(problem->problem)->loss != NULL) {
            struct recovery_step step = { finding_of(problem->problem), consent->id, NULL };
            step.finding.fact.node = plan->node_id;
            step.finding.fact.path = dir;
            recovery_add_step(r, consent, step);
            recover_add_losses(r, consent, plan->node_id, problem);
        }
    }
}

/* ---- finding the plan -------------------------------------------------------------------------*/

/* Returns true if a process is known to hold the lock of the log directory. */
static bool recover_is_running(struct ctl *ctl, struct text dir)
{
    const char *path = recover_path(ctl, dir, ".lock");
    struct file *lock = NULL;
    bool is_held = file_exists(path) && file_lock(path, 0, &lock) == -EWOULDBLOCK;
    file_close(lock);
    return is_held;
}

/* A node can fail without saving a plan, for example on a read-only disk. */
static void recover_add_stopped(struct recovery *r, const char *name)
{
    struct finding *f = findings_append(r->ctl, &r->findings, PROBLEM_NODE_OFFLINE);
    f->is_fault = true;
    f->fact.path = text_of(name);
    f->message = text_of(
        "No running node was found, and no plan is saved, so the state of the disks is unknown.");
    f->advice = advice_of(ADVICE_START_NODE, &r->ctl->admin.arena);
    struct recovery_step step = { .finding = *f };
    recovery_add_step(r, recovery_plan_of(r, ACTION_START_NODE), step);
}

/* Returns false after reporting a plan that cannot be read. */
static bool recover_read_plan(struct recovery *r, struct text dir)
{
    const char *path = recover_path(r->ctl, dir, NODE_PLAN_FILE);
    struct buf content = { 0 };
    int error = file_load(path, RECOVER_FILE_MAX, &content);
    struct node_plan *plan = error == 0 ? node_plan_decode(buf_bytes(&content)) : NULL;
    bool ok = plan != NULL || error == -ENOENT || error == -ENOTDIR;
    if (plan != NULL) {
        recover_add_node_plan(r, plan, dir);
    } else if (error == 0) {
        ctl_fail(r->ctl, CTL_FAILED,
                 "%s is damaged, or was written by a newer release: restart the node, and use the "
                 "chronikctl of its release",
                 path);
    } else if (!ok) {
        recover_fail_file(r->ctl, path, error);
    }
    node_plan_free(plan);
    buf_release(&content);
    return ok;
}

/* A node cannot save a plan on a full disk, so this command measures the space itself. */
static void recover_check_space(struct recovery *r, struct text dir)
{
    struct disk_space space;
    if (dir_space(recover_path(r->ctl, dir, "."), &space) == 0 &&
        (space.available < RECOVER_FULL_BYTES ||
         (space.inodes > 0 && space.free_inodes < RECOVER_FULL_INODES))) {
        recover_add_problem(r, -1,
                            &(struct node_problem){
                                .problem = PROBLEM_DISK_FULL, .path = dir, .detail = text_of("") });
    }
}

/* Returns the log directories of a properties file; any other name is a list of directories. */
static struct text recover_list_dirs(struct ctl *ctl, const char *name,
                                     struct text *ret_metadata_dir)
{
    struct buf content = { 0 };
    struct text dirs = text_of(name), single = TEXT_NULL, metadata = TEXT_NULL, key, value;
    if (file_load(name, RECOVER_FILE_MAX, &content) == 0) {
        struct properties lines = {
            .rest = arena_text(&ctl->admin.arena, text_part((char *)content.data, content.len)),
        };
        dirs = TEXT_NULL;
        while (properties_next(&lines, &ctl->admin.arena, &key, &value)) {
            dirs = text_is(key, "log.dirs") ? value : dirs;
            single = text_is(key, "log.dir") ? value : single;
            metadata = text_is(key, "metadata.log.dir") ? value : metadata;
        }
    }
    buf_release(&content);
    *ret_metadata_dir = text_trim(metadata);
    /* A separate controller of Kafka may have only metadata.log.dir. */
    return dirs.len > 0 ? dirs : single.len > 0 ? single : metadata;
}

bool recover_examine_node(struct recovery *r, const char *const *names, size_t n_names)
{
    bool is_readable = true, is_node = false, is_running = false;
    for (size_t i = 0; i < n_names; i++) {
        struct text metadata_dir;
        for (struct text rest = recover_list_dirs(r->ctl, names[i], &metadata_dir); rest.len > 0;) {
            struct text dir = text_trim(text_cut(&rest, ','));
            is_running = is_running || recover_is_running(r->ctl, dir);
            is_readable = recover_read_plan(r, dir) && is_readable;
            is_node = is_node || file_exists(recover_path(r->ctl, dir, "meta.properties"));
            if (!text_equal(dir, metadata_dir)) {
                recover_check_space(r, dir);
            }
        }
        if (metadata_dir.len > 0) {
            recover_check_space(r, metadata_dir);
        }
    }
    if (r->findings.n == 0 && is_readable && !is_node) {
        ctl_fail(r->ctl, CTL_FAILED,
                 "%s has neither a node's data nor a plan: name all log directories or a readable "
                 "properties file with log.dirs, and start the node once so that it examines them",
                 names[0]);
    } else if (r->findings.n == 0 && is_readable && !is_running) {
        recover_add_stopped(r, names[0]);
    } else if (r->findings.n > 0 && !is_running) {
        ctl_note(r->ctl,
                 "No running node was found, so a saved plan may be outdated. If the disks or the "
                 "other nodes have changed since the node last ran, start it again first.");
    }
    return r->findings.n > 0 || (is_readable && is_node);
}

const char *recover_local_dirs(struct ctl *ctl)
{
    const char *dirs = ctl->shell.platform->variable("CHRONIKD_LOG_DIRS");
    for (struct text rest = text_of(dirs); rest.len > 0;) {
        if (file_exists(recover_path(ctl, text_cut(&rest, ','), NODE_PLAN_FILE))) {
            return dirs;
        }
    }
    return NULL;
}

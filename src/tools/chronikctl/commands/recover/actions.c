/* Applies the steps of plans. Each action uses the code and the requests of an ordinary command, so
 * it needs the same permissions, and the cluster makes the same checks. */
#include "recovery.h"

#include "tools/admin/hanging.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/storage/strays.h"
#include "tools/chronikctl/commands/topics/partition_repair.h"

/* Runs a command without its table. `words` ends with NULL. */
static void action_run(struct ctl *ctl, const char *const *words)
{
    const struct args own_args = ctl->args;
    const struct output own_output = ctl->output;
    struct buf scratch = { 0 };
    size_t n = 0;
    while (words[n] != NULL) {
        n++;
    }
    char **argv = arena_dup(&ctl->shell.line, words, n * sizeof *words);
    if (args_parse(&ctl->args, ctl->front_ends->scripts, n, argv, &ctl->shell.line, &scratch)) {
        output_init(&ctl->output, ctl->args.command->columns, true, &ctl->admin.arena, &scratch);
        ctl->args.command->run(ctl);
        output_release(&ctl->output);
    } else {
        ctl_fail(ctl, CTL_FAILED, "%.*s", (int)scratch.len, (char *)scratch.data);
    }
    buf_release(&scratch);
    ctl->args = own_args;
    ctl->output = own_output;
}

#define ACTION_RUN(ctl, ...)  action_run(ctl, (const char *const[]){ __VA_ARGS__, NULL })
#define ACTION_WORD(ctl, ...) arena_printf(&(ctl)->shell.line, __VA_ARGS__).data

static const char *action_topic(struct ctl *ctl, const struct recovery_step *step)
{
    return ACTION_WORD(ctl, "%.*s", TEXT_ARG(step->finding.fact.topic));
}

#define ACTION_ALTER(ctl, step, ...)                                                               \
    ACTION_RUN(ctl, "topic", "alter", __VA_ARGS__, "--yes", "--", action_topic(ctl, step))

/* A node removes a stray log by itself once its replica has fetched the same records again. */
static void action_restore_kept(struct ctl *ctl, const struct recovery_step *step)
{
    struct stray_rows rows;
    if (!stray_rows_read_all(ctl, &UUID_ZERO, false, &rows) ||
        !stray_rows_are_current(ctl, &rows)) {
        return;
    }
    bool may_exist = stray_rows_note_omissions(ctl, &rows, true);
    for (size_t i = 0; i < rows.n; i++) {
        const struct describe_strays_response_stray *log = &rows.items[i].log;
        may_exist |= log->left_ms == STRAY_LEFT_PERMANENT &&
                     text_equal(log->topic, step->finding.fact.topic);
    }
    if (may_exist) {
        ACTION_RUN(ctl, "stray", "restore", "--", action_topic(ctl, step));
    } else {
        ctl_note(ctl, "%s has no stray log any more, so nothing is restored",
                 action_topic(ctl, step));
    }
}

static void action_enable_tiering(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_ALTER(ctl, step, "--setting=remote.storage.enable=true");
}

static void action_resume_copying(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_ALTER(ctl, step, "--setting=remote.log.copy.disable=false");
}

static void action_add_replicas(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_ALTER(ctl, step,
                 ACTION_WORD(ctl, "--replicas=%.*s", TEXT_ARG(step->finding.fact.value)));
}

static void action_remove_throttle(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_ALTER(ctl, step, "--unset=leader.replication.throttled.replicas",
                 "--unset=follower.replication.throttled.replicas");
}

static void action_rewind_group(struct ctl *ctl, const struct recovery_step *step)
{
    const struct describe_health_response_fact *f = &step->finding.fact;
    ACTION_RUN(ctl, "group", "seek", "--to=earliest",
               ACTION_WORD(ctl, "--topic=%.*s:%d", TEXT_ARG(f->topic), f->partition), "--yes", "--",
               ACTION_WORD(ctl, "%.*s", TEXT_ARG(f->value)));
}

static void action_accept_bucket(struct ctl *ctl, const struct recovery_step *step)
{
    (void)step;
    ACTION_RUN(ctl, "remote", "accept", "--yes");
}

static void action_replace_cluster(struct ctl *ctl, const struct recovery_step *step)
{
    (void)step;
    ACTION_RUN(ctl, "remote", "accept", "--replace", "--yes");
}

/* The command would read all metadata again for each step. */
static void action_elect(struct ctl *ctl, const struct recovery_step *step)
{
    const struct admin_partition named = { .topic = step->finding.fact.topic,
                                           .partition = step->finding.fact.partition };
    const struct text name =
        text_of(ACTION_WORD(ctl, "%.*s-%d", TEXT_ARG(named.topic), named.partition));
    const struct elect_leaders_response *response =
        admin_finish(&ctl->admin, admin_begin_elect_leaders(&ctl->admin, &named, 1, true));
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "partition", name, response->error, TEXT_NULL);
    } else if (response != NULL && response->n_replica_election_results == 1 &&
               response->replica_election_results->n_partition_results == 1) {
        const struct elect_leaders_response_partition *p =
            response->replica_election_results->partition_results;
        if (p->error != KAFKA_NONE && p->error != KAFKA_ELECTION_NOT_NEEDED) {
            ctl_refused(ctl, "partition", name, p->error, p->error_message);
        }
    }
}

static void action_lower_min_isr(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_ALTER(ctl, step, ACTION_WORD(ctl, "--setting=%.*s", TEXT_ARG(step->finding.fact.value)));
}

static void action_repair(struct ctl *ctl, const struct recovery_step *step)
{
    partition_repair_apply(ctl, step->data);
}

static void action_abort_transaction(struct ctl *ctl, const struct recovery_step *step)
{
    hanging_abort(&ctl->admin, step->finding.txn);
}

static void action_trim(struct ctl *ctl, const struct recovery_step *step)
{
    const struct describe_health_response_fact *f = &step->finding.fact;
    ACTION_RUN(ctl, "topic", "trim",
               ACTION_WORD(ctl, "--before=%d=%lld", f->partition, (long long)f->end), "--yes", "--",
               action_topic(ctl, step));
}

static void action_drop_remote(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_ALTER(ctl, step, "--setting=remote.log.delete.on.disable=true",
                 "--setting=remote.storage.enable=false");
}

static void action_drop_backup(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_ALTER(ctl, step, "--setting=remote.log.delete.on.disable=true",
                 "--setting=chronik.remote.backup.enable=false");
}

static void action_delete_mount(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_RUN(ctl, "topic", "delete", "--yes", "--", action_topic(ctl, step));
}

/* The step's value is "SOURCE-TOPIC CLUSTER-ID". A dry run under an unused name shows that the
 * source can be read before the topic is deleted. */
static void action_remount(struct ctl *ctl, const struct recovery_step *step)
{
    struct text owner = step->finding.fact.value;
    const struct text id = text_cut(&owner, ' ');
    const char *url = ACTION_WORD(ctl, "%.*s", TEXT_ARG(step->finding.fact.path));
    const char *source = ACTION_WORD(ctl, "%.*s", TEXT_ARG(id));
    const char *cluster = ACTION_WORD(ctl, "--cluster-id=%.*s", TEXT_ARG(owner));
    const char *topic = action_topic(ctl, step);
    ACTION_RUN(ctl, "topic", "mount", cluster, ACTION_WORD(ctl, "--as=%.200s-remount", topic),
               "--plan", "--", url, source);
    if (ctl->shell.code == CTL_OK) {
        action_delete_mount(ctl, step);
    }
    if (ctl->shell.code == CTL_OK) {
        ACTION_RUN(ctl, "topic", "mount", cluster, ACTION_WORD(ctl, "--as=%s", topic), "--", url,
                   source);
    }
}

static void action_recopy(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_RUN(ctl, "mirror", "recopy", "--yes", "--",
               ACTION_WORD(ctl, "%.*s", TEXT_ARG(step->finding.fact.value)),
               action_topic(ctl, step));
}

static void action_remove_node(struct ctl *ctl, const struct recovery_step *step)
{
    ACTION_RUN(ctl, "node", "delete", "--yes", ACTION_WORD(ctl, "%d", step->finding.fact.node));
}

static void action_drop_strays(struct ctl *ctl, const struct recovery_step *step)
{
    (void)step;
    ACTION_RUN(ctl, "remote", "drop-strays", "--yes");
}

const struct action_def action_defs[ACTION_COUNT] = {
#define ACTION(key, ...) [ACTION_##key] = { __VA_ARGS__ },
#include "actions.def"
#undef ACTION
};

const struct problem_actions problem_actions[PROBLEM_COUNT] = {
#define PROBLEM(key, id, safe, giving_up, ...)                                                     \
    [PROBLEM_##key] = { ACTION_##safe, ACTION_##giving_up },
#include <chronik/base/problems.def>
#undef PROBLEM
};

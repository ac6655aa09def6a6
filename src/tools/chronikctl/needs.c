/* The rights that commands need. A response names neither the user nor the operation, so after a
 * refusal the cluster is asked which of the command's rights are missing.
 *
 * A command with several changes also checks its rights beforehand, with ctl_require(). */
#include "ctl.h"

#include "tools/admin/topics.h"

struct need {
    void (*run)(struct ctl *ctl);
    enum acl_type type;
    unsigned operations;                             /* bit n is operation n */
    enum { NEED_NAMES, NEED_FLAG, NEED_REFUSED } of; /* where the resource's name comes from */
};

#define MAY(operation)               (1u << ACL_##operation)
#define ON_CLUSTER(operations)       ACL_CLUSTER, (operations), NEED_REFUSED
#define ON_NAMES(type, operations)   ACL_##type, (operations), NEED_NAMES
#define ON_FLAG(type, operations)    ACL_##type, (operations), NEED_FLAG
#define ON_REFUSED(type, operations) ACL_##type, (operations), NEED_REFUSED

/* If none of a command's rows is missing, the refusal was that of Describe or DescribeConfigs. */
static const struct need NEEDS[] = {
    { run_acl_allow, ON_CLUSTER(MAY(ALTER)) },
    { run_acl_delete, ON_CLUSTER(MAY(ALTER)) },
    { run_acl_deny, ON_CLUSTER(MAY(ALTER)) },
    { run_authority_renew, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_authority_switch, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_balance, ON_CLUSTER(MAY(ALTER)) },
    { run_bench_consume, ON_NAMES(TOPIC, MAY(READ)) },
    { run_bench_latency, ON_NAMES(TOPIC, MAY(READ) | MAY(WRITE)) },
    { run_bench_produce, ON_NAMES(TOPIC, MAY(WRITE)) },
    { run_config_alter, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_config_list, ON_CLUSTER(MAY(DESCRIBE_CONFIGS)) },
    { run_config_list, ON_FLAG(GROUP, MAY(DESCRIBE_CONFIGS)) },
    { run_config_list, ON_FLAG(TOPIC, MAY(DESCRIBE_CONFIGS)) },
    { run_consume, ON_FLAG(GROUP, MAY(READ)) },
    { run_consume, ON_NAMES(TOPIC, MAY(READ)) },
    { run_cordon, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_drain, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_group_alter, ON_NAMES(GROUP, MAY(ALTER_CONFIGS)) },
    { run_group_delete, ON_NAMES(GROUP, MAY(DELETE)) },
    { run_group_forget, ON_NAMES(GROUP, MAY(DELETE)) },
    { run_group_seek, ON_NAMES(GROUP, MAY(READ)) },
    { run_group_seek, ON_REFUSED(TOPIC, MAY(READ)) },
    { run_invite, ON_CLUSTER(MAY(DESCRIBE) | MAY(DESCRIBE_CONFIGS)) },
    { run_kept_drop, ON_CLUSTER(MAY(ALTER)) },
    { run_kept_restore, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_alter, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_delete, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_failover, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_pause, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_promote, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_recopy, ON_CLUSTER(MAY(ALTER) | MAY(DELETE)) },
    { run_mirror_recover, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_resume, ON_CLUSTER(MAY(ALTER)) },
    { run_mirror_start, ON_CLUSTER(MAY(ALTER)) },
    { run_node_delete, ON_CLUSTER(MAY(ALTER)) },
    { run_partition_elect, ON_CLUSTER(MAY(ALTER)) },
    { run_partition_move, ON_CLUSTER(MAY(ALTER)) },
    { run_partition_repair, ON_CLUSTER(MAY(ALTER)) },
    { run_policy_alter, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_produce, ON_NAMES(TOPIC, MAY(WRITE)) },
    { run_queue_consume, ON_FLAG(GROUP, MAY(READ)) },
    { run_queue_consume, ON_NAMES(TOPIC, MAY(READ)) },
    { run_queue_dead_letters, ON_REFUSED(TOPIC, MAY(READ)) },
    { run_queue_move, ON_REFUSED(TOPIC, MAY(READ)) },
    { run_queue_replay, ON_REFUSED(TOPIC, MAY(READ)) },
    { run_quota_alter, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_quota_delete, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_remote_accept, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_remote_drop_strays, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_stray_drop, ON_CLUSTER(MAY(ALTER)) },
    { run_stray_restore, ON_CLUSTER(MAY(ALTER)) },
    { run_token_create, ON_NAMES(USER, MAY(CREATE_TOKENS)) },
    { run_topic_alter, ON_CLUSTER(MAY(ALTER)) },
    { run_topic_alter, ON_NAMES(TOPIC, MAY(DESCRIBE) | MAY(ALTER_CONFIGS)) },
    { run_topic_copy, ON_REFUSED(GROUP, MAY(READ)) },
    { run_topic_copy, ON_REFUSED(TOPIC, MAY(READ) | MAY(WRITE)) },
    { run_topic_create, ON_NAMES(TOPIC, MAY(CREATE)) },
    { run_topic_delete, ON_NAMES(TOPIC, MAY(DELETE)) },
    { run_topic_export, ON_NAMES(TOPIC, MAY(READ) | MAY(DESCRIBE_CONFIGS)) },
    { run_topic_grow, ON_NAMES(TOPIC, MAY(ALTER)) },
    { run_topic_import, ON_REFUSED(GROUP, MAY(READ)) },
    { run_topic_import, ON_REFUSED(TOPIC, MAY(READ) | MAY(WRITE)) },
    { run_topic_mount, ON_CLUSTER(MAY(ALTER)) },
    { run_topic_trim, ON_NAMES(TOPIC, MAY(DELETE)) },
    { run_topic_undelete, ON_NAMES(TOPIC, MAY(CREATE)) },
    { run_transaction_abort, ON_NAMES(TRANSACTIONAL_ID, MAY(WRITE)) },
    { run_transaction_repair, ON_CLUSTER(MAY(ALTER)) },
    { run_uncordon, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_upgrade, ON_CLUSTER(MAY(ALTER)) },
    { run_user_alter, ON_CLUSTER(MAY(ALTER)) },
    { run_user_create, ON_CLUSTER(MAY(ALTER)) },
    { run_user_delete, ON_CLUSTER(MAY(ALTER)) },
    { run_voter_exclude, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_voter_prefer, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
    { run_voter_reset, ON_CLUSTER(MAY(ALTER_CONFIGS)) },
};

/* ---- after a refusal --------------------------------------------------------------------------*/

static void needs_add(struct ctl *ctl, struct rights *rights, const struct need *need,
                      struct text name)
{
    for (int operation = ACL_READ; operation <= ACL_TWO_PHASE_COMMIT; operation++) {
        if ((need->operations >> operation & 1) != 0) {
            rights_add(&ctl->admin, rights, need->type, name, (enum acl_operation)operation);
        }
    }
}

/* A pattern stands for the resource that was refused. */
static void needs_add_named(struct ctl *ctl, struct rights *rights, const struct need *need,
                            struct text refused)
{
    const struct args *args = &ctl->args;
    const char *value = args_value(args, need->type == ACL_TOPIC ? FLAG_TOPIC : FLAG_GROUP);
    if (need->of == NEED_FLAG && value != NULL) {
        needs_add(ctl, rights, need, text_of(value));
    }
    if (need->of == NEED_REFUSED && (refused.len > 0 || need->type == ACL_CLUSTER)) {
        needs_add(ctl, rights, need, refused);
    }
    for (size_t i = 0; need->of == NEED_NAMES && i < args->n_names; i++) {
        if (!name_is_pattern(args->names[i], args_has(args, FLAG_REGEX))) {
            needs_add(ctl, rights, need, text_of(args->names[i]));
        } else if (refused.len > 0 && ctl_name_matches(ctl, args->names[i], refused)) {
            needs_add(ctl, rights, need, refused);
        }
    }
}

/* Names the rights that are missing, or that may be missing. Returns false if there is none. */
static bool needs_name_missing(struct ctl *ctl, struct rights *rights, enum acl_type refused)
{
    enum { NAMED_MAX = 20 };
    size_t n = 0;
    rights_ask(&ctl->admin, rights);
    for (size_t i = 0; i < rights->n && n < NAMED_MAX; i++) {
        const struct right *right = &rights->items[i];
        if (right->state == RIGHT_MISSING ||
            (right->state == RIGHT_UNKNOWN && right->type == refused)) {
            struct text remedy = admin_offer(
                &ctl->admin, right_remedy(&ctl->admin.arena, admin_user(&ctl->admin), right));
            ctl_note(ctl, "%.*s", TEXT_ARG(remedy));
            n++;
        }
    }
    return n > 0;
}

void ctl_explain_denial(struct ctl *ctl)
{
    const struct shell_denial denial = ctl->shell.denial;
    struct rights rights = { .n = 0 };
    ctl->shell.denial.type = 0;
    if (denial.type == 0 || ctl->shell.is_quiet) {
        return;
    }
    if (ctl->admin.client == NULL) { /* a consumer has closed it */
        shell_connect_again(&ctl->shell, &ctl->admin);
    }
    for (const struct need *need = NEEDS; need < NEEDS + countof(NEEDS); need++) {
        if (need->run == ctl->args.command->run &&
            (need->type == ACL_CLUSTER) == (denial.type == ACL_CLUSTER)) {
            needs_add_named(ctl, &rights, need,
                            text_of(need->type == denial.type ? denial.name : ""));
        }
    }
    static const enum acl_operation READS[] = { ACL_DESCRIBE, ACL_DESCRIBE_CONFIGS };
    bool is_known = denial.type == ACL_CLUSTER || denial.name[0] != '\0';
    bool is_explained = needs_name_missing(ctl, &rights, denial.type);
    for (size_t i = 0; i < countof(READS) && is_known && !is_explained; i++) {
        rights = (struct rights){ .n = 0 };
        rights_add(&ctl->admin, &rights, denial.type, text_of(denial.name), READS[i]);
        is_explained = needs_name_missing(ctl, &rights, denial.type);
    }
    if (!is_explained) {
        ctl_note(ctl, "The node's log names the missing ACL: search it for \"access denied\".");
    }
}

void ctl_note_confined(struct ctl *ctl, enum acl_operation operation, const char *things)
{
    if (admin_is_confined(&ctl->admin, operation)) {
        ctl_note(ctl, "Only the %s that concern %.*s are shown. The others need %s on the cluster.",
                 things, TEXT_ARG(admin_access(&ctl->admin)->user), acl_operation_word(operation));
    }
}

/* ---- before a change --------------------------------------------------------------------------*/

bool ctl_require(struct ctl *ctl, struct rights *rights, const struct wire_api *api)
{
    return ctl->shell.code != CTL_DENIED &&
           (args_has(&ctl->args, FLAG_PLAN) || rights_require(&ctl->admin, rights, api));
}

bool ctl_require_one(struct ctl *ctl, enum acl_type type, struct text name,
                     enum acl_operation operation, const struct wire_api *api)
{
    struct rights one = { .n = 0 };
    rights_add(&ctl->admin, &one, type, name, operation);
    return ctl_require(ctl, &one, api);
}

bool ctl_require_topics(struct ctl *ctl, const struct topics *topics, enum acl_operation operation,
                        const struct wire_api *api)
{
    struct rights rights = { .n = 0 };
    for (size_t i = 0; i < topics->n; i++) {
        rights_add(&ctl->admin, &rights, ACL_TOPIC, topics->items[i].metadata->name, operation);
    }
    return ctl_require(ctl, &rights, api);
}

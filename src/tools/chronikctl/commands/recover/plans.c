/* Collects plans, and computes their ids. */
#include "recovery.h"

#include <chronik/base/json.h>
#include <chronik/io/crypto.h>

struct recovery_plan *recovery_add_plan(struct recovery *r, enum action action)
{
    check(action != ACTION_NONE);
    r->plans = findings_grow(r->ctl, r->plans, r->n_plans, sizeof *r->plans);
    size_t at = r->n_plans++;
    for (; at > 0 && r->plans[at - 1].action > action; at--) {
        r->plans[at] = r->plans[at - 1];
    }
    r->plans[at] = (struct recovery_plan){ .action = action };
    return &r->plans[at];
}

struct recovery_plan *recovery_plan_of(struct recovery *r, enum action action)
{
    for (size_t i = 0; i < r->n_plans; i++) {
        if (r->plans[i].action == action) {
            return &r->plans[i];
        }
    }
    return recovery_add_plan(r, action);
}

void recovery_put_first(struct recovery *r, const struct recovery_plan *plan)
{
    const struct recovery_plan first = *plan;
    check(!action_defs[first.action].gives_up);
    memmove(r->plans + 1, r->plans, (size_t)(plan - r->plans) * sizeof first);
    r->plans[0] = first;
}

bool recovery_add_step(struct recovery *r, struct recovery_plan *plan, struct recovery_step step)
{
    const struct describe_health_response_fact *a = &step.finding.fact;
    for (size_t i = 0; i < plan->n_steps; i++) {
        const struct describe_health_response_fact *b = &plan->steps[i].finding.fact;
        if (a->node == b->node && a->partition == b->partition && text_equal(a->topic, b->topic) &&
            text_equal(a->path, b->path) && text_equal(a->value, b->value)) {
            return false;
        }
    }
    plan->steps = findings_grow(r->ctl, plan->steps, plan->n_steps, sizeof step);
    plan->steps[plan->n_steps++] = step;
    return true;
}

void recovery_add_loss(struct recovery *r, struct recovery_plan *plan, struct recovery_loss loss)
{
    check(action_defs[plan->action].gives_up);
    plan->losses = findings_grow(r->ctl, plan->losses, plan->n_losses, sizeof loss);
    plan->losses[plan->n_losses++] = loss;
}

/* The topics' ids keep the consent from applying to a later topic of the same name. */
static struct text recovery_digest(const struct recovery *r, const struct recovery_plan *plan)
{
    struct buf facts = { 0 };
    struct json_writer w = { .out = &facts };
    json_put_text(&w, NULL, r->view.cluster_id);
    recovery_put_plan(&w, plan);
    for (size_t i = 0; i < plan->n_steps; i++) {
        const struct topic *topic = recovery_topic(r, plan->steps[i].finding.fact.topic);
        if (topic != NULL) {
            json_put_hex(&w, NULL, bytes_of(&topic->metadata->topic_id, sizeof(struct uuid)));
        }
        json_put_text(&w, NULL, plan->steps[i].proof);
    }
    uint8_t mac[CRYPTO_SHA256];
    crypto_hmac(bytes_of("plan", 4), buf_bytes(&facts), bytes_of("", 0), mac);
    buf_release(&facts);
    return arena_printf(&r->ctl->admin.arena, "%02x%02x%02x%02x%02x%02x", mac[0], mac[1], mac[2],
                        mac[3], mac[4], mac[5]);
}

/* The steps of follow-advice show their advice themselves. */
static struct remedy recovery_plan_remedy(const struct recovery *r,
                                          const struct recovery_plan *plan)
{
    const struct action_def *action = &action_defs[plan->action];
    struct arena *arena = &r->ctl->admin.arena;
    struct remedy all = { .commands = text_of("") };
    struct buf lines = { 0 };
    for (size_t i = 0; i < plan->n_steps; i++) {
        const struct finding *f = &plan->steps[i].finding;
        bool is_remedy = action->apply == NULL && plan->action != ACTION_FOLLOW_ADVICE &&
                         plan->action == problem_actions[f->problem].safe;
        const char *pattern = action->text;
        if (plan->action == ACTION_EXAMINE_NODE && f->problem == PROBLEM_NO_CONTROLLER) {
            pattern = problem_info(f->problem)->last_resort;
        }
        struct remedy remedy =
            is_remedy ? finding_remedy(r->ctl, f) : REMEDY(pattern, arena, .node = -1);
        struct text line = remedy.text;
        remedy_add_commands(
            &all, plan->action == ACTION_FOLLOW_ADVICE ? f->advice.commands : remedy.commands,
            arena);
        check(line.len > 0);
        if (lines.len == 0 || memmem(lines.data, lines.len, line.data, line.len) == NULL) {
            buf_printf(&lines, "%s%.*s", lines.len > 0 ? "\n" : "", TEXT_ARG(line));
        }
    }
    all.text = arena_text(arena, text_part((char *)lines.data, lines.len));
    buf_release(&lines);
    return all;
}

/* The id is valid only for the same directories and topics. */
static struct text recovery_apply_command(struct ctl *ctl, struct text id)
{
    const struct args *args = &ctl->args;
    struct buf line = { 0 };
    buf_printf(&line, PROBLEM_PLAN_COMMAND);
    for (size_t i = 0; i < args->n_names; i++) {
        buf_printf(&line, " %s", args->names[i][0] == '-' ? "./" : "");
        text_put_shell(text_of(args->names[i]), &line);
    }
    for (size_t i = 0; i < args->n_flags; i++) {
        if (args->flags[i].key == FLAG_TOPIC) {
            buf_printf(&line, " --topic ");
            text_put_shell(text_of(args->flags[i].value), &line);
        }
    }
    buf_printf(&line, " --apply %.*s", TEXT_ARG(id));
    struct text command = arena_text(&ctl->admin.arena, text_part((char *)line.data, line.len));
    buf_release(&line);
    return command;
}

void recovery_seal(struct recovery *r)
{
    for (size_t i = 0; i < r->n_plans; i++) {
        struct recovery_plan *plan = &r->plans[i];
        check(plan->n_steps > 0);
        struct remedy remedy = recovery_plan_remedy(r, plan);
        plan->text = remedy.text;
        if (action_defs[plan->action].apply != NULL && plan->id.data == NULL) {
            plan->id = recovery_digest(r, plan);
        }
        plan->commands =
            plan->id.len > 0 ? recovery_apply_command(r->ctl, plan->id) : remedy.commands;
    }
}

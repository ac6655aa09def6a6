/* Prints what chronikctl recover has found, as text or as one JSON object. */
#include "recovery.h"

#include "tools/shell/units.h"

#include <chronik/base/json.h>
#include <chronik/meta/topic_kind.h>

static const char *const REPLICA_COPY_STATES[] = {
    [REPLICA_COPY_UNKNOWN] = "unknown", [REPLICA_COPY_OFFLINE] = "offline",
    [REPLICA_COPY_MISSING] = "missing", [REPLICA_COPY_DAMAGED] = "damaged",
    [REPLICA_COPY_ONLINE] = "online",
};

/* ---- JSON -------------------------------------------------------------------------------------*/

static void recovery_put_number(struct json_writer *w, const char *name, int64_t value)
{
    if (value < 0) {
        json_put_null(w, name);
    } else {
        json_put_int(w, name, value);
    }
}

static void recovery_put_text(struct json_writer *w, const char *name, struct text value)
{
    if (value.len == 0) {
        json_put_null(w, name);
    } else {
        json_put_text(w, name, value);
    }
}

static void recovery_put_fact(struct json_writer *w, const char *id_name,
                              const struct describe_health_response_fact *fact)
{
    json_put_text(w, id_name, fact->problem);
    recovery_put_number(w, "node", fact->node);
    recovery_put_text(w, "path", fact->path);
    recovery_put_text(w, "topic", fact->topic);
    recovery_put_number(w, "partition", fact->partition);
    recovery_put_text(w, "value", fact->value);
}

void recovery_put_plan(struct json_writer *w, const struct recovery_plan *plan)
{
    json_begin_object(w, NULL);
    recovery_put_text(w, "id", plan->id);
    json_put_string(w, "action", action_defs[plan->action].id);
    json_put_bool(w, "gives_up", action_defs[plan->action].gives_up);
    json_put_text(w, "text", plan->text);
    if (plan->commands.data != NULL) { /* the digest does not cover them */
        remedy_put_commands(w, "commands", plan->commands);
    }
    json_begin_array(w, "steps");
    for (size_t i = 0; i < plan->n_steps; i++) {
        json_begin_object(w, NULL);
        recovery_put_fact(w, "problem", &plan->steps[i].finding.fact);
        json_end_object(w);
    }
    json_end_array(w);
    json_begin_array(w, "loses");
    for (size_t i = 0; i < plan->n_losses; i++) {
        const struct recovery_loss *loss = &plan->losses[i];
        json_begin_object(w, NULL);
        recovery_put_text(w, "topic", loss->topic);
        recovery_put_number(w, "partition", loss->partition);
        recovery_put_number(w, "first", loss->first);
        recovery_put_number(w, "last", max_i64(loss->end, 0) - 1);
        json_put_text(w, "what", loss->what);
        json_end_object(w);
    }
    json_end_array(w);
    json_end_object(w);
}

static void recovery_print_json(const struct recovery *r)
{
    struct json_writer w = { .out = &r->ctl->shell.out };
    json_begin_object(&w, NULL);
    json_begin_array(&w, "problems");
    for (size_t i = 0; i < r->findings.n; i++) {
        const struct finding *f = &r->findings.items[i];
        json_begin_object(&w, NULL);
        recovery_put_fact(&w, "id", &f->fact);
        json_put_string(&w, "state", f->is_fault ? "bad" : "note");
        json_put_text(&w, "message", f->message);
        json_put_string(&w, "cause", problem_info(f->problem)->cause);
        struct remedy remedy = finding_remedy(r->ctl, f);
        json_put_text(&w, "remedy", remedy.text);
        remedy_put_commands(&w, "commands", remedy.commands);
        json_end_object(&w);
    }
    json_end_array(&w);
    json_begin_array(&w, "copies");
    for (size_t i = 0; i < r->n_copies; i++) {
        const struct replica_copy *copy = &r->copies[i];
        json_begin_object(&w, NULL);
        json_put_text(&w, "topic", copy->log.topic);
        recovery_put_number(&w, "partition", copy->log.partition);
        recovery_put_number(&w, "node", copy->node);
        recovery_put_text(&w, "path", copy->log.path);
        json_put_string(&w, "state", REPLICA_COPY_STATES[copy->state]);
        recovery_put_number(&w, "start", copy->log.start);
        recovery_put_number(&w, "end", copy->log.end);
        recovery_put_number(&w, "epoch", copy->log.epoch);
        json_end_object(&w);
    }
    json_end_array(&w);
    json_begin_array(&w, "plans");
    for (size_t i = 0; i < r->n_plans; i++) {
        recovery_put_plan(&w, &r->plans[i]);
    }
    json_end_array(&w);
    json_end_object(&w);
    json_end_line(&w);
}

/* ---- text -------------------------------------------------------------------------------------*/

/* Prints the line, unless it is empty, and clears it. */
static void recovery_end_line(struct ctl *ctl, const char *prefix, struct buf *line)
{
    if (line->len > 0) {
        text_hide_controls(line->data, line->len, "");
        buf_printf(&ctl->shell.out, "%s", prefix);
        put_wrapped(text_part((char *)line->data, line->len), strlen(prefix),
                    ctl->output.width > 0 ? ctl->output.width : SIZE_MAX, &ctl->shell.out);
    }
    buf_clear(line);
}

static void recovery_name(struct buf *line, struct text name)
{
    if (name.len > 0) {
        buf_printf(line, "%s%.*s", line->len > 0 ? ", " : "", TEXT_ARG(name));
    }
}

static void recovery_name_replica(struct buf *line, struct text topic, int32_t node)
{
    recovery_name(line, topic);
    if (node >= 0) {
        buf_printf(line, "%snode %d", line->len > 0 ? " on " : "", node);
    }
}

/* A line of a list, split where its partition belongs. */
struct recovery_row {
    struct text topic, rest;
    int32_t partition; /* -1: none */
    bool is_printed;
};

/* Takes a line that begins with the topic, and clears it. */
static struct recovery_row recovery_take_row(struct ctl *ctl, struct text topic, int32_t partition,
                                             struct buf *line)
{
    struct recovery_row row = { .topic = topic, .rest = text_of(""), .partition = partition };
    if (line->len > topic.len) {
        row.rest = arena_text(&ctl->admin.arena,
                              text_part((char *)line->data + topic.len, line->len - topic.len));
    }
    buf_clear(line);
    return row;
}

/* Appends "-3", or " (4 partitions: 0-2, 7)". */
static void recovery_name_partitions(struct buf *line, const int32_t *partitions, size_t n)
{
    if (n == 1) {
        buf_printf(line, "-%d", partitions[0]);
        return;
    }
    buf_printf(line, " (%zu partitions: ", n);
    for (size_t i = 0; i < n; i++) {
        size_t first = i;
        while (i + 1 < n && partitions[i + 1] - 1 == partitions[i]) {
            i++;
        }
        buf_printf(line, "%s%d", first > 0 ? ", " : "", partitions[first]);
        if (i > first) {
            buf_printf(line, "-%d", partitions[i]);
        }
    }
    buf_printf(line, ")");
}

/* Rows that differ only in their partition share a line, which names all of those partitions. A
 * second pass prints the rows of internal topics. */
static void recovery_print_rows(struct ctl *ctl, const char *prefix, struct recovery_row *rows,
                                size_t n_rows, struct buf *line)
{
    int32_t *partitions = arena_zalloc_array(&ctl->admin.arena, n_rows, sizeof *partitions);
    for (size_t at = 0; at < 2 * n_rows; at++) {
        size_t i = at < n_rows ? at : at - n_rows, n = 0;
        const struct recovery_row *row = &rows[i];
        if (row->is_printed || topic_name_is_internal(row->topic) != (at >= n_rows)) {
            continue;
        }
        for (size_t k = i;
             row->partition >= 0 && k < n_rows && text_equal(rows[k].topic, row->topic); k++) {
            if (rows[k].partition >= 0 && text_equal(rows[k].rest, row->rest)) {
                rows[k].is_printed = true;
                partitions[n++] = rows[k].partition;
            }
        }
        recovery_name(line, row->topic);
        if (n > 0) {
            recovery_name_partitions(line, partitions, n);
        }
        buf_printf(line, "%.*s", TEXT_ARG(row->rest));
        recovery_end_line(ctl, prefix, line);
    }
}

static void recovery_name_offsets(struct buf *line, int64_t first, int64_t end)
{
    if (first < 0 && end >= 0) {
        buf_printf(line, ", before offset %lld", (long long)end);
    } else if (end >= 0 && first >= end) {
        buf_printf(line, ", empty at offset %lld", (long long)end);
    } else if (end >= 0) {
        buf_printf(line, ", offsets %lld to %lld", (long long)first, (long long)end - 1);
    } else if (first >= 0) {
        buf_printf(line, ", from offset %lld on", (long long)first);
    }
}

static void recovery_print_plan(struct ctl *ctl, const struct recovery_plan *plan, struct buf *line)
{
    const struct action_def *action = &action_defs[plan->action];
    struct recovery_row *rows =
        ctl_items(ctl, max_u64(plan->n_steps, plan->n_losses), recovery_row);
    buf_printf(&ctl->shell.out, "\nPlan %s (%s):\n", action->id,
               action->gives_up ? "gives up data" : "loses nothing");
    for (struct text rest = plan->text; rest.len > 0;) {
        struct text remedy = text_cut(&rest, '\n');
        buf_put(line, remedy.data, remedy.len);
        recovery_end_line(ctl, "  ", line);
    }
    for (size_t i = 0; i < plan->n_steps; i++) {
        const struct describe_health_response_fact *fact = &plan->steps[i].finding.fact;
        recovery_name_replica(line, fact->topic, fact->node);
        recovery_name(line, fact->path);
        bool is_in_text =
            action->apply == NULL && fact->value.len > 0 &&
            memmem(plan->text.data, plan->text.len, fact->value.data, fact->value.len) != NULL;
        if (fact->value.len > 0 && !is_in_text) {
            buf_printf(line, "%s%.*s", line->len > 0 ? ": " : "", TEXT_ARG(fact->value));
        }
        rows[i] = recovery_take_row(ctl, fact->topic, fact->partition, line);
    }
    recovery_print_rows(ctl, "  - ", rows, plan->n_steps, line);
    for (size_t i = 0; i < plan->n_losses; i++) {
        const struct recovery_loss *loss = &plan->losses[i];
        recovery_name_replica(line, loss->topic, -1);
        recovery_name_offsets(line, loss->first, loss->end);
        buf_printf(line, "%s%.*s", line->len > 0 ? ": " : "", TEXT_ARG(loss->what));
        rows[i] = recovery_take_row(ctl, loss->topic, loss->partition, line);
    }
    recovery_print_rows(ctl, "  Loss: ", rows, plan->n_losses, line);
    if (plan->id.len > 0) {
        buf_printf(line, "To consent, repeat this command with --apply %.*s", TEXT_ARG(plan->id));
        recovery_end_line(ctl, "  ", line);
    }
}

void recovery_print(const struct recovery *r)
{
    struct ctl *ctl = r->ctl;
    struct buf line = { 0 };
    if (ctl->output.json) {
        recovery_print_json(r);
        return;
    }
    if (r->findings.n == 0 && ctl->shell.code != CTL_OK) {
        return; /* the examination is incomplete */
    }
    if (r->findings.n == 0 && r->view.n_nodes == 0) {
        buf_printf(&ctl->shell.out, "The node is running, and has saved no plan here. To see "
                                    "whether it serves, run: chronikctl status --local\n");
        return;
    }
    buf_printf(&ctl->shell.out, r->findings.n > 0 ? "Problems (see " PROBLEM_MANUAL "):\n"
                                                  : "No problem is known.\n");
    for (size_t i = 0; i < r->findings.n; i++) {
        const struct finding *f = &r->findings.items[i];
        if (i == 0 || f[-1].problem != f->problem || !text_equal(f[-1].message, f->message)) {
            buf_printf(&line, "%.*s%s: %.*s", TEXT_ARG(f->fact.problem),
                       f->is_fault ? "" : " (note)", TEXT_ARG(f->message));
            recovery_end_line(ctl, "  - ", &line);
        }
    }
    buf_printf(&ctl->shell.out, "%s", r->n_copies > 0 ? "\nCopies:\n" : "");
    struct recovery_row *rows = ctl_items(ctl, r->n_copies, recovery_row);
    for (size_t i = 0; i < r->n_copies; i++) {
        const struct replica_copy *copy = &r->copies[i];
        recovery_name_replica(&line, copy->log.topic, copy->node);
        buf_printf(&line, ": %s", REPLICA_COPY_STATES[copy->state]);
        recovery_name_offsets(&line, copy->log.start, copy->log.end);
        recovery_name(&line, copy->log.path);
        rows[i] = recovery_take_row(ctl, copy->log.topic, copy->log.partition, &line);
    }
    recovery_print_rows(ctl, "  - ", rows, r->n_copies, &line);
    for (size_t i = 0; i < r->n_plans; i++) {
        recovery_print_plan(ctl, &r->plans[i], &line);
    }
    buf_release(&line);
}

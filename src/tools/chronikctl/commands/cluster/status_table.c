/* The output of chronikctl status: a row for each check, and the advice below the rows. */
#include "status.h"

#include "tools/shell/units.h"

/* Returns true if the row of a check is shown although all is well. */
static bool status_always_shows(const struct ctl *ctl, const char *check)
{
    static const char *const FIGURES[] = { "nodes", "controller", "voters", "disks",
                                           "lag",   "level",      "load" };
    for (size_t i = 0; i < countof(FIGURES); i++) {
        if (strcmp(check, FIGURES[i]) == 0) {
            return true;
        }
    }
    return ctl->output.json || args_has(&ctl->args, FLAG_ALL);
}

struct finding *status_find(struct status *s, enum problem problem, int32_t node)
{
    struct finding *f = findings_append(s->ctl, &s->findings, problem);
    f->fact.node = node;
    return f;
}

bool status_add_once(struct status *s, struct buf *list, struct text item)
{
    struct text key = arena_printf(&s->ctl->admin.arena, "\n%.*s\n", TEXT_ARG(item));
    if (list->len > 0 && memmem(list->data, list->len, key.data, key.len) != NULL) {
        return false;
    }
    buf_put(list, key.data, key.len);
    return true;
}

void status_advise(struct status *s, struct remedy advice)
{
    s->next = findings_grow(s->ctl, s->next, s->n_next, sizeof advice);
    s->next[s->n_next++] = advice;
}

/* Returns the advice of the current check. The list below the table gets each piece only once. */
static struct remedy status_take_advice(struct status *s)
{
    struct arena *arena = &s->ctl->admin.arena;
    size_t width = s->ctl->output.width > 0 ? s->ctl->output.width : SIZE_MAX;
    struct buf pieces = { 0 };
    struct remedy all = { .text = TEXT_NULL };
    findings_advise(s->ctl, &s->findings, s->n_put);
    for (size_t i = s->n_put, n = 0; i < s->findings.n + s->n_next && n < STATUS_NAMED_MAX; i++) {
        struct remedy advice =
            i < s->findings.n ? s->findings.items[i].advice : s->next[i - s->findings.n];
        struct text piece = advice.text;
        bool is_repeated = i > s->n_put && i < s->findings.n &&
                           piece.data == s->findings.items[i - 1].advice.text.data;
        if (piece.len == 0 || is_repeated || !status_add_once(s, &pieces, piece)) {
            continue;
        }
        char *shown = arena_dup(arena, piece.data, piece.len);
        text_hide_controls(shown, piece.len, "");
        piece.data = shown;
        advice.text = piece;
        all = remedy_join(all, "; ", advice, arena);
        n++;
        if (status_add_once(s, &s->advised, piece)) {
            buf_printf(&s->remedies, "  - ");
            put_wrapped(piece, 4, width, &s->remedies);
        }
    }
    buf_release(&pieces);
    return all;
}

void status_put_row(struct status *s, const char *check, enum health_severity severity, int64_t n)
{
    static const char *const STATES[] = { "ok", "note", "bad" };
    struct remedy next = status_take_advice(s);
    struct output *output = &s->ctl->output;
    struct text what =
        arena_text(&s->ctl->admin.arena, text_part((char *)s->what.data, s->what.len));
    check(severity != SEVERITY_FAULT || s->findings.n > s->n_put);
    for (size_t i = s->n_put; i < s->findings.n; i++) {
        struct finding *f = &s->findings.items[i];
        if (f->message.data == NULL) {
            f->message = what;
            f->is_fault = severity == SEVERITY_FAULT;
        }
    }
    if (!s->is_silent && (severity != SEVERITY_OK || status_always_shows(s->ctl, check))) {
        output_text(output, text_of(check));
        output_text(output, text_of(STATES[severity]));
        output_text(output, what);
        output_number(output, n);
        output_text(output, next.text);
        output_text(output, findings_ids(s->ctl, &s->findings, s->n_put));
        output_text(output, next.commands);
    }
    s->n_put = s->findings.n;
    if (severity == SEVERITY_FAULT && !s->is_bad && s->fault != NULL) {
        buf_printf(s->fault, "%s: %.*s", check, (int)s->what.len, (char *)s->what.data);
    }
    s->is_bad = s->is_bad || severity == SEVERITY_FAULT;
    buf_clear(&s->what);
    s->n_next = 0;
}

void status_put(struct status *s, enum health_condition condition, bool holds, int64_t n)
{
    const struct health_condition_info *info = &health_conditions[condition];
    status_put_row(s, info->check, holds ? info->severity : SEVERITY_OK, n);
}

void status_put_remedies(struct status *s)
{
    if (!s->ctl->output.json && !s->is_silent) {
        output_flush(&s->ctl->output);
        buf_put_u8(&s->ctl->shell.out, '\n');
        output_put_state(&s->ctl->output, text_of(s->is_bad ? "bad" : "ok"),
                         text_of(s->is_bad ? "Not healthy." : "Healthy."), &s->ctl->shell.out);
        buf_put_u8(&s->ctl->shell.out, '\n');
        if (s->remedies.len > 0) {
            buf_printf(&s->ctl->shell.out, "%s\n%.*s",
                       s->is_bad ? "What to do:" : "Notes:", (int)s->remedies.len,
                       (char *)s->remedies.data);
        }
        if (s->is_bad) {
            struct text ids = findings_ids(s->ctl, &s->findings, 0);
            buf_printf(&s->ctl->shell.out,
                       "Problems: %.*s\nFor plans, and what each plan would lose, run: chronikctl "
                       "recover\n",
                       TEXT_ARG(ids));
        }
    }
}

/* Lists of findings, and their advice from the table of problems. */
#include "findings.h"

#include <ctype.h>

struct finding finding_of(enum problem problem)
{
    struct finding f = { .problem = problem, .fact = describe_health_response_fact_default };
    f.fact.problem = text_of(problem_info(problem)->id);
    return f;
}

void *findings_grow(struct ctl *ctl, void *items, size_t n, size_t size)
{
    if ((n & (n - 1)) != 0) {
        return items; /* the capacity is a power of two */
    }
    void *grown = arena_zalloc_array(&ctl->admin.arena, max_u64(2 * n, 1), size);
    return n > 0 ? memcpy(grown, items, n * size) : grown;
}

struct finding *findings_append(struct ctl *ctl, struct findings *to, enum problem problem)
{
    to->items = findings_grow(ctl, to->items, to->n, sizeof *to->items);
    to->items[to->n] = finding_of(problem);
    return &to->items[to->n++];
}

void findings_take_remedy(struct findings *findings, size_t from,
                          const struct describe_health_response_warning *warning)
{
    bool is_standard =
        warning->remedy_kind == REMEDY_STANDARD || warning->remedy_kind == REMEDY_LAST_RESORT;
    for (struct finding *f = findings->items + from; f < findings->items + findings->n; f++) {
        f->lacks_last_resort = warning->remedy_kind != REMEDY_LAST_RESORT;
        if (!is_standard || f->problem == PROBLEM_OTHER_FAULT) {
            f->advice = (struct remedy){ .text = warning->remedy, .commands = warning->commands };
        }
    }
}

static bool findings_share_advice(const struct finding *a, const struct finding *b)
{
    return b->advice.text.data == NULL && a->problem == b->problem && a->is_fault == b->is_fault &&
           problem_shares_remedy(a->problem, &PROBLEM_SUBJECT(&a->fact),
                                 &PROBLEM_SUBJECT(&b->fact));
}

void findings_advise(struct ctl *ctl, struct findings *findings, size_t from)
{
    if (from == findings->n) {
        return;
    }
    struct finding *end = findings->items + findings->n;
    struct problem_subject *subjects = ctl_items(ctl, findings->n - from, problem_subject);
    for (struct finding *f = findings->items + from; f < end; f++) {
        bool with_last_resort = false;
        size_t n = 0;
        if (f->advice.text.data != NULL) {
            continue;
        }
        for (const struct finding *other = f; other < end; other++) {
            if (findings_share_advice(f, other)) {
                subjects[n++] = PROBLEM_SUBJECT(&other->fact);
                with_last_resort |= !other->lacks_last_resort;
            }
        }
        struct remedy remedy = problem_remedy(f->problem, subjects, n, &ctl->admin.arena);
        struct remedy advice =
            problem_advice(f->problem, subjects, n, with_last_resort, &ctl->admin.arena);
        for (struct finding *other = f; other < end; other++) {
            if (findings_share_advice(f, other)) {
                other->remedy = remedy;
                other->advice = advice;
            }
        }
    }
}

/* Advice that refers to a plan of recover would be out of place among those plans. */
struct remedy finding_remedy(struct ctl *ctl, const struct finding *f)
{
    if (f->remedy.text.data != NULL) {
        return f->remedy;
    }
    if (f->advice.text.len == 0 || remedy_has_command(&f->advice, text_of(PROBLEM_PLAN_COMMAND))) {
        return problem_remedy(f->problem, &PROBLEM_SUBJECT(&f->fact), 1, &ctl->admin.arena);
    }
    struct remedy remedy = { .commands = f->advice.commands };
    remedy.text =
        arena_printf(&ctl->admin.arena, "%c%.*s", toupper((unsigned char)f->advice.text.data[0]),
                     (int)f->advice.text.len - 1, f->advice.text.data + 1);
    return remedy;
}

struct text findings_ids(struct ctl *ctl, const struct findings *findings, size_t from)
{
    bool is_named[PROBLEM_COUNT] = { false };
    struct text ids = TEXT_NULL;
    for (size_t i = from; i < findings->n; i++) {
        const struct finding *f = &findings->items[i];
        if (!is_named[f->problem]) {
            is_named[f->problem] = true;
            ids = arena_printf(&ctl->admin.arena, "%.*s%s%.*s", TEXT_ARG(ids),
                               ids.len > 0 ? "," : "", TEXT_ARG(f->fact.problem));
        }
    }
    return ids;
}

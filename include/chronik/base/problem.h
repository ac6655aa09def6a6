/* The problems of a node, a cluster, a bucket or a mirror, and their remedies (problems.def), and
 * the advice for notes and particular causes (advice.def).
 *
 * The log, /readyz, chronikctl and the tests all use this table. An id never changes, and is also
 * the anchor of the problem's section in the manual: PROBLEM_MANUAL "#" ID. */
#ifndef CHRONIK_BASE_PROBLEM_H
#define CHRONIK_BASE_PROBLEM_H

#include <chronik/base/remedy.h>

#define PROBLEM_MANUAL "docs/operate/recovery.md"

/* Ends a remedy with a plan, which shows its loss before it is applied. */
#define PROBLEM_PLAN(action) "apply the plan " action " of `" PROBLEM_PLAN_COMMAND "`"
#define PROBLEM_PLAN_COMMAND "chronikctl recover"

enum problem {
    PROBLEM_NONE,
#define PROBLEM(key, ...) PROBLEM_##key,
#include <chronik/base/problems.def>
#undef PROBLEM
    PROBLEM_COUNT,
};

enum advice {
#define ADVICE(key, text) ADVICE_##key,
#include <chronik/base/advice.def>
#undef ADVICE
    ADVICE_COUNT,
};

/* All texts except the id are full sentences. A command ends its text, and has no period.
 * The remedy and the last resort are patterns (remedy.h). */
struct problem_info {
    const char *id;
    const char *cause;
    const char *remedy;
    const char *last_resort; /* if the remedy is impossible; may be NULL */
    const char *loss; /* what consent does and loses; NULL if consent cannot solve the problem */
};

#define PROBLEM_SUBJECT(fact)                                                                      \
    ((struct problem_subject){ (fact)->node, (fact)->topic, (fact)->path, (fact)->value,           \
                               (fact)->end })

/* `problem` must not be PROBLEM_NONE. */
const struct problem_info *problem_info(enum problem problem);

/* Returns PROBLEM_NONE if the id is unknown. */
enum problem problem_find(struct text id);

/* Returns the remedy for `n` subjects. */
struct remedy problem_remedy(enum problem problem, const struct problem_subject *subjects, size_t n,
                             struct arena *arena);

/* Like problem_remedy(), as an item of a list: it begins in lower case, and has no final period. */
struct remedy problem_advice(enum problem problem, const struct problem_subject *subjects, size_t n,
                             bool with_last_resort, struct arena *arena);

/* Like problem_advice(), with the last resort, for a problem of one node. */
struct remedy problem_advice_for(enum problem problem, int32_t node, struct arena *arena);

/* Returns an entry of advice.def for `n` subjects, with its variables replaced. */
struct remedy advice_for(enum advice advice, const struct problem_subject *subjects, size_t n,
                         struct arena *arena);

/* Like advice_for(), for one subject: ADVISE(ADVICE_END_DRAIN, arena, .node = 2) */
#define ADVISE(advice, arena, ...)                                                                 \
    advice_for(advice, &(const struct problem_subject){ __VA_ARGS__ }, 1, arena)

/* Like advice_for(), for an entry without variables. */
struct remedy advice_of(enum advice advice, struct arena *arena);

/* Returns an entry that has neither variables nor commands. */
struct text advice_text(enum advice advice);

/* Returns true if one remedy covers both subjects. */
bool problem_shares_remedy(enum problem problem, const struct problem_subject *a,
                           const struct problem_subject *b);

#endif

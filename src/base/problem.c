/* The table of problems (chronik/base/problem.h), and the wording of their remedies. */
#include <chronik/base/problem.h>

#include <chronik/base/bytes.h>

#include <ctype.h>

static const struct problem_info PROBLEMS[PROBLEM_COUNT] = {
#define PROBLEM(key, name, safe, giving_up, ...) [PROBLEM_##key] = { .id = name, __VA_ARGS__ },
#include <chronik/base/problems.def>
#undef PROBLEM
};

static const char *const ADVICE_TEXTS[ADVICE_COUNT] = {
#define ADVICE(key, text) [ADVICE_##key] = text,
#include <chronik/base/advice.def>
#undef ADVICE
};

const struct problem_info *problem_info(enum problem problem)
{
    check(problem > PROBLEM_NONE && problem < PROBLEM_COUNT);
    return &PROBLEMS[problem];
}

enum problem problem_find(struct text id)
{
    for (enum problem problem = PROBLEM_NONE + 1; problem < PROBLEM_COUNT; problem++) {
        if (text_is(id, PROBLEMS[problem].id)) {
            return problem;
        }
    }
    return PROBLEM_NONE;
}

/* ---- remedies ---------------------------------------------------------------------------------*/

struct remedy problem_remedy(enum problem problem, const struct problem_subject *subjects, size_t n,
                             struct arena *arena)
{
    return remedy_format(problem_info(problem)->remedy, subjects, n, arena);
}

struct remedy problem_advice(enum problem problem, const struct problem_subject *subjects, size_t n,
                             bool with_last_resort, struct arena *arena)
{
    const struct problem_info *info = problem_info(problem);
    const char *last = with_last_resort ? info->last_resort : NULL;
    struct buf pattern = { 0 };
    buf_printf(&pattern, "%c%s", tolower((unsigned char)info->remedy[0]), info->remedy + 1);
    if (last != NULL && pattern.data[pattern.len - 1] == '.') {
        buf_printf(&pattern, " %s", last);
    } else if (last != NULL) {
        buf_printf(&pattern, "; %c%s", tolower((unsigned char)last[0]), last + 1);
    }
    pattern.len -= pattern.data[pattern.len - 1] == '.';
    buf_put_u8(&pattern, '\0');
    struct remedy advice = remedy_format((const char *)pattern.data, subjects, n, arena);
    buf_release(&pattern);
    advice.problem = (int)problem;
    advice.has_last_resort = with_last_resort;
    return advice;
}

struct remedy problem_advice_for(enum problem problem, int32_t node, struct arena *arena)
{
    return problem_advice(problem, &(const struct problem_subject){ .node = node }, 1, true, arena);
}

struct remedy advice_for(enum advice advice, const struct problem_subject *subjects, size_t n,
                         struct arena *arena)
{
    return remedy_format(ADVICE_TEXTS[advice], subjects, n, arena);
}

struct remedy advice_of(enum advice advice, struct arena *arena)
{
    return ADVISE(advice, arena, .node = -1);
}

struct text advice_text(enum advice advice)
{
    check(strpbrk(ADVICE_TEXTS[advice], "{`") == NULL);
    return text_of(ADVICE_TEXTS[advice]);
}

static bool problem_mentions(enum problem problem, const char *variable)
{
    const struct problem_info *info = problem_info(problem);
    return strstr(info->remedy, variable) != NULL ||
           (info->last_resort != NULL && strstr(info->last_resort, variable) != NULL);
}

bool problem_shares_remedy(enum problem problem, const struct problem_subject *a,
                           const struct problem_subject *b)
{
    return (text_equal(a->path, b->path) || !problem_mentions(problem, "{path}")) &&
           (text_equal(a->value, b->value) || !problem_mentions(problem, "{value}")) &&
           (a->end == b->end || !problem_mentions(problem, "{end}"));
}

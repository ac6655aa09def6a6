/* Derives codes from the texts of older nodes (older_nodes.h). */
#include "older_nodes.h"

#include <chronik/base/problem.h>

enum node_wait older_nodes_wait(const struct describe_health_response *report)
{
    static const struct {
        const char *prefix;
        enum node_wait wait;
    } WAITS[] = {
        { "the end of", NODE_WAIT_SHUTDOWN },
        { "the recovery", NODE_WAIT_RECOVERY },
        { "its admission to a cluster, since it is empty", NODE_WAIT_EMPTY },
        { "its admission", NODE_WAIT_ADMISSION },
        { "a majority", NODE_WAIT_MAJORITY },
        { "the other nodes", NODE_WAIT_REPORTS },
    };
    for (size_t i = 0; report->wait == NODE_WAIT_NONE && i < countof(WAITS); i++) {
        if (text_starts_with(report->waiting_for, WAITS[i].prefix)) {
            return WAITS[i].wait;
        }
    }
    return (enum node_wait)report->wait;
}

void older_nodes_complete(struct describe_health_response_warning *warning, struct arena *arena)
{
    static const char PLAN[] = "apply the plan";
    const struct text remedy = warning->remedy;
    if (warning->remedy_kind != REMEDY_UNSTATED) {
        return;
    }
    warning->remedy_kind = REMEDY_SPECIFIC;
    if (remedy.len > 0 && memmem(remedy.data, remedy.len, PLAN, sizeof PLAN - 1) != NULL) {
        warning->commands = text_of(PROBLEM_PLAN_COMMAND);
    }
    enum problem problem =
        warning->n_facts > 0 ? problem_find(warning->facts->problem) : PROBLEM_NONE;
    if (problem == PROBLEM_NONE) {
        return;
    }
    size_t n = (size_t)warning->n_facts;
    struct problem_subject *subjects = arena_alloc_array(arena, n, sizeof *subjects);
    for (size_t i = 0; i < n; i++) {
        subjects[i] = PROBLEM_SUBJECT(&warning->facts[i]);
    }
    if (text_equal(remedy, problem_advice(problem, subjects, n, true, arena).text)) {
        warning->remedy_kind = REMEDY_LAST_RESORT;
    } else if (text_equal(remedy, problem_advice(problem, subjects, n, false, arena).text)) {
        warning->remedy_kind = REMEDY_STANDARD;
    }
}

/* The message is "User NAME is denied operation OPERATION on TYPE NAME". */
struct registry_denial older_nodes_denial(struct text message)
{
    static const char DENIED[] = " is denied operation ";
    struct registry_denial denial = { .user = TEXT_NULL };
    if (!text_is(text_cut(&message, ' '), "User") || message.len == 0) {
        return denial;
    }
    const char *at = memmem(message.data, message.len, DENIED, sizeof DENIED - 1);
    if (at != NULL) {
        denial.user = text_part(message.data, (size_t)(at - message.data));
        denial.name =
            text_part(at + sizeof DENIED - 1, message.len - denial.user.len - (sizeof DENIED - 1));
        denial.operation = text_cut(&denial.name, ' ');
        text_cut(&denial.name, ' ');
        denial.type = text_cut(&denial.name, ' ');
    }
    return denial;
}

/* Two faults, with a control (docs/develop/simulator.md). It prints a Markdown table with a row for
 * each case. The exit code is 1 if a case has failed. */
#include "trial.h"

#include "../faults/sickness.h"

#include <fnmatch.h>
#include <stdio.h>

static const char USAGE[] =
    "usage: two_faults [--seed N] [--sample N] [--lazy] [--trace RULE] [PATTERN...]\n"
    "  PATTERN       selects cases, such as 'limited-disk+kill/*' or '*/controller+other'\n"
    "  --sample N    runs one of every N cases that no pattern selects\n"
    "  --lazy        runs the controls only if the case could fail against them\n"
    "  --trace RULE  prints the trace of the lives with the rule on, no-slowness or off\n";

enum { MARGIN_MS = 5000 };

static const char *const RULE_NAMES[RULE_COUNT] = { "on", "no-slowness", "off" };
static const char *const WAIT_NAMES[WAIT_COUNT] = { "first", "busy", "quiet", "internal" };

struct table {
    uint64_t seed, sample;
    bool is_lazy;
    const char *traced; /* one of RULE_NAMES, or NULL */
    char **patterns;
    int n_patterns;
    unsigned n_cases, n_failed;
};

static bool table_is_slowness(enum lasting kind)
{
    return kind == LASTING_SLOW_DISK || kind == LASTING_SLOW_PROCESSOR ||
           kind == LASTING_SLOW_LINK || trial_overloads(kind);
}

/* Appends each target that `on` misses against the control. An overloaded node may leave an ISR
 * once for each fault. */
static void table_compare(const struct trial *on, const struct trial *control, struct buf *misses)
{
    for (unsigned w = 0; w < WAIT_COUNT; w++) {
        if (on->waits_ms[w] > control->waits_ms[w] + MARGIN_MS) {
            buf_printf(misses, " %s (against %s);", WAIT_NAMES[w], RULE_NAMES[control->rule]);
        }
    }
    if (on->n_departures > control->n_departures + 1 + (on->kinds[1] != LASTING_NONE)) {
        buf_printf(misses, " flaps (against %s);", RULE_NAMES[control->rule]);
    }
}

static void table_run_trial(const struct table *table, struct trial *trial, struct buf *misses)
{
    trial->is_traced = table->traced != NULL && strcmp(table->traced, RULE_NAMES[trial->rule]) == 0;
    trial_run(trial);
    if (trial->failure[0] != '\0') {
        buf_printf(misses, " with the rule %s, %s;", RULE_NAMES[trial->rule], trial->failure);
    }
    if (trial->rule == RULE_OFF && trial->was_set_aside) {
        buf_printf(misses, " the control has set a node aside;");
    }
}

static void table_put_cell(const struct trial *trial, struct buf *row)
{
    for (unsigned w = 0; w < WAIT_COUNT; w++) {
        buf_printf(row, "%s%.1f", w == 0 ? " " : " / ", (double)trial->waits_ms[w] / 1000);
    }
    if (trial_overloads(trial->kinds[0]) || trial_overloads(trial->kinds[1])) {
        buf_printf(row, " (%u)", trial->n_departures);
    }
    buf_printf(row, " |");
}

static void table_run_case(struct table *table, const char *name, const struct trial *wanted)
{
    struct buf row = { 0 }, misses = { 0 };
    struct trial on = *wanted;
    table_run_trial(table, &on, &misses);
    table_put_cell(&on, &row);
    for (enum rule rule = RULE_NO_SLOWNESS; rule < RULE_COUNT; rule++) {
        struct trial control = *wanted;
        struct buf possible = { 0 }; /* the misses against a control without any wait */
        control.rule = rule;
        memcpy(control.nodes, on.nodes, sizeof control.nodes);
        table_compare(&on, &control, &possible);
        bool differs =
            rule == RULE_OFF || table_is_slowness(on.kinds[0]) || table_is_slowness(on.kinds[1]);
        if (differs && (!table->is_lazy || possible.len > 0)) {
            table_run_trial(table, &control, &misses);
            table_put_cell(&control, &row);
            table_compare(&on, &control, &misses);
        } else {
            buf_printf(&row, " - |");
        }
        buf_release(&possible);
    }
    table->n_cases++;
    table->n_failed += misses.len > 0;
    buf_put_u8(&misses, 0);
    printf("| %s | %s |%.*s %s%s |\n", name, on.was_set_aside ? "yes" : "no", (int)row.len,
           (const char *)row.data, misses.len > 1 ? "FAILED:" : "ok", (const char *)misses.data);
    buf_release(&row);
    buf_release(&misses);
}

static bool table_selects(const struct table *table, const char *name, unsigned ordinal)
{
    for (int i = 0; i < table->n_patterns; i++) {
        if (fnmatch(table->patterns[i], name, 0) == 0) {
            return true;
        }
    }
    return table->sample > 0 ? (ordinal + table->seed) % table->sample == 0
                             : table->n_patterns == 0;
}

/* The cases of a pair differ in their targets. Each case has its own seed, which draws the speeds
 * of the nodes. */
static void table_run_pair(struct table *table, enum lasting first, enum lasting second)
{
    static const char *const TARGETS[] = { "other", "controller" };
    for (unsigned targets = 0; targets < (second != LASTING_NONE ? 4 : 2); targets++) {
        char name[100];
        unsigned pair = first * LASTING_COUNT + second;
        const struct trial trial = { .seed = table->seed * 10000 + 4 * pair + targets,
                                     .kinds = { first, second },
                                     .hits_controller = { targets % 2, targets / 2 } };
        snprintf(name, sizeof name, "%s+%s/%s+%s", sickness_name(first), sickness_name(second),
                 TARGETS[targets % 2], second != LASTING_NONE ? TARGETS[targets / 2] : "none");
        if (table_selects(table, name, 4 * pair + targets)) {
            table_run_case(table, name, &trial);
        }
    }
}

static bool table_parse(struct table *table, int argc, char **argv)
{
    int i = 1;
    for (; i < argc && argv[i][0] == '-'; i++) {
        if (strcmp(argv[i], "--lazy") == 0) {
            table->is_lazy = true;
        } else if (strcmp(argv[i], "--seed") == 0 && i + 1 < argc) {
            table->seed = strtoull(argv[++i], NULL, 0);
        } else if (strcmp(argv[i], "--sample") == 0 && i + 1 < argc) {
            table->sample = strtoull(argv[++i], NULL, 0);
        } else if (strcmp(argv[i], "--trace") == 0 && i + 1 < argc) {
            table->traced = argv[++i];
        } else {
            return false;
        }
    }
    table->patterns = argv + i;
    table->n_patterns = argc - i;
    return true;
}

int main(int argc, char **argv)
{
    struct table table = { .seed = 1 };
    if (!table_parse(&table, argc, argv)) {
        fputs(USAGE, stderr);
        return 2;
    }
    printf(
        "The longest waits in seconds: first / busy / quiet / internal (departures from an ISR)\n\n"
        "| faults/targets | set aside | rule on | no-slowness | off | verdict |\n"
        "|---|---|---|---|---|---|\n");
    for (enum lasting first = LASTING_CUT_OFF; first < LASTING_COUNT; first++) {
        if (first < LASTING_KILLED) {
            table_run_pair(&table, first, LASTING_NONE);
        }
        for (enum lasting second = LASTING_CUT_OFF; second < LASTING_COUNT; second++) {
            if (first < LASTING_KILLED || second < LASTING_KILLED) {
                table_run_pair(&table, first, second);
            }
        }
    }
    if (table.n_cases == 0) {
        fprintf(stderr, "no case matches\n%s", USAGE);
        return 2;
    }
    printf("\n%u of %u cases failed\n", table.n_failed, table.n_cases);
    return table.n_failed > 0;
}

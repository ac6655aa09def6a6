/* The property of the undo and of the erasure (docs/develop/simulator.md). It prints how many draws
 * had each choice and each outcome. The exit code is 1 if a draw has failed. */
#include "draw.h"

#include <stdio.h>

static const char USAGE[] =
    "usage: undo [--complete] FIRST_SEED [SEEDS]\n"
    "  With a single seed, the trace is printed.\n"
    "  --complete  continues with further seeds, up to three times as many, until each choice and\n"
    "              each outcome has occurred; and fails otherwise\n";

static const char *const FACT_TEXTS[DRAW_FACT_COUNT] = {
#define DRAW_FACT_TEXT(name, text) text,
    DRAW_FACTS(DRAW_FACT_TEXT)
#undef DRAW_FACT_TEXT
};

int main(int argc, char **argv)
{
    bool must_complete = argc > 1 && strcmp(argv[1], "--complete") == 0;
    argc -= must_complete;
    argv += must_complete;
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 0) : 0;
    uint64_t n_seeds = argc > 2 ? strtoull(argv[2], NULL, 0) : 1;
    if (first == 0 || n_seeds == 0 || argc > 3) {
        fputs(USAGE, stderr);
        return 2;
    }
    unsigned counts[DRAW_FACT_COUNT] = { 0 }, n_absent = DRAW_FACT_COUNT, n_failed = 0, n = 0;
    for (; n < n_seeds || (must_complete && n_absent > 0 && n < 3 * n_seeds); n++) {
        struct draw_result result;
        draw_run(first + n, n_seeds == 1, &result);
        if (result.failure[0] != '\0') {
            printf("FAILED seed %" PRIu64 ": %s\n", first + n, result.failure);
            n_failed++;
            continue;
        }
        for (unsigned i = 0; i < DRAW_FACT_COUNT; i++) {
            n_absent -= result.has[i] && counts[i] == 0;
            counts[i] += result.has[i];
        }
        if ((n + 1) % 500 == 0) {
            printf("%u draws so far\n", n + 1);
        }
    }
    for (unsigned i = 0; i < DRAW_FACT_COUNT; i++) {
        printf("%6u  %s\n", counts[i], FACT_TEXTS[i]);
    }
    printf("%u of %u draws failed\n", n_failed, n);
    if (must_complete && n_absent > 0) {
        printf("FAILED: %u choices or outcomes have not occurred\n", n_absent);
    }
    return n_failed > 0 || (must_complete && n_absent > 0);
}

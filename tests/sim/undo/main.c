/* Checks that the undo of docs/operate/kept.md returns the records of any topic, or names the
 * missing records for a valid reason. A draw (draw.h) ends with the undo, with `kept drop` or with
 * neither, and often with an erasure. These conditions must hold:
 *
 * - While the records are hidden, the earliest offset is the trim's offset, or within a few
 *   segments of the retention's limit. The offset below it is out of range. A mirror deletes its
 *   copies. The undo is refused while the wrong retention is set.
 * - A read_committed consumer always gets exactly the committed records from the earliest offset
 *   on. Only a compacted topic may lack a record, and only if a later committed record has its key.
 * - After the undo, the earliest offset is the offset in the response, and stays so. Records are
 *   missing below it only after a full disk, an ended grace period, or a disk that lacked about
 *   that much space. Without a recent fault, the undo takes at most two seconds. `mirror recopy`
 *   brings the records to the mirror.
 * - Above the limit of a disk, neither fresh nor tiered records give way.
 * - Another topic is never refused a write, unless the disk was full before the mistake. Without
 *   faults, that topic takes writes again within five seconds.
 * - After an erasure, no file and no object has the erased bytes after the times in the manual,
 *   plus two seconds for the timers.
 *
 * The program prints how many draws had each choice, each outcome and each exemption. The exit code
 * is 1 if a draw has failed. */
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
    uint64_t n_excused[EXEMPT_COUNT] = { 0 };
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
        for (unsigned i = 0; i < EXEMPT_COUNT; i++) {
            n_excused[i] += result.excused[i];
        }
        if ((n + 1) % 500 == 0) {
            printf("%u draws so far\n", n + 1);
        }
    }
    for (unsigned i = 0; i < DRAW_FACT_COUNT; i++) {
        printf("%6u  %s\n", counts[i], FACT_TEXTS[i]);
    }
    exemptions_print(n_excused, false);
    printf("%u of %u draws failed\n", n_failed, n);
    if (must_complete && n_absent > 0) {
        printf("FAILED: %u choices or outcomes have not occurred\n", n_absent);
    }
    return n_failed > 0 || (must_complete && n_absent > 0);
}

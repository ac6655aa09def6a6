/* The disk governor. Its constants come from measurements: run tests/bench/compare production
 * and tests/bench/moves before and after changing one. */
#include "governor.h"

#include <chronik/base/bytes.h>

#define SMALL_BYTES KIB(64)           /* longer journal writes say little about latency */
#define IDLE_NS     (200 * NS_PER_MS) /* since the last append or read: there are none */

enum { SMALL_SAMPLES = 16 }; /* small writes that give a usable mean */

/* A copy begins slowly, because its first pieces go through the journal. Its minimum lets it finish
 * on any disk. */
#define COPY_RATE_MIN MIB(16)
#define COPY_RATE_MAX GIB(4)
#define COPY_STEP_NS  (50 * NS_PER_MS) /* between adjustments of the rate */

void governor_init(struct governor *g, uint64_t least_bytes, uint64_t most_bytes)
{
    *g = (struct governor){ .write_bytes = 0 };
    disk_window_init(&g->window, least_bytes, most_bytes);
}

/* ---- appends ----------------------------------------------------------------------------------*/

void governor_append(struct governor *g, uint64_t now_ns)
{
    g->appended_ns = now_ns;
}

void governor_small_append(struct governor *g, uint64_t lsn, uint64_t now_ns)
{
    g->small.lsn = lsn;
    g->small.last_ns = now_ns;
}

void governor_durable(struct governor *g, uint64_t lsn, uint64_t now_ns)
{
    if (g->small.lsn != 0 && g->small.lsn <= lsn) {
        g->small.lsn = 0;
        g->small.last_ns = now_ns;
    }
}

void governor_journal_wrote(struct governor *g, uint64_t bytes, uint64_t ns)
{
    if (bytes >= SMALL_BYTES) {
        return;
    }
    g->small.total.n++;
    g->small.total.ns += ns;

    /* The estimate rises only while no segment I/O is in flight: else a long read would come to
     * pass for the quiet disk. */
    uint64_t *quiet_ns = &g->small.quiet_ns;
    *quiet_ns = *quiet_ns > 0 ? *quiet_ns : ns;
    if (ns < *quiet_ns) {
        *quiet_ns -= (*quiet_ns - ns) / SMALL_SAMPLES;
    } else if (g->write_bytes + disk_window_in_flight(&g->window) == 0) {
        *quiet_ns += (ns - *quiet_ns) / SMALL_SAMPLES;
    }
}

static bool governor_has_read_since(const struct governor *g, uint64_t since_ns)
{
    return g->window.in_flight[IO_SEGMENT_READS] > 0 || g->window.read_moved_ns > since_ns;
}

/* The batches of a producer that waits behind reads grow until they are no longer small. So reads
 * yield to appends of any size. */
bool governor_is_idle(const struct governor *g, uint64_t now_ns)
{
    uint64_t since_ns = now_ns - min_u64(now_ns, IDLE_NS);
    bool reads_compete = g->appended_ns > since_ns && governor_has_read_since(g, since_ns);
    return g->small.lsn == 0 && g->small.last_ns < since_ns && !reads_compete;
}

/* ---- segment writes ---------------------------------------------------------------------------*/

/* A long wait for the window makes the disk count as slow. */
static uint64_t governor_write_limit(const struct governor *g)
{
    return g->window.bytes * 2 * WINDOW_IDLE_SLACK;
}

bool governor_admits_write(const struct governor *g)
{
    return g->write_bytes < min_u64(governor_write_limit(g), g->window.most);
}

void governor_begin_write(struct governor *g, uint64_t bytes)
{
    g->write_bytes += bytes;
    g->window.has_limited |= g->write_bytes >= governor_write_limit(g);
}

void governor_end_write(struct governor *g, uint64_t bytes)
{
    check(g->write_bytes >= bytes);
    g->write_bytes -= bytes;
}

/* ---- copies -----------------------------------------------------------------------------------*/

/* Copies are judged against the mean latency without them, not against the quiet disk: on a busy
 * broker they would otherwise never leave their minimum. After a second without a piece, the next
 * piece begins a new copy. */
uint64_t governor_copy_rate(struct governor *g, uint64_t now_ns)
{
    uint64_t passed_ns = now_ns - g->copies.adjusted_ns, n = g->small.total.n - g->copies.seen.n;
    uint64_t mean_ns = n > 0 ? (g->small.total.ns - g->copies.seen.ns) / n : 0;
    uint64_t *baseline_ns = &g->copies.baseline_ns, rate = g->copies.rate;
    bool begins = g->copies.adjusted_ns == 0 || passed_ns > NS_PER_S;

    if (!begins && passed_ns < COPY_STEP_NS) {
        return rate;
    }
    if (n >= SMALL_SAMPLES / 2 && (begins || *baseline_ns == 0 || mean_ns < *baseline_ns)) {
        *baseline_ns = mean_ns;
    }
    if (begins) {
        rate = 2 * COPY_RATE_MIN;
    } else if (n == 0) {
        rate *= 2;
    } else {
        rate = *baseline_ns > 0 && mean_ns > 2 * *baseline_ns ? rate / 2 : rate + rate / 8;
    }
    g->copies.rate = min_u64(max_u64(rate, COPY_RATE_MIN), COPY_RATE_MAX);
    g->copies.adjusted_ns = now_ns;
    g->copies.seen = g->small.total;
    return g->copies.rate;
}

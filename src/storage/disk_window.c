/* The disk window. Run tests/bench/compare windows before and after changing its rule. */
#include "disk_window.h"

#include <chronik/base/bytes.h>
#include <chronik/io/disk.h>

enum { TRIAL_ROUNDS = 8 }; /* windows of bytes between two trials */

void disk_window_init(struct disk_window *window, uint64_t least, uint64_t most)
{
    check(least > 0 && least <= most);
    *window =
        (struct disk_window){ .bytes = min_u64(2 * least, most), .least = least, .most = most };
    for (enum io_class io = 0; io < IO_CLASSES; io++) {
        list_init(&window->waiting[io]);
    }
    list_init(&window->ahead);
}

void disk_window_add(struct disk_window *window, struct disk_step *step, bool continues)
{
    (continues ? list_push_front : list_push_back)(&window->waiting[step->io], &step->link);
}

void disk_window_add_ahead(struct disk_window *window, struct disk_step *step, bool continues)
{
    check(step->io == IO_SEGMENT_READS);
    (continues ? list_push_front : list_push_back)(&window->ahead, &step->link);
}

/* ---- trials -----------------------------------------------------------------------------------*/

/* A short step that is alone at the device says nothing about the window. */
static void disk_window_time(struct disk_window *window, const struct disk_step *step,
                             uint64_t slack, uint64_t now_ns)
{
    window->trial.due_bytes -= min_u64(window->trial.due_bytes, step->len / slack);
    if (window->trial.phase == TRIAL_DRAINED) {
        window->trial.phase = TRIAL_QUIET;
    } else if (window->trial.phase == TRIAL_NONE && window->trial.due_bytes == 0 &&
               (disk_window_in_flight(window) > window->least / 2 || window->has_limited)) {
        window->trial.phase = TRIAL_LOADED;
        window->trial.slack = slack;
    } else {
        return;
    }
    window->trial.step = step;
    window->trial.began_ns = now_ns;
}

/* Reads that began before the trial's first step may still be repeating their steps. */
static bool disk_window_awaits_trial(const struct disk_window *window, uint64_t now_ns)
{
    return window->trial.step != NULL ||
           (window->trial.phase == TRIAL_DRAINED && window->in_flight[IO_SEGMENT_READS] > 0 &&
            now_ns < window->trial.began_ns + DISK_STRIDES_NS);
}

/* Moves halfway to the size at which the first step would have taken twice the quiet time. A
 * ratio and its reciprocal cancel out. The next trial follows sooner if the disk was overloaded. */
static void disk_window_adjust(struct disk_window *window, uint64_t quiet_ns)
{
    /* The controller's log waits in the same queue, so the slack must not approach its timeouts. */
    uint64_t slack_ns = min_u64(2 * window->trial.slack * quiet_ns, WINDOW_HANG_NS / 2);
    double ratio = (double)max_u64(2 * quiet_ns, slack_ns) / (double)window->trial.loaded_ns;
    double highest = window->has_limited ? 2 : 1;
    uint64_t round = min_u64(window->bytes, window->most / window->trial.slack);
    window->trial.due_bytes = (uint64_t)((double)(TRIAL_ROUNDS * round) * (ratio < 1 ? ratio : 1));
    ratio = ratio < 0.5 ? 0.5 : ratio > highest ? highest : ratio;
    double factor = ratio < 1 ? 2 * ratio / (1 + ratio) : (1 + ratio) / 2;
    uint64_t bytes = (uint64_t)((double)window->bytes * factor);
    window->bytes = min_u64(max_u64(bytes, window->least), window->most);
    window->has_limited = false;
}

/* ---- steps ------------------------------------------------------------------------------------*/

/* Returns the queue of the class that has fewer bytes at the device, unless that queue is empty. */
static struct list *disk_window_queue(struct disk_window *window, bool reads_hang)
{
    struct list *writes = &window->waiting[IO_SEGMENT_WRITES];
    struct list *reads = &window->waiting[IO_SEGMENT_READS];
    reads = list_empty(reads) ? &window->ahead : reads;
    bool reads_lag =
        !reads_hang && window->in_flight[IO_SEGMENT_READS] < window->in_flight[IO_SEGMENT_WRITES];
    return list_empty(writes) || (reads_lag && !list_empty(reads)) ? reads : writes;
}

void disk_window_pump(struct disk_window *window, bool is_idle, uint64_t now_ns)
{
    uint64_t slack = is_idle ? WINDOW_IDLE_SLACK : 1, limit = slack * window->bytes;
    bool reads_hang =
        window->in_flight[IO_SEGMENT_READS] > 0 && now_ns >= window->read_moved_ns + WINDOW_HANG_NS;
    if (reads_hang) {
        window->trial.step = NULL;
        window->trial.phase = TRIAL_NONE;
    }
    for (struct list *queue; !list_empty(queue = disk_window_queue(window, reads_hang));) {
        if (disk_window_awaits_trial(window, now_ns)) {
            return;
        }
        bool passes_reads = reads_hang && queue == &window->waiting[IO_SEGMENT_WRITES];
        if ((passes_reads ? window->in_flight[IO_SEGMENT_WRITES] : disk_window_in_flight(window)) >=
            limit) {
            window->has_limited = true;
            return;
        }
        struct disk_step *step = container_of(list_pop_front(queue), struct disk_step, link);
        bool is_quiet = window->trial.phase == TRIAL_DRAINED;
        uint64_t len = max_u64(is_quiet ? (window->least + 3) / 4 : limit / 2, step->least);
        if (step->len > len + len / 2) { /* a short rest is not worth a round trip */
            step->len = len;
            window->has_limited |= !is_quiet;
        }
        if (step->io == IO_SEGMENT_READS && window->in_flight[IO_SEGMENT_READS] == 0) {
            window->read_moved_ns = now_ns;
        }
        check(step->len > 0);
        window->in_flight[step->io] += step->len;
        if (!reads_hang) {
            disk_window_time(window, step, slack, now_ns);
        }
        step->begin(step);
    }
}

void disk_window_end(struct disk_window *window, const struct disk_step *step, uint64_t took_ns,
                     uint64_t now_ns)
{
    check(window->in_flight[step->io] >= step->len);
    window->in_flight[step->io] -= step->len;
    if (step->io == IO_SEGMENT_READS) {
        window->read_moved_ns = now_ns;
    }
    if (!disk_window_times(window, step)) {
        return;
    }
    took_ns = took_ns > 0 ? took_ns : max_u64(now_ns - window->trial.began_ns, 1);
    window->trial.step = NULL;
    if (window->trial.phase == TRIAL_LOADED) {
        window->trial.loaded_ns = took_ns;
        window->trial.phase = TRIAL_DRAINED;
    } else {
        disk_window_adjust(window, took_ns);
        window->trial.phase = TRIAL_NONE;
    }
}

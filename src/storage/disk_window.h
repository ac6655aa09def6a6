/* The disk window: how many bytes of segment writes and reads a store has at the device.
 *
 * The window aims at twice the product of the disk's bandwidth and its quiet latency. That keeps
 * the disk busy, and a journal write waits for only one more round trip. Transfers go to the disk
 * in steps of half the window. Syncs, and reads from the page cache, do not count. A fast disk ends
 * a step sooner than the loop can begin the next step. A read that is not being timed may therefore
 * keep its place for up to a millisecond, and fill that place with one step after another.
 *
 * Every few round trips, a trial compares two steps. The first is an ordinary step. No other step
 * begins until it has ended, so the second, a short one, finds the device's queue empty. The window
 * shrinks if the first took more than twice as long as the second. Otherwise it grows, provided
 * that it has limited a step.
 *
 * The thread that makes a transfer times it, so a busy loop does not look like a slow disk. Any
 * other delay that the window does not cause, such as another program's I/O, is as likely to hit
 * either step, so it cannot close the window. Nothing but the window's size outlasts a trial, and a
 * trial changes that size by at most a half.
 *
 * A read of a bad sector can take many seconds. If no read has ended for WINDOW_HANG_NS, there are
 * no trials, and writes have the whole window to themselves.
 *
 * The window does no I/O and has no timers: callers pass the time. */
#ifndef CHRONIK_SRC_STORAGE_DISK_WINDOW_H
#define CHRONIK_SRC_STORAGE_DISK_WINDOW_H

#include <chronik/base/list.h>
#include <chronik/io/timer.h>
#include <stdint.h>

#define WINDOW_HANG_NS (250 * NS_PER_MS)

enum io_class { IO_SEGMENT_WRITES, IO_SEGMENT_READS, IO_CLASSES };

/* Without small appends, the window and the tolerated delay are so many times larger. They are not
 * unlimited, because the controller's log still shares the disk. */
enum { WINDOW_IDLE_SLACK = 16 };

/* A part of a transfer; embedded by the caller. */
struct disk_step {
    struct list link; /* while it waits */
    enum io_class io;
    uint64_t len;   /* the bytes that are wanted; once it has begun, those that are granted */
    uint64_t least; /* it is not shortened below this length */
    void (*begin)(struct disk_step *step);
};

struct disk_window {
    uint64_t bytes, least, most;
    uint64_t in_flight[IO_CLASSES];
    struct list waiting[IO_CLASSES]; /* of struct disk_step */
    struct list ahead;               /* reads that no request needs yet */
    bool has_limited;                /* a step has waited or was shortened since the last trial */
    uint64_t read_moved_ns;          /* when a read last ended, or began as the only read */
    struct {
        enum { TRIAL_NONE, TRIAL_LOADED, TRIAL_DRAINED, TRIAL_QUIET } phase;
        const struct disk_step *step; /* that is being timed */
        uint64_t began_ns;            /* of that step */
        uint64_t loaded_ns;           /* the time of the first step */
        uint64_t slack;               /* the factor of the window when the first step began */
        uint64_t due_bytes;           /* of steps until the next trial, divided by their slack */
    } trial;
};

/* The window stays between `least` and `most` bytes. */
void disk_window_init(struct disk_window *window, uint64_t least, uint64_t most);

/* Queues a step. One that `continues` a transfer goes first, so that transfers end one by one. */
void disk_window_add(struct disk_window *window, struct disk_step *step, bool continues);

/* Queues a read that begins only when no other read waits. */
void disk_window_add_ahead(struct disk_window *window, struct disk_step *step, bool continues);

/* Begins the waiting steps that fit. Call it after adding or ending steps. `is_idle`: see
 * governor_is_idle(). */
void disk_window_pump(struct disk_window *window, bool is_idle, uint64_t now_ns);

/* `took_ns` is the time of the transfer alone, without waits for the loop; 0: unknown. */
void disk_window_end(struct disk_window *window, const struct disk_step *step, uint64_t took_ns,
                     uint64_t now_ns);

static inline bool disk_window_times(const struct disk_window *window, const struct disk_step *step)
{
    return window->trial.step == step;
}

static inline uint64_t disk_window_in_flight(const struct disk_window *window)
{
    return window->in_flight[IO_SEGMENT_WRITES] + window->in_flight[IO_SEGMENT_READS];
}

/* Returns true if disk_window_pump() has to be called again within WINDOW_HANG_NS. */
static inline bool disk_window_has_writes_behind_reads(const struct disk_window *window)
{
    return window->in_flight[IO_SEGMENT_READS] > 0 &&
           !list_empty(&window->waiting[IO_SEGMENT_WRITES]);
}

#endif

/* Reports what a disk's measurements mean for a broker. */
#include <chronik/io/measure.h>

#include <inttypes.h>

enum {
    MEMORY_US = 12, /* faster than any persistent medium */
    SLOW_US = 3000, /* per small write: a hard disk, or a remote volume */
    STALL_US = 200000,
    SLOW_MB = 60, /* MB/s of large writes */
};

static void print_waits(struct buf *out, const char *what, const struct disk_latency *waits)
{
    buf_printf(out, "  %-27s %8.2f %8.2f %8.2f ms\n", what, waits->median / 1000.0,
               waits->p99 / 1000.0, waits->max / 1000.0);
}

void disk_speed_print(const struct disk_speed *speed, struct buf *out)
{
    uint64_t mb = speed->large_bytes / 1000000, shared_mb = speed->large_bytes_shared / 1000000;
    buf_printf(out, "  %-27s %8s %8s %8s\n", "durable writes of 4 KiB", "median", "99 %",
               "longest");
    print_waits(out, "one after the other", &speed->alone);
    print_waits(out, "beside large ones", &speed->beside);
    buf_printf(
        out,
        "\n  large writes: %" PRIu64 " MB/s, beside small ones %" PRIu64 " MB/s\n"
        "\nTo expect of a broker here: a record is acknowledged %.1f ms after it has arrived, "
        "%.1f ms under\nfull load; up to %" PRIu64 " MB/s of large batches, about half as "
        "much of small ones.\n",
        mb, shared_mb, speed->alone.median / 1000.0 + 0.05, speed->beside.median / 1000.0, mb);

    if (speed->alone.median < MEMORY_US) {
        buf_printf(out, "\nWARNING: small writes return before a disk can have kept them. This is "
                        "memory, or a disk that\nonly says so: what is acknowledged may be lost "
                        "with the power.\n");
    }
    if (speed->alone.median > SLOW_US) {
        buf_printf(out, "\nWARNING: each small write takes long: a hard disk, a distant volume, or "
                        "a disk in use by others.\nEvery acknowledgement takes that "
                        "long. Use a local SSD, or a faster class of volume.\n");
    }
    if (speed->beside.max > STALL_US) {
        buf_printf(out,
                   "\nWARNING: a write stalled for %" PRIu32 " ms. Cloud volumes do "
                   "that when their burst credits are used up.\n",
                   speed->beside.max / 1000);
    }
    if (speed->large_bytes / 1000000 < SLOW_MB) {
        buf_printf(out, "\nWARNING: large writes are slow. Clouds limit a volume by its size and "
                        "class: look both up.\n");
    }
    if (!speed->is_direct) {
        buf_printf(out, "\nNote: this file system takes no direct writes, so each costs more. ext4 "
                        "and XFS take them.\n");
    }
}

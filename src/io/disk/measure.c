/* Measures a disk under the two loads of a broker: the journal's small writes, which clients wait
 * for, and large batches. Each runs alone first, then both together. In the mixed run large batches
 * go to the disk in pieces, one at a time, as the store sends them. */
#include <chronik/io/measure.h>

#include <chronik/io/disk.h>
#include <chronik/io/timer.h>
#include <errno.h>

enum { LANES = 4 };

struct load;

struct lane {
    struct load *load;
    struct disk_request req;
    struct iovec piece;
    uint64_t began_ns;
};

/* A stream of writes that wraps around in a file. */
struct load {
    struct measure *measure;
    struct file *file;
    size_t len; /* bytes per write */
    uint64_t area, at;
    uint64_t written;
    uint32_t *waits; /* latency of each write, in microseconds */
    size_t n_waits, waits_cap;
    unsigned n_lanes;
    struct lane lanes[LANES];
};

struct measure {
    struct loop *loop;
    uint64_t end_ns;
    unsigned busy; /* lanes still writing */
    int error;
};

/* ---- writing ----------------------------------------------------------------------------------*/

static void lane_wrote(struct disk_request *req, int64_t result);

static void lane_write(struct lane *lane)
{
    struct load *load = lane->load;
    uint64_t at = load->at;
    load->at = at + 2 * load->len <= load->area ? at + load->len : 0;
    lane->began_ns = loop_clock_ns(load->measure->loop);
    disk_write(load->measure->loop, &lane->req, load->file, &lane->piece, 1, at, lane_wrote);
}

static void lane_wrote(struct disk_request *req, int64_t result)
{
    struct lane *lane = container_of(req, struct lane, req);
    struct load *load = lane->load;
    struct measure *m = load->measure;
    uint64_t now_ns = loop_clock_ns(m->loop);

    load->waits = mem_grow(load->waits, &load->waits_cap, load->n_waits + 1, sizeof *load->waits);
    load->waits[load->n_waits++] = (uint32_t)((now_ns - lane->began_ns) / 1000);
    load->written += load->len;
    m->error = result < 0 ? (int)result : m->error;
    if (m->error == 0 && now_ns < m->end_ns) {
        lane_write(lane);
    } else if (--m->busy == 0) {
        loop_stop(m->loop);
    }
}

/* Runs the loads together; returns the first one's bytes per second. */
static uint64_t measure_run(struct measure *m, struct load **loads, unsigned n, uint64_t for_ns)
{
    uint64_t began_ns = loop_clock_ns(m->loop);
    m->end_ns = began_ns + for_ns;
    for (unsigned i = 0; i < n && m->error == 0; i++) {
        loads[i]->written = loads[i]->n_waits = 0;
        m->busy += loads[i]->n_lanes;
        for (unsigned l = 0; l < loads[i]->n_lanes; l++) {
            lane_write(&loads[i]->lanes[l]);
        }
    }
    if (m->busy > 0) {
        loop_run(m->loop);
    }
    double took_s = (double)(loop_clock_ns(m->loop) - began_ns) / (double)NS_PER_S;
    return (uint64_t)((double)loads[0]->written / took_s);
}

static int compare_waits(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

static struct disk_latency load_latency(struct load *load)
{
    size_t n = load->n_waits;
    if (n == 0) {
        return (struct disk_latency){ 0 };
    }
    qsort(load->waits, n, sizeof *load->waits, compare_waits);
    return (struct disk_latency){ load->waits[n / 2], load->waits[n - 1 - n / 100],
                                  load->waits[n - 1] };
}

/* ---- files ------------------------------------------------------------------------------------*/

/* Opens a file and unlinks it, so that nothing is left behind whatever happens. */
static int load_open(struct load *load, struct measure *m, const char *dir)
{
    char *path = mem_sprintf("%s/.chronikd-check-disk", dir);
    int error =
        file_open(path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE | FILE_DURABLE, &load->file);
    if (error == 0) {
        error = file_remove(path);
    }
    free(path);
    load->measure = m;
    unsigned n_lanes = load->n_lanes;
    check(n_lanes <= LANES);
    for (unsigned i = 0; i < n_lanes; i++) {
        void *buffer = mem_alloc_aligned(FILE_BLOCK, load->len);
        loop_random(m->loop, buffer, load->len); /* some disks skip zeros */
        load->lanes[i] = (struct lane){ .load = load, .piece = { buffer, load->len } };
    }
    return error;
}

static void load_close(struct load *load)
{
    for (unsigned i = 0; i < load->n_lanes; i++) {
        free(load->lanes[i].piece.iov_base);
    }
    free(load->waits);
    file_close(load->file);
}

/* Preallocates the file by writing it, since the journal overwrites existing blocks. */
static int load_preallocate(struct load *load)
{
    uint8_t *blocks = mem_alloc_aligned(FILE_BLOCK, load->area);
    memset(blocks, 1, load->area);
    int error = file_write_at(load->file, blocks, load->area, 0);
    free(blocks);
    return error;
}

int disk_measure(struct loop *loop, const char *dir, uint64_t duration_ns,
                 struct disk_speed *ret_speed)
{
    struct disk_space space;
    int error = dir_space(dir, &space);
    if (error != 0 || space.available < MIB(64)) {
        return error != 0 ? error : -ENOSPC;
    }
    struct measure m = { .loop = loop };
    struct load small = { .len = FILE_BLOCK, .area = MIB(8), .n_lanes = 1 };
    struct load large = { .len = MIB(1),
                          .area = min_u64(MIB(512), space.available / 4 / MIB(1) * MIB(1)),
                          .n_lanes = LANES };
    struct load pieces = { .len = KIB(256), .area = large.area, .n_lanes = 1 };
    m.error = load_open(&small, &m, dir);
    m.error = m.error != 0 ? m.error : load_open(&large, &m, dir);
    m.error = m.error != 0 ? m.error : load_open(&pieces, &m, dir);
    m.error = m.error != 0 ? m.error : load_preallocate(&small);

    uint64_t part_ns = duration_ns / 10;
    if (m.error == 0) {
        ret_speed->is_direct = file_is_direct(small.file);
        ret_speed->large_bytes = measure_run(&m, (struct load *[]){ &large }, 1, 4 * part_ns);
        measure_run(&m, (struct load *[]){ &small }, 1, 3 * part_ns);
        ret_speed->alone = load_latency(&small);
        m.error = file_truncate(large.file, 0); /* frees its space for the next run */
        ret_speed->large_bytes_shared =
            measure_run(&m, (struct load *[]){ &pieces, &small }, 2, 3 * part_ns);
        ret_speed->beside = load_latency(&small);
    }
    load_close(&small);
    load_close(&large);
    load_close(&pieces);
    return m.error;
}

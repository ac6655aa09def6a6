/* diskloop: what the disk can do. diskloop FILE BLOCK_BYTES MILLISECONDS [DEPTH] writes blocks,
 * DEPTH at a time, O_DIRECT | O_DSYNC, round and round in a file that was written before: the bare
 * form of a journal. Prints one line of key=value. The file is removed. With the word
 * "append" in place of DEPTH, one writer extends an empty file: the bare form of a segment. With
 * "paced", a write is due every 2 ms, and its latency counts from that time. */
#include "client.h"
#include "histogram.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

enum { FILE_BYTES = 64 << 20, ALIGN = 4096, DEPTH_MAX = 64, PACE_NS = 2000000 };

struct load {
    int fd;
    const uint8_t *data;
    size_t block, wrap_at;
    uint64_t end_ns;
    atomic_size_t n_writes;
    pthread_mutex_t lock; /* of `latency` */
    struct histogram *latency;
    uint64_t due_ns; /* of the next write; 0: the writes are not paced */
};

static void write_at(int fd, const void *data, size_t len, size_t at)
{
    if (pwrite(fd, data, len, (off_t)at) != (ssize_t)len) {
        fail("write: %s", strerror(errno));
    }
}

static void *writer_run(void *arg)
{
    struct load *load = arg;
    do { /* at least once, however late the thread starts */
        uint64_t began = now_ns();
        if (load->due_ns != 0) {
            usleep((useconds_t)((max_u64(load->due_ns, began) - began + 999) / 1000));
            began = load->due_ns;
            load->due_ns += PACE_NS;
        }
        write_at(load->fd, load->data, load->block, load->n_writes++ * load->block % load->wrap_at);
        uint64_t took = now_ns() - began;
        pthread_mutex_lock(&load->lock);
        histogram_add(load->latency, took);
        pthread_mutex_unlock(&load->lock);
    } while (now_ns() < load->end_ns);
    return NULL;
}

int main(int argc, char **argv)
{
    size_t block = argc == 4 || argc == 5 ? (size_t)strtoull(argv[2], NULL, 10) : 0;
    bool appends = argc == 5 && strcmp(argv[4], "append") == 0;
    bool is_paced = argc == 5 && strcmp(argv[4], "paced") == 0;
    size_t depth = argc == 5 && !appends && !is_paced ? (size_t)strtoull(argv[4], NULL, 10) : 1;
    if (block == 0 || block % ALIGN != 0 || FILE_BYTES % block != 0 || depth == 0 ||
        depth > DEPTH_MAX) {
        fail("usage: diskloop FILE BLOCK_BYTES MILLISECONDS [DEPTH|append|paced]");
    }
    int fd = open(argv[1], O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_DIRECT | O_DSYNC, 0666);
    if (fd < 0) {
        fail("%s: %s", argv[1], strerror(errno));
    }
    uint8_t *data = mem_alloc_aligned(ALIGN, 1 << 20);
    struct histogram *latency = mem_zalloc(sizeof *latency);
    memset(data, 0x5a, 1 << 20);
    for (size_t at = 0; !appends && at < FILE_BYTES; at += 1 << 20) {
        write_at(fd, data, 1 << 20, at);
    }
    const uint64_t begin = now_ns(), end = begin + (uint64_t)strtoull(argv[3], NULL, 10) * 1000000;
    size_t wrap_at = appends ? SIZE_MAX : FILE_BYTES;
    struct load load = {
        fd, data, block, wrap_at, end, 0, PTHREAD_MUTEX_INITIALIZER, latency, is_paced ? begin : 0
    };
    pthread_t writers[DEPTH_MAX];
    for (size_t i = 0; i < depth; i++) {
        check(pthread_create(&writers[i], NULL, writer_run, &load) == 0);
    }
    for (size_t i = 0; i < depth; i++) {
        pthread_join(writers[i], NULL);
    }
    double seconds = (double)(now_ns() - begin) / 1e9, writes = (double)latency->n;
    printf("mode=disk block=%zu writes_s=%.2f mb_s=%.4f", block, writes / seconds,
           writes * (double)block / seconds / 1e6);
    histogram_print(latency, "");
    printf("\n");
    unlink(argv[1]);
    close(fd);
    free(data);
    free(latency);
    return 0;
}

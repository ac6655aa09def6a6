/* A library for LD_PRELOAD that reports how many bytes of the heap are allocated. Resident memory
 * alone does not tell a leak from free memory that the allocator keeps.
 *
 * HEAP_GAUGE names a file, whose first 8 bytes are rewritten each second. */
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

static int gauge_fd;

static void *heap_gauge_run(void *arg)
{
    for (;;) {
        struct mallinfo2 heap = mallinfo2();
        uint64_t allocated = heap.uordblks + heap.hblkhd;
        if (pwrite(gauge_fd, &allocated, sizeof allocated, 0) < 0) {
            return arg;
        }
        sleep(1);
    }
}

__attribute__((constructor)) static void heap_gauge_init(void)
{
    const char *path = getenv("HEAP_GAUGE");
    sigset_t all, before;
    pthread_t thread;

    gauge_fd = path != NULL ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    sigfillset(&all); /* signals are for the program's own threads */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    if (gauge_fd < 0 || pthread_create(&thread, NULL, heap_gauge_run, NULL) != 0) {
        abort();
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* A library for LD_PRELOAD that measures the CPU time of an event loop's turns: from the return of
 * one epoll wait to the next call, on the main thread.
 *
 * TURN_CLOCK names a file of 8 bytes, which holds the longest turn in nanoseconds. Zeroing the file
 * begins a new measurement. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*real_epoll_pwait)(int, struct epoll_event *, int, int, const sigset_t *);
static _Thread_local volatile uint64_t *longest_ns; /* NULL on other threads */

__attribute__((constructor)) static void turn_clock_init(void)
{
    const char *path = getenv("TURN_CLOCK");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *map = mmap(NULL, sizeof *longest_ns, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        abort();
    }
    close(fd);
    longest_ns = map;
    *(void **)&real_epoll_pwait = dlsym(RTLD_NEXT, "epoll_pwait");
}

static uint64_t thread_cpu_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

int epoll_pwait(int epfd, struct epoll_event *events, int maxevents, int timeout,
                const sigset_t *ss)
{
    static _Thread_local uint64_t began_ns;
    uint64_t turn_ns = began_ns > 0 ? thread_cpu_ns() - began_ns : 0;
    if (longest_ns != NULL && turn_ns > *longest_ns) {
        *longest_ns = turn_ns;
    }
    int n = real_epoll_pwait(epfd, events, maxevents, timeout, ss);
    began_ns = thread_cpu_ns();
    return n;
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}

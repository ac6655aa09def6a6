/* Adds what the tools need beyond the simulator's src/io. A tool has several loops, and blocks in
 * loop_run(). Each of its threads is therefore a fiber, and a loop gets turns only while a thread
 * waits for that loop. The linker redirects the functions whose names begin with __wrap_. */
#include "workstation.h"

#include "../sim/io/io_internal.h"
#include "../sim/workload/client.h"
#include "tamper.h"
#include "tool_main.h"

#include <chronik/io/http_client.h>
#include <chronik/io/kerberos.h>
#include <chronik/io/offload.h>
#include <chronik/io/pool.h>
#include <chronik/io/process.h>
#include <chronik/io/thread.h>
#include <chronik/io/tls.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name

WRAP(arena_zalloc_array);
WRAP(http_client_free);
WRAP(http_client_new);
WRAP(http_client_send);
WRAP(loop_free);
WRAP(loop_new);
WRAP(loop_run);
WRAP(tls_client);

/* Most commands need a few hundred events, but a command that retries at once never stops. */
enum { EVENTS_MAX = 8000 };

#define NEVER_NS (UINT64_MAX / 2)

struct machine *workstation;

/* ---- loops and threads ------------------------------------------------------------------------*/

struct waiter {
    struct list link;
    struct loop *loop;
    bool is_frozen;
};

static struct list waiters = { &waiters, &waiters };

static void workstation_park(struct loop *loop)
{
    loop->busy_until_ns = NEVER_NS;
    event_cancel(&loop->wake);
}

static void workstation_loop_stopped(struct machine *machine)
{
    (void)machine;
    list_each (it, &waiters) {
        struct loop *loop = container_of(it, struct waiter, link)->loop;
        if (loop->stopped) {
            workstation_park(loop);
        }
    }
}

void workstation_freeze(void)
{
    list_each (it, &waiters) {
        workstation_park(container_of(it, struct waiter, link)->loop);
        container_of(it, struct waiter, link)->is_frozen = true;
    }
}

int __wrap_loop_new(enum loop_backend backend, struct loop **ret_loop)
{
    if (world->running != workstation) {
        return __real_loop_new(backend, ret_loop);
    }
    struct loop *own = workstation->loop;
    workstation->loop = NULL;
    check(__real_loop_new(backend, ret_loop) == 0);
    workstation->loop = own;
    workstation_park(*ret_loop);
    return 0;
}

void __wrap_loop_run(struct loop *loop)
{
    if (world->running != workstation) {
        __real_loop_run(loop);
        return;
    }
    struct waiter waiter = { .loop = loop };
    list_push_back(&waiters, &waiter.link);
    loop->busy_until_ns = 0;
    __real_loop_run(loop);
    while (fiber_current() == NULL && loop->busy_until_ns != NEVER_NS) { /* in a loop's callback */
        struct machine *was = machine_enter(NULL);
        check(world_step(NEVER_NS));
        machine_leave(was);
    }
    for (uint64_t ns = NS_PER_MS; loop->busy_until_ns != NEVER_NS; ns *= 2) {
        ns = min_u64(ns, NS_PER_S / 4);
        job_sleep(ns);
    }
    list_remove(&waiter.link);
    loop->stopped = false;
    if (waiter.is_frozen) {
        job_sleep(NEVER_NS);
    }
}

/* A tool's loop gets a last turn for its closed connections. */
void __wrap_loop_free(struct loop *loop)
{
    if (world->running != workstation) {
        __real_loop_free(loop);
    } else if (loop != NULL) {
        loop_stop(loop);
        __wrap_loop_run(loop);
    }
}

void job_start_thread(struct loop *loop, struct job *job, void (*run)(struct job *job),
                      void (*done)(struct job *job))
{
    loop->has_disks = true; /* for a lane in which threads do not hold up their own jobs */
    job_start_on_disk(loop, "/", job, run, done);
}

/* The sanitizer cannot see the bounds of an array inside an arena. */
void *__wrap_arena_zalloc_array(struct arena *arena, size_t n, size_t size)
{
    void *items = __real_arena_zalloc_array(arena, n, size);
    return items != NULL && world->running == workstation ? calloc(n, size) : items;
}

/* ---- the rest of the system -------------------------------------------------------------------*/

struct tls *__wrap_tls_client(const struct text values[TLS_SETTINGS],
                              struct tls_problem *ret_problem)
{
    (void)values, (void)ret_problem;
    return tls_node();
}

enum host_locality host_locality(const char *host)
{
    (void)host;
    return HOST_REMOTE;
}

bool kerberos_export_keys(struct kerberos *k, struct buf *out)
{
    (void)k, (void)out;
    return false;
}

const char *kerberos_service(const struct kerberos *k)
{
    (void)k;
    return "kafka";
}

void process_share_memory(void)
{
}

/* The simulator's free() takes no memory that the C library has allocated. */
int __wrap_vasprintf(char **ret_text, const char *fmt, va_list args)
    __attribute__((format(printf, 2, 0)));

int __wrap_vasprintf(char **ret_text, const char *fmt, va_list args)
{
    va_list again;
    va_copy(again, args);
    size_t size = (size_t)vsnprintf(NULL, 0, fmt, again) + 1;
    va_end(again);
    *ret_text = mem_alloc(size);
    return vsnprintf(*ret_text, size, fmt, args);
}

/* ---- HTTP -------------------------------------------------------------------------------------*/

static void exchange_opened(struct stream *stream)
{
    (void)stream;
}

static void exchange_data(struct stream *stream, struct bytes data)
{
    struct exchange *x = stream_owner(stream);
    http_parser_feed(&x->response, data);
    if (http_parser_is_done(&x->response)) {
        stream_close(stream);
    }
}

static void exchange_closed(struct stream *stream, int error)
{
    struct exchange *x = stream_owner(stream);
    (void)error;
    x->is_done = true;
    if (x->call != NULL) {
        tamper_document("registry", &x->response.status, &x->response.body);
        struct http_response response = { .error =
                                              x->response.state == HTTP_COMPLETE ? 0 : -ECONNRESET,
                                          .status = (int)x->response.status,
                                          .body = x->response.body };
        x->call->done(x->call, &response);
        buf_release(&response.body);
    }
}

static struct exchange *exchange_start(struct loop *loop, const char *host, uint16_t port,
                                       struct bytes request)
{
    static const struct stream_handler HANDLER = { .opened = exchange_opened,
                                                   .data = exchange_data,
                                                   .closed = exchange_closed };
    struct exchange *x = mem_zalloc(sizeof *x);
    struct chain out = { 0 };
    http_parser_init(&x->response, HTTP_RESPONSE, KIB(64), MIB(16));
    x->stream = stream_connect(loop, host, port, &HANDLER, x);
    chain_put(&out, request.data, request.len);
    stream_send(x->stream, &out);
    chain_release(&out);
    return x;
}

struct exchange *workstation_browse(uint16_t port, struct bytes request)
{
    struct machine *was = machine_enter(workstation);
    struct exchange *x = exchange_start(workstation->loop, workstation->name, port, request);
    machine_leave(was);
    return x;
}

/* The tools use this client for the schema registry, and wait for each call. */
int __wrap_http_client_new(struct loop *loop, const struct http_client_options *options,
                           struct buf *why, struct http_client **ret_client)
{
    (void)options, (void)why;
    *ret_client = (void *)loop;
    return 0;
}

void __wrap_http_client_free(struct http_client *client)
{
    (void)client;
}

void __wrap_http_client_send(struct http_client *client, struct http_call *call)
{
    struct text path = text_of(strstr(call->url, "//") + 2), host = text_of("");
    struct buf request = { 0 };
    uint16_t port = 0;
    text_to_host_port(text_cut(&path, '/'), &host, &port);
    buf_printf(&request, "%s /%.*s HTTP/1.1\r\nHost: localhost\r\n", call->method, TEXT_ARG(path));
    for (struct text rest = text_of(call->headers); rest.len > 0;) {
        struct text line = text_cut(&rest, '\n');
        buf_printf(&request, "%.*s\r\n", TEXT_ARG(line));
    }
    buf_printf(&request, "Content-Length: %zu\r\n\r\n", call->body.len);
    buf_put(&request, call->body.data, call->body.len);
    exchange_start((void *)client, text_dup(host), port, buf_bytes(&request))->call = call;
    buf_release(&request);
}

/* ---- programs ---------------------------------------------------------------------------------*/

struct program {
    struct job job;
    const char *line;
    bool is_screen;
    int code;
    bool is_done;
};

static void program_run(struct job *job)
{
    struct program *p = container_of(job, struct program, job);
    p->code = tool_main(p->line, p->is_screen, world->verbose);
}

static void program_ended(struct job *job)
{
    container_of(job, struct program, job)->is_done = true;
}

int workstation_run(const char *line, bool is_screen, uint64_t ns)
{
    struct program *p = mem_alloc(sizeof *p);
    *p = (struct program){ .line = line, .is_screen = is_screen };
    note("running %s", line);
    struct machine *was = machine_enter(workstation);
    offload_start(workstation->loop, &p->job, program_run, program_ended);
    machine_leave(was);
    workstation_wait(&p->is_done, ns);
    note("exit code %d", p->is_done ? p->code : -1);
    return p->is_done ? p->code : -1;
}

void workstation_wait(const bool *is_done, uint64_t ns)
{
    uint64_t until_ns = world->now_ns + ns;
    for (unsigned n = 0; n < EVENTS_MAX && (is_done == NULL || !*is_done) && world_step(until_ns);
         n++) {
    }
    if (world->failed) {
        fprintf(stderr, "ERROR: %s\n", world->why);
        abort();
    }
}

void workstation_write(const char *path, const char *content)
{
    struct machine *was = machine_enter(workstation);
    check(file_replace(path, bytes_of(content, strlen(content))) == 0);
    machine_leave(was);
}

void workstation_open(void)
{
    workstation = client_machine("tools");
    workstation->ended = workstation_loop_stopped;
}

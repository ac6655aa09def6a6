/* The object store, and the HTTP client that reaches it. All of it lies in the simulator's memory,
 * but for the responses that a process gets. */
#include "bucket.h"

#include <chronik/base/base64.h>
#include <chronik/base/crc32c.h>
#include <chronik/io/http_client.h>
#include <errno.h>
#include <inttypes.h>
#include <time.h>

#include "../io/io_internal.h"

struct http_client {
    struct loop *loop;
};

struct transfer {
    struct list link;
    struct http_client *client; /* NULL: the response is not wanted any more */
    struct http_call *call;
    char *method, *target, *headers;
    bool is_rivals, may_write;
    struct buf body;
    struct http_response response;
    struct event arrives, returns;
    struct ready delivered;
    unsigned n_pending; /* of its arrival and its return */
};

static struct store_service {
    struct bucket_faults faults;
    const struct bucket_events *events;
    void *arg;
    struct stored **objects;
    size_t n_objects, cap_objects;
    struct list transfers;
    struct event outage;
    uint64_t away_until_ns;
    bool is_overloaded; /* then it answers, with 503 */
    uint64_t read_only; /* a bit for each machine whose writes are refused */
    uint64_t held;      /* likewise, whose responses wait */
} * service;

/* ---- objects ----------------------------------------------------------------------------------*/

static size_t object_position(const char *key)
{
    size_t low = 0, high = service->n_objects;
    while (low < high) {
        size_t middle = (low + high) / 2;
        bool is_before = strcmp(service->objects[middle]->key, key) < 0;
        low = is_before ? middle + 1 : low;
        high = is_before ? high : middle;
    }
    return low;
}

struct stored *store_service_find(const char *key)
{
    size_t i = object_position(key);
    return i < service->n_objects && strcmp(service->objects[i]->key, key) == 0
               ? service->objects[i]
               : NULL;
}

struct stored **store_service_objects(size_t *ret_n)
{
    *ret_n = service->n_objects;
    return service->objects;
}

/* ---- requests ---------------------------------------------------------------------------------*/

/* Returns what follows `name` in the text, up to the first of `ends`; the caller frees it. */
static char *field_of(const char *text, const char *name, const char *ends)
{
    const char *at = strstr(text, name);
    struct buf out = { 0 };
    for (at = at != NULL ? at + strlen(name) : ""; strchr(ends, *at) == NULL; at++) {
        bool is_slash = strncmp(at, "%2F", 3) == 0;
        buf_put_u8(&out, is_slash ? '/' : (uint8_t)*at);
        at += is_slash ? 2 : 0;
    }
    buf_put_u8(&out, 0);
    return (char *)out.data;
}

static void refuse(struct transfer *t, int status, const char *code)
{
    t->response.status = status;
    buf_printf(&t->response.body, "<Error><Code>%s</Code></Error>", code);
}

static int64_t store_wall_ms(void)
{
    return sound_wall_ms() + service->faults.clock_offset_ms;
}

static void put_time(struct buf *out, int64_t ms, const char *format)
{
    time_t seconds = ms / 1000;
    struct tm parts;
    char text[64];
    strftime(text, sizeof text, format, gmtime_r(&seconds, &parts));
    buf_printf(out, "%s", text);
}

/* A key names the time at which it expires. */
static void issue_keys(struct transfer *t)
{
    uint64_t lifetime_ns = service->faults.keys_ns;
    buf_printf(&t->response.body,
               "{\"AccessKeyId\":\"%" PRIu64 "\",\"SecretAccessKey\":\"s\",\"Expiration\":\"",
               world->now_ns + lifetime_ns);
    put_time(&t->response.body, store_wall_ms() + (int64_t)(lifetime_ns / NS_PER_MS),
             "%Y-%m-%dT%H:%M:%SZ\"}");
}

static bool is_authorized(struct transfer *t)
{
    char *key = field_of(t->headers, "Credential=", "/");
    char *date = field_of(t->headers, "x-amz-date:", "\n");
    struct tm parts = { 0 };
    check(strptime(date, "%Y%m%dT%H%M%SZ", &parts) != NULL);
    if (service->faults.keys_ns > 0 && llabs(timegm(&parts) - store_wall_ms() / 1000) > 900) {
        refuse(t, 403, "RequestTimeTooSkewed");
    } else if (service->faults.keys_ns > 0 && strtoull(key, NULL, 10) < world->now_ns) {
        refuse(t, 400, "ExpiredToken");
    }
    free(key);
    free(date);
    return t->response.status == 200;
}

static void put_object(struct transfer *t, const char *key)
{
    char *given = field_of(t->headers, "x-amz-checksum-crc32c:", "\n");
    struct buf sum = { 0 };
    uint32_t crc = crc32c(0, t->body.data, t->body.len);
    bool is_damaged =
        base64_decode(&sum, text_of(given)) && sum.len == 4 && load_be32(sum.data) != crc;
    buf_release(&sum);
    free(given);
    if (is_damaged) {
        refuse(t, 400, "BadDigest");
        return;
    }
    struct stored *object = store_service_find(key);
    if (object == NULL) {
        size_t i = object_position(key);
        object = mem_zalloc(sizeof *object);
        object->key = mem_strdup(key);
        object->hash = crc;
        object->is_rivals = t->is_rivals;
        service->objects = mem_grow(service->objects, &service->cap_objects, service->n_objects + 1,
                                    sizeof *service->objects);
        memmove(service->objects + i + 1, service->objects + i,
                (service->n_objects++ - i) * sizeof *service->objects);
        service->objects[i] = object;
    } else if (object->hash != crc) {
        world_fail("T1: %s is written again with other bytes", key);
    }
    object->was_listed &= object->exists;
    object->written_ns = object->exists ? object->written_ns : world->now_ns;
    object->exists = true;
    buf_release(&object->data);
    object->data = t->body;
    t->body = (struct buf){ 0 };
    service->events->written(service->arg, object);
}

static void get_object(struct transfer *t, const struct stored *object)
{
    char *range = field_of(t->headers, "range:bytes=", "\n"), *rest;
    uint64_t first = strtoull(range, &rest, 10), end = strtoull(rest + 1, NULL, 10) + 1;
    free(range);
    if (object == NULL || !object->exists) {
        refuse(t, 404, "NoSuchKey");
    } else if (first >= object->data.len) {
        refuse(t, 416, "InvalidRange");
    } else {
        end = min_u64(end, object->data.len);
        t->response.status = 206;
        buf_printf(&t->response.headers, "Content-Range: bytes %" PRIu64 "-%" PRIu64 "/%zu\r\n",
                   first, end - 1, object->data.len);
        buf_put(&t->response.body, object->data.data + first, end - first);
        if (once_in(service->faults.flipped_bit)) {
            uint64_t bit = between(0, 7);
            t->response.body.data[between(0, end - first - 1)] ^= 1 << bit;
        }
    }
}

static void list_objects(struct transfer *t)
{
    char *prefix = field_of(t->target, "prefix=", "&");
    char *after = field_of(t->target, "continuation-token=", "&");
    struct buf *out = &t->response.body;
    unsigned n = 0;
    buf_printf(out, "<ListBucketResult>");
    for (size_t i = object_position(after[0] != '\0' ? after : prefix);
         i < service->n_objects && text_starts_with(text_of(service->objects[i]->key), prefix);
         i++) {
        struct stored *object = service->objects[i];
        if (!object->exists || world->now_ns < object->written_ns + service->faults.list_lag_ns) {
            continue;
        }
        if (n++ == service->faults.page) {
            buf_printf(out,
                       "<IsTruncated>true</IsTruncated>"
                       "<NextContinuationToken>%s</NextContinuationToken>",
                       object->key);
            break;
        }
        object->was_listed |= strlen(prefix) < (size_t)(strrchr(object->key, '/') - object->key);
        buf_printf(out, "<Contents><Key>%s</Key><Size>%zu</Size></Contents>", object->key,
                   object->data.len);
    }
    buf_printf(out, "</ListBucketResult>");
    free(prefix);
    free(after);
}

static void perform(struct transfer *t)
{
    const char *key = t->target + strlen(BUCKET_URL "/");
    t->response.status = 200;
    put_time(&t->response.headers, store_wall_ms(), "Date: %a, %d %b %Y %H:%M:%S GMT\r\n");
    if (world->now_ns < service->away_until_ns || once_in(service->faults.failure)) {
        refuse(t, 503, "SlowDown");
    } else if (strcmp(t->target, BUCKET_CREDENTIALS_URL) == 0) {
        issue_keys(t);
    } else if (!is_authorized(t)) {
        return;
    } else if (strchr(t->target, '?') != NULL) {
        list_objects(t);
    } else if (strcmp(t->method, "PUT") == 0 && !t->may_write) {
        refuse(t, 403, "AccessDenied");
    } else if (strcmp(t->method, "PUT") == 0) {
        put_object(t, key);
    } else if (strcmp(t->method, "GET") == 0) {
        get_object(t, store_service_find(key));
    } else {
        struct stored *object = store_service_find(key);
        if (object != NULL && object->exists) {
            if (object->is_rivals != t->is_rivals) {
                world_fail("T10: %s is deleted by another cluster than wrote it", key);
            }
            service->events->deleting(service->arg, object);
            object->exists = false;
        }
    }
    detail("store: %s %s: %d", t->method, t->target + strlen("https://store/"), t->response.status);
    note_number((uint64_t)t->response.status);
}

/* ---- transfers --------------------------------------------------------------------------------*/

static void transfer_put(struct transfer *t)
{
    if (--t->n_pending > 0) {
        return;
    }
    list_remove(&t->link);
    free(t->method);
    free(t->target);
    free(t->headers);
    buf_release(&t->body);
    buf_release(&t->response.headers);
    buf_release(&t->response.body);
    free(t);
}

static void transfer_arrives(struct event *event)
{
    struct transfer *t = container_of(event, struct transfer, arrives);
    struct machine *was = machine_enter(NULL);
    perform(t);
    transfer_put(t);
    machine_leave(was);
}

static void transfer_returns(struct event *event)
{
    struct transfer *t = container_of(event, struct transfer, returns);
    if (service->held >> t->client->loop->machine->index & 1) {
        event_in(&t->returns, NS_PER_MS);
    } else {
        loop_ready(t->client->loop, &t->delivered);
    }
}

static void transfer_delivered(struct ready *ready)
{
    struct transfer *t = container_of(ready, struct transfer, delivered);
    struct http_call *call = t->call;
    struct http_response response = { .error = t->response.error, .status = t->response.status };
    memcpy(response.problem, "no response", sizeof "no response");
    if (response.error == 0) {
        buf_put(&response.headers, t->response.headers.data, t->response.headers.len);
        buf_put(&response.body, t->response.body.data, t->response.body.len);
    }
    t->client = NULL;
    transfer_put(t);
    call->done(call, &response);
    buf_release(&response.headers);
    buf_release(&response.body);
}

void http_client_send(struct http_client *client, struct http_call *call)
{
    const struct bucket_faults *faults = &service->faults;
    struct machine *was = machine_enter(NULL);
    struct transfer *t = mem_zalloc(sizeof *t);
    uint64_t there_ns = duration_around(faults->latency_ns);
    uint64_t back_ns = there_ns + 1 + duration_around(faults->latency_ns);
    bool is_away = world->now_ns < service->away_until_ns && !service->is_overloaded;
    *t = (struct transfer){ .client = client,
                            .call = call,
                            .is_rivals = client->loop->machine->is_rival,
                            .may_write = !(service->read_only >> client->loop->machine->index & 1),
                            .method = mem_strdup(call->method),
                            .target = mem_strdup(call->url),
                            .headers = mem_strdup(call->headers),
                            .n_pending = is_away ? 1 : 2 };
    buf_put(&t->body, call->body.data, call->body.len);
    if (is_away || once_in(faults->lost_response)) {
        t->response.error = -ECONNRESET;
    } else if (once_in(faults->late_request)) {
        t->response.error = -ETIMEDOUT;
        there_ns = back_ns + between(0, 1000) * NS_PER_MS;
    } else if (once_in(faults->hang)) {
        back_ns += between(0, 3000) * NS_PER_MS;
    }
    list_push_back(&service->transfers, &t->link);
    event_init(&t->arrives, transfer_arrives);
    event_init(&t->returns, transfer_returns);
    ready_init(&t->delivered, transfer_delivered);
    if (!is_away) {
        event_in(&t->arrives, there_ns);
    }
    event_in(&t->returns, back_ns);
    machine_leave(was);
}

/* `client` NULL: all of that machine. */
static void transfers_abandon(const struct machine *machine, const struct http_client *client)
{
    list_each (it, &service->transfers) {
        struct transfer *t = container_of(it, struct transfer, link);
        if (t->client != NULL && (t->client == client || t->client->loop->machine == machine)) {
            t->client = NULL;
            event_cancel(&t->returns);
            list_remove(&t->delivered.link);
            transfer_put(t);
        }
    }
}

void store_service_forget(struct machine *machine)
{
    if (service != NULL) {
        transfers_abandon(machine, NULL);
    }
}

int http_client_new(struct loop *loop, const struct http_client_options *options, struct buf *why,
                    struct http_client **ret_client)
{
    (void)options;
    if (service == NULL) {
        buf_printf(why, "this life has no object store");
        return -ELIBACC;
    }
    *ret_client = mem_dup(&(struct http_client){ loop }, sizeof(struct http_client));
    return 0;
}

void http_client_free(struct http_client *client)
{
    if (client != NULL) {
        transfers_abandon(NULL, client);
        free(client);
    }
}

/* ---- the service ------------------------------------------------------------------------------*/

static void begin_outage(struct event *event)
{
    uint64_t ns = between(50, 4000) * NS_PER_MS;
    service->is_overloaded = chance(50);
    service->away_until_ns = world->now_ns + ns;
    note("the store is %s for %.3f s", service->is_overloaded ? "overloaded" : "away",
         (double)ns / 1e9);
    event_in(event, ns + duration_around(service->faults.outage_ns));
}

void store_service_open(const struct bucket_faults *faults, const struct bucket_events *events,
                        void *arg)
{
    service = mem_zalloc(sizeof *service);
    *service = (struct store_service){ .faults = *faults, .events = events, .arg = arg };
    list_init(&service->transfers);
    event_init(&service->outage, begin_outage);
    if (faults->outage_ns > 0) {
        event_in(&service->outage, duration_around(faults->outage_ns));
    }
}

void store_service_go_away(uint64_t ns)
{
    service->away_until_ns = world->now_ns + ns;
}

void store_service_heal(void)
{
    struct bucket_faults *faults = &service->faults;
    faults->failure = faults->lost_response = faults->late_request = faults->hang = 0;
    faults->flipped_bit = faults->list_lag_ns = 0;
    service->away_until_ns = 0;
    event_cancel(&service->outage);
}

void store_service_refuse_writes(const struct machine *machine, bool refuses)
{
    uint64_t bit = UINT64_C(1) << machine->index;
    service->read_only = refuses ? service->read_only | bit : service->read_only & ~bit;
}

void store_service_hold_responses(const struct machine *machine, bool holds)
{
    uint64_t bit = UINT64_C(1) << machine->index;
    service->held = holds ? service->held | bit : service->held & ~bit;
}

void store_service_close(void)
{
    service = NULL;
}

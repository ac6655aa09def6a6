/* Logs slow turns, and the requests that caused them. If no request did, the machine has stalled
 * the loop, or the broker's own background work has. */
#include <chronik/api/api.h>
#include <inttypes.h>
#include <string.h>

enum {
    LONG_MS = 100,   /* a turn this slow is logged */
    REQUEST_MS = 10, /* a request this slow may be named as the cause */
    LOG_AGAIN_S = 60,
    CLIENT_ID_SHOWN = 60,
};

/* This function must stay cheap. Under callgrind, the request that writes a profile sometimes is
 * slow, and tests/bench/instructions then adds this work to the next request's count. */
void turn_watch_note(struct turn_watch *watch, const struct request *request, uint64_t ns)
{
    struct text id = request->header.client_id;
    if (ns < REQUEST_MS * NS_PER_MS || ns <= watch->longest_ns) {
        return;
    }
    watch->longest_ns = ns;
    watch->key = request->header.api_key;
    watch->client = request->address;
    size_t len = min_u64(id.len, CLIENT_ID_SHOWN);
    memcpy(watch->client_id, len > 0 ? id.data : "", len);
    watch->client_id[len] = '\0';
}

void turn_watch_end(struct turn_watch *watch, uint64_t ns)
{
    uint64_t longest_ns = watch->longest_ns;
    uint32_t suppressed;
    char client[NET_ADDRESS_TEXT];

    metric_observe(&watch->turns, ns);
    watch->longest_ns = 0;
    if (ns <= LONG_MS * NS_PER_MS ||
        !diag_allow(&watch->limit, loop_now_ns(watch->loop), LOG_AGAIN_S * NS_PER_S, &suppressed)) {
        return;
    }
    if (longest_ns > ns / 2) {
        diag_warn(watch->diag, DIAG_API,
                  "one request blocked the event loop, and delayed all others: report this line as "
                  "a bug api=%s client=%s address=%s request_ms=%" PRIu64 " turn_ms=%" PRIu64
                  " not_shown=%" PRIu32,
                  api_find(watch->key)->wire->name, watch->client_id,
                  net_format(&watch->client, client), longest_ns / NS_PER_MS, ns / NS_PER_MS,
                  suppressed);
    } else {
        diag_warn(watch->diag, DIAG_API,
                  "the event loop stalled, and no single request caused it: if it happens again, "
                  "check that the broker gets enough CPU time turn_ms=%" PRIu64
                  " not_shown=%" PRIu32,
                  ns / NS_PER_MS, suppressed);
    }
}

static void turn_watch_ended(void *arg, uint64_t ns)
{
    turn_watch_end(arg, ns);
}

void turn_watch_init(struct turn_watch *watch, struct loop *loop, struct diag *diag)
{
    *watch = (struct turn_watch){ .diag = diag, .loop = loop };
    loop_watch_turns(loop, turn_watch_ended, watch);
}

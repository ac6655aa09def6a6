/* The health check of the limits at which a node refuses new clients, while it serves the others.
 *
 * A limit on a count is a fault while the next client would be refused. Whether a request fits
 * into a memory account depends on its size, so an account is a fault only after a refusal. A
 * finding also names the user that holds the most, since only that user is refused (holders.h), or
 * the user that has the most idle slots, which give way (slots.h). */
#include "broker/internal.h"
#include "health_report.h"

#include <chronik/coord/share_fetch.h>
#include <chronik/io/process.h>
#include <inttypes.h>

enum {
    LIMITS_REFUSAL_S = 10, /* a refusal counts for this long; clients retry much more often */
    LIMITS_NOTE_PERCENT = 90,
};

/* The use of a limit on this node. */
struct limit_use {
    const char *owners;            /* "transactional ids" */
    const char *limit;             /* "their memory" */
    const struct holders *holders; /* NULL: users do not matter */
    uint64_t used, max;
    struct remedy remedy;
    struct slots *slots; /* NULL: nothing is displaced */
};

/* Returns the largest holder, unless its name would tell nothing. */
static const struct holder *limits_find_holder(const struct limit_use *use)
{
    enum { UNATTRIBUTED_FACTOR = 4 }; /* followers have the producers of other leaders too */
    const struct holder *holder = use->holders != NULL ? holders_largest(use->holders) : NULL;
    if (holder == NULL || holder->amount * UNATTRIBUTED_FACTOR + use->holders->total < use->used ||
        (use->holders->n == 1 && account_principal(holder->principal).data == NULL)) {
        return NULL;
    }
    return holder;
}

/* Returns the user with the most idle slots, if idle slots matter more than the largest holder. */
static const struct holder *limits_find_idlest(const struct health_report *report,
                                               const struct limit_use *use,
                                               const struct holder *largest)
{
    if (use->slots == NULL || largest == NULL) {
        return NULL;
    }
    slots_review(use->slots, loop_now_ns(report->broker->loop));
    const struct holders *idle = &use->slots->idle;
    return idle->total > largest->amount ? holders_largest(idle) : NULL;
}

static void limits_report(struct health_report *report, const struct limit_use *use,
                          struct text message, enum health_condition condition)
{
    const struct holder *holder = limits_find_holder(use);
    struct text user = TEXT_NULL;
    const struct holder *idlest = limits_find_idlest(report, use, holder);
    if (idlest != NULL) {
        user = arena_text(report->arena, idlest->principal);
        text_hide_controls((uint8_t *)user.data, user.len, "");
        message = arena_printf(
            report->arena,
            "%.*s (%" PRIu64 " %s are idle, and the user %.*s has the most: %" PRIu64 ")",
            TEXT_ARG(message), use->slots->idle.total, use->owners, TEXT_ARG(user), idlest->amount);
    } else if (holder != NULL) {
        uint64_t percent = holder->amount * 100 / max_u64(use->used, use->holders->total);
        user = arena_text(report->arena, holder->principal);
        text_hide_controls((uint8_t *)user.data, user.len, "");
        message = arena_printf(report->arena, "%.*s (the user %.*s holds %" PRIu64 " %%)",
                               TEXT_ARG(message), TEXT_ARG(user), percent);
    }
    if (condition == HEALTH_LIMIT_REACHED) {
        struct describe_health_response_fact *fact = health_about(report, PROBLEM_LIMIT_REACHED);
        fact->value = holder != NULL ? user : fact->value;
    }
    health_warn(report, condition, message, use->remedy);
}

static void limits_fault(struct health_report *report, const struct limit_use *use,
                         const char *refused, const char *why)
{
    limits_report(report, use,
                  arena_printf(report->arena, "node %" PRId32 " refuses %s, because %s",
                               report->broker->node_id, refused, why),
                  HEALTH_LIMIT_REACHED);
}

static void limits_note_if_nearly_full(struct health_report *report, const struct limit_use *use)
{
    uint64_t percent = use->used * 100 / max_u64(use->max, 1);
    if (percent >= LIMITS_NOTE_PERCENT) {
        limits_report(report, use,
                      arena_printf(report->arena, "%s use %" PRIu64 " %% of %s on node %" PRId32,
                                   use->owners, percent, use->limit, report->broker->node_id),
                      HEALTH_LIMIT_NEAR);
    }
}

/* ---- memory -----------------------------------------------------------------------------------*/

/* Clients are served without their metrics. The check of memory has the fault of producers. */
static const struct {
    enum account_kind kind;
    bool is_cache; /* it evicts at its limit, and refuses only at twice the limit */
    const char *refused, *owners;
    enum advice advice;
} LIMITS_ACCOUNTS[] = {
    { ACCOUNT_MEMBERS, false, "new group members", "group members", ADVICE_STOP_CONSUMERS },
    { ACCOUNT_GROUPS, false, "new groups", "committed offsets", ADVICE_DELETE_GROUPS },
    { ACCOUNT_TRANSACTIONS, false, "new transactional ids", "transactional ids", ADVICE_REUSE_IDS },
    { ACCOUNT_PRODUCERS, true, "new producers", "idempotent producers", ADVICE_KEEP_PRODUCERS },
    { ACCOUNT_FETCH_SESSIONS, true, "new share consumers", "sessions", ADVICE_STOP_CONSUMERS },
};

static void limits_check_accounts(struct health_report *report)
{
    const struct broker *broker = report->broker;
    for (size_t i = 0; i < countof(LIMITS_ACCOUNTS); i++) {
        const struct account *account = &broker->coord.accounts.of[LIMITS_ACCOUNTS[i].kind];
        const struct limit_use use = { LIMITS_ACCOUNTS[i].owners,
                                       "their memory",
                                       &account->holders,
                                       account->used,
                                       LIMITS_ACCOUNTS[i].is_cache ? account->known_max
                                                                   : account->max,
                                       advice_of(LIMITS_ACCOUNTS[i].advice, report->arena),
                                       NULL };
        if (account->refused_ns != 0 &&
            loop_now_ns(broker->loop) - account->refused_ns < LIMITS_REFUSAL_S * NS_PER_S) {
            limits_fault(
                report, &use, LIMITS_ACCOUNTS[i].refused,
                arena_printf(report->arena, "the memory for %s is used up", use.owners).data);
        } else {
            limits_note_if_nearly_full(report, &use);
        }
    }
}

static void limits_check_schemas(struct health_report *report)
{
    struct limit_use use = { .owners = "schemas",
                             .limit = "their memory",
                             .remedy = problem_advice_for(PROBLEM_LIMIT_REACHED,
                                                          report->broker->node_id, report->arena) };
    use.holders = coord_schema_holders(&report->broker->coord, &use.used, &use.max);
    if (use.used >= use.max) {
        limits_fault(report, &use, "new schemas", "the memory for schemas is used up");
    } else {
        limits_note_if_nearly_full(report, &use);
    }
}

/* ---- connections ------------------------------------------------------------------------------*/

/* Returns an address with at least `limit` connections, or NULL. */
static const struct net_address *limits_find_crowded(struct health_report *report, unsigned limit)
{
    const struct map *all = &report->broker->api.connections.all;
    if (all->n < limit) {
        return NULL;
    }
    size_t n_slots = 2 * all->n + 1;
    struct {
        const struct net_address *address;
        size_t n;
    } *slots = arena_zalloc_array(report->arena, n_slots, sizeof *slots);
    map_each (node, all) {
        const struct net_address *from = &container_of(node, struct api_connection, node)->address;
        size_t at = hash_bytes(report->broker->replicas.seed, from->ip, sizeof from->ip) % n_slots;
        while (slots[at].n > 0 && memcmp(slots[at].address->ip, from->ip, sizeof from->ip) != 0) {
            at = (at + 1) % n_slots;
        }
        slots[at].address = from;
        if (++slots[at].n >= limit) {
            return from;
        }
    }
    return NULL;
}

/* The connections of chronikctl do not count, because they may exceed max.connections. */
static void limits_check_connections(struct health_report *report)
{
    struct server *server = report->broker->server;
    const struct config_layers config = api_config(&report->broker->api);
    struct arena *arena = report->arena;
    uint64_t n_open = 0, max = server_limits(server)->connections_max;
    map_each (node, &report->broker->api.connections.all) {
        n_open += !connection_is_own_tool(container_of(node, struct api_connection, node));
    }
    struct limit_use use = {
        .owners = "connections",
        .limit = "half of its limit on open files",
        .holders = &server_slots(server)->all,
        .used = n_open,
        .max = max,
        .remedy = advice_of(ADVICE_RAISE_OPEN_FILES, report->arena),
        .slots = server_slots(server),
    };
    if (config_number(&config, SETTING_MAX_CONNECTIONS) == (int64_t)max) {
        use.limit = "max.connections";
        use.remedy = ADVISE(ADVICE_RAISE_LIMIT, arena, .value = text_of(use.limit),
                            .end = 2 * (int64_t)n_open + 1);
    }
    if (n_open >= max) {
        limits_fault(report, &use, "new connections",
                     arena_printf(arena, "%s is reached (%" PRIu64 ")", use.limit, max).data);
    } else {
        limits_note_if_nearly_full(report, &use);
    }
}

static void limits_check_addresses(struct health_report *report)
{
    unsigned max = server_limits(report->broker->server)->connections_per_ip_max;
    const struct net_address *crowded = limits_find_crowded(report, max);
    struct arena *arena = report->arena;
    char host[NET_ADDRESS_TEXT];
    if (crowded != NULL) {
        const struct limit_use use = { .remedy = ADVISE(ADVICE_RAISE_LIMIT, arena,
                                                        .value = text_of("max.connections.per.ip"),
                                                        .end = 2 * (int64_t)max + 1) };
        limits_fault(
            report, &use,
            arena_printf(arena, "new connections from %s", net_format_ip(crowded, host)).data,
            "max.connections.per.ip is reached");
    }
}

static void limits_check_share_sessions(struct health_report *report)
{
    const struct config_layers config = api_config(&report->broker->api);
    struct limit_use use = { .owners = "share sessions",
                             .limit = "group.share.max.share.sessions",
                             .max = (uint64_t)config_number(
                                 &config, SETTING_GROUP_SHARE_MAX_SHARE_SESSIONS) };
    use.slots = share_manager_slots(report->broker->coord.shares, &use.used);
    use.holders = use.slots != NULL ? &use.slots->all : NULL;
    use.remedy = ADVISE(ADVICE_RAISE_LIMIT, report->arena, .value = text_of(use.limit),
                        .end = 2 * (int64_t)use.used);
    if (use.used >= use.max) {
        limits_fault(report, &use, "new share consumers",
                     "group.share.max.share.sessions is reached");
    } else {
        limits_note_if_nearly_full(report, &use);
    }
}

void health_check_limits(struct health_report *report)
{
    limits_check_accounts(report);
    limits_check_schemas(report);
    limits_check_connections(report);
    limits_check_addresses(report);
    limits_check_share_sessions(report);
    if (process_lacks_descriptors()) {
        const struct limit_use use = { .remedy =
                                           advice_of(ADVICE_RAISE_OPEN_FILES, report->arena) };
        limits_fault(report, &use, "new connections", "it has no free file descriptor");
    }
    health_pass(report, text_of("none is reached"));
}

/* CreateAcls and DeleteAcls at random moments. Nobody logs in: rules tell clients by their hosts.
 *
 * The guest is shut out by a rule that denies, or by the lack of one that allows. An answer may be
 * lost, and a request may be carried out late: so the last word is repeated until the life ends.
 * What the guest gets meanwhile is judged in watch_rules.c. */
#include "rules.h"

#include <chronik/meta/acl.h>
#include <chronik/meta/trail.h>
#include <chronik/wire/error.h>
#include <stdio.h>

#include "../world/network.h"

enum { CREATE_VERSION = 3, DELETE_VERSION = 3, MARKS_MAX = 4096 };

struct rules {
    struct client client;
    char host[NET_ADDRESS_TEXT], guest[NET_ADDRESS_TEXT]; /* the client's own, and the guest's */
    uint64_t pause_ns;
    bool settled;
    bool is_supported; /* a rule was created, so the level cannot rise within a later request */
    struct timer next;
    /* Each deletion has a second filter, whose number identifies it in the audit trail. */
    bool is_acknowledged[MARKS_MAX];
    unsigned n_marks;
};

static const struct {
    int8_t pattern;
    const char *name;
} TOPICS[] = {
    { ACL_LITERAL, "t0" }, { ACL_LITERAL, "t1" }, { ACL_PREFIXED, "t" }, { ACL_LITERAL, "*" }
};

static const int8_t OPERATIONS[] = { ACL_ALL, ACL_READ, ACL_WRITE, ACL_DESCRIBE };

static void judge(int16_t error)
{
    detail("rules: %s", kafka_error_name((enum kafka_error)error));
    if (error != KAFKA_NONE && error != KAFKA_REQUEST_TIMED_OUT && error != KAFKA_NOT_CONTROLLER &&
        error != KAFKA_UNSUPPORTED_VERSION) { /* of the metadata, before level 3 */
        world_fail("rules cannot be changed: %s", kafka_error_name((enum kafka_error)error));
    }
}

static void created(void *arg, const void *response)
{
    const struct create_acls_response *in = response;
    struct rules *rules = arg;
    for (int32_t i = 0; in != NULL && i < in->n_results; i++) {
        rules->is_supported |= in->results[i].error == KAFKA_NONE;
        judge(in->results[i].error);
    }
}

static void deleted(void *arg, const void *response)
{
    const struct delete_acls_response *in = response;
    bool *is_acknowledged = arg;
    if (in != NULL && in->n_filter_results == 2) {
        *is_acknowledged = in->filter_results[1].error == KAFKA_NONE;
    }
    for (int32_t i = 0; in != NULL && i < in->n_filter_results; i++) {
        judge(in->filter_results[i].error);
    }
}

static unsigned rules_node(const struct rules *rules)
{
    return (unsigned)prng_below(&world->prng, rules->client.n_nodes);
}

static struct create_acls_request_creation all_topics_for(const char *host)
{
    return (struct create_acls_request_creation){
        .resource_type = ACL_TOPIC,
        .resource_pattern_type = ACL_LITERAL,
        .resource_name = text_of("*"),
        .principal = text_of("User:*"),
        .host = text_of(host),
        .operation = ACL_ALL,
        .permission_type = ACL_ALLOW,
    };
}

/* A topic with a rule is closed to whom none allows it, so the first one is for everybody else. */
static void create(struct rules *rules, struct create_acls_request_creation rule)
{
    struct create_acls_request_creation both[] = { all_topics_for(rules->host), rule };
    const struct create_acls_request request = { .creations = both,
                                                 .n_creations = rules->is_supported ? 2 : 1 };
    if (rules->is_supported) {
        note("%s %s: %s %s", rules->guest, rule.permission_type == ACL_DENY ? "may not" : "may",
             acl_operation_word(rule.operation), rule.resource_name.data);
    }
    client_ask(&rules->client, rules_node(rules), &wire_create_acls, CREATE_VERSION, &request,
               1200 * NS_PER_MS, created, rules);
}

static void deny(struct rules *rules)
{
    struct create_acls_request_creation rule = all_topics_for(rules->guest);
    unsigned topic = (unsigned)between(0, countof(TOPICS) - 1);
    rule.resource_name = text_of(TOPICS[topic].name);
    rule.resource_pattern_type = TOPICS[topic].pattern;
    rule.operation = OPERATIONS[between(0, countof(OPERATIONS) - 1)];
    rule.permission_type = ACL_DENY;
    create(rules, rule);
}

/* Deletes what the guest is allowed, or what it is denied. */
static void take_back(struct rules *rules, int8_t permission)
{
    struct delete_acls_request_filter filter = {
        .resource_type_filter = ACL_TOPIC,
        .pattern_type_filter = ACL_ANY_PATTERN,
        .resource_name_filter = TEXT_NULL,
        .principal_filter = TEXT_NULL,
        .host_filter = text_of(rules->guest),
        .operation = ACL_ANY_OPERATION,
        .permission_type = permission,
    };
    struct delete_acls_request_filter both[] = { filter, filter };
    char mark[sizeof "4294967295"];
    snprintf(mark, sizeof mark, "%u", rules->n_marks);
    both[1].resource_name_filter = text_of(mark);
    bool is_marked = !rules->settled && rules->n_marks < MARKS_MAX;
    bool *result = is_marked ? &rules->is_acknowledged[rules->n_marks++] : NULL;
    const struct delete_acls_request request = { .filters = both, .n_filters = is_marked ? 2 : 1 };
    note("%s is no longer %s anything", rules->guest,
         permission == ACL_DENY ? "denied" : "allowed");
    client_ask(&rules->client, rules_node(rules), &wire_delete_acls, DELETE_VERSION, &request,
               1200 * NS_PER_MS, deleted, result);
}

static void next(struct timer *timer)
{
    struct rules *rules = container_of(timer, struct rules, next);
    if (rules->settled) {
        create(rules, all_topics_for(rules->guest));
        take_back(rules, ACL_DENY);
    } else if (chance(45)) {
        deny(rules);
    } else if (chance(60)) {
        take_back(rules, chance(60) ? ACL_DENY : ACL_ALLOW);
    } else {
        create(rules, all_topics_for(rules->guest));
    }
    timer_set_in(timer, rules->settled ? NS_PER_S : duration_around(rules->pause_ns));
}

struct rules *rules_new(struct client *client, const struct machine *guest, uint64_t pause_ns)
{
    struct rules *rules = mem_zalloc(sizeof *rules);
    const struct net_address own = network_address(client->machine, 0),
                             other = network_address(guest, 0);
    client_init(&rules->client, client->machine, client->n_nodes);
    net_format_ip(&own, rules->host);
    net_format_ip(&other, rules->guest);
    rules->pause_ns = pause_ns;
    timer_init(&rules->next, client->machine->loop, next);
    timer_set_in(&rules->next, duration_around(pause_ns));
    return rules;
}

void rules_settle(struct rules *rules)
{
    rules->settled = true;
    timer_set_in(&rules->next, 0);
}

bool rules_are_audited(const struct rules *rules, const struct trail *trail)
{
    bool is_recorded[MARKS_MAX] = { false };
    struct trail_reader reader;
    struct trail_event event;
    int64_t mark;
    trail_reader_init(&reader, trail, 0, false);
    while (trail_read(&reader, &event) > 0) {
        if (text_is(event.fields[TRAIL_ACTION], "delete_acls") &&
            text_to_i64(event.fields[TRAIL_RESOURCE], &mark)) {
            if (is_recorded[mark]) {
                world_fail("audit: deletion %d is recorded twice", (int)mark);
            }
            is_recorded[mark] = true;
        }
    }
    for (unsigned i = 0; i < rules->n_marks; i++) {
        if (rules->is_acknowledged[i] && !is_recorded[i]) {
            return false;
        }
    }
    return true;
}

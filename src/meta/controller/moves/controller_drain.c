/* Validates changes of chronik.duty and chronik.voter: whether a broker can be drained, or can do
 * without its vote.
 *
 * This is checked before anything moves, and a drain that could not finish is rejected with what is
 * missing. It can finish if every replica that has to leave finds another broker by the rules of
 * moves.c. Brokers that are already draining count, and so do others in the same request. */
#include "move_brokers.h"

#include <chronik/meta/duty.h>

#include <inttypes.h>
#include <stdio.h>

/* Topics that prevent a drain. */
struct obstacle {
    size_t n;
    int32_t replicas; /* the highest replication factor among them */
    const struct image_topic *first, *second;
};

static void obstacle_add(struct obstacle *o, const struct image_topic *topic)
{
    int32_t replicas = image_replication(topic);
    o->replicas = replicas > o->replicas ? replicas : o->replicas;
    o->second = o->n == 1 ? topic : o->second;
    o->first = o->n == 0 ? topic : o->first;
    o->n++;
}

/* "orders, payments, ..." */
static const char *obstacle_names(const struct obstacle *o, struct arena *arena)
{
    return arena_printf(arena, "%s%s%s%s", o->first->name, o->second ? ", " : "",
                        o->second ? o->second->name : "", o->n > 2 ? ", ..." : "")
        .data;
}

/* Returns the value that an item assigns to a broker setting; null if it assigns none. */
static struct text requested_value(const struct meta_change_configs_request_resource *asked,
                                   enum broker_setting setting)
{
    const char *name = config_broker_setting(setting)->name;
    for (int32_t i = 0; asked->type == IMAGE_BROKER && i < asked->n_changes; i++) {
        if (text_is(asked->changes[i].name, name) && asked->changes[i].op == CONFIG_SET) {
            return asked->changes[i].value;
        }
    }
    return TEXT_NULL;
}

static void apply_requested_duties(const struct move_brokers *m,
                                   const struct meta_change_configs_request *request)
{
    for (int32_t i = 0; i < request->n_resources; i++) {
        struct text value = requested_value(&request->resources[i], SETTING_CHRONIK_DUTY);
        int64_t id;
        if (value.data == NULL || !text_to_i64(request->resources[i].name, &id) || id < 0 ||
            id > INT32_MAX) {
            continue;
        }
        struct move_broker *broker = move_brokers_find(m, (int32_t)id);
        enum broker_duty duty = broker_duty_of(value);
        if (broker != NULL) {
            broker->accepts_replicas = broker->serves && duty == DUTY_ACTIVE &&
                                       !broker_dirs_are_cordoned(m->image, broker->id);
            broker->leave_reason = duty == DUTY_DRAINING ? MOVE_DRAIN : MOVE_NONE;
        }
    }
}

static size_t count_leaving(const struct move_brokers *m, const struct image_partition *p)
{
    size_t n = 0;
    for (unsigned i = 0; i < p->n_replicas; i++) {
        n += move_brokers_why_leave(m, p->replicas[i]) == MOVE_DRAIN &&
             !image_has(p->removing, p->n_removing, p->replicas[i]);
    }
    return n;
}

/* Counts the brokers that could take another replica of the partition. */
static size_t count_places(const struct move_brokers *m, const struct image_partition *p)
{
    size_t n = 0;
    for (size_t i = 0; i < m->n; i++) {
        n += m->items[i].accepts_replicas && !image_has(p->replicas, p->n_replicas, m->items[i].id);
    }
    return n;
}

/* Counts the racks with a broker for which `counts` is true. */
static unsigned racks_of(const struct move_brokers *m, const struct image_partition *p,
                         bool (*counts)(const struct move_broker *broker,
                                        const struct image_partition *p))
{
    unsigned n = 0;
    for (size_t i = 0; i < m->n; i++) {
        bool is_first = counts(&m->items[i], p);
        for (size_t k = 0; k < i && is_first; k++) {
            is_first = m->items[k].rack != m->items[i].rack || !counts(&m->items[k], p);
        }
        n += is_first;
    }
    return n;
}

static bool holds_replica(const struct move_broker *broker, const struct image_partition *p)
{
    return image_has(p->replicas, p->n_replicas, broker->id);
}

static bool can_hold_replica(const struct move_broker *broker, const struct image_partition *p)
{
    return broker->leave_reason == MOVE_NONE &&
           (broker->accepts_replicas || holds_replica(broker, p));
}

/* Checks all topics, since brokers that are already draining may need this broker as a
 * destination. */
static void find_obstacles(const struct move_brokers *m, struct obstacle *places,
                           struct obstacle *racks)
{
    for (size_t t = 0; t < image_topic_count(m->image); t++) {
        const struct image_topic *topic = image_topic_at(m->image, t);
        bool fits = true, spreads = true;
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            size_t leaving = count_leaving(m, p);
            fits = fits && (leaving == 0 || leaving <= count_places(m, p));
            /* The replicas must be able to span as many racks as now. */
            spreads = spreads && (leaving == 0 || (racks_of(m, p, can_hold_replica) >=
                                                   racks_of(m, p, holds_replica)));
        }
        if (!fits) {
            obstacle_add(places, topic);
        } else if (!spreads) {
            obstacle_add(racks, topic);
        }
    }
}

/* Returns the reason why the broker cannot be drained; null if it can. */
static struct text drain_refusal(const struct controller *c, struct arena *arena,
                                 const struct meta_change_configs_request *request,
                                 const struct image_broker *b, bool any_rack)
{
    struct obstacle places = { 0 }, racks = { 0 };
    struct move_brokers m;
    size_t takers = 0;
    int id = (int)b->id;
    move_brokers_init(&m, c->image, arena);
    apply_requested_duties(&m, request);
    for (size_t i = 0; i < m.n; i++) {
        takers += m.items[i].accepts_replicas;
    }
    find_obstacles(&m, &places, &racks);
    if (takers == 0) {
        return arena_printf(arena,
                            "cannot drain broker %d: no broker would remain that serves and "
                            "is active",
                            id);
    }
    if (places.n > 0) {
        return arena_printf(arena,
                            "cannot drain broker %d: %zu topic%s up to %d replicas, and %zu %s "
                            "would remain that %s (%s): add a broker, or give these topics fewer "
                            "replicas",
                            id, places.n, places.n == 1 ? " has" : "s have", (int)places.replicas,
                            takers, takers == 1 ? "broker" : "brokers",
                            takers == 1 ? "serves and is active" : "serve and are active",
                            obstacle_names(&places, arena));
    }
    if (racks.n > 0 && b->rack != NULL && !any_rack) {
        return arena_printf(arena,
                            "cannot drain broker %d: no other broker of rack %s could take its "
                            "place, and %zu topics would be in fewer racks than now (%s): add a "
                            "broker there, or accept that with chronik.duty=draining-any-rack",
                            id, b->rack, racks.n, obstacle_names(&racks, arena));
    }
    return controller_check_disk_space(c, arena, &m, b->id);
}

/* Returns true if the broker could vote once the request is applied. */
static bool may_vote(const struct controller *c, const struct meta_change_configs_request *request,
                     const struct image_broker *b)
{
    bool may = broker_voter_wish(c->image, b->id) != VOTER_NEVER;
    for (int32_t i = 0; i < request->n_resources; i++) {
        int64_t id;
        struct text value = requested_value(&request->resources[i], SETTING_CHRONIK_VOTER);
        if (value.data != NULL && text_to_i64(request->resources[i].name, &id) && id == b->id) {
            may = !text_is(text_trim(value), "never");
        }
    }
    return may && !b->fenced && broker_duty(c->image, b->id) != DUTY_DRAINING;
}

/* Returns the reason why the broker must remain able to vote; null if enough others could. */
static struct text unvote_refusal(const struct controller *c, struct arena *arena,
                                  const struct meta_change_configs_request *request,
                                  const struct image_broker *b)
{
    struct config_layers layers = controller_layers(c);
    int64_t asked = config_number(&layers, SETTING_CHRONIK_VOTERS);
    size_t n = image_broker_count(c->image), others = 0;
    size_t needed = asked == 1 || (asked == 0 && n < 3) ? 1 : 3;
    for (size_t i = 0; i < n; i++) {
        others += may_vote(c, request, image_broker_at(c->image, i));
    }
    if (others >= needed) {
        return TEXT_NULL;
    }
    return arena_printf(arena,
                        "broker %d has to be free to vote: %zu others that serve may, and %zu are "
                        "needed: add a node, or let another one vote (chronik.voter=auto)",
                        (int)b->id, others, needed);
}

/* Returns the change that sets this setting to a value, or NULL. */
static const struct config_change *duty_change(const struct config_changes *changes,
                                               enum broker_setting setting)
{
    const char *name = config_broker_setting(setting)->name;
    for (size_t i = 0; i < changes->n; i++) {
        if (text_is(changes->items[i].name, name) && changes->items[i].value.data != NULL) {
            return &changes->items[i];
        }
    }
    return NULL;
}

/* Returns the broker whose id, in canonical form, is the resource name; or NULL. */
static const struct image_broker *broker_named(const struct image *image, struct text name)
{
    char id_text[12];
    int64_t id;
    if (!text_to_i64(name, &id) || id < 0 || id > INT32_MAX) {
        return NULL;
    }
    snprintf(id_text, sizeof id_text, "%" PRId64, id);
    return text_is(name, id_text) ? image_broker(image, (int32_t)id) : NULL;
}

bool controller_check_duty(struct controller *c, struct decision *d,
                           const struct meta_change_configs_request *request, int32_t item,
                           const struct config_changes *changes,
                           struct meta_change_configs_response_resource *out)
{
    const struct meta_change_configs_request_resource *asked = &request->resources[item];
    const struct image_broker *b = broker_named(c->image, asked->name);
    const struct config_change *duty = duty_change(changes, SETTING_CHRONIK_DUTY);
    const struct config_change *voter = duty_change(changes, SETTING_CHRONIK_VOTER);
    struct text why = TEXT_NULL;
    if (asked->type != IMAGE_BROKER) {
        return true;
    }
    c->balance.is_wanted = true; /* the leaders may need rebalancing */
    if ((duty != NULL || voter != NULL) && b == NULL) {
        REFUSE_ITEM(d, out, KAFKA_BROKER_ID_NOT_REGISTERED, "broker %.*s is not registered",
                    TEXT_ARG(asked->name));
        return false;
    }
    if (duty != NULL && broker_duty_of(duty->value) == DUTY_DRAINING) {
        why = drain_refusal(c, d->arena, request, b, text_is(duty->value, "draining-any-rack"));
    }
    if (why.data == NULL && voter != NULL && text_is(voter->value, "never")) {
        why = unvote_refusal(c, d->arena, request, b);
    }
    out->error = why.data != NULL ? KAFKA_POLICY_VIOLATION : KAFKA_NONE;
    out->message = why;
    return why.data == NULL;
}

/* The last values that clients have pushed, within a memory account.
 *
 * Names and labels are converted to Prometheus' form when they are stored. Clients that have
 * stopped pushing are evicted when memory is short. */
#include "internal.h"

#include <chronik/base/metric.h>
#include <chronik/io/timer.h>
#include <math.h>

enum { TELEMETRY_TEXT_MAX = 200 }; /* bytes of a name or a label's value */

/* The labels that the broker adds. A client may not set them: Prometheus refuses a page with a
 * duplicate label. */
enum { TELEMETRY_CLIENT_ID, TELEMETRY_INSTANCE_ID, TELEMETRY_SOFTWARE, TELEMETRY_OWN };
static const char *const OWN_LABELS[TELEMETRY_OWN] = {
    [TELEMETRY_CLIENT_ID] = "client_id",
    [TELEMETRY_INSTANCE_ID] = "client_instance_id",
    [TELEMETRY_SOFTWARE] = "client_software_name",
};

/* ---- clients ----------------------------------------------------------------------------------*/

static bool telemetry_is_client(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct telemetry_client, node)->id, id);
}

struct telemetry_client *telemetry_find(const struct telemetry *t, const struct uuid *id)
{
    struct map_node *node =
        map_find(&t->clients, hash_bytes(t->seed, id, sizeof *id), telemetry_is_client, id);
    return node != NULL ? container_of(node, struct telemetry_client, node) : NULL;
}

static void telemetry_client_free(struct telemetry *t, struct telemetry_client *client)
{
    map_remove(&t->clients, &client->node);
    for (size_t i = 0; i < client->n_series; i++) {
        free(client->series[i].name);
        free(client->series[i].labels);
    }
    account_refund(&client->owner, client->owner.bytes);
    free(client->series);
    free(client->labels);
    free(client);
}

bool telemetry_is_live(const struct telemetry *t, const struct telemetry_client *client)
{
    uint64_t age_ns = loop_now_ns(t->loop) - client->pushed_ns;
    return !client->is_terminated && age_ns < 3 * (uint64_t)client->interval_ms * NS_PER_MS;
}

static struct telemetry_client *telemetry_oldest(const struct telemetry *t)
{
    struct map_node *first = map_first(&t->clients);
    return first != NULL ? container_of(first, struct telemetry_client, node) : NULL;
}

/* Evicts dead clients other than `client` until `cost` fits. Returns false if it does not. */
static bool telemetry_make_room(struct telemetry *t, const struct telemetry_push *push,
                                const struct telemetry_client *client, size_t cost)
{
    const struct account_refusal refusal = { .client_id = push->sender.traits[CLIENT_ID],
                                             .user = push->sender.user };
    while (!account_admits(push->account, cost, false)) {
        struct telemetry_client *oldest = telemetry_oldest(t);
        if (oldest == NULL || oldest == client || telemetry_is_live(t, oldest)) {
            account_refuse(push->account, &refusal, loop_now_ns(t->loop), push->diag, DIAG_API);
            return false;
        }
        telemetry_client_free(t, oldest);
    }
    return true;
}

/* Returns NULL if there is no memory for the client. */
static struct telemetry_client *telemetry_client_new(struct telemetry *t,
                                                     const struct telemetry_push *push)
{
    struct telemetry_client *client = mem_zalloc(sizeof *client);
    const struct text *traits = push->sender.traits;
    struct buf labels = { 0 };
    client->id = push->sender.instance;
    const struct text own[TELEMETRY_OWN] = {
        [TELEMETRY_CLIENT_ID] = text_head(traits[CLIENT_ID], TELEMETRY_TEXT_MAX),
        [TELEMETRY_INSTANCE_ID] = traits[CLIENT_INSTANCE_ID],
        [TELEMETRY_SOFTWARE] = text_head(traits[CLIENT_SOFTWARE_NAME], TELEMETRY_TEXT_MAX),
    };
    for (size_t i = 0; i < countof(own); i++) {
        buf_printf(&labels, "%s", i > 0 ? "," : "");
        metrics_put_label(&labels, OWN_LABELS[i], own[i]);
    }
    buf_put_u8(&labels, '\0');
    size_t cost = mem_cost(sizeof *client) + mem_cost(labels.len);
    if (!telemetry_make_room(t, push, NULL, cost)) {
        buf_release(&labels);
        free(client);
        return NULL;
    }
    client->labels = (char *)labels.data;
    account_add_owner(push->account, &client->owner, text_of(client->labels));
    account_charge(&client->owner, cost);
    return client;
}

/* Finds or creates the sender, as the most recent client. Returns NULL if there is no memory. */
static struct telemetry_client *telemetry_touch(struct telemetry *t,
                                                const struct telemetry_push *push)
{
    const struct uuid *id = &push->sender.instance;
    struct telemetry_client *client = telemetry_find(t, id);
    if (client != NULL) {
        map_remove(&t->clients, &client->node);
    } else if ((client = telemetry_client_new(t, push)) == NULL) {
        return NULL;
    }
    if (t->clients.n >= TELEMETRY_CLIENTS_MAX) {
        telemetry_client_free(t, telemetry_oldest(t));
    }
    map_insert(&t->clients, &client->node, hash_bytes(t->seed, id, sizeof *id));
    return client;
}

/* ---- series -----------------------------------------------------------------------------------*/

/* "org.apache.kafka.producer.x" becomes org_apache_kafka_producer_x. */
static struct text telemetry_sanitize(struct arena *arena, struct text name)
{
    size_t len = text_head(name, TELEMETRY_TEXT_MAX).len;
    char *out = arena_zalloc(arena, len + 1);
    for (size_t i = 0; i < len; i++) {
        char c = name.data[i];
        bool fits =
            (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (i > 0 && c >= '0' && c <= '9');
        out[i] = fits ? c : '_';
    }
    return text_part(out, len);
}

static struct telemetry_series *telemetry_find_series(struct telemetry_client *client,
                                                      const char *name, const char *labels)
{
    for (size_t i = 0; i < client->n_series; i++) {
        if (strcmp(client->series[i].name, name) == 0 &&
            strcmp(client->series[i].labels, labels) == 0) {
            return &client->series[i];
        }
    }
    return NULL;
}

/* Names that begin with two underscores are reserved by Prometheus. */
static bool telemetry_label_is_allowed(struct text label)
{
    bool is_own = false;
    for (size_t i = 0; i < countof(OWN_LABELS); i++) {
        is_own = is_own || text_is(label, OWN_LABELS[i]);
    }
    return label.len > 0 && !is_own && !text_starts_with(label, "__");
}

static int telemetry_compare_labels(const void *a, const void *b)
{
    const struct otlp_label *x = a, *y = b;
    int order = text_compare(x->name, y->name);
    return order != 0 ? order : text_compare(x->value, y->value);
}

/* Labels are sorted, so that their order does not make a new series. Values of names that have
 * become equal are joined, as OpenTelemetry specifies. */
static char *telemetry_labels(struct arena *arena, const struct otlp_point *point)
{
    struct otlp_label labels[OTLP_LABELS_MAX];
    struct buf out = { 0 };
    size_t n = 0;
    for (unsigned i = 0; i < point->n_labels; i++) {
        labels[n] = point->labels[i];
        labels[n].name = telemetry_sanitize(arena, labels[n].name);
        if (labels[n].value.data == NULL) {
            labels[n].value = arena_printf(arena, "%lld", (long long)labels[n].number);
        }
        n += telemetry_label_is_allowed(labels[n].name);
    }
    if (n > 1) {
        qsort(labels, n, sizeof *labels, telemetry_compare_labels);
    }
    for (size_t i = 0; i < n; i++) {
        struct text value = labels[i].value;
        for (; i + 1 < n && text_equal(labels[i].name, labels[i + 1].name); i++) {
            value =
                arena_printf(arena, "%.*s;%.*s", TEXT_ARG(value), TEXT_ARG(labels[i + 1].value));
        }
        buf_printf(&out, "%s", out.len > 0 ? "," : "");
        metrics_put_label(&out, labels[i].name.data, text_head(value, TELEMETRY_TEXT_MAX));
    }
    buf_put_u8(&out, '\0');
    return (char *)out.data;
}

/* Returns false if there is no room for the point. */
static bool telemetry_store_point(struct telemetry *t, const struct telemetry_push *push,
                                  struct telemetry_client *client, const struct otlp_point *point)
{
    static const char END[] = ".total";
    size_t len = point->name.len, end_len = sizeof END - 1;
    bool has_end = len > end_len && memcmp(point->name.data + len - end_len, END, end_len) == 0;
    char *name = mem_sprintf("%s%s", telemetry_sanitize(push->arena, point->name).data,
                             point->kind != OTLP_GAUGE && !has_end ? "_total" : "");

    char *labels = telemetry_labels(push->arena, point);
    struct telemetry_series *series = telemetry_find_series(client, name, labels);
    /* On /metrics/clients each series repeats the labels of its client. */
    size_t cost =
        sizeof *series + mem_cost(strlen(name)) + mem_cost(strlen(labels)) + strlen(client->labels);
    if (series == NULL && point->name.len > 0 && client->n_series < TELEMETRY_SERIES_MAX &&
        telemetry_make_room(t, push, client, cost)) {
        account_charge(&client->owner, cost);
        client->series = mem_grow(client->series, &client->series_cap, client->n_series + 1,
                                  sizeof *client->series);
        series = &client->series[client->n_series++];
        *series = (struct telemetry_series){ .name = name,
                                             .labels = labels,
                                             .is_total = point->kind != OTLP_GAUGE };
    } else {
        free(name);
        free(labels);
    }
    if (series != NULL && isfinite(point->value)) {
        series->value = point->value + (point->kind == OTLP_DELTA ? series->value : 0);
    }
    return series != NULL;
}

/* ---- pushes -----------------------------------------------------------------------------------*/

enum kafka_error telemetry_admit(const struct telemetry *t, const struct telemetry_push *push)
{
    const struct telemetry_client *client = telemetry_find(t, &push->sender.instance);
    uint64_t gap_min_ns = (uint64_t)push->subscription.interval_ms * NS_PER_MS / 2;
    if (uuid_is_zero(&push->sender.instance) || (client != NULL && client->is_terminated)) {
        return KAFKA_INVALID_REQUEST;
    }
    if (client != NULL && !push->is_terminating &&
        loop_now_ns(t->loop) - client->pushed_ns < gap_min_ns) {
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    }
    return KAFKA_NONE;
}

void telemetry_store(struct telemetry *t, const struct telemetry_push *push)
{
    struct telemetry_client *client = telemetry_touch(t, push);
    size_t n = client != NULL ? min_u64(push->n_points, TELEMETRY_POINTS_MAX) : 0;
    if (client != NULL) {
        client->pushed_ns = loop_now_ns(t->loop);
        client->interval_ms = push->subscription.interval_ms;
        client->is_terminated = push->is_terminating;
    }
    t->dropped_total += push->n_points - n;
    for (size_t i = 0; i < n; i++) {
        const struct otlp_point *point = &push->points[i];
        t->dropped_total += telemetry_subscription_has(&push->subscription, point->name) &&
                            !telemetry_store_point(t, push, client, point);
    }
}

void telemetry_init(struct telemetry *t, struct loop *loop)
{
    *t = (struct telemetry){ .loop = loop };
    map_init(&t->clients);
    loop_random(loop, &t->seed, sizeof t->seed);
}

void telemetry_release(struct telemetry *t)
{
    map_each (it, &t->clients) {
        telemetry_client_free(t, container_of(it, struct telemetry_client, node));
    }
    map_release(&t->clients);
}

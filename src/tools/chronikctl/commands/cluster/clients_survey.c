/* Listings of DescribeConnections from all nodes, and their horizon (clients_survey.h). */
#include "clients_survey.h"

#include "tools/admin/topics.h"
#include "tools/shell/units.h"

#include <errno.h>

enum { SURVEY_OPTIONAL_MS = 2000 };

struct survey survey_begin(struct ctl *ctl, const struct metadata_response *metadata,
                           bool is_optional)
{
    return (struct survey){
        .ctl = ctl,
        .metadata = metadata,
        .is_optional = is_optional,
        .is_lost = arena_zalloc_array(&ctl->admin.arena, (size_t)metadata->n_brokers, sizeof(bool)),
        .unsupported = -1,
        .horizon_ms = metadata->n_brokers > 0 ? INT64_MAX : 0,
        .limit = "no node is serving",
    };
}

/* `what` continues "node 2 ". */
static void survey_limit(struct survey *s, int64_t ms, int32_t node, const char *what)
{
    if (ms < s->horizon_ms) {
        s->horizon_ms = ms;
        s->limit = arena_printf(&s->ctl->admin.arena, "node %d %s", node, what).data;
    }
}

static void survey_take_horizon(struct survey *s, const struct survey_page *page)
{
    const struct describe_connections_response *r = page->response;
    if (r->horizon_ms < 0) {
        survey_limit(s, 0, page->node, "runs an older release, which forgets its clients");
        return;
    }
    survey_limit(s, r->horizon_ms, page->node,
                 r->horizon_cause == HORIZON_START      ? "started then"
                 : r->horizon_cause == HORIZON_EVICTION ? "has forgotten older clients for lack of "
                                                          "memory (chronik.memory.bytes)"
                                                        : "saw a node leave for good then");
    for (int32_t i = 0; r->next_cursor == 0 && i < r->n_nodes; i++) {
        bool is_asked = false;
        for (int32_t k = 0; k < s->metadata->n_brokers && !is_asked; k++) {
            is_asked = s->metadata->brokers[k].node_id == r->nodes[i];
        }
        if (!is_asked) {
            survey_limit(s, 0, r->nodes[i], "is not serving on this listener");
        }
    }
}

/* Returns NULL if the node has failed. */
static const struct describe_connections_response *survey_response(struct survey *s,
                                                                   const struct client_call *call)
{
    struct ctl *ctl = s->ctl;
    const struct describe_connections_response *r = call->error == 0 ? call->response : NULL;
    if (call->error == -EPROTONOSUPPORT) {
        s->unsupported = call->node;
        survey_limit(s, 0, call->node, "runs Apache Kafka, or an older chronikd");
        return NULL;
    }
    if (r != NULL && r->error == KAFKA_NONE) {
        return r;
    }
    survey_limit(
        s, 0, call->node,
        arena_printf(&ctl->admin.arena, "has not listed its clients: %s",
                     r != NULL ? kafka_error_name(r->error) : client_error_text(call->error))
            .data);
    if (!s->is_optional && r == NULL) {
        admin_report(&ctl->admin, &(struct admin_error){ .call = call });
    } else if (!s->is_optional) {
        ctl_refused(ctl, "node", arena_printf(&ctl->admin.arena, "node %d", call->node), r->error,
                    TEXT_NULL);
    }
    return NULL;
}

static struct client_call *survey_request(struct survey *s, int32_t node,
                                          const struct describe_connections_request *request)
{
    struct admin *admin = &s->ctl->admin;
    struct client_call *call = admin_begin(admin, &wire_describe_connections, 0, node, request);
    if (s->is_optional && admin->patience_ms == 0) {
        client_set_timeout(call, SURVEY_OPTIONAL_MS * NS_PER_MS);
    }
    return call;
}

struct survey_page *survey_read(struct survey *s, enum listing_kind listing, size_t *ret_n)
{
    struct admin *admin = &s->ctl->admin;
    struct describe_connections_request request = { .is_confined =
                                                        admin_is_confined(admin, ACL_DESCRIBE),
                                                    .listing = (int8_t)listing };
    size_t n_brokers = (size_t)s->metadata->n_brokers, n = 0;
    struct client_call **calls = arena_zalloc_array(&admin->arena, n_brokers, sizeof *calls);
    struct survey_page *pages = NULL;
    for (size_t i = 0; i < n_brokers; i++) {
        calls[i] =
            s->is_lost[i] ? NULL : survey_request(s, s->metadata->brokers[i].node_id, &request);
    }
    for (bool has_more = true; has_more;) {
        admin_wait(admin);
        has_more = false;
        for (size_t i = 0; i < n_brokers; i++) {
            if (calls[i] == NULL) {
                continue;
            }
            const struct survey_page page = { survey_response(s, calls[i]), calls[i]->node };
            s->is_lost[i] = page.response == NULL;
            request.cursor = 0;
            if (page.response != NULL && listing != LISTING_CONNECTIONS) {
                survey_take_horizon(s, &page);
            }
            if (page.response != NULL &&
                (listing == LISTING_CONNECTIONS || page.response->horizon_ms >= 0)) {
                pages = admin_grow(admin, pages, n, sizeof *pages);
                pages[n++] = page;
                request.cursor = page.response->next_cursor;
            }
            calls[i] = request.cursor != 0 ? survey_request(s, page.node, &request) : NULL;
            has_more = has_more || calls[i] != NULL;
        }
    }
    *ret_n = n;
    return pages;
}

void survey_note_horizon(const struct survey *s)
{
    if (s->horizon_ms == 0) {
        ctl_note(s->ctl, "warning: clients may be missing, because %s", s->limit);
    } else {
        ctl_note(s->ctl, "Clients are known only for the last %s, because %s.",
                 units_time(s->horizon_ms, &s->ctl->admin.arena), s->limit);
    }
}

/* ---- topics -----------------------------------------------------------------------------------*/

static int survey_compare_topics(const void *a, const void *b)
{
    const struct describe_connections_response_topic *first = a, *second = b;
    return text_compare(first->name, second->name);
}

struct topic_uses survey_read_topics(struct survey *s)
{
    size_t n_pages, n = 0;
    const struct survey_page *pages = survey_read(s, LISTING_TOPICS, &n_pages);
    for (size_t i = 0; i < n_pages; i++) {
        n += (size_t)pages[i].response->n_topics;
    }
    struct topic_uses uses = { ctl_items(s->ctl, n + 1, describe_connections_response_topic), 0 };
    for (size_t i = 0, at = 0; i < n_pages; i++) {
        for (int32_t k = 0; k < pages[i].response->n_topics; k++) {
            uses.items[at++] = pages[i].response->topics[k];
        }
    }
    qsort(uses.items, n, sizeof *uses.items, survey_compare_topics);
    for (size_t i = 0; i < n; i++) {
        const struct describe_connections_response_topic *one = &uses.items[i];
        if (uses.n == 0 || !text_equal(uses.items[uses.n - 1].name, one->name)) {
            uses.items[uses.n++] = *one;
        }
        struct describe_connections_response_topic *sum = &uses.items[uses.n - 1];
        sum->known_ms = min_i64(sum->known_ms, one->known_ms);
        sum->write_age_ms = survey_latest(sum->write_age_ms, one->write_age_ms);
        sum->read_age_ms = survey_latest(sum->read_age_ms, one->read_age_ms);
    }
    return uses;
}

struct describe_connections_response_topic
survey_find_topic(const struct survey *s, const struct topic_uses *uses, struct text name)
{
    struct describe_connections_response_topic use = { name, 0, -1, -1 };
    const struct describe_connections_response_topic *found =
        bsearch(&use, uses->items, uses->n, sizeof use, survey_compare_topics);
    use = found != NULL ? *found : use;
    use.known_ms = max_i64(min_i64(use.known_ms, s->horizon_ms), 0);
    return use;
}

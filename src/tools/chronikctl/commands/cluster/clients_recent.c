/* The clients that the nodes remember, for client list --recent and for plans. The rows of all
 * nodes are merged with the open connections, which is all that an older node can tell. */
#include "clients.h"

#include "clients_survey.h"
#include "tools/admin/nodes.h"
#include "tools/admin/requests.h"
#include "tools/shell/units.h"

enum { RECENT_NAMED_MAX = 10 }; /* in a plan: topics or users, and the clients of each */

/* What a client has done with one topic, or else apart from topics. */
struct sighting {
    struct describe_connections_response_recent is;
    int64_t n_open, n_closed, n_failed;
};

struct sightings {
    struct sighting *items; /* sorted by client, and then by topic */
    size_t n;
};

/* ---- reading ----------------------------------------------------------------------------------*/

static int sighting_compare_clients(const struct sighting *a, const struct sighting *b)
{
    int order = text_compare(a->is.client_id, b->is.client_id);
    order = order != 0 ? order : text_compare(a->is.user, b->is.user);
    order = order != 0 ? order : text_compare(a->is.host, b->is.host);
    order = order != 0 ? order : text_compare(a->is.software_name, b->is.software_name);
    return order != 0 ? order : text_compare(a->is.software_version, b->is.software_version);
}

static int sighting_compare(const void *a, const void *b)
{
    const struct sighting *first = a, *second = b;
    int order = sighting_compare_clients(first, second);
    return order != 0 ? order : text_compare(first->is.topic, second->is.topic);
}

/* The byte counts of a connection are not by topic, so they stay unknown. */
static void sightings_put_connection(const struct describe_connections_response_connection *c,
                                     bool has_topics, struct buf *all)
{
    struct sighting s = { .is = { .client_id = c->client_id,
                                  .software_name = c->software_name,
                                  .software_version = c->software_version,
                                  .user = c->user,
                                  .host = c->host,
                                  .has_password = c->has_password,
                                  .topic = text_of(""),
                                  .seen_age_ms = c->idle_ms,
                                  .write_age_ms = -1,
                                  .read_age_ms = -1,
                                  .written_bytes = -1,
                                  .read_bytes = -1,
                                  .error_age_ms = -1 },
                          .n_open = 1 };
    if (c->requests > 0) {
        buf_put(all, &s, sizeof s);
    }
    s.n_open = 0;
    s.is.seen_age_ms = -1;
    for (int32_t i = 0; has_topics && i < c->n_topics_written + c->n_topics_read; i++) {
        s.is.topic = i < c->n_topics_written ? c->topics_written[i]
                                             : c->topics_read[i - c->n_topics_written];
        buf_put(all, &s, sizeof s);
    }
}

static int64_t sighting_add(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? max_i64(a, b) : a + min_i64(b, INT64_MAX - a);
}

static void sighting_merge(struct sighting *to, const struct sighting *from)
{
    if ((uint64_t)from->is.error_age_ms < (uint64_t)to->is.error_age_ms) {
        to->is.error = from->is.error;
        to->is.error_age_ms = from->is.error_age_ms;
        to->is.reason = from->is.reason;
    }
    to->is.has_password |= from->is.has_password;
    to->is.seen_age_ms = survey_latest(to->is.seen_age_ms, from->is.seen_age_ms);
    to->is.write_age_ms = survey_latest(to->is.write_age_ms, from->is.write_age_ms);
    to->is.read_age_ms = survey_latest(to->is.read_age_ms, from->is.read_age_ms);
    to->is.written_bytes = sighting_add(to->is.written_bytes, from->is.written_bytes);
    to->is.read_bytes = sighting_add(to->is.read_bytes, from->is.read_bytes);
    to->n_open += from->n_open;
    to->n_closed = sighting_add(to->n_closed, from->n_closed);
    to->n_failed = sighting_add(to->n_failed, from->n_failed);
}

/* `listings` is a set of 1 << enum listing_kind. */
static struct sightings sightings_read(struct survey *survey, unsigned listings)
{
    struct buf all = { 0 };
    for (enum listing_kind kind = 0; kind < LISTING_KIND_COUNT; kind++) {
        size_t n_pages = 0;
        const struct survey_page *pages =
            (listings & 1U << kind) != 0 ? survey_read(survey, kind, &n_pages) : NULL;
        for (size_t i = 0; i < n_pages; i++) {
            const struct describe_connections_response *r = pages[i].response;
            for (int32_t k = 0; k < r->n_connections; k++) {
                sightings_put_connection(&r->connections[k], listings & 1U << LISTING_USES, &all);
            }
            for (int32_t k = 0; k < r->n_recent; k++) {
                struct sighting s = { .is = r->recent[k] };
                s.n_closed = kind == LISTING_CONTACTS ? s.is.count : 0;
                s.n_failed = kind == LISTING_FAILURES ? s.is.count : 0;
                buf_put(&all, &s, sizeof s);
            }
        }
    }
    size_t n = all.len / sizeof(struct sighting);
    struct sighting *read = (void *)all.data;
    struct sightings merged = { ctl_items(survey->ctl, n + 1, sighting), 0 };
    if (n > 0) {
        qsort(read, n, sizeof *read, sighting_compare);
    }
    for (size_t i = 0; i < n; i++) {
        if (i > 0 && sighting_compare(&read[i - 1], &read[i]) == 0) {
            sighting_merge(&merged.items[merged.n - 1], &read[i]);
        } else {
            merged.items[merged.n++] = read[i];
        }
    }
    buf_release(&all);
    return merged;
}

/* ---- client list --recent ---------------------------------------------------------------------*/

static struct text sighting_text(struct text text)
{
    return text.len > 0 ? text : TEXT_NULL;
}

/* `first` is the client's first row, which has its connections. */
static void sighting_put(const struct survey *survey, const struct sighting *s,
                         const struct sighting *first)
{
    struct output *output = &survey->ctl->output;
    bool has_topic = s->is.topic.len > 0;
    output_text(output, s->is.client_id);
    output_text(output, sighting_text(s->is.user));
    output_text(output, s->is.host);
    output_text(output, sighting_text(s->is.topic));
    output_number(output, s->is.write_age_ms);
    output_number(output, has_topic ? s->is.written_bytes : -1);
    output_number(output, s->is.read_age_ms);
    output_number(output, has_topic ? s->is.read_bytes : -1);
    output_text(output,
                s->is.error_age_ms >= 0 ? text_of(kafka_error_name(s->is.error)) : TEXT_NULL);
    output_number(output, s->is.error_age_ms);
    output_text(output, s->is.software_name);
    output_text(output, s->is.software_version);
    output_number(output, first->n_open);
    output_number(output, first->n_closed);
    output_number(output, s->is.seen_age_ms);
    output_number(output, s->n_failed);
    output_text(output, sighting_text(s->is.reason));
    output_number(output, survey->horizon_ms);
}

void clients_list_recent(struct ctl *ctl)
{
    if (args_has(&ctl->args, FLAG_ALL)) {
        ctl_fail(ctl, CTL_USAGE, "--all lists open connections: give either --all or --recent");
        return;
    }
    const struct metadata_response *metadata = nodes_read_running(&ctl->admin);
    if (metadata == NULL) {
        return;
    }
    struct survey survey = survey_begin(ctl, metadata, false);
    struct sightings all = sightings_read(&survey, ~(1U << LISTING_TOPICS));
    const struct sighting *first = all.items, *end = all.items + all.n;
    for (const struct sighting *s = all.items; s < end; s++) {
        first = sighting_compare_clients(first, s) == 0 ? first : s;
        bool is_implied =
            s->is.error_age_ms < 0 && s + 1 < end && sighting_compare_clients(s, s + 1) == 0;
        bool is_shown = s->is.topic.len > 0 ? ctl_selects_topic(ctl, s->is.topic, -1)
                                            : !is_implied && !args_has(&ctl->args, FLAG_TOPIC);
        if (is_shown && ctl_is_named(ctl, s->is.client_id)) {
            sighting_put(&survey, s, first);
        }
    }
    ctl_note_confined(ctl, ACL_DESCRIBE, "clients");
    survey_note_horizon(&survey);
    if (survey.unsupported >= 0) {
        ctl->shell.is_unsupported = true;
        ctl_fail(ctl, CTL_FAILED, "node %d cannot list its clients", survey.unsupported);
    }
}

/* ---- plans ------------------------------------------------------------------------------------*/

/* A client of a topic or of a user. */
struct mention {
    struct text subject;
    const struct sighting *sighting;
};

/* Sorts by subject, and then the most recent client first. */
static int mention_compare(const void *a, const void *b)
{
    const struct mention *first = a, *second = b;
    uint64_t x = (uint64_t)first->sighting->is.seen_age_ms,
             y = (uint64_t)second->sighting->is.seen_age_ms;
    int order = text_compare(first->subject, second->subject);
    order = order != 0 ? order : (x > y) - (x < y);
    return order != 0 ? order : sighting_compare(first->sighting, second->sighting);
}

static int mention_compare_names(const void *a, const void *b)
{
    return text_compare(*(const struct text *)a, *(const struct text *)b);
}

/* Appends ", wrote 3m ago", unless the age is -1. */
static void mention_put_age(const char *verb, int64_t age_ms, struct buf *out)
{
    if (age_ms >= 0) {
        buf_printf(out, ", %s ", verb);
        units_put_time(age_ms, out);
        buf_printf(out, " ago");
    }
}

static void mention_note(struct ctl *ctl, const struct sighting *s)
{
    struct buf line = { 0 };
    text_put_shell(s->is.client_id, &line);
    buf_printf(&line, " at %.*s as ", TEXT_ARG(s->is.host));
    text_put_shell(s->is.user, &line);
    if (s->is.software_name.len > 0) {
        struct text version = s->is.software_version;
        buf_printf(&line, " (%.*s%s%.*s)", TEXT_ARG(s->is.software_name),
                   version.len > 0 ? " " : "", TEXT_ARG(version));
    }
    mention_put_age("wrote", s->is.write_age_ms, &line);
    mention_put_age("read", s->is.read_age_ms, &line);
    mention_put_age("was refused", s->is.topic.len > 0 ? s->is.error_age_ms : -1, &line);
    if (s->n_open > 0 || s->is.seen_age_ms < 0) {
        buf_printf(&line, ", is connected");
    } else if (s->is.topic.len == 0) {
        mention_put_age("disconnected", s->is.seen_age_ms, &line);
    }
    ctl_note(ctl, "  %.*s", (int)line.len, (char *)line.data);
    buf_release(&line);
}

/* Prints the first line about a subject with `n_clients`. Returns false if it has no use. */
static bool mention_note_subject(struct survey *survey, const struct topic_uses *uses,
                                 struct text name, size_t n_clients, bool is_shown)
{
    struct buf ages = { 0 };
    if (uses != NULL) {
        struct describe_connections_response_topic use = survey_find_topic(survey, uses, name);
        mention_put_age("last written", use.write_age_ms, &ages);
        mention_put_age("last read", use.read_age_ms, &ages);
    }
    bool is_used = n_clients > 0 || ages.len > 0;
    if (is_used && is_shown) {
        ctl_note(survey->ctl, "warning: %s %.*s has been used%.*s%s",
                 uses != NULL ? "topic" : "the password of", TEXT_ARG(name), (int)ages.len,
                 ages.len > 0 ? (char *)ages.data : "", n_clients > 0 ? ", by these clients:" : "");
    }
    buf_release(&ages);
    return is_used;
}

static void mentions_note(struct ctl *ctl, struct text *names, size_t n_names, bool of_topics)
{
    struct admin *admin = &ctl->admin;
    const struct metadata_response *metadata =
        n_names == 0 || ctl_is_confirmed(ctl) ? NULL : admin_try(admin, admin_begin_brokers(admin));
    if (metadata == NULL) {
        return;
    }
    if (admin_lacks(admin, ACL_DESCRIBE) && !admin_is_confined(admin, ACL_DESCRIBE)) {
        ctl_note(ctl, "The clients are not shown, because that needs Describe on the cluster.");
        return;
    }
    struct survey survey = survey_begin(ctl, metadata, true);
    const struct topic_uses uses =
        of_topics ? survey_read_topics(&survey) : (struct topic_uses){ 0 };
    struct sightings all = sightings_read(
        &survey, 1U << LISTING_CONNECTIONS | 1U << (of_topics ? LISTING_USES : LISTING_CONTACTS));
    struct mention *mentions = ctl_items(ctl, all.n + 1, mention);
    size_t n = 0, n_used = 0;
    qsort(names, n_names, sizeof *names, mention_compare_names);
    for (const struct sighting *s = all.items; s < all.items + all.n; s++) {
        mentions[n] = (struct mention){ of_topics ? s->is.topic : s->is.user, s };
        n += (of_topics || s->is.has_password) &&
             bsearch(&mentions[n].subject, names, n_names, sizeof *names, mention_compare_names) !=
                 NULL;
    }
    qsort(mentions, n, sizeof *mentions, mention_compare);
    for (size_t i = 0, at = 0, end = 0; i < n_names; i++, at = end) {
        while (end < n && text_equal(mentions[end].subject, names[i])) {
            end++;
        }
        bool is_shown = n_used < RECENT_NAMED_MAX;
        n_used +=
            mention_note_subject(&survey, of_topics ? &uses : NULL, names[i], end - at, is_shown);
        for (size_t k = at; is_shown && k < end && k < at + RECENT_NAMED_MAX; k++) {
            mention_note(ctl, mentions[k].sighting);
        }
        if (is_shown && end - at > RECENT_NAMED_MAX) {
            ctl_note(ctl, "  and %zu more: %s", end - at - RECENT_NAMED_MAX,
                     ctl_offer(ctl, "`chronikctl client list --recent`", .value = TEXT_NULL));
        }
    }
    if (n_used > RECENT_NAMED_MAX) {
        ctl_note(ctl, "warning: %zu more %s have been used: %s", n_used - RECENT_NAMED_MAX,
                 of_topics ? "topics" : "passwords",
                 ctl_offer(ctl, "`chronikctl client list --recent`", .value = TEXT_NULL));
    } else if (n_used == 0) {
        ctl_note(ctl, "No use of %s is known.",
                 of_topics     ? n_names > 1 ? "these topics" : "this topic"
                 : n_names > 1 ? "these passwords"
                               : "this password");
    }
    ctl_note_confined(ctl, ACL_DESCRIBE, "clients");
    survey_note_horizon(&survey);
}

void clients_note_topics(struct ctl *ctl, struct text *names, size_t n)
{
    mentions_note(ctl, names, n, true);
}

void clients_note_users(struct ctl *ctl, struct text *names, size_t n)
{
    mentions_note(ctl, names, n, false);
}

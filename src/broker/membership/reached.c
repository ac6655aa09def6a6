/* The addresses at which a founder has last reached the other voters.
 *
 * A starting voter has not applied its Raft log, so it knows only the addresses in its settings.
 * During a rolling change of addresses, those are ahead of the other nodes. A file therefore
 * repeats the registered addresses, in the form of VOTERS_FILE:
 *
 *   chronik-reached   2@two.example:9093,3@three.example:9093
 *
 * What can go wrong: an undeclared copy looks like a node that has moved, and its file names the
 * original. The addresses are therefore dialled only if the voter's token shows that this very
 * directory has reached them. Otherwise they are only named to the operator. */
#include "discovery.h"
#include "site.h"

#include <chronik/io/file.h>
#include <chronik/io/job.h>

#define REACHED_FILE "chronik-reached"

enum { REACHED_BYTES_MAX = 64 << 10 };

static bool reached_applies(const struct broker *broker)
{
    return broker->membership.founder && broker->options->n_voters > 1 &&
           !site_is_copy(broker->membership.site);
}

static char *reached_path(const struct broker *broker)
{
    return mem_sprintf("%s/" REACHED_FILE, broker->options->data_dir);
}

static struct text reached_list(const struct broker *broker)
{
    const struct buf *list = &broker->membership.reached.list;
    return text_trim(text_part((const char *)list->data, list->len));
}

/* ---- the start --------------------------------------------------------------------------------*/

void reached_load(struct broker *broker)
{
    struct membership_reached *reached = &broker->membership.reached;
    if (!reached_applies(broker)) {
        return;
    }
    char *path = reached_path(broker);
    buf_clear(&reached->list);
    reached->place = site_place(broker);
    reached->is_own = file_load(path, REACHED_BYTES_MAX, &reached->list) == 0 &&
                      reached->place != 0 && reached->place == meta_last_place(broker->meta);
    struct text list = reached_list(broker), host;
    int32_t id;
    uint16_t port;
    while (reached->is_own && voters_parse_next(&list, &id, &host, &port)) {
        addresses_add_voter(broker, id, host, port);
    }
    free(path);
}

void reached_explain(const struct broker *broker, struct buf *to)
{
    const char *prefix = "; if this node has a new address and is no copy, and the other nodes "
                         "have not moved yet, start it once with --join ";
    struct text list = reached_list(broker), host;
    int32_t id;
    uint16_t port;
    while (!broker->membership.reached.is_own && voters_parse_next(&list, &id, &host, &port)) {
        const struct options_voter *named = voters_find_configured(broker, id);
        if (named != NULL && (named->port != port || !text_is(host, named->host)) &&
            cluster_link(broker, id) == NULL) {
            buf_printf(to, memchr(host.data, ':', host.len) != NULL ? "%s[%.*s]:%u" : "%s%.*s:%u",
                       prefix, TEXT_ARG(host), port);
            prefix = ",";
        }
    }
}

/* ---- saving -----------------------------------------------------------------------------------*/

struct reached_write {
    struct job job;
    struct broker *broker;
    char *path;
    struct buf list;
    int error;
};

static void reached_write_run(struct job *job)
{
    struct reached_write *w = container_of(job, struct reached_write, job);
    w->error = file_replace(w->path, buf_bytes(&w->list));
}

/* After a failure, the next link or registration causes another attempt. */
static void reached_write_done(struct job *job)
{
    struct reached_write *w = container_of(job, struct reached_write, job);
    struct broker *broker = w->broker;
    struct membership_reached *reached = &broker->membership.reached;
    check(reached->is_writing);
    reached->is_writing = false;
    if (w->error == 0 && broker->state == BROKER_SERVING) {
        buf_clear(&reached->list);
        buf_put(&reached->list, w->list.data, w->list.len);
        reached_save(broker);
    }
    buf_release(&w->list);
    free(w->path);
    free(w);
}

/* Returns true if this directory has reached the broker at its registered address. */
static bool reached_has(const struct broker *broker, const struct image_broker *b)
{
    struct text list = reached_list(broker), host;
    int32_t id;
    uint16_t port;
    while (broker->membership.reached.is_own && voters_parse_next(&list, &id, &host, &port)) {
        if (id == b->id && port == b->node_port && text_is(host, b->node_host)) {
            return true;
        }
    }
    const struct peer_link *link = cluster_link(broker, b->id);
    return link != NULL && uuid_equal(link_incarnation(link), &b->incarnation);
}

void reached_save(struct broker *broker)
{
    struct membership_reached *reached = &broker->membership.reached;
    if (broker->state != BROKER_SERVING || !reached_applies(broker) || reached->is_writing) {
        return;
    }
    struct meta_voter all[META_VOTERS_MAX];
    struct options_voter voters[META_VOTERS_MAX];
    unsigned n_all = meta_voters(broker->meta, all), n = 0;
    for (unsigned i = 0; i < n_all; i++) {
        const struct image_broker *b = site_broker(broker, all[i].id);
        if (b != NULL && b->id != broker->node_id && reached_has(broker, b)) {
            voters[n++] = (struct options_voter){ b->id, (char *)b->node_host, b->node_port };
        }
    }
    struct buf list = { 0 };
    voters_format(voters, n, &list);
    if (bytes_equal(buf_bytes(&list), buf_bytes(&reached->list))) {
        if (!reached->is_own) {
            meta_save_place(broker->meta, reached->place);
        }
        reached->is_own = true;
        buf_release(&list);
        return;
    }
    struct reached_write *w = mem_zalloc(sizeof *w);
    *w = (struct reached_write){ .broker = broker, .path = reached_path(broker), .list = list };
    reached->is_writing = true;
    job_start(broker->loop, &w->job, reached_write_run, reached_write_done);
}

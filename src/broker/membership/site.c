/* Keeps a copy of a cluster apart from its original (chronik/meta/site.h).
 *
 * A node dials before it has its metadata, so a file repeats the record:
 *
 *   chronik-copy   COPIED-AT ENDED-COPY
 *
 * The file is written only after the node has registered in a copy. A node of the original that is
 * given --copy by mistake gets no link and cannot register, so the flag leaves no trace there. */
#include "site.h"

#include <chronik/broker/inventory.h>
#include <chronik/io/file.h>
#include <errno.h>
#include <inttypes.h>

#define SITE_FILE "chronik-copy"
enum { SITE_FILE_BYTES_MAX = 256 };
enum { SITE_FORK_KNOWN_S = 600 }; /* after the last refusal under a lease */

/* ---- a declared copy --------------------------------------------------------------------------*/

void site_load(struct broker *broker)
{
    const struct config_layers layers = options_layers(broker->options);
    struct site_record site = { 0 };
    struct buf content = { 0 };
    char *path = mem_sprintf("%s/" SITE_FILE, broker->options->data_dir);
    if (file_exists(path)) {
        int error = file_load(path, SITE_FILE_BYTES_MAX, &content);
        struct text rest = text_trim(text_part((char *)content.data, content.len));
        if (error != 0 || !text_to_i64(text_cut(&rest, ' '), &site.copied_at) ||
            !text_to_i64(rest, &site.ended_copy)) {
            site = (struct site_record){ .copied_at = INT64_MAX };
        }
    }
    if (!site_is_copy(site) && config_bool(&layers, SETTING_CHRONIK_COPY)) {
        site.copied_at = INT64_MAX;
    }
    if (site_is_copy(site)) {
        diag_info(broker->diag, DIAG_BROKER,
                  "this node is part of a copy: it does not contact the original's nodes or mirror "
                  "sources, and only reads the bucket");
    }
    broker->membership.site = site;
    buf_release(&content);
    free(path);
}

bool site_is_new_copy(const struct broker *broker)
{
    return broker->membership.site.copied_at == INT64_MAX;
}

/* A container that is created again gets another host name and IP address. */
static bool site_address_varies(const struct options *options)
{
    const struct options_listener *first = &options->listeners[0];
    const char *host = first->advertised_host;
    bool is_generated = strcmp(host, options->hostname) == 0 || strchr(host, ':') != NULL ||
                        host[strspn(host, "0123456789.")] == '\0';
    return options->n_voters < 2 && (first->port == 0 || (options->is_in_image && is_generated));
}

/* A snapshot that is put at the path of its original has another device or inode. Containers use
 * equal paths for different volumes, and may share /dev/shm. */
uint64_t site_place(const struct broker *broker)
{
    struct dir_location place = { 0 };
    uint64_t hash = 0;
    if (!broker->options->is_in_image && dir_locate(broker->options->data_dir, &place) == 0) {
        const uint64_t id[] = { place.device, place.inode };
        hash = hash_bytes(hash_bytes(0, id, sizeof id), place.path, strlen(place.path)) | 1;
    }
    dir_location_release(&place);
    return hash;
}

void site_locate(struct broker *broker)
{
    if (broker_bucket_url(broker).len > 0) {
        broker->membership.path_hash = site_place(broker);
    }
}

void site_save_run(struct broker *broker)
{
    uint64_t path_hash = broker->membership.path_hash;
    if (path_hash != 0) {
        meta_save_run(broker->meta, site_run_hash(path_hash, &broker->incarnation));
    }
}

void site_publish(struct broker *broker)
{
    uint64_t path_hash = broker->membership.path_hash;
    struct site_record site = broker->membership.site;
    const struct site_view view = { .copied_at = site_is_copy(site) ? site.copied_at : 0,
                                    .address_varies = site_address_varies(broker->options),
                                    .path_hash = path_hash,
                                    .last_run = path_hash != 0 ? meta_last_run(broker->meta) : 0 };
    broker->api.copied_at = view.copied_at;
    meta_note_site(broker->meta, view);
}

/* This write happens at most twice in the life of a copy, so it may block the loop. */
static void site_save(struct broker *broker, int error)
{
    const struct site_record *site = &broker->membership.site;
    char *path = mem_sprintf("%s/" SITE_FILE, broker->options->data_dir);
    char *line = mem_sprintf("%" PRId64 " %" PRId64 "\n", site->copied_at, site->ended_copy);
    error = error != 0 ? error : file_replace(path, bytes_of(line, strlen(line)));
    if (error != 0) {
        diag_warn(
            broker->diag, DIAG_BROKER,
            "cannot write %s: %s; as long as this cluster is a copy, start the node with --copy",
            path, strerror(-error));
    }
    free(line);
    free(path);
}

void site_follow(struct broker *broker)
{
    struct site_record now = site_record_of(meta_image(broker->meta));
    struct site_record *known = &broker->membership.site;
    if (now.copied_at == known->copied_at && now.ended_copy == known->ended_copy) {
        return;
    }
    *known = now;
    site_publish(broker);
    mirrors_changed(broker->api.mirrors);
    if (broker->membership.founder) {
        site_save(broker, 0);
    } else {
        voters_refresh(broker);
        voters_save(broker, site_save); /* the original's addresses go first */
    }
    for (size_t i = 0; i < image_broker_count(meta_image(broker->meta)); i++) {
        cluster_changed(broker, image_broker_at(meta_image(broker->meta), i));
    }
}

const struct image_broker *site_broker(const struct broker *broker, int32_t id)
{
    struct site_record site = broker->membership.site;
    const struct image_broker *b =
        broker->meta != NULL ? image_broker(meta_image(broker->meta), id) : NULL;
    if (b == NULL || b->node_host == NULL) {
        return NULL;
    }
    return site_is_copy(site) && !site_has_registered_since(b, site.copied_at) ? NULL : b;
}

/* ---- an undeclared copy -----------------------------------------------------------------------*/

static bool site_is_at(const struct image_broker *b, struct text host, uint16_t port)
{
    return b->node_host == NULL || (text_is(host, b->node_host) && port == b->node_port);
}

/* Returns true if this node has got a new address since the broker has last registered. */
static bool site_has_moved_since(const struct broker *broker, const struct image_broker *b)
{
    const struct image_broker *self = broker_self(broker);
    struct options_address own = cluster_address(broker);
    return (self != NULL && !site_is_at(self, text_of(own.host), own.port)) ||
           site_node_moved_at(meta_image(broker->meta), broker->node_id) >= b->epoch;
}

/* The settings may be out of date for a broker that has moved itself, or that is connected. */
bool site_prefers_settings(const struct broker *broker, const struct image_broker *b)
{
    return voters_find_configured(broker, b->id) != NULL && site_has_moved_since(broker, b) &&
           site_node_moved_at(meta_image(broker->meta), b->id) == 0 &&
           peers_accepted(broker->peers, b->id, PEER_META) == NULL;
}

/* Only a voter can pass its history on. A starting voter has not applied its Raft log yet, but its
 * log directory has the mark of its last run. */
struct peer_site site_describe(void *arg)
{
    struct broker *broker = arg;
    struct options_address own = cluster_address(broker);
    struct peer_site site = { .copied_at = broker->membership.site.copied_at,
                              .ended_copy = broker->membership.site.ended_copy,
                              .host = text_of(own.host),
                              .port = own.port };
    if (broker->meta == NULL) {
        return site;
    }
    struct history_mark mark = history_mark_of(meta_image(broker->meta)), stored;
    if (history_mark_parse(stamps_mark(broker, broker->store), &stored) &&
        stored.index > mark.index) {
        mark = stored;
    }
    site.had_bucket = inventory_has_bucket(broker);
    if (history_mark_is_set(&mark) && meta_votes(broker->meta, broker->node_id)) {
        site.mark = text_of(history_mark_format(&mark, broker->membership.site_mark));
    }
    return site;
}

/* Only a node that hears its controller can tell a fork from its own lag. A node that has found
 * a fork while it held its lease continues to refuse it without a controller, and a stopping node
 * has no need to catch up.
 *
 * A forked node at a known address is a member that was restored from a snapshot, and the
 * controller decides about it. */
bool site_is_forked(void *arg, int32_t peer, const struct peer_site *site)
{
    struct broker *broker = arg;
    struct history_mark mark;
    uint64_t now_ns = loop_now_ns(broker->loop);
    bool is_known = now_ns < broker->membership.fork_known_until_ns;
    bool may_lag = broker->state < BROKER_SERVING ||
                   (broker->state == BROKER_SERVING && broker->fencing.no_controller);
    if (broker->meta == NULL || (may_lag && !is_known) || !history_mark_parse(site->mark, &mark)) {
        return false;
    }
    const struct image *image = meta_image(broker->meta);
    const struct image_broker *b = image_broker(image, peer);
    const struct options_voter *named = voters_find_configured(broker, peer);
    if (b == NULL || site_is_at(b, site->host, site->port) || site_has_moved_since(broker, b) ||
        (named != NULL && text_is(site->host, named->host) && site->port == named->port)) {
        return false;
    }
    struct history_mark own = history_mark_of(image);
    if (uuid_equal(&mark.timeline, &own.timeline) ||
        history_compare(image, &mark, 0) != HISTORY_NEWER) {
        return false;
    }
    if (broker->state == BROKER_SERVING && replicas_hold_lease(&broker->replicas)) {
        broker->membership.fork_known_until_ns = now_ns + SITE_FORK_KNOWN_S * NS_PER_S;
    }
    return true;
}

/* The list of voters and their addresses, by which a node finds its cluster before it has the
 * metadata.
 *
 * A founder has the list from its settings, or was the only voter. A node that joined gets the list
 * when it is admitted, and again from each voter that feeds it. It stores the list in a file, which
 * also marks the directory as one that must not found a cluster.
 *
 *   chronik-voters   1@one.example:9093,2@two.example:9093
 *   chronik-secret   the cluster secret, unless a setting gives it; readable by the owner only
 *   raft/vote        a "no vote" mark, without which an older release would found a cluster here */
#include "broker/internal.h"

#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/io/job.h>
#include <chronik/raft/store.h>

enum { MEMBERS_BYTES_MAX = 64 << 10 };

static char *voters_file_path(const struct broker *broker, const char *name)
{
    return mem_sprintf("%s/%s", broker->options->data_dir, name);
}

/* ---- the list ---------------------------------------------------------------------------------*/

void voters_clear(struct broker *broker)
{
    for (unsigned i = 0; i < broker->membership.n_voters; i++) {
        free(broker->membership.voters[i].host);
    }
    free(broker->membership.voters);
    broker->membership.voters = NULL;
    broker->membership.n_voters = 0;
}

static void voters_add(struct broker *broker, int32_t id, struct text host, uint16_t port)
{
    broker->membership.voters =
        mem_realloc_array(broker->membership.voters, broker->membership.n_voters + 1,
                          sizeof *broker->membership.voters);
    broker->membership.voters[broker->membership.n_voters++] =
        (struct options_voter){ .id = id, .host = text_dup(host), .port = port };
}

const struct options_voter *voters_find_configured(const struct broker *broker, int32_t id)
{
    return options_find_voter(broker->options->voters, broker->options->n_voters, id);
}

const struct options_voter *voters_find(const struct broker *broker, int32_t id)
{
    return options_find_voter(broker->membership.voters, broker->membership.n_voters, id);
}

/* The configured address comes first, since this node may know a voter under another address than
 * other nodes do. Then come the registered address, the last known one, and the one at the voter's
 * promotion. */
static void voters_add_resolved(struct broker *broker, const struct meta_voter *voter,
                                const struct options_voter *before, unsigned n_before)
{
    const struct image_broker *b = site_broker(broker, voter->id);
    const struct options_voter *named = voters_find_configured(broker, voter->id);
    const struct options_voter *known = options_find_voter(before, n_before, voter->id);
    struct options_address own = cluster_address(broker);
    struct text host;
    uint16_t port;
    if (named != NULL) {
        voters_add(broker, named->id, text_of(named->host), named->port);
    } else if (voter->id == broker->node_id && own.host != NULL) {
        voters_add(broker, voter->id, text_of(own.host), own.port);
    } else if (b != NULL) {
        voters_add(broker, b->id, text_of(b->node_host), b->node_port);
    } else if (known != NULL) {
        voters_add(broker, known->id, text_of(known->host), known->port);
    } else if (voter->address != NULL && !site_is_copy(broker->membership.site) &&
               text_to_host_port(text_of(voter->address), &host, &port)) {
        voters_add(broker, voter->id, host, port);
    }
}

void voters_refresh(struct broker *broker)
{
    struct meta_voter voters[META_VOTERS_MAX];
    unsigned n = meta_voters(broker->meta, voters), n_before = broker->membership.n_voters;
    struct options_voter *before = broker->membership.voters;
    broker->membership.voters = NULL;
    broker->membership.n_voters = 0;
    for (unsigned i = 0; i < n; i++) {
        voters_add_resolved(broker, &voters[i], before, n_before);
    }
    for (unsigned i = 0; i < n_before; i++) {
        free(before[i].host);
    }
    free(before);
}

/* ---- the file ---------------------------------------------------------------------------------*/

void voters_format(const struct options_voter *voters, unsigned n, struct buf *to)
{
    for (unsigned i = 0; i < n; i++) {
        const char *form = strchr(voters[i].host, ':') != NULL ? "%s%d@[%s]:%u" : "%s%d@%s:%u";
        buf_printf(to, form, i > 0 ? "," : "", (int)voters[i].id, voters[i].host, voters[i].port);
    }
    buf_put_u8(to, '\n');
}

bool voters_parse_next(struct text *list, int32_t *ret_id, struct text *ret_host,
                       uint16_t *ret_port)
{
    while (list->len > 0) {
        struct text endpoint = text_trim(text_cut(list, ','));
        int64_t id;
        if (text_to_i64(text_cut(&endpoint, '@'), &id) && id >= 0 && id <= INT32_MAX &&
            endpoint.data != NULL && text_to_host_port(endpoint, ret_host, ret_port)) {
            *ret_id = (int32_t)id;
            return true;
        }
    }
    return false;
}

void voters_load(struct broker *broker)
{
    const struct options *options = broker->options;
    char *path = voters_file_path(broker, VOTERS_FILE);
    struct buf content = { 0 };
    check(broker->membership.n_voters == 0 && broker->meta == NULL);
    broker->membership.founder =
        !broker->membership.rejoins && formation_is_founder(options->origin, options->may_found);
    if (!broker->membership.founder && !site_is_new_copy(broker) &&
        file_load(path, MEMBERS_BYTES_MAX, &content) == 0) {
        struct text list = text_trim(text_part((char *)content.data, content.len)), host;
        int32_t id;
        uint16_t port;
        while (voters_parse_next(&list, &id, &host, &port)) {
            voters_add(broker, id, host, port);
        }
    }
    bool known = broker->membership.n_voters > 0; /* then the settings may name former voters */
    for (unsigned i = 0; i < options->n_voters && !known; i++) {
        const struct options_voter *v = &options->voters[i];
        voters_add(broker, v->id, text_of(v->host), v->port);
    }
    buf_release(&content);
    free(path);
}

/* A pending write of the files; these jobs run one at a time. A stop does not wait for the job, so
 * the job's thread reads neither the broker nor its options. */
struct voters_write {
    struct list link; /* in membership.writes */
    struct job job;
    struct broker *broker;
    char *voters_path, *secret_path; /* secret_path is NULL if the secret is already stored */
    char *secret, *raft_dir;
    struct buf voters;
    void (*done)(struct broker *broker, int error);
    int error;
};

static void voters_write_run(struct job *job)
{
    struct voters_write *k = container_of(job, struct voters_write, job);
    if (k->secret_path != NULL) {
        k->error = file_replace_private(k->secret_path, bytes_of(k->secret, strlen(k->secret)));
    }
    if (k->error == 0) {
        k->error = file_replace(k->voters_path, buf_bytes(&k->voters));
    }
    if (k->error == 0) {
        k->error = raft_store_forbid(k->raft_dir);
    }
}

static void voters_write_done(struct job *job);

static void voters_write_next(struct broker *broker)
{
    if (!list_empty(&broker->membership.writes)) {
        struct voters_write *k =
            container_of(broker->membership.writes.next, struct voters_write, link);
        job_start(broker->loop, &k->job, voters_write_run, voters_write_done);
    }
}

static void voters_write_done(struct job *job)
{
    struct voters_write *k = container_of(job, struct voters_write, job);
    struct broker *broker = k->broker;
    check(broker->membership.writes.next == &k->link);
    list_remove(&k->link);
    k->done(broker, k->error);
    buf_release(&k->voters);
    free(k->voters_path);
    free(k->secret_path);
    if (k->secret != NULL) {
        crypto_wipe(k->secret, strlen(k->secret));
    }
    free(k->secret);
    free(k->raft_dir);
    free(k);
    voters_write_next(broker);
}

void voters_save(struct broker *broker, void (*done)(struct broker *broker, int error))
{
    struct voters_write *k = mem_zalloc(sizeof *k);
    k->broker = broker;
    k->done = done;
    k->voters_path = voters_file_path(broker, VOTERS_FILE);
    k->raft_dir = mem_strdup(broker->options->raft_dir);
    if (broker->options->secret != NULL) {
        k->secret_path = voters_file_path(broker, SECRET_FILE);
        k->secret = mem_strdup(broker->options->secret);
    }
    voters_format(broker->membership.voters, broker->membership.n_voters, &k->voters);

    bool idle = list_empty(&broker->membership.writes);
    list_push_back(&broker->membership.writes, &k->link);
    if (idle) {
        voters_write_next(broker);
    }
}

/* ---- the secret -------------------------------------------------------------------------------*/

char *cluster_make_secret(struct broker *broker)
{
    char *path = voters_file_path(broker, SECRET_FILE), *secret, half[2][UUID_TEXT_LEN + 1];
    for (unsigned i = 0; i < countof(half); i++) {
        uint8_t random[16];
        loop_random(broker->loop, random, sizeof random);
        const struct uuid id = uuid_from_random(random);
        uuid_format(&id, half[i]);
    }
    secret = mem_sprintf("%s%s", half[0], half[1]);
    int error = dir_create(broker->options->data_dir);
    error = error ? error : file_replace_private(path, bytes_of(secret, strlen(secret)));
    if (error != 0) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "cannot write %s: %s; no other node can join this one: check the directory, then "
                  "restart the node",
                  path, strerror(-error));
        free(secret);
        secret = NULL;
    }
    free(path);
    return secret;
}

/* ---- as a message -----------------------------------------------------------------------------*/

void voters_encode(struct broker *broker, struct peer_join_response *to, struct arena *arena)
{
    struct options_address own = cluster_address(broker);
    const struct options_voter self = { broker->node_id, own.host, own.port };
    bool alone = broker->membership.n_voters == 0;
    unsigned n = alone ? 1 : broker->membership.n_voters;
    to->cluster_id = text_of(image_cluster_id(meta_image(broker->meta)));
    to->voters = arena_zalloc_array(arena, n, sizeof *to->voters);
    to->n_voters = (int32_t)n;
    for (unsigned i = 0; i < n; i++) {
        const struct options_voter *v = alone ? &self : &broker->membership.voters[i];
        to->voters[i] = (struct peer_join_response_voter){ .id = v->id,
                                                           .host = text_of(v->host),
                                                           .port = v->port };
    }
}

static bool voters_equal(const struct broker *broker, const struct peer_join_response *response)
{
    bool same = response->n_voters == (int32_t)broker->membership.n_voters;
    for (unsigned i = 0; same && i < broker->membership.n_voters; i++) {
        const struct options_voter *v = &broker->membership.voters[i];
        same = v->id == response->voters[i].id && v->port == response->voters[i].port &&
               text_is(response->voters[i].host, v->host);
    }
    return same;
}

bool voters_update(struct broker *broker, const struct peer_join_response *response)
{
    if (response->n_voters == 0 || voters_equal(broker, response)) {
        return false;
    }
    voters_clear(broker);
    for (int32_t i = 0; i < response->n_voters; i++) {
        voters_add(broker, response->voters[i].id, response->voters[i].host,
                   response->voters[i].port);
    }
    return true;
}

/* Finds the newest sound backup of a cluster, in three steps: it lists all backups, reads the owner
 * of each cluster that has one, and then reads the chosen cluster's backups from the newest on.
 *
 * A request that fails ends the search: nothing is concluded from what could not be read. */
#include <chronik/meta/backup.h>

#include <chronik/base/arena.h>
#include <chronik/storage/remote_format.h>

#include <errno.h>
#include <inttypes.h>

enum {
    SEARCH_CLUSTERS_MAX = 256,
    SEARCH_BACKUPS_MAX = 8, /* that are tried */
    SEARCH_PAGES_MAX = 1000,
    SEARCH_ROUNDS_MAX = 5, /* a running cluster deletes its older backups meanwhile */
    SEARCH_OWNER_MAX = 1024,
};

struct listed_backup {
    char *key;
    uint64_t size;
};

struct listed_cluster {
    char *id, *owner;                                 /* `owner` NULL: none */
    struct listed_backup backups[SEARCH_BACKUPS_MAX]; /* the newest first */
    unsigned n_backups;
};

struct backup_search {
    struct bucket *bucket;
    struct bucket_request request;
    struct backup_query query;
    const char *prefix;  /* that is listed */
    const char *key;     /* of the backup that the query names; or NULL */
    struct text choices; /* the clusters that are described so far */
    size_t n_choices;
    struct arena arena;
    struct listed_cluster *clusters;
    size_t n_clusters, clusters_cap;
    size_t at;        /* the cluster whose owner or backups are being read */
    unsigned n_tried; /* of its backups */
    unsigned n_pages, n_rounds;
    backup_found *found;
    void *arg;
};

static void search_forget(struct backup_search *s)
{
    for (size_t i = 0; i < s->n_clusters; i++) {
        for (unsigned k = 0; k < s->clusters[i].n_backups; k++) {
            free(s->clusters[i].backups[k].key);
        }
        free(s->clusters[i].id);
        free(s->clusters[i].owner);
    }
    s->n_clusters = s->at = s->n_tried = s->n_pages = 0;
}

void backup_search_cancel(struct backup_search *s)
{
    if (s != NULL) {
        bucket_cancel(&s->request);
        search_forget(s);
        arena_release(&s->arena);
        free(s->clusters);
        free(s);
    }
}

static void search_conclude(struct backup_search *s, struct backup_result result)
{
    s->found(s->arg, &result);
    backup_search_cancel(s);
}

#define SEARCH_FAIL(s, code, ...)                                                                  \
    search_conclude(                                                                               \
        s, (struct backup_result){ .error = (code),                                                \
                                   .message = arena_printf(&(s)->arena, __VA_ARGS__).data })

/* Accepts NULL. */
static struct listed_cluster *search_cluster(const struct backup_search *s, const char *id)
{
    for (size_t i = 0; id != NULL && i < s->n_clusters; i++) {
        if (strcmp(s->clusters[i].id, id) == 0) {
            return &s->clusters[i];
        }
    }
    return NULL;
}

/* ---- reading backups --------------------------------------------------------------------------*/

static void search_list(struct backup_search *s, const char *token);
static void search_read(struct backup_search *s);

static void search_was_read(struct bucket_request *req, const struct bucket_result *r)
{
    struct backup_search *s = container_of(req, struct backup_search, request);
    const struct listed_cluster *cluster = &s->clusters[s->at];
    const char *key = cluster->backups[s->n_tried].key;
    struct backup_result result = { 0 };
    if (r->error == -ENOENT && ++s->n_rounds < SEARCH_ROUNDS_MAX) {
        search_forget(s);
        search_list(s, NULL);
        return;
    }
    if (r->error != 0) {
        SEARCH_FAIL(s, r->error, "cannot read the backup %s: %s", key, r->message);
        return;
    }
    int error = backup_decode(r->data.bytes, s->query.keys, s->query.n_keys, &result.backup);
    if (error == -ENOTSUP) {
        SEARCH_FAIL(s, error, "a newer version has written the backup %s: use that version", key);
    } else if (error != 0 || strcmp(image_cluster_id(result.backup.image), cluster->id) != 0) {
        image_free(result.backup.image);
        s->n_tried++;
        search_read(s);
    } else {
        if (s->n_tried > 0) {
            result.message = arena_printf(&s->arena,
                                          "the newest backup, %s, is damaged; the older %s is "
                                          "used, which lacks the changes since then",
                                          cluster->backups[0].key, key)
                                 .data;
        }
        search_conclude(s, result);
    }
}

static void search_read(struct backup_search *s)
{
    const struct listed_cluster *cluster = &s->clusters[s->at];
    for (; s->n_tried < cluster->n_backups; s->n_tried++) {
        const struct listed_backup *b = &cluster->backups[s->n_tried];
        if (b->size > 0 && b->size <= BACKUP_BYTES_MAX) {
            bucket_get(s->bucket, &s->request, b->key, 0, b->size, search_was_read);
            return;
        }
    }
    SEARCH_FAIL(s, -EBADMSG, "all %u backups of cluster %s are damaged; the newest is %s",
                cluster->n_backups, cluster->id, cluster->backups[0].key);
}

/* ---- choosing the cluster ---------------------------------------------------------------------*/

/* An owner without a backup has never served, so its restore does not count. */
static bool search_is_taken(const struct backup_search *s, const struct listed_cluster *cluster)
{
    const struct listed_cluster *owner = search_cluster(s, cluster->owner);
    return owner != NULL && owner != cluster;
}

static bool search_is_choice(const struct backup_search *s, const struct listed_cluster *cluster)
{
    return cluster != search_cluster(s, s->query.own_id) && !search_is_taken(s, cluster);
}

static const char *search_origin_of(const struct image *image, struct arena *arena)
{
    for (size_t i = 0; i < image_topic_count(image); i++) {
        const struct image_topic *topic = image_topic_at(image, i);
        if (!topic->is_mounted && topic->n_origins > 0) {
            const struct image_origin *last = &topic->origins[topic->n_origins - 1];
            return arena_printf(arena, "%s of %s", last->is_owned ? "the successor" : "a copy",
                                last->cluster_id)
                .data;
        }
    }
    return image_restore_stage(image) == IMAGE_NOT_RESTORED ? "an original" : "restored";
}

static void search_describe(struct backup_search *s);

static void search_choice_was_read(struct bucket_request *req, const struct bucket_result *r)
{
    struct backup_search *s = container_of(req, struct backup_search, request);
    struct text about = text_of("its newest backup cannot be read");
    struct backup backup;
    if (r->error == 0 && backup_decode(r->data.bytes, NULL, 0, &backup) == 0) {
        about =
            arena_printf(&s->arena, "%s, topics=%zu age_s=%" PRId64,
                         search_origin_of(backup.image, &s->arena), image_topic_count(backup.image),
                         max_i64(bucket_status(s->bucket).now_ms - backup.time_ms, 0) / 1000);
        image_free(backup.image);
    }
    s->choices = arena_printf(&s->arena, "%s%s%s (%s)", s->choices.data,
                              s->n_choices++ > 0 ? ", " : "", s->clusters[s->at++].id, about.data);
    search_describe(s);
}

/* Reads the newest backup of each cluster that qualifies, and then has the user choose. */
static void search_describe(struct backup_search *s)
{
    while (s->at < s->n_clusters && !search_is_choice(s, &s->clusters[s->at])) {
        s->at++;
    }
    if (s->at == s->n_clusters) {
        SEARCH_FAIL(s, -EEXIST, "the bucket has backups of %zu clusters: %s; name one with %s ID",
                    s->n_choices, s->choices.data, s->query.flag);
        return;
    }
    const struct listed_backup *newest = &s->clusters[s->at].backups[0];
    bucket_get(s->bucket, &s->request, newest->key, 0, min_u64(newest->size + 1, BACKUP_BYTES_MAX),
               search_choice_was_read);
}

static void search_choose(struct backup_search *s)
{
    const struct backup_query *q = &s->query;
    const struct listed_cluster *own = search_cluster(s, q->own_id), *chosen = NULL;
    struct text ids = text_of("");
    size_t n = 0;
    for (size_t i = 0; i < s->n_clusters; i++) {
        const struct listed_cluster *cluster = &s->clusters[i];
        if (search_is_choice(s, cluster)) {
            chosen = cluster;
            ids = arena_printf(&s->arena, "%s%s%s", ids.data, n++ > 0 ? ", " : "", cluster->id);
        }
    }
    chosen = q->cluster_id != NULL ? search_cluster(s, q->cluster_id) : chosen;
    if (own != NULL && q->is_new) {
        SEARCH_FAIL(s, -EEXIST,
                    "the bucket has backups of cluster %s, and a restored cluster needs a new id: "
                    "remove cluster.id from the settings, and start with an empty directory",
                    own->id);
    } else if (chosen == NULL && q->cluster_id != NULL) {
        SEARCH_FAIL(s, -ENOENT, "the bucket has no backup of cluster %s%s%s", q->cluster_id,
                    n > 0 ? "; it has those of " : "", ids.data);
    } else if (chosen == NULL) {
        SEARCH_FAIL(s, -ENOENT,
                    "the bucket has no backup of %s cluster under " BACKUP_PREFIX ": check that "
                    "the URL is that cluster's chronik.remote, with its prefix",
                    own != NULL ? "another" : "a");
    } else if (search_is_taken(s, chosen)) {
        SEARCH_FAIL(s, -EEXIST, "cluster %s was taken over by cluster %s: use %s %s", chosen->id,
                    chosen->owner, q->flag, chosen->owner);
    } else if (q->cluster_id == NULL && n > 1) {
        s->at = 0;
        search_describe(s);
    } else if (chosen->n_backups == 0) {
        SEARCH_FAIL(s, -ENOENT, "the bucket has no backup %s", s->key);
    } else {
        s->at = (size_t)(chosen - s->clusters);
        search_read(s);
    }
}

static void search_read_owner(struct backup_search *s);

static void search_owner_was_read(struct bucket_request *req, const struct bucket_result *r)
{
    struct backup_search *s = container_of(req, struct backup_search, request);
    struct listed_cluster *cluster = &s->clusters[s->at++];
    if (r->error != 0 && r->error != -ENOENT) {
        SEARCH_FAIL(s, r->error, "cannot read the owner of cluster %s: %s", cluster->id,
                    r->message);
        return;
    }
    if (r->error == 0) {
        struct text content = text_part((const char *)r->data.bytes.data, r->data.bytes.len);
        cluster->owner = text_dup(text_cut(&content, '\n'));
    }
    search_read_owner(s);
}

static void search_read_owner(struct backup_search *s)
{
    if (s->at == s->n_clusters || s->query.is_own) {
        search_choose(s);
        return;
    }
    char *key = remote_owner_key(s->clusters[s->at].id);
    bucket_get(s->bucket, &s->request, key, 0, SEARCH_OWNER_MAX, search_owner_was_read);
    free(key);
}

/* ---- listing ----------------------------------------------------------------------------------*/

static void search_keep(struct listed_cluster *cluster, const struct bucket_object *object)
{
    struct listed_backup next = { mem_strdup(object->key), object->size };
    for (unsigned i = 0; i < cluster->n_backups; i++) {
        if (strcmp(next.key, cluster->backups[i].key) > 0) {
            struct listed_backup older = cluster->backups[i];
            cluster->backups[i] = next;
            next = older;
        }
    }
    if (cluster->n_backups < SEARCH_BACKUPS_MAX) {
        cluster->backups[cluster->n_backups++] = next;
    } else {
        free(next.key);
    }
}

static void search_listed(struct bucket_request *req, const struct bucket_result *r)
{
    struct backup_search *s = container_of(req, struct backup_search, request);
    if (r->error != 0) {
        SEARCH_FAIL(s, r->error, "cannot list the backups: %s", r->message);
        return;
    }
    for (size_t i = 0; i < r->n_objects && s->n_clusters <= SEARCH_CLUSTERS_MAX; i++) {
        uint64_t number;
        char *id = backup_parse_key(r->objects[i].key, &number);
        if (id != NULL && search_cluster(s, id) == NULL) {
            s->clusters =
                mem_grow(s->clusters, &s->clusters_cap, s->n_clusters + 1, sizeof *s->clusters);
            s->clusters[s->n_clusters++] = (struct listed_cluster){ .id = mem_strdup(id) };
        }
        if (id != NULL && (s->key == NULL || strcmp(s->key, r->objects[i].key) == 0)) {
            search_keep(search_cluster(s, id), &r->objects[i]);
        }
        free(id);
    }
    if (s->n_clusters > SEARCH_CLUSTERS_MAX || ++s->n_pages > SEARCH_PAGES_MAX) {
        SEARCH_FAIL(s, -EPROTO,
                    "the bucket has too many objects under " BACKUP_PREFIX ", or backups of more "
                    "than %d clusters: delete those that are not needed",
                    SEARCH_CLUSTERS_MAX);
    } else if (r->token != NULL) {
        search_list(s, r->token);
    } else {
        search_read_owner(s);
    }
}

static void search_list(struct backup_search *s, const char *token)
{
    bucket_list(s->bucket, &s->request, s->prefix, token, search_listed);
}

static const char *search_copy(struct backup_search *s, const char *string)
{
    return string != NULL ? arena_printf(&s->arena, "%s", string).data : NULL;
}

struct backup_search *backup_search_start(struct bucket *bucket, const struct backup_query *query,
                                          backup_found *found, void *arg)
{
    struct backup_search *s = mem_zalloc(sizeof *s);
    *s = (struct backup_search){ .bucket = bucket, .query = *query, .found = found, .arg = arg };
    struct text *keys = arena_zalloc_array(&s->arena, query->n_keys, sizeof *keys);
    for (size_t i = 0; i < query->n_keys; i++) {
        keys[i] = arena_text(&s->arena, query->keys[i]);
    }
    s->query.keys = keys;
    s->query.cluster_id = search_copy(s, query->cluster_id);
    s->query.own_id = search_copy(s, query->own_id);
    s->query.flag = search_copy(s, query->flag);
    uint64_t number;
    char *id = query->cluster_id != NULL ? backup_parse_key(query->cluster_id, &number) : NULL;
    if (id != NULL) {
        s->key = s->query.cluster_id;
        s->query.cluster_id = search_copy(s, id);
    }
    char *prefix = query->is_own ? backup_prefix(query->cluster_id) : NULL;
    s->prefix = search_copy(s, prefix != NULL ? prefix : BACKUP_PREFIX);
    s->choices = text_of("");
    free(prefix);
    free(id);
    search_list(s, NULL);
    return s;
}

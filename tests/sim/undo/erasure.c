/* The procedures of "Erasing data" in docs/operate/kept.md, and the times that they promise. The
 * search covers the cached and the durable contents of every file, and every object. */
#include "draw.h"

#include "../world/bucket.h"

enum {
    ERASURE_LAG_MS = 1000,    /* max.compaction.lag.ms */
    ERASURE_FILES_MS = 60000, /* the default of file.delete.delay.ms */
    ERASURE_TICK_MS = 2000,   /* the timers of a node have a period of a second */
};

static bool erasure_is_in(const void *data, size_t len, const char *secret)
{
    return len > 0 && memmem(data, len, secret, strlen(secret)) != NULL;
}

/* Returns the name of a file below the directory that has the secret, or NULL. */
static const char *erasure_search(const struct inode *dir, const char *secret, bool in_journal)
{
    const char *found = NULL;
    for (size_t i = 0; i < dir->names.n && found == NULL; i++) {
        const struct name *name = &dir->names.items[i];
        const struct inode *inode = name->inode;
        if (!inode->is_dir) {
            found = erasure_is_in(inode->content.data, inode->content.len, secret) ||
                            erasure_is_in(inode->durable.data, inode->durable.len, secret)
                        ? name->text
                        : NULL;
        } else if (in_journal || strcmp(name->text, "journal") != 0) {
            found = erasure_search(inode, secret, in_journal);
        }
    }
    return found;
}

static const char *erasure_search_journal(const struct drive *drive, const char *secret)
{
    return erasure_search(drive_find(drive, "/data/journal"), secret, true);
}

static const char *erasure_search_bucket(const struct draw *d, const char *secret)
{
    size_t n = 0;
    struct stored **objects = d->has[DRAW_TIERED] ? store_service_objects(&n) : NULL;
    for (size_t i = 0; i < n; i++) {
        if (objects[i]->exists &&
            erasure_is_in(objects[i]->data.data, objects[i]->data.len, secret)) {
            return objects[i]->key;
        }
    }
    return NULL;
}

/* Returns true if the secret was found, and fails the draw if the place's time is over. */
static bool erasure_judge(const char *found, uint64_t ms, uint64_t limit_ms)
{
    if (found != NULL && ms > limit_ms) {
        world_fail("erasure: %s has the secret after %" PRIu64 " ms", found, ms);
    }
    return found != NULL;
}

static void erasure_await(struct draw *d, const char *secret, uint64_t bucket_ms)
{
    const struct life *life = d->life;
    uint64_t journal_ms = UINT64_C(1000) * life->plan.chunks; /* as plan_apply() sets it */
    bool is_left = true;
    for (uint64_t ms = 1000; is_left; ms += 1000) {
        step_sleep(1000);
        is_left = erasure_judge(erasure_search_bucket(d, secret), ms, bucket_ms + ERASURE_TICK_MS);
        for (unsigned i = 0; i < life->plan.n_nodes; i++) {
            const struct drive *drive = &life->nodes[i].machine.drive;
            is_left |= erasure_judge(erasure_search_journal(drive, secret), ms,
                                     journal_ms + ERASURE_TICK_MS);
            is_left |= erasure_judge(erasure_search(drive->root, secret, false), ms,
                                     ERASURE_FILES_MS + ERASURE_TICK_MS);
        }
    }
}

/* Returns true if the search works, and the topic's records have not all been deleted. */
static bool erasure_has_work(const struct draw *d, const char *secret)
{
    bool is_found = erasure_search_bucket(d, secret) != NULL;
    for (unsigned i = 0; i < d->life->plan.n_nodes; i++) {
        is_found |= erasure_search(d->life->nodes[i].machine.drive.root, secret, true) != NULL;
    }
    return is_found;
}

void erasure_of_key(struct draw *d)
{
    /* A replica that has moved away becomes kept data only after 30 seconds. */
    step_sleep(d->has[DRAW_MOVE] ? 35000 : 0);
    d->has[DRAW_KEY_ERASED] = erasure_has_work(d, SECRET_OF_KEY);
    draw_configure(d, false, "max.compaction.lag.ms", "1000");
    writes_delete_key(d);
    step_sleep(ERASURE_LAG_MS + 100);
    writes_delete_key(d);
    step_sleep(ERASURE_TICK_MS); /* the compaction */
    draw_drop(d);
    erasure_await(d, SECRET_OF_KEY, ERASURE_LAG_MS + 2 * DRAW_DELETE_DELAY_MS);
}

void erasure_of_topic(struct draw *d)
{
    d->has[DRAW_TOPIC_ERASED] = erasure_has_work(d, SECRET_OF_TOPIC);
    draw_erase_topic(d);
    erasure_await(d, SECRET_OF_TOPIC, 2 * DRAW_DELETE_DELAY_MS);
}

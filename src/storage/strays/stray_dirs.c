/* The store's list of stray directories (chronik/storage/stray_dirs.h).
 *
 * The disk is the only record of them: every change is followed by a scan. A scan reads the
 * segments of a directory only if it is new or has another size. After a scan that fails the list
 * stays as it was. */
#include "storage/internal.h"

#include <errno.h>

enum {
    STRAY_SCAN_DISCARDS_MAX = 64,
    STRAY_TRIM_PAUSE_S = 60, /* after a request of a restore */
    STRAY_TRIM_WAIT_S = 2,   /* of a listing; the comparison of a large log takes much longer */
};

/* ---- the list ---------------------------------------------------------------------------------*/

const struct stray_dir *stray_dirs(const struct store *store, size_t *ret_n)
{
    *ret_n = store->strays.known.n;
    return store->strays.known.items;
}

static int stray_dir_compare(const void *path, const void *item)
{
    const struct stray_dir *dir = item;
    return strcmp(path, dir->path);
}

const struct stray_dir *stray_dirs_find(const struct store *store, struct text path)
{
    const struct stray_list *known = &store->strays.known;
    if (known->n == 0) {
        return NULL;
    }
    char *key = text_dup(path);
    const struct stray_dir *dir =
        bsearch(key, known->items, known->n, sizeof *dir, stray_dir_compare);
    free(key);
    return dir;
}

static void stray_dir_release(struct stray_dir *dir)
{
    free(dir->path);
    free(dir->topic);
    free(dir->why);
}

void stray_list_release(struct stray_list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        stray_dir_release(&list->items[i]);
    }
    free(list->items);
    free(list->by_age);
    *list = (struct stray_list){ 0 };
}

void stray_dirs_release(struct store *store)
{
    kept_prefixes_work(store);
    map_release(&store->strays.prefixes.by_log);
    stray_list_release(&store->strays.known);
}

/* ---- scanning ---------------------------------------------------------------------------------*/

/* A copy gets its note last, so a scan may have seen all of its segments without the note. */
static bool stray_has_gained_note(const struct stray_dir *known)
{
    if (known->terms.kind != STRAY_KIND_FOUND) {
        return false;
    }
    struct stray_dir now = { .path = mem_strdup(known->path) };
    stray_read_note(&now, text_of(known->topic));
    stray_dir_release(&now);
    return now.terms.kind != STRAY_KIND_FOUND;
}

/* Directories with a grace period are many and do not change, so they are measured only once. The
 * log of a deleted topic is listed even without records, since it has the partition's offset. Kept
 * records may grow, but their note describes them. */
static void stray_list_add(const struct store *store, struct stray_list *list, const char *path,
                           const struct log_dir_name *name)
{
    const struct stray_dir *known = stray_dirs_find(store, text_of(path));
    bool is_final = known != NULL && known->terms.since_ms > 0 && known->bytes > 0;
    if (!is_final && backup_is_marked(path)) {
        return;
    }
    int64_t bytes = is_final ? (int64_t)known->file_bytes : stray_measure(path);
    struct stray_dir dir;
    if (known != NULL && (int64_t)known->file_bytes == bytes &&
        known->terms.kind != STRAY_KIND_RECORDS && !stray_has_gained_note(known)) {
        dir = *known;
        dir.path = mem_strdup(path);
        dir.topic = mem_strdup(known->topic);
        dir.why = mem_strdup(known->why);
        if (uuid_equal(&dir.topic_id, &store->strays.checked)) {
            dir.lacks_files = stray_lacks_files(&dir);
        }
    } else {
        dir = (struct stray_dir){ .path = mem_strdup(path), .bytes = (uint64_t)max_i64(bytes, 0) };
        stray_describe(&dir, name);
    }
    if (bytes == -ENOENT || (bytes == 0 && dir.terms.since_ms == 0)) {
        stray_dir_release(&dir);
        return;
    }
    list->items = mem_grow(list->items, &list->cap, list->n + 1, sizeof *list->items);
    list->items[list->n++] = dir;
    list->grace_bytes += dir.terms.since_ms > 0 ? dir.own_bytes : 0;
    list->has_holds |= dir.hold.renewed_ms > 0;
    list->n_unused += stray_dir_is_unused(&dir);
}

static int stray_dir_compare_age(const void *x, const void *y)
{
    const struct stray_dir *a = *(const struct stray_dir *const *)x;
    const struct stray_dir *b = *(const struct stray_dir *const *)y;
    if (a->terms.since_ms != b->terms.since_ms) {
        return a->terms.since_ms < b->terms.since_ms ? -1 : 1;
    }
    return strcmp(a->path, b->path);
}

int stray_list_scan(const struct store *store, struct stray_list *list)
{
    struct dir_entry *entries;
    size_t n;
    int error = dir_list(store->path, &entries, &n);
    if (error != 0) {
        return error;
    }
    for (size_t i = 0; i < n; i++) {
        struct log_dir_name name;
        if (entries[i].is_dir && stray_name_parse(text_of(entries[i].name), &name)) {
            char *path = store_file_path(store, entries[i].name);
            stray_list_add(store, list, path, &name);
            free(path);
        }
    }
    dir_list_free(entries, n);
    list->by_age = mem_zalloc_array(list->n + 1, sizeof(struct stray_dir *));
    for (size_t i = 0; i < list->n; i++) {
        list->by_age[i] = &list->items[i];
    }
    qsort(list->by_age, list->n, sizeof(struct stray_dir *), stray_dir_compare_age);
    return 0;
}

static void stray_dirs_run_scan(struct job *job)
{
    struct store *store = container_of(job, struct store, strays.job);
    store->strays.error = stray_list_scan(store, &store->strays.found);
}

static void stray_dirs_scanned(struct job *job)
{
    struct store *store = container_of(job, struct store, strays.job);
    struct stray_dirs *strays = &store->strays;
    if (strays->error == 0) {
        stray_list_release(&strays->known);
        strays->grace.is_exhausted &= strays->found.grace_bytes == 0;
        strays->known = strays->found;
        strays->found = (struct stray_list){ 0 };
        grace_count_holds(store);
    }
    strays->scanning = false;
    strays->trims_at = 0;
    store_job_end(store);
}

void stray_dirs_work(struct store *store)
{
    struct stray_dirs *strays = &store->strays;
    if (strays->prefixes.by_log.n > 0) {
        kept_prefixes_work(store);
    }
    /* Each of thousands of deletions would cause another scan. */
    bool waits = store->discards.n_running + strays->prefixes.by_log.n > STRAY_SCAN_DISCARDS_MAX &&
                 !store_is_short_of_space(store);
    if (strays->outdated && !strays->scanning && !strays->is_holding && !waits &&
        store_takes_changes(store)) {
        strays->outdated = false;
        strays->scanning = true;
        strays->checked = strays->unchecked;
        strays->unchecked = UUID_ZERO;
        store_job_start(store, &strays->job, stray_dirs_run_scan, stray_dirs_scanned);
    }
}

void stray_dirs_scan(struct store *store)
{
    if (store_takes_changes(store)) {
        store->strays.outdated = true;
        store_defer_work(store);
    }
}

void stray_dirs_check_files(struct store *store, const struct uuid *topic_id)
{
    if (!uuid_is_zero(topic_id)) {
        store->strays.unchecked = *topic_id;
    } else if (!store->strays.is_trimming) { /* listings do not extend each other's wait */
        store->strays.listed_ns = loop_now_ns(store->loop);
    }
    stray_dirs_scan(store);
}

bool stray_dirs_are_settled(const struct store *store)
{
    const struct stray_dirs *strays = &store->strays;
    bool awaits_trim = strays->listed_ns > 0 && stray_trim_is_due(store) &&
                       loop_now_ns(store->loop) < strays->listed_ns + STRAY_TRIM_WAIT_S * NS_PER_S;
    return !store_takes_changes(store) || (!strays->outdated && !strays->scanning &&
                                           store->discards.n_running == 0 && !awaits_trim);
}

/* ---- reading, holding and dropping ------------------------------------------------------------*/

struct stray_job {
    struct job job;
    struct store *store;
    char *path;
    int error;

    struct stray_read *read;
    struct stray_bounds bounds;

    char *to_path; /* the name under which a dropped directory is removed */
    struct stray_hold hold;
    void (*done)(void *arg, int error);
    void *arg;
};

static void stray_job_free(struct stray_job *op)
{
    store_job_end(op->store);
    free(op->path);
    free(op->to_path);
    free(op);
}

static void stray_dir_run_read(struct job *job)
{
    struct stray_job *op = container_of(job, struct stray_job, job);
    op->error = stray_read_batches(op->path, &op->bounds, op->read);
}

static void stray_dir_has_read(struct job *job)
{
    struct stray_job *op = container_of(job, struct stray_job, job);
    op->read->done(op->read, op->error);
    stray_job_free(op);
}

int stray_dir_read(struct store *store, const struct stray_dir *dir, struct stray_read *read)
{
    read->batches = (struct buf){ 0 };
    read->has_skipped = read->may_follow_gap = read->lacks_files = false;
    read->file_boundary = 0;
    if (!store_takes_changes(store) || discards_write_to(store, dir->path)) {
        return -EIO;
    }
    struct stray_job *op = mem_alloc(sizeof *op);
    *op = (struct stray_job){
        .store = store,
        .path = mem_strdup(dir->path),
        .read = read,
        .bounds = stray_bounds_of(dir),
    };
    store->strays.read_until_ns = loop_now_ns(store->loop) + STRAY_TRIM_PAUSE_S * NS_PER_S;
    store_job_start(store, &op->job, stray_dir_run_read, stray_dir_has_read);
    return -EINPROGRESS;
}

static void stray_dir_run_hold(struct job *job)
{
    struct stray_job *op = container_of(job, struct stray_job, job);
    op->error = stray_write_hold(op->path, &op->hold);
}

static void stray_dir_held(struct job *job)
{
    struct stray_job *op = container_of(job, struct stray_job, job);
    op->store->strays.is_holding = false;
    if (op->error == -EIO) {
        store_fail(op->store, op->error, "hold a kept log");
    }
    op->done(op->arg, op->error);
    stray_job_free(op);
}

int stray_dir_hold(struct store *store, const struct stray_dir *dir, struct stray_hold hold,
                   void (*done)(void *arg, int error), void *arg)
{
    struct stray_dirs *strays = &store->strays;
    if (!store_takes_changes(store) || discards_write_to(store, dir->path)) {
        return -EIO;
    }
    if (strays->is_trimming && dir->terms.kind == STRAY_KIND_SET_ASIDE) {
        strays->read_until_ns = loop_now_ns(store->loop) + STRAY_TRIM_PAUSE_S * NS_PER_S;
        return -EAGAIN;
    }
    if (strays->scanning || strays->is_holding || strays->grace.job != NULL) {
        return -EAGAIN;
    }
    strays->known.items[dir - strays->known.items].hold = hold;
    strays->known.has_holds = strays->is_holding = true;
    grace_count_holds(store);
    struct stray_job *op = mem_alloc(sizeof *op);
    *op = (struct stray_job){
        .store = store, .path = mem_strdup(dir->path), .hold = hold, .done = done, .arg = arg
    };
    store_job_start(store, &op->job, stray_dir_run_hold, stray_dir_held);
    return -EINPROGRESS;
}

/* The rename comes first, so that a crash leaves no stray with only some of its files. */
static void stray_dir_run_drop(struct job *job)
{
    struct stray_job *op = container_of(job, struct stray_job, job);
    op->error = file_rename(op->path, op->to_path);
    op->error = op->error == 0 ? dir_sync(op->store->path) : op->error;
}

static void stray_dir_dropped(struct job *job)
{
    struct stray_job *op = container_of(job, struct stray_job, job);
    if (op->error == 0) {
        remove_directory(op->store, op->to_path);
        op->to_path = NULL;
    } else if (op->error == -EIO) {
        store_fail(op->store, op->error, "drop a stray log");
    }
    stray_dirs_scan(op->store);
    op->done(op->arg, op->error == -ENOENT ? 0 : op->error);
    stray_job_free(op);
}

int stray_dir_drop(struct store *store, const struct stray_dir *dir,
                   void (*done)(void *arg, int error), void *arg)
{
    if (!store_takes_changes(store) || discards_write_to(store, dir->path)) {
        return -EIO;
    }
    struct stray_job *op = mem_alloc(sizeof *op);
    *op = (struct stray_job){
        .store = store,
        .path = mem_strdup(dir->path),
        .to_path = store_renamed_path(store, dir->topic, dir->partition, LOG_DIR_DELETE),
        .done = done,
        .arg = arg,
    };
    store_job_start(store, &op->job, stray_dir_run_drop, stray_dir_dropped);
    return -EINPROGRESS;
}

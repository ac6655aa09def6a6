/* The log directories of brokers.
 *
 * A broker with several (KIP-858) chooses the directory of each replica, and assigns the replica to
 * it here. It also says which directories have failed; their replicas are treated as those of a
 * fenced broker.
 *
 * A directory that a registration no longer lists is one of two things:
 *
 *   offline   it could not be opened; or another directory is at its path, but the disk seems not
 *             to be mounted, or had the only copy of a partition. That other one is not used.
 *   lost      another directory has replaced it, or its path was removed from log.dirs. Its
 *             replicas leave the in-sync and eligible sets, and are fetched again.
 *
 * A directory that it does list has a mark, for which chronik/meta/history.h gives the outcome. An
 * older copy is offline, too, in the same cases as a replacement.
 *
 * A registration that would lose records, or drop a working directory with replicas, is refused
 * unless the operator accepts the loss. */
#include "controller.h"

/* ---- registration -----------------------------------------------------------------------------*/

struct directory_registration {
    const struct controller *c;
    const struct meta_register_broker_request *request;
    const struct image_broker *before;
    struct decision *d;
    struct meta_register_broker_response *r;
    struct meta_register_broker_request_further *open; /* the first one, then the further ones */
    bool *unused;                                      /* of each of these */
    size_t n_open;
    bool several; /* the broker has, or had, more than one */
};

static void registration_list_open(struct directory_registration *g)
{
    const struct meta_register_broker_request *request = g->request;
    g->n_open = 1 + (size_t)request->n_further;
    g->open = arena_zalloc_array(g->d->arena, g->n_open, sizeof *g->open);
    g->unused = arena_zalloc_array(g->d->arena, g->n_open, sizeof *g->unused);
    g->open[0] = (struct meta_register_broker_request_further){
        .id = request->n_directories > 0 ? request->directories[0] : UUID_ZERO,
        .damaged = request->damaged,
        .mark = request->mark,
    };
    if (request->n_places > 0) {
        g->open[0].path = request->places[0].path;
        g->open[0].mount = request->places[0].mount;
        g->open[0].bytes = request->places[0].bytes;
    }
    for (size_t i = 1; i < g->n_open; i++) {
        g->open[i] = request->further[i - 1];
    }
}

/* Counts the replicas that a directory has or, if unassigned, may have; and names the last copies
 * among these. */
static size_t count_replicas(const struct directory_registration *g,
                             const struct image_directory *directory,
                             struct partition_names *last_copies)
{
    const struct image *image = g->c->image;
    int32_t id = g->before->id;
    size_t n = 0;
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            const struct image_directory *own = image_replica_directory(g->before, p);
            bool counts = image_has(p->isr, p->n_isr, id) || image_has(p->elr, p->n_elr, id);
            if (!image_has(p->replicas, p->n_replicas, id) || !(own ? own == directory : counts)) {
                continue;
            }
            n++;
            if (controller_is_last_copy(g->c, p, id) ||
                (counts && p->recovery == IMAGE_UNDECIDED)) {
                partition_names_add(last_copies, topic, i, text_of(""), g->d->arena);
            }
        }
    }
    return n;
}

/* Adds a reason to the refusal. It has all of them, since one --accept-loss accepts them all. */
static void registration_refuse(struct directory_registration *g, struct text why)
{
    bool is_first = g->r->error == KAFKA_NONE;
    REFUSE_ITEM(g->d, g->r, KAFKA_KAFKA_STORAGE_ERROR, "%.*s%s%.*s",
                TEXT_ARG(is_first ? text_of("") : g->r->message), is_first ? "" : ". Also, ",
                TEXT_ARG(why));
}

/* Returns true if the open directory has the path of the registered one, but lies on a file system
 * further up. */
static bool lost_its_mount(const struct meta_register_broker_request_further *open,
                           const struct image_directory *directory)
{
    return directory->path != NULL && directory->mount != NULL &&
           text_is(open->path, directory->path) && open->mount.len < strlen(directory->mount);
}

/* Decides about a directory that the broker had and no longer lists. May refuse the
 * registration. */
static enum directory_fate judge_missing(struct directory_registration *g,
                                         const struct image_directory *directory)
{
    const char *path = directory->path != NULL ? directory->path : "";
    struct arena *arena = g->d->arena;
    struct partition_names last = { 0 };
    size_t at = 0, n = count_replicas(g, directory, &last);
    while (at < g->n_open && !text_is(g->open[at].path, path)) {
        at++;
    }
    bool is_replaced = at < g->n_open;
    bool loses = last.n > 0 && !g->request->accept_loss;
    bool is_unmounted = is_replaced && lost_its_mount(&g->open[at], directory);

    if (!g->several && image_reserved_for(g->c->image, &g->open[0].id) == g->before->id) {
        return DIRECTORY_LOST; /* controller_may_rejoin() has judged it */
    }
    if (is_replaced && at > 0 && (is_unmounted || loses) &&
        image_directory(g->before, &g->open[at].id) == NULL) {
        g->unused[at] = true;
        return DIRECTORY_OFFLINE;
    }
    if (!is_replaced && g->request->unopened > 0) {
        return DIRECTORY_OFFLINE;
    }
    if (is_unmounted) {
        registration_refuse(g, arena_printf(arena,
                                            "%s was a file system of its own: is the disk mounted?",
                                            directory->mount));
    } else if (loses) {
        registration_refuse(g, arena_printf(arena,
                                            "the log directory %s is gone, and has the only copy "
                                            "of %zu partition%s (%.*s): bring "
                                            "it back, or give them up with --accept-loss",
                                            path, last.n, last.n > 1 ? "s" : "",
                                            TEXT_ARG(partition_names_text(&last, arena))));
    } else if (g->several && n > 0 && !is_replaced && !directory->offline &&
               !g->request->accept_loss) {
        registration_refuse(
            g, arena_printf(
                   arena,
                   "%s is no longer in log.dirs, and has %zu replica%s: put it back, and drain it "
                   "first (kafka-configs.sh --alter --broker %d --add-config "
                   "chronik.drained.log.dirs=%s); or start once with --accept-loss, and they are "
                   "fetched from other nodes",
                   path, n, n > 1 ? "s" : "", (int)g->before->id, path));
    }
    return DIRECTORY_LOST;
}

/* Decides about a directory whose id the broker lists again, at `at`. A copy that was made while
 * the broker ran has a current mark, so one under a mount point counts as older unless it has seen
 * the last stop. May refuse the registration. */
static enum directory_fate judge_listed(struct directory_registration *g, size_t at,
                                        const struct image_directory *directory)
{
    const struct meta_register_broker_request_further *open = &g->open[at];
    enum history_case relation = history_of_directory(g->c->image, directory, open->mark);
    bool is_unmounted =
        lost_its_mount(open, directory) && g->request->previous_epoch != g->before->epoch;
    if (history_outcome(HISTORY_LOG_DIRECTORY, relation) != HISTORY_REFETCH && !is_unmounted) {
        return open->damaged ? DIRECTORY_DAMAGED : DIRECTORY_ONLINE;
    }
    struct partition_names last = { 0 };
    count_replicas(g, directory, &last);
    if (g->request->accept_loss || (last.n == 0 && !is_unmounted)) {
        return DIRECTORY_OLDER;
    }
    if (at > 0) {
        g->unused[at] = true;
        return DIRECTORY_OFFLINE;
    }
    struct arena *arena = g->d->arena;
    struct text lost = text_of("");
    if (last.n > 0) {
        lost = arena_printf(arena, ", which gives up the later records of %.*s",
                            TEXT_ARG(partition_names_text(&last, arena)));
    }
    registration_refuse(g, arena_printf(arena,
                                        "the log directory %.*s is an older copy of the one that "
                                        "this node used last: is the disk mounted? Bring that one "
                                        "back, or start once with --accept-loss%.*s",
                                        TEXT_ARG(open->path), TEXT_ARG(lost)));
    return DIRECTORY_OLDER;
}

/* Older metadata cannot tell that a directory which was copied with it is older, too. */
static void registration_name_as_old(struct directory_registration *g)
{
    struct arena *arena = g->d->arena;
    for (size_t i = 0; i < g->n_open; i++) {
        const struct image_directory *directory = image_directory(g->before, &g->open[i].id);
        struct partition_names last = { 0 };
        if (directory != NULL &&
            history_of_directory(g->c->image, directory, g->open[i].mark) == HISTORY_SAME) {
            count_replicas(g, directory, &last);
        }
        if (last.n > 0) {
            registration_refuse(g, arena_printf(arena,
                                                "%.*s is as old as the metadata: the flag gives up "
                                                "later records of %.*s, and later partitions there",
                                                TEXT_ARG(g->open[i].path),
                                                TEXT_ARG(partition_names_text(&last, arena))));
        }
    }
}

/* The cluster of a foreign directory may have had directories of its own at the other paths. */
static void registration_name_hidden(struct directory_registration *g)
{
    struct arena *arena = g->d->arena;
    struct text paths = text_of("");
    for (size_t i = 0; i < g->n_open && g->before != NULL; i++) {
        const struct image_directory *directory = image_directory(g->before, &g->open[i].id);
        if (history_of_directory(g->c->image, directory, g->open[i].mark) != HISTORY_FOREIGN) {
            paths = arena_printf(arena, "%.*s%.*s, ", TEXT_ARG(paths), TEXT_ARG(g->open[i].path));
        }
    }
    if (paths.len > 0) {
        registration_refuse(g, arena_printf(arena,
                                            "the flag gives up what that cluster wrote to "
                                            "%.*swhich may lie under the mount point",
                                            TEXT_ARG(paths)));
    }
}

/* Returns true if the metadata knows the open directory at `at`, and lacks entries that it has
 * seen. That needs the operator's consent, as does any foreign directory. One that the metadata
 * does not know, as after a recovery of the voters, may be newer: its logs are reported anyway. */
static bool judge_ahead(struct directory_registration *g, size_t at)
{
    const struct meta_register_broker_request_further *open = &g->open[at];
    const struct image_directory *directory =
        g->before != NULL ? image_directory(g->before, &open->id) : NULL;
    enum history_case relation = history_of_directory(g->c->image, directory, open->mark);
    bool is_known = directory != NULL && directory->known;
    if (history_outcome(HISTORY_LOG_DIRECTORY, relation) != HISTORY_HOLD) {
        return false;
    }
    /* Leaving a foreign one offline is not enough: the metadata may be the wrong one of the two. */
    if (g->unused[at] && relation != HISTORY_FOREIGN) {
        return false;
    }
    if (g->request->accept_loss) {
        return is_known;
    }
    if (relation == HISTORY_FOREIGN) {
        registration_refuse(g, arena_printf(g->d->arena, FOREIGN_DIRECTORY, TEXT_ARG(open->path)));
        registration_name_hidden(g);
        return true;
    }
    if (is_known) {
        registration_refuse(
            g, arena_printf(g->d->arena,
                            "the metadata is an older copy, and lacks changes that the log "
                            "directory %.*s has seen: is the disk with the newer metadata mounted? "
                            "Bring that back, or start once with --accept-loss, which gives up the "
                            "later changes of users, ACLs and settings, and keeps all logs as "
                            "topics or strays, under the retention that the copy has",
                            TEXT_ARG(open->path)));
        registration_name_as_old(g);
    }
    return is_known;
}

/* The flag that a refusal offers also applies to the directories that would only stay offline. */
static void registration_name_offline(struct directory_registration *g,
                                      const enum directory_fate *fates)
{
    struct arena *arena = g->d->arena;
    for (unsigned i = 0; i < g->before->n_directories; i++) {
        const struct image_directory *directory = &g->before->directories[i];
        struct partition_names last = { 0 };
        if (fates[i] == DIRECTORY_OFFLINE && directory->path != NULL) {
            count_replicas(g, directory, &last);
        }
        if (last.n > 0) {
            registration_refuse(g, arena_printf(arena,
                                                "%s is missing or older: the flag may give up "
                                                "records of %.*s",
                                                directory->path,
                                                TEXT_ARG(partition_names_text(&last, arena))));
        }
    }
}

/* Returns true if the broker has a complete copy, and the other ones are on brokers that are
 * down. */
static bool may_become_last_copy(const struct controller *c, const struct image_partition *p,
                                 int32_t broker)
{
    for (unsigned i = 0; i < p->n_isr; i++) {
        if (p->isr[i] != broker && broker_usable(c->image, p->isr[i])) {
            return false;
        }
    }
    return (image_has(p->isr, p->n_isr, broker) || image_has(p->elr, p->n_elr, broker)) &&
           !controller_is_last_copy(c, p, broker);
}

/* Several brokers may be refused at once, and all be restarted with the flag. The last one then
 * gives up a copy that was not the last when it was refused. */
static void registration_name_at_risk(struct directory_registration *g,
                                      const enum directory_fate *fates)
{
    struct arena *arena = g->d->arena;
    struct partition_names names = { 0 };
    for (size_t t = 0; t < image_topic_count(g->c->image); t++) {
        const struct image_topic *topic = image_topic_at(g->c->image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            const struct image_directory *own = image_replica_directory(g->before, p);
            if (own != NULL && fates[own - g->before->directories] == DIRECTORY_LOST &&
                may_become_last_copy(g->c, p, g->before->id)) {
                partition_names_add(&names, topic, i, text_of(""), arena);
            }
        }
    }
    if (names.n > 0) {
        registration_refuse(g, arena_printf(arena,
                                            "no running node has %.*s: they are lost if the other "
                                            "nodes give up their copies too",
                                            TEXT_ARG(partition_names_text(&names, arena))));
    }
}

static void command_add_directory(struct command_register_broker *command,
                                  const struct meta_register_broker_request_further *directory)
{
    command->directories[command->n_directories++] = directory->id;
    command->places[command->n_places++] = (struct command_register_broker_place){
        .path = directory->path.data != NULL ? directory->path : text_of(""),
        .mount = directory->mount.data != NULL ? directory->mount : text_of(""),
        .bytes = directory->bytes,
    };
}

/* Lists the open directories that are used, then those that stay registered as offline. */
static void command_list_directories(struct command_register_broker *command,
                                     const struct directory_registration *g,
                                     const enum directory_fate *fates)
{
    size_t n_before = g->before != NULL ? g->before->n_directories : 0, n = g->n_open + n_before;
    command->directories = arena_zalloc_array(g->d->arena, n, sizeof *command->directories);
    command->places = arena_zalloc_array(g->d->arena, n, sizeof *command->places);
    command->offline = arena_zalloc_array(g->d->arena, n, sizeof *command->offline);
    command->n_directories = command->n_places = command->n_offline = 0;
    for (size_t i = 0; i < g->n_open; i++) {
        if (!g->unused[i]) {
            command_add_directory(command, &g->open[i]);
        }
    }
    for (size_t i = 0; i < n_before; i++) {
        const struct image_directory *old = &g->before->directories[i];
        if (fates[i] == DIRECTORY_OFFLINE) {
            command->offline[command->n_offline++] = old->id;
            command_add_directory(command, &(struct meta_register_broker_request_further){
                                               .id = old->id,
                                               .path = text_of(old->path),
                                               .mount = text_of(old->mount),
                                               .bytes = old->bytes });
        }
    }
}

bool controller_has_several_directories(const struct controller *c, const struct decision *d,
                                        const struct meta_register_broker_request *request)
{
    const struct image_broker *b = image_broker(c->image, d->id.node);
    return request->n_directories == 1 &&
           (request->n_further > 0 || request->unopened > 0 || (b != NULL && b->n_directories > 1));
}

const enum directory_fate *
controller_register_directories(const struct controller *c,
                                const struct meta_register_broker_request *request,
                                struct decision *d, struct meta_register_broker_response *r,
                                struct command_register_broker *command)
{
    const struct image_broker *before = image_broker(c->image, d->id.node);
    struct directory_registration g = { .c = c,
                                        .request = request,
                                        .before = before,
                                        .d = d,
                                        .r = r,
                                        .several =
                                            controller_has_several_directories(c, d, request) };
    size_t n_before = before != NULL ? before->n_directories : 0;
    enum directory_fate *fates = arena_zalloc_array(d->arena, n_before, sizeof *fates);

    registration_list_open(&g);
    for (size_t i = 0; i < n_before; i++) {
        const struct image_directory *directory = &before->directories[i];
        size_t at = 0;
        while (at < g.n_open && !uuid_equal(&g.open[at].id, &directory->id)) {
            at++;
        }
        fates[i] = at < g.n_open ? judge_listed(&g, at, directory) : judge_missing(&g, directory);
    }
    for (size_t i = 0; i < g.n_open && !command->is_ahead; i++) {
        command->is_ahead = judge_ahead(&g, i);
    }
    if (r->error != KAFKA_NONE && before != NULL) {
        registration_name_offline(&g, fates);
        registration_name_at_risk(&g, fates);
    }
    if (g.several) {
        command_list_directories(command, &g, fates);
    }
    if (command->n_offline < request->unopened) {
        REFUSE_ITEM(d, r, KAFKA_KAFKA_STORAGE_ERROR,
                    "a log directory cannot be opened, and this node has never used it: repair it, "
                    "or remove it from log.dirs");
    }
    return r->error == KAFKA_NONE ? fates : NULL;
}

/* ---- while the broker runs --------------------------------------------------------------------*/

/* Adds the commands for directories that go offline or come back. Returns false if none does. */
static bool change_offline(struct controller *c, struct decision *d, const struct image_broker *b,
                           const struct meta_update_directories_request *request)
{
    enum directory_fate *fates = arena_zalloc_array(d->arena, b->n_directories, sizeof *fates);
    bool differs = false;
    for (unsigned i = 0; i < b->n_directories; i++) {
        bool offline =
            uuid_is_among(&b->directories[i].id, request->offline, (size_t)request->n_offline);
        fates[i] = offline ? DIRECTORY_OFFLINE : DIRECTORY_ONLINE;
        differs |= offline != b->directories[i].offline;
    }
    if (differs) {
        const struct command_set_directories command = { .broker = b->id,
                                                         .epoch = b->epoch,
                                                         .offline = request->offline,
                                                         .n_offline = request->n_offline };
        struct elector e;
        controller_elector(c, d, &e);
        e.directories = (struct elector_directories){ b, fates, .assigns = true };
        elector_change_directories(&e);
        controller_add_changes(c, d, &e);
        decision_add(d, COMMAND_SET_DIRECTORIES, 0, &command);
    }
    return differs;
}

enum decide_result decide_update_directories(struct controller *c, const void *in,
                                             struct decision *d, void *out)
{
    const struct meta_update_directories_request *request = in;
    struct meta_update_directories_response *r = out;
    const struct image_broker *b = image_broker(c->image, d->id.node);
    if (!controller_epoch_is(c, d, request->epoch)) {
        r->error = KAFKA_STALE_BROKER_EPOCH;
        return DECIDE_DONE;
    }
    if (decision_is_duplicate(c, d, 0) || b->n_directories < 2 ||
        change_offline(c, d, b, request)) {
        return DECIDE_DONE;
    }
    struct elector e;
    controller_elector(c, d, &e);
    for (int32_t i = 0; i < request->n_assignments; i++) {
        const struct meta_update_directories_request_assignment *a = &request->assignments[i];
        const struct image_partition *p = image_partition(c->image, &a->topic_id, a->partition);
        const struct image_directory *directory = image_directory(b, &a->directory);
        if (p != NULL && p->epoch == a->partition_epoch && directory != NULL &&
            image_has(p->replicas, p->n_replicas, b->id) &&
            !(a->is_empty && (p->leader < 0 || p->leader == b->id))) {
            elector_assign(&e, image_topic_by_id(c->image, &a->topic_id), a->partition, b,
                           directory, a->is_empty);
        }
    }
    c->election_due |= e.waits;
    decision_add_changes(d, 0, &e);
    return DECIDE_DONE;
}

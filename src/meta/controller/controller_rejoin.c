/* A node rejoins under its id with another log directory: its disk was lost and replaced, or an
 * older one is back.
 *
 * The node gives its id, or is recognised by its address and the path of its directory. The id is
 * reserved for the new directory. When the node registers, the same entry removes it from every
 * in-sync and eligible set, and it fetches everything again: nothing that it once acknowledged is
 * assumed to be there.
 *
 * It may rejoin without an operator unless
 *
 *   - the process with the other directory is alive
 *   - the disk is merely not mounted: the same path used to be on a file system of its own
 *   - it had the last complete copy of a partition; an operator may give that up (--accept-loss) */
#include "controller.h"

/* ---- recognising the node ---------------------------------------------------------------------*/

static bool has_address_of(const struct image_broker *b,
                           const struct meta_admit_node_request *request)
{
    return b->node_host != NULL && text_is(request->node_host, b->node_host) &&
           request->node_port == b->node_port;
}

int32_t controller_find_by_path(const struct controller *c,
                                const struct meta_admit_node_request *request)
{
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        for (unsigned k = 0; k < b->n_directories && has_address_of(b, request); k++) {
            if (b->directories[k].path != NULL && text_is(request->path, b->directories[k].path)) {
                return b->id;
            }
        }
    }
    return -1;
}

/* Returns the broker's directory that had the same path, on a file system that is not mounted now;
 * NULL if there is none. A different path is taken as deliberate. */
static const struct image_directory *find_unmounted(const struct image_broker *b,
                                                    const struct meta_admit_node_request *request)
{
    for (unsigned i = 0; i < b->n_directories; i++) {
        const struct image_directory *d = &b->directories[i];
        /* Both mount points are prefixes of the path. */
        if (d->path != NULL && text_is(request->path, d->path) &&
            request->mount.len < strlen(d->mount)) {
            return d;
        }
    }
    return NULL;
}

/* ---- data that only the lost disk had ---------------------------------------------------------*/

static bool has_other_replica(const struct controller *c, const int32_t *ids, unsigned n,
                              int32_t broker)
{
    for (unsigned i = 0; i < n; i++) {
        bool is_lost = image_reserves(c->image, ids[i]) && image_broker(c->image, ids[i]) != NULL;
        if (ids[i] != broker && !is_lost) {
            return true;
        }
    }
    return false;
}

bool controller_is_last_copy(const struct controller *c, const struct image_partition *p,
                             int32_t broker)
{
    return !has_other_replica(c, p->isr, p->n_isr, broker) &&
           !has_other_replica(c, p->elr, p->n_elr, broker);
}

/* The partitions that lose data with a broker's directory. */
struct disk_loss {
    struct partition_names alone;     /* no other replica is complete; the next two divide these */
    struct partition_names older;     /* other replicas have an older copy */
    struct partition_names empty;     /* there is no other replica */
    struct partition_names unknown;   /* undecided: the lost disk may have had the newest records */
    struct partition_names elsewhere; /* like `alone`, in the broker's other directories */
};

enum { NAMED_MAX = 10 };

void partition_names_add(struct partition_names *names, const struct image_topic *topic,
                         int32_t partition, struct text where, struct arena *arena)
{
    if (names->n++ < NAMED_MAX) {
        names->text =
            arena_printf(arena, "%.*s%s%s-%d%.*s", TEXT_ARG(names->text), names->n > 1 ? ", " : "",
                         topic->name, (int)partition, TEXT_ARG(where));
    }
}

struct text partition_names_text(const struct partition_names *names, struct arena *arena)
{
    return names->n > NAMED_MAX ? arena_printf(arena, "%.*s and %zu more", TEXT_ARG(names->text),
                                               names->n - NAMED_MAX)
                                : names->text;
}

/* Lists the partition's other replicas, in sync or not: " on node 3, 4 (down)", or "" if there are
 * none. */
static struct text other_copies(const struct controller *c, const struct image_partition *p,
                                int32_t broker, struct arena *arena)
{
    struct text copies = text_of("");
    for (unsigned i = 0; i < p->n_replicas; i++) {
        int32_t id = p->replicas[i];
        if (has_other_replica(c, &id, 1, broker)) {
            copies = arena_printf(arena, "%.*s%s%d%s", TEXT_ARG(copies),
                                  copies.len > 0 ? ", " : " on node ", (int)id,
                                  broker_usable(c->image, id) ? "" : " (down)");
        }
    }
    return copies;
}

/* Of several directories only the one at `path` is lost; the registration judges the others. */
static void weigh_loss(const struct controller *c, const struct image_broker *b, struct text path,
                       struct arena *arena, struct disk_loss *loss)
{
    int32_t broker = b->id;
    *loss = (struct disk_loss){ 0 };
    for (size_t t = 0; t < image_topic_count(c->image); t++) {
        const struct image_topic *topic = image_topic_at(c->image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            const struct image_directory *own = image_replica_directory(b, p);
            bool is_elsewhere = b->n_directories > 1 && own != NULL && !text_is(path, own->path);
            if (!image_has(p->replicas, p->n_replicas, broker)) {
                continue;
            }
            if (is_elsewhere) {
                if (controller_is_last_copy(c, p, broker)) {
                    partition_names_add(&loss->elsewhere, topic, i, text_of(""), arena);
                }
            } else if (controller_is_last_copy(c, p, broker)) {
                struct text copies = other_copies(c, p, broker, arena);
                partition_names_add(&loss->alone, topic, i, text_of(""), arena);
                partition_names_add(copies.len > 0 ? &loss->older : &loss->empty, topic, i, copies,
                                    arena);
            } else if (p->recovery == IMAGE_UNDECIDED && image_has(p->elr, p->n_elr, broker)) {
                partition_names_add(&loss->unknown, topic, i, text_of(""), arena);
            }
        }
    }
}

static struct text explain_loss(const struct disk_loss *loss, struct arena *arena)
{
    struct text older = text_of(""), empty = text_of(""), elsewhere = text_of("");
    if (loss->older.n > 0) {
        older = arena_printf(arena, ". %zu would go on with an older copy (%.*s)", loss->older.n,
                             TEXT_ARG(partition_names_text(&loss->older, arena)));
    }
    if (loss->empty.n > 0) {
        empty = arena_printf(arena, ". %zu would begin empty (%.*s)", loss->empty.n,
                             TEXT_ARG(partition_names_text(&loss->empty, arena)));
    }
    if (loss->elsewhere.n > 0) {
        elsewhere = arena_printf(arena,
                                 ". First mount the disks that remain, and set log.dirs and "
                                 "metadata.log.dir as they were, or the flag also gives up %.*s",
                                 TEXT_ARG(partition_names_text(&loss->elsewhere, arena)));
    }
    return arena_printf(arena, "%.*s%.*s%.*s", TEXT_ARG(older), TEXT_ARG(empty),
                        TEXT_ARG(elsewhere));
}

/* ---- the decision -----------------------------------------------------------------------------*/

bool controller_may_rejoin(const struct controller *c,
                           const struct meta_admit_node_request *request, struct decision *d,
                           struct meta_admit_node_response *r)
{
    const struct image_broker *b = image_broker(c->image, request->node_id);
    const struct image_directory *unmounted = find_unmounted(b, request);
    struct disk_loss loss;
    weigh_loss(c, b, request->path, d->arena, &loss);
    bool is_alive = !b->fenced || !controller_broker_is_gone(c, b);
    if (is_alive && has_address_of(b, request)) {
        REFUSE_ITEM(d, r, KAFKA_DUPLICATE_BROKER_REGISTRATION,
                    "node %d runs, and says that other nodes reach it at %s:%u, as this one does: "
                    "give each an address of its own (advertised.listeners), or stop that process",
                    (int)b->id, b->node_host, b->node_port);
    } else if (is_alive) {
        REFUSE_ITEM(d, r, KAFKA_DUPLICATE_BROKER_REGISTRATION,
                    "node %d runs, with another log directory: stop that process, or leave node.id "
                    "(--node-id) out, and the cluster gives this one an id that is free",
                    (int)b->id);
    } else if (unmounted != NULL) {
        REFUSE_ITEM(d, r, KAFKA_KAFKA_STORAGE_ERROR,
                    "%s was a file system of its own (%s) and is now part of %.*s (%s): is the "
                    "disk mounted? If the data is to be there from now on, give it another path "
                    "(--data-dir)",
                    unmounted->mount, controller_size_text(d->arena, unmounted->bytes),
                    TEXT_ARG(request->mount), controller_size_text(d->arena, request->bytes));
    } else if (loss.alone.n > 0 && !request->accept_loss) {
        REFUSE_ITEM(d, r, KAFKA_KAFKA_STORAGE_ERROR,
                    "node %d has the only copy of %zu partition%s (%.*s), and this is not the disk "
                    "that it is on: bring that back, or give them up with --accept-loss%.*s",
                    (int)b->id, loss.alone.n, loss.alone.n > 1 ? "s" : "",
                    TEXT_ARG(partition_names_text(&loss.alone, d->arena)),
                    TEXT_ARG(explain_loss(&loss, d->arena)));
    } else if (loss.unknown.n > 0 && !request->accept_loss) {
        REFUSE_ITEM(d, r, KAFKA_BROKER_NOT_AVAILABLE,
                    "the disk that node %d had before may hold the newest records of %zu "
                    "partition%s (%.*s): bring it back; or go on without it: "
                    "chronikctl partition elect --unclean",
                    (int)b->id, loss.unknown.n, loss.unknown.n > 1 ? "s" : "",
                    TEXT_ARG(partition_names_text(&loss.unknown, d->arena)));
    }
    return r->error == KAFKA_NONE;
}

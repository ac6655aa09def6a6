/* Adoption of the topics in log directories: Apache Kafka's, or chronikd's after the Raft directory
 * was lost.
 *
 * Each node reports the logs of a directory that the metadata does not know. If any directory has
 * topics, the controller waits for all voters, for all registered brokers, and for every broker
 * with replicas in Kafka's metadata (kafka_brokers.h). It then adopts everything in one decision. A
 * new cluster without topics proceeds with a majority.
 *
 * After an unsafe recovery (src/meta/node/unsafe_recovery.c) the brokers report one by one, and
 * each may have a more complete replica than those before, so partitions stay undecided until all
 * have reported. Replicas and partitions can therefore be added to topics that are already known.
 *
 * If there is Kafka metadata, its newest copy determines the settings and the replicas, and only a
 * member of its in-sync set may lead. Without it, the replica with the highest last epoch and
 * durable end is in sync, a topic has as many replicas as were found, and its retention is
 * unlimited (image_topic_configs()). Producer ids that occur in a log are never allocated again. */
#include "meta/controller/controller.h"

#include "meta/image/internal.h"
#include "meta/controller/topics/topic_name.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/topic_kind.h>

typedef const struct meta_report_directory_request report_request;

/* ---- waiting for reports ----------------------------------------------------------------------*/

static bool has_unknown_directory(const struct image_broker *b)
{
    for (unsigned i = 0; i < b->n_directories; i++) {
        if (!b->directories[i].known && !b->directories[i].offline) {
            return true;
        }
    }
    return false;
}

bool adoption_misses(const struct image_broker *broker)
{
    return broker->fenced && !has_unknown_directory(broker);
}

const struct image_broker *controller_awaited_broker(const struct controller *c)
{
    bool waits = c->adoption.is_recovered && !c->adoption.has_elected_unclean;
    for (size_t i = 0; waits && i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        if (has_unknown_directory(b)) {
            return b;
        }
    }
    return NULL;
}

/* Returns true if the broker has no directory left to report. One report covers all its unknown
 * directories that are online. */
static bool has_reported_all(const struct controller *c, const struct image_broker *b)
{
    for (size_t i = 0; i < c->adoption.n_reports; i++) {
        if (c->adoption.reports[i].node == b->id &&
            image_directory(b, &c->adoption.reports[i].request->directory) != NULL) {
            return true;
        }
    }
    return !has_unknown_directory(b);
}

bool controller_has_report_of(const struct controller *c, int32_t node)
{
    const struct image_broker *b = image_broker(c->image, node);
    return b != NULL && has_reported_all(c, b);
}

/* Returns true if a directory has topics, or comes from a cluster whose topics other nodes may
 * have. */
static bool has_unknown_topics(const struct controller *c)
{
    for (size_t i = 0; i < c->adoption.n_reports; i++) {
        if (c->adoption.reports[i].request->n_topics > 0 ||
            c->adoption.reports[i].request->kafka != NULL) {
            return true;
        }
    }
    for (size_t i = 0; i < c->formation.n_registrants; i++) {
        if (c->formation.registrants[i].cluster_id[0] != '\0') {
            return true;
        }
    }
    return false;
}

static bool has_asked_to_register(const struct controller *c, int32_t node)
{
    for (size_t i = 0; i < c->formation.n_registrants; i++) {
        if (c->formation.registrants[i].node == node) {
            return true;
        }
    }
    return false;
}

/* Returns true if a broker of a recovered cluster has yet to report; adoption does not wait for
 * it. */
static bool more_reports_expected(const struct controller *c)
{
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        if (!has_reported_all(c, image_broker_at(c->image, i))) {
            return true;
        }
    }
    return false;
}

/* Returns true if no directory has been adopted yet, and a registered broker has yet to report. A
 * broker that is down counts too, because clients could otherwise take the names of its topics. */
static bool first_adoption_lacks_report(const struct controller *c)
{
    bool lacks = false;
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        if (!has_unknown_directory(b)) {
            return false;
        }
        lacks |= !has_reported_all(c, b);
    }
    return lacks && !c->adoption.is_recovered && image_topic_count(c->image) == 0;
}

static bool may_adopt(const struct controller *c)
{
    if (kafka_brokers_are_awaited(&c->adoption.kafka)) {
        return false;
    }
    if (c->adoption.kafka.image != NULL) {
        return true;
    }
    bool found = has_unknown_topics(c);
    if (found && first_adoption_lacks_report(c)) {
        return false;
    }
    unsigned n_reported = 0;
    for (size_t i = 0; i < c->n_nodes; i++) {
        const struct controller_node *node = &c->nodes[i];
        const struct image_broker *b = image_broker(c->image, node->id);
        if (!node->votes) {
            continue; /* it joined after the cluster had adopted what there was */
        }
        if (b != NULL && has_reported_all(c, b)) {
            n_reported++;
        } else if (image_is_removed(c->image, node->id) ||
                   node_set_has(&c->adoption.kafka.given_up, node->id)) {
            continue; /* it will not report; a removed node votes until its successor serves */
        } else if (found || (b == NULL ? has_asked_to_register(c, node->id)
                                       : !controller_broker_is_gone(c, b))) {
            return false;
        }
    }
    return n_reported > c->n_voters / 2;
}

/* Returns true if the reported logs, deleted ones aside, are exactly the broker's replicas. */
static bool report_fits_image(const struct image *image, int32_t broker, report_request *request)
{
    size_t n_logs = 0, n_replicas = 0;
    for (int32_t t = 0; t < request->n_topics; t++) {
        const struct meta_report_directory_request_topic *topic = &request->topics[t];
        for (int32_t k = 0; k < topic->n_logs && !image_has_deleted(image, &topic->id); k++) {
            if (!image_places(image, &topic->id, topic->logs[k].partition, broker)) {
                return false;
            }
            n_logs++;
        }
    }
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            n_replicas += image_has(p->replicas, p->n_replicas, broker);
        }
    }
    return n_logs >= n_replicas;
}

/* A directory that this metadata has used, and that is reported again, has seen lost entries. If
 * these have made or moved partitions, a broker that is down may have the rest of them, which would
 * start empty without it. */
static bool report_needs_absent_broker(const struct image *image, int32_t broker,
                                       const struct image_directory *directory,
                                       report_request *request)
{
    for (size_t i = 0; directory->stamped > 0 && i < image_broker_count(image); i++) {
        const struct image_broker *other = image_broker_at(image, i);
        if (other->id != broker && adoption_misses(other)) {
            return !report_fits_image(image, broker, request);
        }
    }
    return false;
}

/* ---- the reported replicas --------------------------------------------------------------------*/

/* A replica of a partition, as it was reported. */
struct reported_replica {
    int32_t node, last_epoch;
    int64_t end_offset;
    struct uuid directory; /* zero: unassigned */
};

struct adoption {
    struct controller *c;
    struct decision *d;
    const struct image *kafka;  /* Apache Kafka's metadata; NULL if no node has it */
    struct image *made;         /* the topics of this decision, by name and id */
    bool lacks_broker_settings; /* Kafka's, which topics inherit, could not be imported */
    bool undecided;             /* more replicas may yet be reported */
    struct command_change_partitions_change *changes; /* of partitions that are undecided */
    size_t n_changes, changes_cap;
    size_t turn; /* among the brokers that take the replicas of given-up brokers */

    /* For the current topic. */
    int32_t n_partitions;
    struct reported_replica *reported; /* n_reports slots for each partition */
    unsigned *n_reported;
};

/* Finds a topic in a report, trying the index `hint` first. Returns NULL if it is not there. */
static const struct meta_report_directory_request_topic *
find_reported(report_request *request, const struct uuid *topic_id, int32_t hint)
{
    if (hint < request->n_topics && uuid_equal(&request->topics[hint].id, topic_id)) {
        return &request->topics[hint];
    }
    for (int32_t t = 0; t < request->n_topics; t++) {
        if (uuid_equal(&request->topics[t].id, topic_id)) {
            return &request->topics[t];
        }
    }
    return NULL;
}

static void note_reported_replicas(struct adoption *a, const struct controller_report *report,
                                   const struct meta_report_directory_request_topic *topic)
{
    /* A broker with several directories assigns its replicas later. */
    const struct image_broker *b = image_broker(a->c->image, report->node);
    const struct uuid directory =
        b != NULL && b->n_directories > 1 ? UUID_ZERO : report->request->directory;
    for (int32_t k = 0; k < topic->n_logs; k++) {
        const struct meta_report_directory_request_log *log = &topic->logs[k];
        if (log->partition < 0 || log->partition >= a->n_partitions ||
            a->n_reported[log->partition] == a->c->adoption.n_reports) {
            continue;
        }
        size_t at =
            (size_t)log->partition * a->c->adoption.n_reports + a->n_reported[log->partition]++;
        a->reported[at] = (struct reported_replica){ .node = report->node,
                                                     .last_epoch = log->last_epoch,
                                                     .end_offset = log->end_offset,
                                                     .directory = directory };
    }
}

/* Finds all replicas that were reported of a topic. */
static void gather_reported_replicas(struct adoption *a, const struct uuid *topic_id, int32_t hint,
                                     int32_t n_known)
{
    const struct controller *c = a->c;
    const struct meta_report_directory_request_topic **found =
        arena_zalloc_array(a->d->arena, c->adoption.n_reports, sizeof *found);
    a->n_partitions = n_known > 0 ? n_known : 1;
    for (size_t i = 0; i < c->adoption.n_reports; i++) {
        found[i] = find_reported(c->adoption.reports[i].request, topic_id, hint);
        if (found[i] != NULL && n_known == 0) {
            int64_t n_before = min_i64(found[i]->partition_count, IMAGE_PARTITIONS_MAX);
            a->n_partitions = (int32_t)max_i64(a->n_partitions, n_before);
            for (int32_t k = 0; k < found[i]->n_logs; k++) {
                int32_t partition = found[i]->logs[k].partition;
                if (partition >= a->n_partitions && partition < IMAGE_PARTITIONS_MAX) {
                    a->n_partitions = partition + 1;
                }
            }
        }
    }
    size_t n = (size_t)a->n_partitions;
    a->reported = arena_zalloc_array(a->d->arena, n * c->adoption.n_reports, sizeof *a->reported);
    a->n_reported = arena_zalloc_array(a->d->arena, n, sizeof *a->n_reported);
    for (size_t i = 0; i < c->adoption.n_reports; i++) {
        if (found[i] != NULL) {
            note_reported_replicas(a, &c->adoption.reports[i], found[i]);
        }
    }
}

/* ---- one partition ----------------------------------------------------------------------------*/

/* Returns the replica with the highest last epoch and end offset, among the nodes `ids` (NULL:
 * all). */
static const struct reported_replica *best_of(const struct reported_replica *reported, unsigned n,
                                              const int32_t *ids, unsigned n_ids)
{
    const struct reported_replica *best = NULL;
    for (unsigned i = 0; i < n; i++) {
        const struct reported_replica *h = &reported[i];
        if ((ids == NULL || image_has(ids, n_ids, h->node)) &&
            (best == NULL || h->last_epoch > best->last_epoch ||
             (h->last_epoch == best->last_epoch && h->end_offset > best->end_offset))) {
            best = h;
        }
    }
    return best;
}

/* Gets Kafka's replicas, except those that a reassignment had yet to bring in sync. Other brokers
 * take the places of absent brokers, so that the replication factor stays. */
static unsigned known_replicas(struct adoption *a, const struct image_partition *known,
                               int32_t *ids)
{
    const struct node_set *holders = &a->c->adoption.kafka.holders;
    unsigned n = 0, n_wanted = 0;
    for (unsigned i = 0; known != NULL && i < known->n_replicas; i++) {
        int32_t id = known->replicas[i];
        if (!image_has(known->adding, known->n_adding, id) ||
            image_has(known->isr, known->n_isr, id)) {
            n_wanted++;
            if (controller_has_report_of(a->c, id)) {
                ids[n++] = id;
            }
        }
    }
    /* An unfinished new replica may be the only remaining copy. */
    for (unsigned i = 0; n < n_wanted && i < known->n_adding + holders->n; i++) {
        int32_t id = i < known->n_adding ? known->adding[i] : holders->ids[a->turn++ % holders->n];
        if (controller_has_report_of(a->c, id) && !image_has(ids, n, id)) {
            ids[n++] = id;
        }
    }
    return n;
}

/* Returns true if all of Kafka's replicas are given up, or Kafka had no such partition. */
static bool adoption_may_start_empty(const struct adoption *a, const struct image_partition *known)
{
    for (unsigned i = 0; known != NULL && i < known->n_replicas; i++) {
        if (!node_set_has(&a->c->adoption.kafka.given_up, known->replicas[i])) {
            return false;
        }
    }
    return true;
}

/* Returns the reported replica that has all acknowledged records; NULL if there is none. */
static const struct reported_replica *find_leader(const struct reported_replica *reported,
                                                  unsigned n, const struct image_partition *known)
{
    const struct reported_replica *best =
        best_of(reported, n, known ? known->isr : NULL, known ? known->n_isr : 0);
    return best == NULL && known != NULL ? best_of(reported, n, known->elr, known->n_elr) : best;
}

static struct uuid *adoption_directories_of(struct arena *arena, const int32_t *ids, unsigned n,
                                            const struct reported_replica *reported,
                                            unsigned n_reported)
{
    struct uuid *to = arena_zalloc_array(arena, n, sizeof *to);
    for (unsigned i = 0; i < n; i++) {
        const struct reported_replica *h = best_of(reported, n_reported, &ids[i], 1);
        to[i] = h != NULL ? h->directory : to[i];
    }
    return to;
}

/* The leader gets a new epoch, since a replica that is reported later may have more of the last
 * one. A partition without any replica is placed on `fallback_node`. */
static struct command_create_partitions_partition
adopted_partition(struct adoption *a, int32_t index, const struct image_partition *known,
                  int32_t fallback_node)
{
    struct arena *arena = a->d->arena;
    const struct reported_replica *reported =
        &a->reported[(size_t)index * a->c->adoption.n_reports];
    unsigned n_reported = a->n_reported[index];
    const struct reported_replica *highest = best_of(reported, n_reported, NULL, 0);
    const struct reported_replica *leader = find_leader(reported, n_reported, known);
    int32_t ids[IMAGE_REPLICAS_MAX];
    unsigned n = known_replicas(a, known, ids);
    if (n == 0 && highest != NULL) {
        ids[n++] = highest->node;
        for (unsigned i = 0; i < n_reported; i++) {
            if (!image_has(ids, n, reported[i].node)) {
                ids[n++] = reported[i].node;
            }
        }
    }
    if (n == 0) {
        ids[n++] = fallback_node;
    }
    bool starts_empty = highest == NULL && adoption_may_start_empty(a, known);
    int32_t isr = leader != NULL ? leader->node : starts_empty ? ids[0] : -1;
    isr = image_has(ids, n, isr) ? isr : -1;
    int64_t epoch = max_i64(highest ? highest->last_epoch : -1, known ? known->leader_epoch : -1);
    return (struct command_create_partitions_partition){
        .leader = isr >= 0 && broker_usable(a->c->image, isr) ? isr : -1,
        .leader_epoch = adoption_epoch_after(epoch),
        .replicas = arena_dup(arena, ids, n * sizeof ids[0]),
        .n_replicas = (int32_t)n,
        .isr = arena_dup(arena, &isr, sizeof isr),
        .n_isr = isr >= 0,
        .directories = adoption_directories_of(arena, ids, n, reported, n_reported),
        .n_directories = highest != NULL ? (int32_t)n : -1,
    };
}

/* Adds a change that makes the partition undecided, with `replicas` eligible. The epochs are those
 * that the partition will have when the change is applied. */
static struct command_change_partitions_change *
add_undecided(struct adoption *a, const struct uuid *topic_id, int32_t partition,
              int32_t leader_epoch, int32_t epoch, int32_t *replicas, int32_t n)
{
    a->changes = mem_grow(a->changes, &a->changes_cap, a->n_changes + 1, sizeof *a->changes);
    struct command_change_partitions_change *change = &a->changes[a->n_changes++];
    *change = command_change_partitions_change_default;
    change->topic_id = *topic_id;
    change->partition = partition;
    change->leader_epoch = leader_epoch;
    change->partition_epoch = epoch;
    change->recovery = IMAGE_UNDECIDED;
    change->elr = replicas;
    change->n_elr = n;
    change->n_isr = change->n_replicas = change->n_adding = change->n_removing =
        change->n_directories = -1;
    return change;
}

/* Builds the partitions from `first` on, as they were reported. */
static struct command_create_partitions_partition *
adopted_partitions(struct adoption *a, const struct uuid *topic_id, int32_t first,
                   const struct image_topic *known)
{
    size_t n = (size_t)(a->n_partitions - first);
    struct command_create_partitions_partition *made =
        arena_zalloc_array(a->d->arena, n, sizeof *made);
    for (size_t i = 0; i < n; i++) {
        int32_t index = first + (int32_t)i;
        made[i] =
            adopted_partition(a, index, known ? &known->partitions[index] : NULL, a->d->id.node);
        if (a->undecided && known == NULL) {
            made[i].leader = -1;
            made[i].n_isr = 0;
            add_undecided(a, topic_id, index, made[i].leader_epoch, 0, made[i].replicas,
                          made[i].n_replicas);
        }
    }
    return made;
}

/* ---- settings ---------------------------------------------------------------------------------*/

static void put_config(struct adoption *a, struct command_create_partitions_made *made,
                       struct text name, struct text value)
{
    made->configs[made->n_configs++] =
        (struct command_create_partitions_config){ .name = name,
                                                   .value = arena_text(a->d->arena, value) };
}

static bool has_config(const struct command_create_partitions_made *made, const char *name)
{
    for (int32_t i = 0; i < made->n_configs; i++) {
        if (text_is(made->configs[i].name, name)) {
            return true;
        }
    }
    return false;
}

/* Imports the Kafka settings that chronikd supports. If their effect on old records is uncertain,
 * retention is unlimited. */
static void take_configs(struct adoption *a, const struct image_topic *known,
                         struct command_create_partitions_made *made)
{
    const struct image_configs *safe = image_topic_configs(
        &(struct image_topic){ .name = known->name, .adopted = true, .internal = made->internal });
    made->configs =
        arena_zalloc_array(a->d->arena, known->configs.n + safe->n, sizeof *made->configs);
    bool certain = !a->lacks_broker_settings;
    for (size_t i = 0; i < known->configs.n; i++) {
        const struct image_config *from = &known->configs.items[i];
        const struct config_def *def = config_find(CONFIG_TOPIC, text_of(from->name));
        struct buf value = { 0 };
        if (def != NULL && config_parse(def, text_of(from->value), &value)) {
            put_config(a, made, text_of(def->name), text_part((char *)value.data, value.len));
        } else if (def != NULL) {
            certain = false;
        }
        buf_release(&value);
    }
    for (size_t i = 0; i < safe->n && !certain; i++) {
        if (!has_config(made, safe->items[i].name)) {
            put_config(a, made, text_of(safe->items[i].name), text_of(safe->items[i].value));
        }
    }
}

/* Imports the settings of a group, or dynamic broker settings, which topics inherit. */
static void take_settings(struct adoption *a, const struct resource_entry *from)
{
    struct config_layers layers = controller_layers(a->c);
    const struct config_target target = {
        .scope = from->type == IMAGE_GROUP ? CONFIG_GROUP : CONFIG_BROKER,
        .all_brokers = from->name[0] == '\0',
        .below = &layers,
        .level = LEVEL_MAX, /* a setting that is left out now would never be imported */
    };
    struct command_change_configs command = { .type = (int8_t)from->type,
                                              .name = text_of(from->name) };
    command.changes = arena_zalloc_array(a->d->arena, from->configs.n, sizeof *command.changes);
    for (size_t i = 0; i < from->configs.n; i++) {
        const struct image_config *item = &from->configs.items[i];
        const struct config_def *def = config_find(target.scope, text_of(item->name));
        const struct config_op op = { CONFIG_SET, text_of(item->name), text_of(item->value) };
        struct config_changes changes = { 0 };
        struct text message;
        if (def != NULL && def->type != CONFIG_PASSWORD &&
            config_alter(&target, &op, 1, a->d->arena, &changes, &message) == KAFKA_NONE &&
            changes.n == 1) {
            command.changes[command.n_changes++] =
                (struct command_change_configs_change){ .name = changes.items[0].name,
                                                        .value = changes.items[0].value };
        }
    }
    if (command.n_changes > 0) {
        decision_add(a->d, COMMAND_CHANGE_CONFIGS, -1, &command);
    }
}

/* Broker settings are imported only into a cluster without topics, since existing topics would
 * inherit them too. A group that has settings here keeps them. */
static void take_kafka_settings(struct adoption *a)
{
    for (size_t i = 0; a->kafka != NULL && i < a->kafka->n_resources; i++) {
        const struct resource_entry *r = &a->kafka->resources[i];
        bool has_own = image_configs(a->c->image, r->type, text_of(r->name)) != NULL;
        if (r->type == IMAGE_BROKER && (has_own || image_topic_count(a->c->image) > 0)) {
            a->lacks_broker_settings = true;
        } else if (r->type == IMAGE_BROKER ||
                   (r->type == IMAGE_GROUP && !has_own && a->d->level >= LEVEL_OF_GROUPS)) {
            take_settings(a, r);
        }
    }
}

/* Kafka's separate controllers have no disks for partitions, so they are cordoned. */
static void cordon_kafka_controllers(struct adoption *a)
{
    const struct controller *c = a->c;
    const struct config_layers own = { .file = c->file };
    if (config_list_has(config_text(&own, SETTING_PROCESS_ROLES), "broker")) {
        return;
    }
    struct command_change_configs_change change = {
        .name = text_of(config_broker_setting(SETTING_CHRONIK_DUTY)->name),
        .value = text_of("resting"),
    };
    for (size_t i = 0; i < c->n_nodes; i++) {
        int32_t id = c->nodes[i].id;
        if (c->nodes[i].votes && !node_set_has(&c->adoption.kafka.holders, id)) {
            const struct command_change_configs command = {
                .type = IMAGE_BROKER,
                .name = arena_printf(a->d->arena, "%d", (int)id),
                .changes = &change,
                .n_changes = 1,
            };
            decision_add(a->d, COMMAND_CHANGE_CONFIGS, -1, &command);
        }
    }
}

/* ---- topics -----------------------------------------------------------------------------------*/

static void adopt(struct adoption *a, int item, int32_t hint,
                  const struct meta_report_directory_request_topic *topic)
{
    const struct image_topic *known = a->kafka ? image_topic_by_id(a->kafka, &topic->id) : NULL;
    gather_reported_replicas(a, &topic->id, hint, known ? known->n_partitions : 0);
    struct command_create_partitions_made made = { .name = topic->name,
                                                   .adopted = known == NULL,
                                                   .internal =
                                                       topic_name_is_internal(topic->name) };
    /* For other topics it is unknown whether the factor was explicit. */
    made.by_default = made.internal;
    if (known != NULL) {
        take_configs(a, known, &made);
    }
    const struct command_create_partitions command = {
        .topic_id = topic->id,
        .made = &made,
        .partitions = adopted_partitions(a, &topic->id, 0, known),
        .n_partitions = a->n_partitions,
    };
    decision_add(a->d, COMMAND_CREATE_PARTITIONS, item, &command);
}

/* Adds reported replicas that the metadata does not have to an undecided partition. */
static void add_replicas(struct adoption *a, const struct image_topic *now, int32_t partition)
{
    const struct image_partition *p = &now->partitions[partition];
    const struct reported_replica *reported =
        &a->reported[(size_t)partition * a->c->adoption.n_reports];
    int32_t replicas[IMAGE_REPLICAS_MAX], eligible[IMAGE_REPLICAS_MAX];
    unsigned n = p->n_replicas, n_eligible = p->n_elr;
    memcpy(replicas, p->replicas, n * sizeof *replicas);
    memcpy(eligible, p->elr, n_eligible * sizeof *eligible);
    for (unsigned i = 0; i < a->n_reported[partition]; i++) {
        if (!image_has(replicas, n, reported[i].node) && n < IMAGE_REPLICAS_MAX) {
            replicas[n++] = eligible[n_eligible++] = reported[i].node;
        }
    }
    if (p->recovery == IMAGE_UNDECIDED && n > p->n_replicas) {
        struct arena *arena = a->d->arena;
        struct command_change_partitions_change *change = add_undecided(
            a, &now->id, partition, p->leader_epoch, p->epoch,
            arena_dup(arena, eligible, n_eligible * sizeof *eligible), (int32_t)n_eligible);
        change->replicas = arena_dup(arena, replicas, n * sizeof *replicas);
        change->n_replicas = (int32_t)n;
    }
}

/* Adopts additional replicas and partitions of a topic that is already known. */
static void adopt_rest(struct adoption *a, int item, int32_t hint, const struct image_topic *now)
{
    gather_reported_replicas(a, &now->id, hint, 0);
    for (int32_t i = 0; i < now->n_partitions && i < a->n_partitions; i++) {
        add_replicas(a, now, i);
    }
    if (a->n_partitions > now->n_partitions) {
        const struct command_create_partitions command = {
            .topic_id = now->id,
            .first = now->n_partitions,
            .partitions = adopted_partitions(a, &now->id, now->n_partitions, NULL),
            .n_partitions = a->n_partitions - now->n_partitions,
        };
        decision_add(a->d, COMMAND_CREATE_PARTITIONS, item, &command);
    }
}

/* `r` is NULL if the topic is in another node's report; that node gets the rejection when its own
 * report is decided. */
static void adopt_reported_topic(struct adoption *a, int item, int32_t hint,
                                 const struct meta_report_directory_request_topic *topic,
                                 struct meta_report_directory_response *r)
{
    const struct image *image = a->c->image;
    const struct image_topic *now = image_topic_by_id(image, &topic->id);
    struct text message = text_of("another topic has this name: delete it, or keep this one's "
                                  "files for another cluster");
    enum kafka_error error = KAFKA_NONE;
    if (image_topic_by_id(a->made, &topic->id) != NULL) {
        return; /* already adopted from another directory */
    }
    if (now != NULL) {
        image_add_topic(a->made, &topic->id, topic->name);
        adopt_rest(a, item, hint, now);
        return;
    }
    if (image_topic(image, topic->name) != NULL || image_topic(a->made, topic->name) != NULL) {
        error = KAFKA_TOPIC_ALREADY_EXISTS;
    } else {
        error = topic_name_check(topic->name, NULL, a->d->arena, &message);
    }
    if (error == KAFKA_NONE) {
        image_add_topic(a->made, &topic->id, topic->name);
        adopt(a, item, hint, topic);
    } else if (r != NULL) {
        r->topics[r->n_topics++] = (struct meta_report_directory_response_topic){
            .id = topic->id, .name = topic->name, .error = (int16_t)error, .message = message
        };
    }
}

/* The order in which topics get their names. */
enum name_claim { CLAIM_OF_KAFKA, CLAIM_OF_LOG, CLAIM_OF_DELETED, CLAIM_COUNT };

static enum name_claim adoption_claim_of(const struct adoption *a, const struct uuid *topic_id)
{
    if (image_has_deleted(a->c->image, topic_id)) {
        return CLAIM_OF_DELETED;
    }
    return a->kafka != NULL && image_topic_by_id(a->kafka, topic_id) != NULL ? CLAIM_OF_KAFKA
                                                                             : CLAIM_OF_LOG;
}

static int report_compare_newest_first(const void *left, const void *right)
{
    const struct controller_report *x = left, *y = right;
    if (x->request->metadata_index != y->request->metadata_index) {
        return x->request->metadata_index > y->request->metadata_index ? -1 : 1;
    }
    return (x->node > y->node) - (x->node < y->node);
}

/* A topic of Kafka's keeps its name even without a log. Otherwise a deleted namesake would take the
 * name, or a client would create an empty topic in its place. */
static void adopt_topics_without_logs(struct adoption *a)
{
    for (size_t t = 0; t < image_topic_count(a->kafka); t++) {
        const struct image_topic *known = image_topic_at(a->kafka, t);
        const struct meta_report_directory_request_topic topic = { .id = known->id,
                                                                   .name = text_of(known->name) };
        if (known->n_partitions > 0 && !image_has_deleted(a->c->image, &known->id)) {
            adopt_reported_topic(a, -1, 0, &topic, NULL);
        }
    }
}

/* Adopts the topics of all reports. Only a node that has missed a deletion still has the deleted
 * topic, so among equal claims to a name the node that has seen the newest metadata wins. */
static void adopt_reported_topics(struct adoption *a, report_request *own,
                                  struct meta_report_directory_response *r)
{
    size_t n = a->c->adoption.n_reports;
    struct controller_report *reports =
        arena_dup(a->d->arena, a->c->adoption.reports, n * sizeof *reports);
    if (n > 1) {
        qsort(reports, n, sizeof *reports, report_compare_newest_first);
    }
    for (enum name_claim claim = 0; claim < CLAIM_COUNT; claim++) {
        for (size_t i = 0; i < n; i++) {
            report_request *request = reports[i].request;
            for (int32_t t = 0; t < request->n_topics; t++) {
                if (adoption_claim_of(a, &request->topics[t].id) == claim) {
                    adopt_reported_topic(a, request == own ? t : -1, t, &request->topics[t],
                                         request == own ? r : NULL);
                }
            }
        }
        if (claim == CLAIM_OF_KAFKA && a->kafka != NULL && image_topic_count(a->c->image) == 0) {
            adopt_topics_without_logs(a);
        }
    }
}

/* ---- producer ids -----------------------------------------------------------------------------*/

/* If an id were allocated twice, a log that remembers the first producer would take the second
 * one's first batch for a duplicate, and acknowledge it without writing it. Also, a client may hold
 * an id that it has not used yet. */
static void skip_producer_ids(struct adoption *a)
{
    int64_t next = image_next_producer_id(a->c->image), highest = -1;
    int64_t wanted = a->kafka != NULL ? image_next_producer_id(a->kafka) : 0;
    for (size_t i = 0; i < a->c->adoption.n_reports; i++) {
        const report_request *request = a->c->adoption.reports[i].request;
        highest = max_i64(highest, request->highest_producer_id);
        highest = max_i64(highest, request->n_topics > 0 ? 0 : -1);
    }
    if (highest >= max_i64(next, wanted)) {
        wanted = min_i64(highest, PRODUCER_ID_MAX) + 1 + PRODUCER_IDS_UNUSED;
    }
    if (wanted > next) {
        const struct command_allocate_producer_ids command = {
            .count = (int32_t)min_i64(wanted - next, INT32_MAX), .next = wanted
        };
        decision_add(a->d, COMMAND_ALLOCATE_PRODUCER_IDS, -1, &command);
    }
}

/* ---- the request ------------------------------------------------------------------------------*/

static void adoption_decide(struct controller *c, struct decision *d, report_request *request,
                            struct meta_report_directory_response *r)
{
    struct adoption a = { .c = c,
                          .d = d,
                          .kafka = c->adoption.kafka.image,
                          .made = image_new(),
                          .undecided = more_reports_expected(c) };
    r->topics = arena_zalloc_array(d->arena, (size_t)request->n_topics, sizeof *r->topics);
    skip_producer_ids(&a);
    take_kafka_settings(&a);
    if (a.kafka != NULL) {
        controller_take_over(c, d, a.kafka);
    }
    if (a.kafka != NULL && image_topic_count(c->image) == 0) {
        cordon_kafka_controllers(&a);
    }
    adopt_reported_topics(&a, request, r);
    if (a.n_changes > 0) {
        const struct command_change_partitions command = { a.changes, (int32_t)a.n_changes };
        decision_add(d, COMMAND_CHANGE_PARTITIONS, -1, &command);
    }
    free(a.changes);
    kafka_brokers_finish(&c->adoption.kafka);
    image_free(a.made);
}

enum decide_result decide_report_directory(struct controller *c, const void *in, struct decision *d,
                                           void *out)
{
    report_request *request = in;
    struct meta_report_directory_response *r = out;
    const struct image_broker *b = image_broker(c->image, d->id.node);
    if (b != NULL && uuid_is_zero(&b->incarnation)) { /* as in decide_broker_state() */
        REFUSE_ITEM(d, r, KAFKA_BROKER_ID_NOT_REGISTERED, "the voters have been recovered");
        return DECIDE_DONE;
    }
    if (!controller_epoch_is(c, d, request->epoch)) {
        REFUSE_ITEM(d, r, KAFKA_STALE_BROKER_EPOCH, "the broker has registered again");
        return DECIDE_DONE;
    }
    check(b != NULL);
    const struct image_directory *directory = image_directory(b, &request->directory);
    if (directory == NULL) {
        REFUSE_ITEM(d, r, KAFKA_LOG_DIR_NOT_FOUND,
                    "the broker has not been registered with this directory");
        return DECIDE_DONE;
    }
    if (directory->known) {
        decision_is_duplicate(c, d, d->n_items - 1);
        return DECIDE_DONE;
    }
    kafka_brokers_update(c);
    bool waits = !may_adopt(c);
    c->adoption.awaits_reports = waits && has_unknown_topics(c);
    if (waits || report_needs_absent_broker(c->image, b->id, directory, request)) {
        return DECIDE_LATER;
    }
    adoption_decide(c, d, request, r);
    struct command_settle_directory command = { .broker = b->id, .epoch = b->epoch };
    for (const struct image_directory *other = b->directories;
         other < b->directories + b->n_directories; other++) {
        if (other != directory && !other->known && !other->offline) {
            command.directory = other->id;
            decision_add(d, COMMAND_SETTLE_DIRECTORY, -1, &command);
        }
    }
    command.directory = request->directory;
    decision_add(d, COMMAND_SETTLE_DIRECTORY, (int)d->n_items - 1, &command);
    controller_want_election(c); /* undecided partitions may have waited for this report */
    return DECIDE_DONE;
}

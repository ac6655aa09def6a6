/* The notes of kept_space.h. A node that does not respond, or does not tell, is left out. */
#include "kept_space.h"

#include "in_place.h"
#include "tools/admin/requests.h"
#include "tools/admin/seek.h"
#include "tools/shell/units.h"

#include <chronik/meta/config.h>

enum { KEPT_SPACE_CALL_S = 5, KEPT_SPACE_NAMED = 100 /* topics in a command */ };
enum { KEPT_SPACE_CHECKED = 10 /* topics whose grace period a plan reads */ };

static const char KEPT_SPACE_NO_UNDO[] =
    "warning: treat this as permanent, because the cluster reports no undo";

static const struct describe_usage_response *
kept_space_ask(struct ctl *ctl, int32_t node, const struct topics *topics, int64_t added_bytes)
{
    const struct describe_usage_request request = { .lists_kept = true, .added_size = added_bytes };
    struct client_call *call = admin_begin(&ctl->admin, &wire_describe_usage, 0, node, &request);
    client_set_timeout(call, KEPT_SPACE_CALL_S * NS_PER_S);
    const struct describe_usage_response *usage = admin_try(&ctl->admin, call);
    for (int32_t i = 0; usage != NULL && i < usage->n_hidden; i++) {
        const struct describe_usage_response_hidden *hidden = &usage->hidden[i];
        struct partition_stats *stats = topics_stats(topics, hidden->topic, hidden->partition);
        if (stats != NULL) {
            stats->hidden_size = hidden->size;
            stats->hidden_end = hidden->end;
        }
    }
    return usage;
}

struct kept_space kept_space_read(struct ctl *ctl, const struct cluster_view *view)
{
    struct kept_space sum = { 0 };
    for (const struct node_view *node = view->nodes; node < view->nodes + view->n_nodes; node++) {
        const struct describe_usage_response *usage =
            node->level >= 0 ? kept_space_ask(ctl, node->id, &view->topics, 0) : NULL;
        sum.bytes += usage != NULL ? usage->kept_size : 0;
        sum.excess_bytes += usage != NULL ? usage->excess_size : 0;
    }
    return sum;
}

/* Returns the topic's id in `kept list`, which does not cover other kept data of that name. */
static struct text kept_space_id(struct ctl *ctl, const struct topic *topic, bool is_deleted)
{
    char id[UUID_TEXT_LEN + 1];
    return arena_printf(&ctl->admin.arena, "%s%s",
                        is_deleted ? "" : "records:", uuid_format(&topic->metadata->topic_id, id));
}

/* ---- copies -----------------------------------------------------------------------------------*/

struct hidden_copies {
    int64_t bytes, most;
    const struct topic *largest; /* has the partition with the most hidden bytes */
};

static void hidden_copies_add(struct hidden_copies *sum, const struct topic *topic, int64_t bytes)
{
    sum->bytes += bytes;
    sum->largest = bytes > sum->most ? topic : sum->largest;
    sum->most = max_i64(sum->most, bytes);
}

static const char *hidden_copies_text(struct ctl *ctl, const struct hidden_copies *sum)
{
    struct arena *arena = &ctl->admin.arena;
    if (sum->largest == NULL) {
        return NULL;
    }
    const struct remedy drop = REMEDY("`chronikctl kept drop {topics}`", arena,
                                      .topic = kept_space_id(ctl, sum->largest, false));
    return arena_printf(arena,
                        "the copies also get %s of hidden records; to give up those of %s: %s",
                        units_bytes(sum->bytes, arena), sum->largest->name, drop.text.data)
        .data;
}

const char *kept_space_of_replicas(struct ctl *ctl, const struct topics *topics, int32_t node)
{
    struct hidden_copies sum = { 0 };
    for (const struct topic *topic = topics->items; topic < topics->items + topics->n; topic++) {
        for (int32_t i = 0; i < topic->metadata->n_partitions; i++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[i];
            int64_t n = node < 0 ? p->n_replica_nodes - p->n_isr_nodes
                                 : ids_have(p->replica_nodes, p->n_replica_nodes, node);
            hidden_copies_add(&sum, topic, n * topic->stats[i].hidden_size);
        }
    }
    return hidden_copies_text(ctl, &sum);
}

void kept_space_note_moves(struct ctl *ctl, const struct topics *topics, const struct move *moves,
                           size_t n)
{
    struct hidden_copies sum = { 0 };
    for (int32_t i = 0; i < topics->metadata->n_brokers; i++) {
        kept_space_ask(ctl, topics->metadata->brokers[i].node_id, topics, 0);
    }
    for (const struct move *move = moves; move < moves + n; move++) {
        const struct topic *topic = topics_find(topics, move->topic);
        for (int32_t i = 0; i < move->n_nodes; i++) {
            if (!ids_have(move->now->replica_nodes, move->now->n_replica_nodes, move->nodes[i])) {
                hidden_copies_add(&sum, topic, topic->stats[move->partition].hidden_size);
            }
        }
    }
    if (sum.largest != NULL) {
        ctl_note(ctl, "%s", hidden_copies_text(ctl, &sum));
    }
}

/* ---- removals ---------------------------------------------------------------------------------*/

/* Warns if the node has a replica of these topics, and lacks the room for their grace period. */
static void kept_space_check_node(struct ctl *ctl, const struct topics *topics,
                                  const int64_t *bytes, int32_t node)
{
    int64_t added = -1;
    for (size_t i = 0; i < topics->n; i++) {
        const struct metadata_response_topic *topic = topics->items[i].metadata;
        for (int32_t k = 0; bytes[i] >= 0 && k < topic->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->partitions[k];
            if (ids_have(p->replica_nodes, p->n_replica_nodes, node)) {
                added = max_i64(added, 0) + bytes[i] / topic->n_partitions;
            }
        }
    }
    const struct describe_usage_response *usage =
        added >= 0 ? kept_space_ask(ctl, node, topics, added) : NULL;
    for (size_t i = 0; i < topics->n && (usage == NULL || !usage->tells_kept); i++) {
        const struct topic *topic = &topics->items[i];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            if (topic->metadata->partitions[k].leader_id == node) { /* it may hide records */
                topic->stats[k].hidden_end = max_i64(topic->stats[k].start, 0);
            }
        }
    }
    if (usage != NULL && usage->lasts_ms == 0) {
        ctl_note(ctl, "warning: node %d is short of space, so the records may be lost at once",
                 node);
    } else if (usage != NULL && usage->lasts_ms > 0) {
        ctl_note(ctl,
                 "warning: node %d has reached chronik.kept.disk.limit, so the records may be lost "
                 "after %s",
                 node, units_time(usage->lasts_ms, &ctl->admin.arena));
    }
}

/* Appends the start offsets with which an undo spares the records that are hidden already. */
static void kept_space_put_starts(const struct topic *topic, struct buf *starts)
{
    bool is_named = false;
    for (int32_t i = 0; i < topic->metadata->n_partitions; i++) {
        if (topic->stats[i].hidden_end > 0) {
            seek_put_offset(starts, is_named ? NULL : topic->name, i, topic->stats[i].hidden_end);
            is_named = true;
        }
    }
}

/* Warns of a topic whose own grace period replaces the usual day. */
static void kept_space_check_delay(struct ctl *ctl, struct text topic)
{
    struct admin *admin = &ctl->admin;
    struct text key = text_of("file.delete.delay.ms");
    const struct admin_resources of = { RESOURCE_TOPIC, &topic, 1, CLIENT_ANY };
    const struct describe_configs_response *response =
        admin_may(admin, ACL_TOPIC, topic, ACL_DESCRIBE_CONFIGS)
            ? admin_try(admin, admin_begin_describe_configs(admin, of, &key, 1, false))
            : NULL;
    int64_t ms;
    if (response != NULL && response->n_results == 1 && response->results->n_configs == 1 &&
        response->results->configs->config_source != CONFIG_FROM_DEFAULT &&
        text_to_i64(response->results->configs->value, &ms) && ms < 24 * 3600 * 1000) {
        ctl_note(ctl, "warning: %.*s has a grace period of only %s (file.delete.delay.ms)",
                 TEXT_ARG(topic), units_time(ms, &admin->arena));
    }
}

/* Says before the confirmation that the removal is no erasure. */
static void kept_space_note_grace(struct ctl *ctl, const struct problem_subject *names, size_t n)
{
    if (n > 0 && !ctl_is_confirmed(ctl)) {
        ctl_note(ctl, "The records are not erased at once. They can be restored during the grace "
                      "period, by default one day, while chronikctl kept list shows them.");
        for (size_t i = 0; i < n && i < KEPT_SPACE_CHECKED; i++) {
            kept_space_check_delay(ctl, names[i].topic);
        }
    }
}

struct remedy kept_space_note_removal(struct ctl *ctl, const struct topics *topics,
                                      const int64_t *bytes, bool deletes_topics)
{
    const struct describe_strays_response *level = admin_try(&ctl->admin, in_place_ask_level(ctl));
    if (level == NULL || !(deletes_topics ? level->restores_topics : level->hides_records)) {
        if (!ctl_is_confirmed(ctl) && (level == NULL || deletes_topics || !level->keeps_changes)) {
            ctl_note(ctl, "%s", KEPT_SPACE_NO_UNDO);
        }
        return REMEDY_EMPTY;
    }
    for (int32_t i = 0; i < topics->metadata->n_brokers; i++) {
        kept_space_check_node(ctl, topics, bytes, topics->metadata->brokers[i].node_id);
    }
    struct arena *arena = &ctl->admin.arena;
    struct problem_subject *names = ctl_items(ctl, topics->n + 1, problem_subject);
    struct problem_subject *ids = ctl_items(ctl, topics->n + 1, problem_subject);
    struct buf starts = { 0 };
    int64_t sum = 0;
    size_t n = 0;
    for (size_t i = 0; i < topics->n; i++) {
        if (bytes[i] >= 0) {
            names[n].topic = text_of(topics->items[i].name);
            ids[n++].topic = kept_space_id(ctl, &topics->items[i], deletes_topics);
            kept_space_put_starts(&topics->items[i], &starts);
            sum += bytes[i];
            for (int32_t k = 0; k < topics->items[i].metadata->n_partitions; k++) {
                sum += topics->items[i].stats[k].hidden_size;
            }
        }
    }
    kept_space_note_grace(ctl, names, n);
    if (n > KEPT_SPACE_NAMED) {
        names->topic = ids->topic = TEXT_NULL;
        n = 1;
    }
    names->value = text_part((char *)starts.data, starts.len);
    struct remedy undo = REMEDY_EMPTY;
    if (n > 0) {
        undo = remedy_format(starts.len > 0
                                 ? "`chronikctl kept restore {topics} --in-place --start {value}`"
                                 : "`chronikctl kept restore {topics} --in-place`",
                             names, n, arena);
    }
    if (sum > 0) {
        ctl_note(ctl,
                 "While they are kept, these records and those of earlier trims take %s for each "
                 "replica. To free that space sooner: %s",
                 units_bytes(sum, arena),
                 remedy_format("`chronikctl kept drop {topics}`", ids, n, arena).text.data);
    }
    buf_release(&starts);
    return undo;
}

void kept_space_note_offsets(struct ctl *ctl)
{
    if (!ctl_is_confirmed(ctl)) {
        const struct describe_strays_response *level =
            admin_try(&ctl->admin, in_place_ask_level(ctl));
        ctl_note(ctl, "%s",
                 level != NULL && level->keeps_changes
                     ? "The offsets can be restored during the grace period, by default one day, "
                       "while chronikctl kept list shows them."
                     : KEPT_SPACE_NO_UNDO);
    }
}

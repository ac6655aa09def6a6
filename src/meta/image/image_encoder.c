/* Encoding an image in steps, while entries go on being applied to it.
 *
 * The result is the record of schema/state.api for the moment at which the encoder was made. All
 * but the topics is encoded at that moment. A topic or partition is encoded when its turn comes, or
 * just before its first change (copy on write). The audit trail's chunks are copied last.
 *
 *   fields before `topics` | for each topic: head, partitions, no tags | fields after `topics` */
#include "internal.h"

#include <chronik/base/varint.h>
#include <chronik/meta/state.h>

/* A partition, or a topic's head. */
struct encoder_key {
    struct uuid topic_id;
    int32_t index; /* or TOPIC_HEAD */
};

struct encoder_copy {
    struct map_node node;
    struct encoder_key key;
    int32_t n_partitions; /* of the topic */
    struct bytes encoded;
};

struct image_encoder {
    struct list link;          /* in image->encoders, until the topics are encoded */
    const struct image *image; /* NULL from then on */
    int16_t version;
    const struct wire_struct *partition_schema;
    struct arena arena;
    struct uuid *topic_ids;
    size_t n_topics;
    struct map copies;

    size_t topic;                /* the next part is of this topic, */
    int32_t index, n_partitions; /* and has this index */
    struct buf out;
    struct chain tail;
    size_t n_copied; /* slices of the tail */
};

/* ---- parts of the record ----------------------------------------------------------------------*/

static void encoder_drain(struct chain *from, struct buf *to)
{
    if (from->len > 0) {
        chain_copy(from, buf_reserve(to, from->len));
        to->len += from->len;
    }
    chain_release(from);
}

/* Appends the fields [first, end) of a struct without tagged fields. */
static void encoder_put_fields(const struct wire_field *first, const struct wire_field *end,
                               int16_t version, const void *message, struct buf *to)
{
    uint16_t n = (uint16_t)(end - first);
    const struct wire_struct part = { .fields = first, .n_fields = n, .n_untagged = n };
    struct chain chain = { 0 };
    wire_encode(&part, version, true, message, &chain);
    encoder_drain(&chain, to);
    to->len--; /* the number of tags */
}

static void encoder_put_count(size_t n, struct buf *to)
{
    uint8_t varint[VARINT64_MAX];
    buf_put(to, varint, varint_put_u64(varint, n + 1));
}

void image_encode_topic_head(const struct image_topic *topic, int16_t version, struct buf *to)
{
    const struct wire_struct *schema = message_field(meta_image_state.request, "topics")->of;
    const struct wire_field *partitions = message_field(schema, "partitions");
    struct image_state_topic head;
    struct arena arena = { 0 };
    check(partitions == &schema->fields[schema->n_fields - 1]);
    image_topic_to_state(topic, &arena, &head);
    encoder_put_fields(schema->fields, partitions, version, &head, to);
    encoder_put_count((size_t)topic->n_partitions, to);
    arena_release(&arena);
}

static void encoder_put_part(const struct image_encoder *e, const struct image_topic *topic,
                             int32_t index, struct chain *to)
{
    if (index == TOPIC_HEAD) {
        struct buf head = { 0 };
        image_encode_topic_head(topic, e->version, &head);
        chain_put(to, head.data, head.len);
        buf_release(&head);
        return;
    }
    struct image_state_partition partition;
    struct partition_parts parts;
    image_partition_to_state(&topic->partitions[index], &parts, &partition);
    wire_encode(e->partition_schema, e->version, true, &partition, to);
}

/* ---- copy on write ----------------------------------------------------------------------------*/

static uint64_t encoder_hash(const struct encoder_key *key)
{
    return hash_bytes((uint32_t)key->index, &key->topic_id, sizeof key->topic_id);
}

static bool encoder_copy_is(const struct map_node *node, const void *key)
{
    const struct encoder_key *a = &container_of(node, struct encoder_copy, node)->key, *b = key;
    return a->index == b->index && uuid_equal(&a->topic_id, &b->topic_id);
}

static const struct encoder_copy *encoder_find_copy(const struct image_encoder *e,
                                                    const struct encoder_key *key)
{
    struct map_node *node = map_find(&e->copies, encoder_hash(key), encoder_copy_is, key);
    return node != NULL ? container_of(node, struct encoder_copy, node) : NULL;
}

void image_encoders_save(struct image *image, const struct image_topic *topic, int32_t index)
{
    list_each (it, image->encoders) {
        struct image_encoder *e = container_of(it, struct image_encoder, link);
        const struct encoder_key key = { topic->id, index };
        struct chain part = { 0 };
        if (encoder_find_copy(e, &key) != NULL) {
            continue;
        }
        encoder_put_part(e, topic, index, &part);
        struct encoder_copy *copy = arena_alloc(&e->arena, sizeof *copy + part.len);
        *copy = (struct encoder_copy){ .key = key,
                                       .n_partitions = topic->n_partitions,
                                       .encoded = bytes_of(copy + 1, part.len) };
        chain_copy(&part, copy + 1);
        chain_release(&part);
        map_insert(&e->copies, &copy->node, encoder_hash(&key));
    }
}

/* ---- steps ------------------------------------------------------------------------------------*/

/* Goes on with the current topic, until it ends or `to` has `len` bytes. */
static void encoder_put_topic(struct image_encoder *e, size_t len, struct chain *to)
{
    const struct uuid *id = &e->topic_ids[e->topic];
    const struct image_topic *topic = image_topic_by_id(e->image, id);
    for (; e->index < e->n_partitions && to->len < len; e->index++) {
        const struct encoder_copy *copy =
            encoder_find_copy(e, &(struct encoder_key){ *id, e->index });
        if (copy != NULL) {
            chain_put(to, copy->encoded.data, copy->encoded.len);
        } else {
            check(topic != NULL); /* a deletion saves all parts */
            encoder_put_part(e, topic, e->index, to);
        }
        if (e->index == TOPIC_HEAD) {
            e->n_partitions = copy != NULL ? copy->n_partitions : topic->n_partitions;
        }
    }
    if (e->index == e->n_partitions) {
        *chain_reserve(to, 1) = 0; /* no tags */
        e->topic++;
        e->index = TOPIC_HEAD;
    }
}

static void encoder_advance(struct image_encoder *e, size_t len)
{
    struct chain parts = { 0 };
    while (e->topic < e->n_topics && parts.len < len) {
        encoder_put_topic(e, len, &parts);
    }
    encoder_drain(&parts, &e->out);
    if (e->topic == e->n_topics) {
        list_remove(&e->link);
        e->image = NULL;
    }
}

bool image_encoder_step(struct image_encoder *e, size_t len, struct buf *ret_encoded)
{
    if (e->image != NULL) {
        encoder_advance(e, len);
    }
    if (e->image != NULL) {
        return false;
    }
    for (size_t copied = 0; e->n_copied < e->tail.n; e->n_copied++) {
        struct bytes part = e->tail.slices[e->n_copied].bytes;
        if (copied > max_u64(len, IMAGE_STEP_BYTES)) {
            return false;
        }
        buf_put(&e->out, part.data, part.len);
        copied += part.len;
    }
    *ret_encoded = e->out;
    e->out = (struct buf){ 0 };
    return true;
}

void image_encoders_finish(struct image *image)
{
    list_each (it, image->encoders) {
        encoder_advance(container_of(it, struct image_encoder, link), SIZE_MAX);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static void encoder_put_tail(struct image_encoder *e, const struct image_state *state,
                             const struct trail *trail)
{
    const struct wire_struct *schema = meta_image_state.request;
    const struct wire_field *rings = message_field(schema, "trail");
    size_t n_rings = trail != NULL && e->version >= rings->since ? TRAIL_RINGS : 0;
    struct buf fields = { 0 };
    check(rings == &schema->fields[schema->n_fields - 1]);
    encoder_put_fields(message_field(schema, "topics") + 1, rings, e->version, state, &fields);
    if (e->version >= rings->since) {
        encoder_put_count(n_rings, &fields);
    }
    for (size_t i = 0; i < n_rings; i++) {
        const struct trail_ring *ring = &trail->rings[i];
        encoder_put_count(ring->len, &fields);
        chain_put(&e->tail, fields.data, fields.len);
        buf_clear(&fields);
        for (size_t k = 0; k < ring->n; k++) {
            chain_add(&e->tail, ring->chunks[k].blob, ring->chunks[k].bytes);
        }
    }
    buf_put_u8(&fields, 0); /* no tags */
    chain_put(&e->tail, fields.data, fields.len);
    buf_release(&fields);
}

struct image_encoder *image_encoder_of_state(const struct image *image,
                                             const struct image_state *state, int16_t version,
                                             struct bytes prefix, const struct trail *trail)
{
    enum { PARTITION_BYTES = 64 }; /* an estimate, which spares the copies of a growing buffer */
    const struct wire_struct *schema = meta_image_state.request;
    const struct wire_field *topics = message_field(schema, "topics");
    struct image_encoder *e = mem_alloc(sizeof *e);
    *e = (struct image_encoder){ .image = image,
                                 .version = version,
                                 .partition_schema = message_field(topics->of, "partitions")->of,
                                 .n_topics = image->n_topics,
                                 .index = TOPIC_HEAD };
    map_init(&e->copies);
    e->topic_ids = arena_alloc_array(&e->arena, e->n_topics, sizeof *e->topic_ids);
    for (size_t i = 0; i < e->n_topics; i++) {
        e->topic_ids[i] = image->topics[i]->id;
    }
    list_push_back(image->encoders, &e->link);

    check(schema->n_untagged == schema->n_fields);
    encoder_put_tail(e, state, trail);
    buf_reserve(&e->out, prefix.len + e->tail.len + image->n_partitions * PARTITION_BYTES);
    buf_put(&e->out, prefix.data, prefix.len);
    encoder_put_fields(schema->fields, topics, version, state, &e->out);
    encoder_put_count(e->n_topics, &e->out);
    return e;
}

void image_encoder_free(struct image_encoder *e)
{
    if (e == NULL) {
        return;
    }
    if (e->image != NULL) {
        list_remove(&e->link);
    }
    map_release(&e->copies);
    arena_release(&e->arena);
    buf_release(&e->out);
    chain_release(&e->tail);
    free(e);
}

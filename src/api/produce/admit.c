/* Admission of a Produce request: the topic exists, the client may write to it, the partition has a
 * replica here, the topic's kind takes writes, and the partition is part of the transaction.
 *
 * The last is verified only before a transaction's first batch in a partition, with one call for
 * all parts. From version 12 on that call adds the partition to the transaction (KIP-890); older
 * clients have sent AddPartitionsToTxn. */
#include "produce.h"

/* Returns the topic if the client may write to it, else NULL. A name is authorized whether or not
 * the topic exists, so a refusal does not reveal that. */
static struct topic_replicas *admit_topic(struct request *request,
                                          const struct produce_request_topic *in,
                                          enum kafka_error unknown, enum kafka_error *ret_error)
{
    struct replicas *r = request->api->replicas;
    bool by_id = request->header.api_version >= 13;
    struct topic_replicas *topic =
        by_id ? replicas_topic_by_id(r, &in->topic_id) : replicas_topic(r, in->name);
    if (by_id && topic == NULL) {
        *ret_error = unknown;
        return NULL;
    }
    *ret_error = authorize(request, ACL_TOPIC, by_id ? text_of(topic->name) : in->name, ACL_WRITE);
    if (*ret_error == KAFKA_NONE && topic == NULL) {
        *ret_error = unknown;
    }
    return *ret_error == KAFKA_NONE ? topic : NULL;
}

/* `error` says why `topic` is NULL. A part keeps its first error. */
static void admit_part(struct produce_part *part, struct topic_replicas *topic,
                       enum kafka_error error)
{
    part->topic = topic;
    part->partition =
        topic != NULL ? api_partition(topic, part->reply->partition_index, &error) : NULL;
    if (part->error != KAFKA_NONE) {
        return;
    }
    if (part->partition == NULL) {
        part->error = error;
        return;
    }
    part->error = topic_kind_check(topic->kind, TOPIC_OP_WRITE);
    if (part->error != KAFKA_NONE) {
        part->message = topic_kind_message(topic->kind, TOPIC_OP_WRITE, topic->name,
                                           &part->whole->request->arena);
        return;
    }
    if (part->txn_error == KAFKA_NONE) {
        return;
    }
    part->error = part->txn_error;
    if (part->error != KAFKA_NOT_ENOUGH_REPLICAS && part->error != KAFKA_CONCURRENT_TRANSACTIONS) {
        part->message = "the partition is not part of an open transaction of the producer";
    }
}

void produce_admit(struct produce_state *state, enum kafka_error unknown)
{
    struct produce_part *part = state->parts;
    for (int32_t t = 0; t < state->in->n_topics; t++) {
        const struct produce_request_topic *in = &state->in->topics[t];
        enum kafka_error error;
        struct topic_replicas *topic = admit_topic(state->request, in, unknown, &error);
        for (int32_t p = 0; p < in->n_partitions; p++, part++) {
            if (part->state == PART_PENDING || part->state == PART_UNVERIFIED) {
                admit_part(part, topic, error);
            }
        }
    }
}

enum kafka_error produce_admit_request(const struct produce_state *state)
{
    const struct produce_request *in = state->in;
    int64_t producer_id = -1; /* of all transactional batches */
    if (in->acks < -1 || in->acks > 1) {
        return KAFKA_INVALID_REQUIRED_ACKS;
    }
    for (struct produce_part *part = state->parts; part < state->parts_end; part++) {
        if ((part->batch.attributes & BATCH_TRANSACTIONAL) == 0) {
            continue;
        }
        if (in->transactional_id.data == NULL) {
            return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        }
        if (producer_id >= 0 && part->batch.producer_id != producer_id) {
            return KAFKA_INVALID_PRODUCER_ID_MAPPING;
        }
        producer_id = part->batch.producer_id;
    }
    if (in->transactional_id.data == NULL) {
        return KAFKA_NONE;
    }
    return authorize(state->request, ACL_TRANSACTIONAL_ID, in->transactional_id, ACL_WRITE);
}

/* ---- transactions -----------------------------------------------------------------------------*/

void produce_verify(struct produce_state *state,
                    void (*done)(struct txn_ask *verify, enum kafka_error error))
{
    struct request *request = state->request;
    struct txn_ask *verify = &state->verify;
    size_t n = 0;
    for (struct produce_part *part = state->parts; part < state->parts_end; part++) {
        n += part->state == PART_UNVERIFIED;
    }
    check(n > 0);
    struct txn_place *next = request_alloc(request, n, sizeof *next);
    *verify = (struct txn_ask){
        .id = state->in->transactional_id,
        .only_verifies = request->header.api_version < 12,
        .places = next,
        .n_places = n,
        .errors = request_alloc(request, n, sizeof *verify->errors),
        .done = done,
    };
    for (struct produce_part *part = state->parts; part < state->parts_end; part++) {
        if (part->state == PART_UNVERIFIED) {
            check(part->error == KAFKA_NONE);
            *next++ = (struct txn_place){ .topic = request_text(request, part->topic->name),
                                          .topic_id = part->topic->id,
                                          .partition = part->reply->partition_index };
            verify->producer_id = part->batch.producer_id;
            verify->producer_epoch = part->batch.producer_epoch;
        }
    }
    coord_ask_txn(request->api->coord, verify);
}

void produce_verify_end(struct produce_state *state, enum kafka_error error)
{
    size_t n = 0;
    for (struct produce_part *part = state->parts; part < state->parts_end; part++) {
        if (part->state != PART_UNVERIFIED) {
            continue;
        }
        enum kafka_error own =
            error != KAFKA_NONE ? error : (enum kafka_error)state->verify.errors[n];
        /* After NOT_ENOUGH_REPLICAS the client retries without looking for another leader. */
        part->txn_error = txn_ask_error(state->request, own, 11, 12, KAFKA_NOT_ENOUGH_REPLICAS);
        part->produce.permit.given = part->txn_error == KAFKA_NONE;
        part->state = PART_PENDING;
        n++;
    }
    check(n == state->verify.n_places);
}

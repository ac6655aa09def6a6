/* Hands the admitted, valid batches of a Produce request to their partitions. */
#include "produce.h"

static enum produce_outcome append_part(struct produce_state *state, struct produce_part *part,
                                        void (*done)(struct produce *produce))
{
    const struct request *request = state->request;
    struct topic_traffic *traffic = &part->topic->traffic;
    part->produce.acks = state->in->acks;
    part->produce.done = done;
    part->produce.from_zero =
        request->header.api_version >= 12 && (part->batch.attributes & BATCH_TRANSACTIONAL) != 0;
    enum produce_outcome outcome =
        coord_produce(request->api->coord, part->partition, &part->produce, part->parsed);
    if (outcome == PRODUCE_DONE) {
        part->error = part->produce.error;
        part->message = part->produce.message;
    } else if (outcome != PRODUCE_WAITS) {
        return outcome;
    }
    traffic->produce_requests++;
    if (part->error == KAFKA_NONE) {
        traffic->bytes_in += part->batch.raw.len;
        traffic->records_in += (uint64_t)part->batch.count;
    }
    return outcome;
}

enum produce_outcome produce_append(struct produce_state *state,
                                    void (*done)(struct produce *produce))
{
    bool needs_permit = false;
    for (struct produce_part *part = state->parts; part < state->parts_end; part++) {
        if (part->state == PART_APPENDED || part->state == PART_ANSWERED) {
            continue;
        }
        enum produce_outcome outcome = PRODUCE_NEEDS_PERMIT;
        if (part->error != KAFKA_NONE) {
            outcome = PRODUCE_DONE;
        } else if (part->state == PART_PENDING) {
            outcome = append_part(state, part, done);
        }
        switch (outcome) {
        case PRODUCE_NO_ROOM:
        case PRODUCE_YIELDS:
            return outcome;
        case PRODUCE_NEEDS_PERMIT:
            part->state = PART_UNVERIFIED;
            needs_permit = true;
            break;
        case PRODUCE_WAITS:
            part->state = PART_APPENDED;
            state->n_appended++;
            break;
        case PRODUCE_DONE:
            produce_set_result(state, part);
            break;
        }
    }
    if (needs_permit) {
        return PRODUCE_NEEDS_PERMIT;
    }
    return state->n_appended > 0 ? PRODUCE_WAITS : PRODUCE_DONE;
}

/* The watch over access rules. One machine of clients, the guest, is denied something now and then
 * (rules.c). From the turn on in which a node has applied that, the guest gets nothing of it there:
 * no answer to what it asks later, and, for a fetch that has waited, no record that came later.
 *
 * What the rules of an image mean is asked of the product; tests/unit/meta/acl_test.c has that. */
#include "watch_internal.h"

#include <chronik/wire/error.h>
#include <chronik/wire/records.h>
#include <inttypes.h>

#include "../workload/client.h"
#include "../world/network.h"

struct guest {
    struct client_witness witness;
    struct watch *watch;
    struct net_address address;
};

static const enum acl_operation OPERATIONS[] = {
    [DENIED_READ] = ACL_READ, [DENIED_WRITE] = ACL_WRITE, [DENIED_DESCRIBE] = ACL_DESCRIBE
};

static struct text topic_of(const struct watched *w)
{
    return (struct text){ w->name, (size_t)(strrchr(w->name, '-') - w->name) };
}

void watch_rules_turn(struct watch *watch, const struct node *node)
{
    const struct broker *broker = node->broker;
    const struct acl_client client = { text_of("ANONYMOUS"), &watch->guest->address, TEXT_NULL };
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct watched *w = watch->partitions[i];
        struct replica_seen *r = &w->replicas[node->id - 1];
        for (unsigned right = 0; right < DENIED_COUNT; right++) {
            if (acl_allows(image_acl(meta_image(broker->meta)), &broker->api.authorizer.policy,
                           &client, ACL_TOPIC, topic_of(w), OPERATIONS[right], NULL)) {
                r->denial.since_ns[right] = 0;
            } else if (r->denial.since_ns[right] == 0) {
                r->denial.since_ns[right] = world->now_ns;
                r->denial.end =
                    right == DENIED_READ ? max_i64(r->end, r->highest_watermark) : r->denial.end;
            }
        }
    }
}

/* ---- answers ----------------------------------------------------------------------------------*/

/* An answer under judgement. */
struct given {
    const struct watch *watch;
    unsigned node; /* from 0 on */
    uint64_t asked_ns;
};

/* Does the answer have records from `end` on? */
static bool reaches(struct bytes records, int64_t end)
{
    struct batch b;
    while (records.len > 0 && batch_parse(records, &b) == KAFKA_NONE) {
        if (batch_last_offset(&b) >= end) {
            return true;
        }
        records = bytes_part(records, b.raw.len, records.len - b.raw.len);
    }
    return false;
}

/* The node has given that of a partition, or of all (-1) of a topic. */
static void judge_given(const struct given *given, enum denied right, struct text topic,
                        int32_t partition, struct bytes records)
{
    for (size_t i = 0; i < given->watch->n_partitions; i++) {
        const struct watched *w = given->watch->partitions[i];
        const struct replica_seen *r = &w->replicas[given->node];
        uint64_t since_ns = r->denial.since_ns[right];
        if (since_ns != 0 && text_equal(topic_of(w), topic) &&
            (partition < 0 || partition == w->index) &&
            (given->asked_ns > since_ns || reaches(records, r->denial.end))) {
            world_fail("access: n%u lets a client %s %s, and has denied it since %.6f s",
                       given->node + 1, acl_operation_word(OPERATIONS[right]), w->name,
                       (double)since_ns / 1e9);
        }
    }
}

static void judge_fetched(const struct given *given, const struct fetch_response *in)
{
    for (int32_t t = 0; t < in->n_topics; t++) {
        for (int32_t p = 0; p < in->topics[t].n_partitions; p++) {
            const struct fetch_response_partition *from = &in->topics[t].partitions[p];
            if (from->error == KAFKA_NONE) {
                judge_given(given, DENIED_READ, in->topics[t].name, from->partition_index,
                            from->records.view);
            }
        }
    }
}

static void judge_produced(const struct given *given, const struct produce_response *in)
{
    for (int32_t t = 0; t < in->n_topics; t++) {
        for (int32_t p = 0; p < in->topics[t].n_partitions; p++) {
            if (in->topics[t].partitions[p].error == KAFKA_NONE) {
                judge_given(given, DENIED_WRITE, in->topics[t].name,
                            in->topics[t].partitions[p].partition_index, bytes_of(NULL, 0));
            }
        }
    }
}

static void judge_listed(const struct given *given, const struct list_offsets_response *in)
{
    for (int32_t t = 0; t < in->n_topics; t++) {
        for (int32_t p = 0; p < in->topics[t].n_partitions; p++) {
            if (in->topics[t].partitions[p].error == KAFKA_NONE) {
                judge_given(given, DENIED_DESCRIBE, in->topics[t].name,
                            in->topics[t].partitions[p].partition_index, bytes_of(NULL, 0));
            }
        }
    }
}

/* The guest asks for all topics: one that it may not see is not there. */
static void judge_shown(const struct given *given, const struct metadata_response *in)
{
    for (int32_t t = 0; t < in->n_topics; t++) {
        judge_given(given, DENIED_DESCRIBE, in->topics[t].name, -1, bytes_of(NULL, 0));
    }
}

static void guest_answered(struct client_witness *witness, unsigned node, uint64_t asked_ns,
                           const struct wire_api *api, const void *response)
{
    const struct given given = { container_of(witness, struct guest, witness)->watch, node,
                                 asked_ns };
    if (api == &wire_fetch) {
        judge_fetched(&given, response);
    } else if (api == &wire_produce) {
        judge_produced(&given, response);
    } else if (api == &wire_list_offsets) {
        judge_listed(&given, response);
    } else if (api == &wire_metadata) {
        judge_shown(&given, response);
    }
}

void watch_guest(struct watch *watch, struct machine *machine)
{
    struct guest *guest = mem_zalloc(sizeof *guest);
    *guest = (struct guest){ { guest_answered }, watch, network_address(machine, 0) };
    machine->program = &guest->witness;
    watch->guest = guest;
}

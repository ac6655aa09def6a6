/* What an impairment means for an operator, and for an ISR. */
#include <chronik/meta/impairment.h>

#include <chronik/base/problem.h>

const char *impairment_cause(enum impairment impairment)
{
    static const char *const CAUSES[IMPAIRMENT_COUNT] = {
        [IMPAIRMENT_NONE] = "it cannot do its work",
        [IMPAIRMENT_NO_DESCRIPTORS] = "it has no free file descriptor",
        [IMPAIRMENT_FULL_DISK] = "its disk is full",
        [IMPAIRMENT_BROKEN_LINK] = "replication between it and another node is blocked",
        [IMPAIRMENT_SLOW_DISK] = "its disk is far slower than those of the other nodes",
        [IMPAIRMENT_SLOW_PROCESSOR] = "its process keeps stalling",
        [IMPAIRMENT_SLOW_LINK] = "its network is far slower than that of the other nodes",
        [IMPAIRMENT_NO_KEYS] = "it has no keys to verify OAuth tokens",
    };
    return CAUSES[(unsigned)impairment < IMPAIRMENT_COUNT ? impairment : IMPAIRMENT_NONE];
}

struct remedy impairment_advice(enum impairment impairment, int32_t node, struct arena *arena)
{
    switch (impairment) {
    case IMPAIRMENT_NO_DESCRIPTORS:
        return advice_of(ADVICE_RAISE_OPEN_FILES, arena);
    case IMPAIRMENT_FULL_DISK:
        return problem_advice_for(PROBLEM_DISK_FULL, node, arena);
    case IMPAIRMENT_BROKEN_LINK:
        return problem_advice_for(PROBLEM_NODE_UNREACHABLE, node, arena);
    case IMPAIRMENT_NO_KEYS:
        return problem_advice_for(PROBLEM_KEYS_MISSING, node, arena);
    default:
        return problem_advice_for(PROBLEM_NODE_IMPAIRED, node, arena);
    }
}

bool impairment_is_spared(const struct image *image, const struct image_partition *partition,
                          unsigned need, const struct image_broker *broker)
{
    bool is_slow = impairment_is_slowness((enum impairment)broker->impairment);
    if (broker->impairment == IMPAIRMENT_NONE || broker->impairment == IMPAIRMENT_NO_KEYS ||
        (is_slow && image_has(partition->adding, partition->n_adding, broker->id))) {
        return false;
    }
    unsigned n_able = 0;
    for (unsigned i = 0; i < partition->n_isr; i++) {
        const struct image_broker *member = image_broker(image, partition->isr[i]);
        if (member != NULL && is_slow) {
            n_able += member->impairment == IMPAIRMENT_NONE &&
                      !image_has(partition->removing, partition->n_removing, member->id);
        } else if (member != NULL) {
            n_able += impairment_can_write((enum impairment)member->impairment);
        }
    }
    return n_able >= max_u64(need, is_slow ? 2 : 1);
}

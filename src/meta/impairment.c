/* What an impairment means for an operator, and for an ISR. */
#include <chronik/meta/impairment.h>

const struct impairment_info *impairment_info(enum impairment impairment)
{
    static const struct impairment_info INFOS[IMPAIRMENT_COUNT] = {
        [IMPAIRMENT_NONE] = { "it cannot do its work", "see its log" },
        [IMPAIRMENT_NO_DESCRIPTORS] = { "it has no free file descriptor",
                                        "raise its limit of open files" },
        [IMPAIRMENT_FULL_DISK] = { "its disk is full", "free space on its disk" },
        [IMPAIRMENT_BROKEN_LINK] = { "replication between it and another node is blocked",
                                     "check the firewall and the MTU between the nodes" },
        [IMPAIRMENT_SLOW_DISK] = { "its disk is far slower than those of the other nodes",
                                   "check its disk, and other programs that use the disk" },
        [IMPAIRMENT_SLOW_PROCESSOR] = { "its process keeps stalling",
                                        "check its CPU limit, and the load of its machine" },
        [IMPAIRMENT_SLOW_LINK] = { "its network is far slower than that of the other nodes",
                                   "check its network for delay and packet loss" },
    };
    return &INFOS[(unsigned)impairment < IMPAIRMENT_COUNT ? impairment : IMPAIRMENT_NONE];
}

bool impairment_is_spared(const struct image *image, const struct image_partition *partition,
                          unsigned need, const struct image_broker *broker)
{
    bool is_slow = impairment_is_slowness((enum impairment)broker->impairment);
    if (broker->impairment == IMPAIRMENT_NONE ||
        (is_slow && image_has(partition->adding, partition->n_adding, broker->id))) {
        return false;
    }
    unsigned n_unimpaired = 0;
    for (unsigned i = 0; i < partition->n_isr; i++) {
        const struct image_broker *member = image_broker(image, partition->isr[i]);
        n_unimpaired +=
            member != NULL && member->impairment == IMPAIRMENT_NONE &&
            !(is_slow && image_has(partition->removing, partition->n_removing, member->id));
    }
    return n_unimpaired >= max_u64(need, is_slow ? 2 : 1);
}

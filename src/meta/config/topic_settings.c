/* The settings of topics that a directory brought without them.
 *
 * Their owner's are not known, so what counts loses nothing. It is shown as if it had been set, and
 * is really set with the first change of any setting (controller_configs.c): only what the owner
 * names becomes otherwise. */
#include <chronik/meta/adoption.h>

#include <chronik/meta/topic_kind.h>

const struct image_configs *image_topic_configs(const struct image_topic *topic)
{
    static struct image_config everything[] = {
        { "cleanup.policy", "delete" },
        { "retention.bytes", "-1" },
        { "retention.ms", "-1" },
    };
    static struct image_config of_coordinators[] = {
        /* as src/coord/coord.c creates them */
        { "cleanup.policy", "compact" },
        { "compression.type", "producer" },
        { "segment.bytes", "104857600" },
        { "unclean.leader.election.enable", "false" },
    };
    static const struct image_configs kept = { everything, countof(everything) };
    static const struct image_configs internal = { of_coordinators, countof(of_coordinators) };
    if (!topic->adopted) {
        return &topic->configs;
    }
    const struct topic_spec *spec = topic->internal ? internal_topic(text_of(topic->name)) : NULL;
    return spec != NULL && spec->is_compacted ? &internal : &kept;
}

/* The health check of nodes that are set aside. The metadata has the cause, so the controller
 * reports it even if the node itself cannot be asked. */
#include "broker/internal.h"
#include "health_report.h"

#include <chronik/meta/impairment.h>
#include <inttypes.h>

void health_check_impairments(struct health_report *report)
{
    for (size_t i = 0; i < image_broker_count(report->image); i++) {
        const struct image_broker *b = image_broker_at(report->image, i);
        if (b->impairment != IMPAIRMENT_NONE) {
            const struct impairment_info *info = impairment_info((enum impairment)b->impairment);
            health_about(report, PROBLEM_NODE_IMPAIRED)->node = b->id;
            health_fault(
                report,
                arena_printf(report->arena, "node %" PRId32 " is set aside, because %s", b->id,
                             info->cause),
                arena_printf(report->arena, "on node %" PRId32 ", %s", b->id, info->remedy));
        }
    }
}

/* The health check of deny ACLs that cannot match, and therefore protect nothing. A futile allow
 * ACL needs no check, because its client is refused. */
#include "broker/admin/health_report.h"

#include <chronik/meta/acl_futility.h>

enum { ACLS_NOTES_MAX = 5 };

void health_check_acls(struct health_report *report)
{
    const struct acl_rule denials = { .type = ACL_ANY_TYPE,
                                      .pattern = ACL_ANY_PATTERN,
                                      .operation = ACL_ANY_OPERATION,
                                      .permission = ACL_DENY };
    const struct remedy remedy = advice_of(ADVICE_CORRECT_ACL, report->arena);
    const struct acl *acl = image_acl(report->image);
    size_t n_futile = acl_count_futile_denials(acl), n_noted = 0;
    struct acl_rule *rules = NULL;
    size_t n = n_futile > 0 ? acl_find(acl, &denials, report->arena, &rules) : 0;
    for (size_t i = 0; i < n && n_noted < ACLS_NOTES_MAX; i++) {
        if (acl_rule_is_futile(&rules[i])) {
            n_noted++;
            health_warn(report, HEALTH_ACL_FUTILE, acl_describe_futility(&rules[i], report->arena),
                        remedy);
        }
    }
    if (n_futile > ACLS_NOTES_MAX) {
        health_warn(report, HEALTH_ACL_FUTILE,
                    arena_printf(report->arena, "%zu deny ACLs in all cannot match", n_futile),
                    REMEDY_EMPTY);
    }
}

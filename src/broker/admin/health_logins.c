/* The health check for clients whose logins keep failing, as they do after a password has been
 * replaced. A single mistyped password causes no note. */
#include "health_report.h"

#include <inttypes.h>

enum {
    LOGINS_STREAK_MIN = 3,
    LOGINS_EXAMINED_MAX = 1000, /* rows, the newest first */
};

void health_check_logins(struct health_report *report)
{
    const struct broker *broker = report->broker;
    const struct list *rows = &broker->api.connections.recent.parts[RECENT_FAILURES].rows.order;
    const struct recent_row *worst = NULL;
    uint64_t now_ns = loop_now_ns(broker->loop);
    size_t n_examined = 0, n_failing = 0;
    for (const struct list *it = rows->prev; it != rows && n_examined++ < LOGINS_EXAMINED_MAX;
         it = it->prev) {
        const struct recent_row *row = container_of(it, const struct recent_row, node.order);
        if (now_ns - row->error_ns > RECENT_STREAK_NS) {
            break;
        }
        if (row->streak >= LOGINS_STREAK_MIN) {
            n_failing++;
            worst = worst == NULL || row->streak > worst->streak ? row : worst;
        }
    }
    if (worst == NULL) {
        return;
    }
    const struct recent_client client = recent_client_of(worst);
    struct buf name = { 0 };
    char host[NET_ADDRESS_TEXT];
    text_put_shell(client.id, &name);
    buf_printf(&name, " at %s", net_format_ip(&client.address, host));
    if (client.user.len > 0) {
        buf_printf(&name, " as ");
        text_put_shell(client.user, &name);
    }
    health_warn(
        report, HEALTH_LOGINS_FAIL,
        arena_printf(report->arena,
                     "%" PRIu32 " logins of client %.*s have failed in a row on node %" PRId32
                     " (%s)%s",
                     worst->streak, (int)name.len, (char *)name.data, broker->node_id,
                     recent_reason(worst), n_failing > 1 ? ", and other clients fail too" : ""),
        advice_of(ADVICE_RENEW_CREDENTIALS, report->arena));
    buf_release(&name);
}

/* An administrator of access rules, who shuts one machine of clients, the guest, out of topics, and
 * lets it in again, at random moments. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_RULES_H
#define CHRONIK_TESTS_SIM_WORKLOAD_RULES_H

#include "client.h"

struct rules;
struct trail;

/* Asks as `client`, which the rules never shut out. */
struct rules *rules_new(struct client *client, const struct machine *guest, uint64_t pause_ns);

/* From now on the guest may do everything. */
void rules_settle(struct rules *rules);

/* Returns true if the audit trail has every acknowledged deletion. A duplicate fails the life. */
bool rules_are_audited(const struct rules *rules, const struct trail *trail);

#endif

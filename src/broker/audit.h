/* The events of the audit trail that do not come from Kafka's requests. */
#ifndef CHRONIK_SRC_BROKER_AUDIT_H
#define CHRONIK_SRC_BROKER_AUDIT_H

#include <chronik/broker/broker.h>
#include <chronik/coord/registry_client.h>

/* Starts the writer, and records the recoveries of this start. Call it before consent_expire(). */
void broker_audit_start(struct broker *broker);

enum audit_response { AUDIT_RESPOND, AUDIT_RESPOND_LATER, AUDIT_DO_NOT_RESPOND };

/* Logs and records a request to the schema registry. `response` is NULL if no leader answered. */
enum audit_response broker_audit_registry(struct broker *broker, const struct net_address *peer,
                                          const struct registry_rest_request *request,
                                          const struct registry_rest_response *response);

#endif

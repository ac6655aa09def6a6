/* How a node finds its cluster: the addresses that it tries, and what it does about the answers. */
#ifndef CHRONIK_SRC_BROKER_MEMBERSHIP_DISCOVERY_H
#define CHRONIK_SRC_BROKER_MEMBERSHIP_DISCOVERY_H

#include "broker/internal.h"

/* ---- discovery.c ------------------------------------------------------------------------------*/

/* The steps STARTUP_JOIN, STARTUP_LISTEN and STARTUP_AWAIT_CALLS. */
void discovery_join(struct broker *broker);
void discovery_listen(struct broker *broker);
void discovery_await_calls(struct broker *broker);

/* The callbacks `identity`, `failed` and `unproven` of struct peers_handler. An open link on
 * PEER_JOIN is a contact too. */
struct peer_identity discovery_identity(void *arg);
void discovery_contact(void *arg, const struct peer_contact *contact);
enum peer_refusal discovery_unproven(void *arg, const struct peer_contact *contact);

/* Reports that the node has a link or asks to join, and therefore belongs to no other cluster. */
void discovery_end_conflict(struct broker *broker, int32_t node);

/* ---- callers.c --------------------------------------------------------------------------------*/

/* Reads the call that an earlier start has saved. The port for nodes has just been opened. */
void callers_start(struct broker *broker);

/* See `is_alone` of struct formation_facts. */
bool callers_node_is_alone(const struct broker *broker);

/* Returns the answer to a caller that lacks this node's secret. */
enum peer_refusal callers_judge(struct broker *broker, const struct peer_contact *contact);

/* Returns true if the contact is a CONTACT_CALLED, which a node without data remembers. */
bool callers_note(struct broker *broker, const struct peer_contact *contact);

/* Returns true until the members of a cluster have had time to call a single node without data. */
bool callers_may_come(const struct broker *broker);

/* Makes the remembered call apply to later starts, or ends its effect. */
void callers_save(struct broker *broker);
void callers_forget(struct broker *broker);

/* Returns true if the node founds no cluster because of a call. callers_plan() then returns the
 * node's plan, which the caller frees. */
bool callers_hold_node(const struct broker *broker);
struct node_plan *callers_plan(const struct broker *broker);

/* ---- addresses.c ------------------------------------------------------------------------------*/

/* Collects the addresses from the settings and the saved voters. A repeated call, for a rejoin,
 * keeps all addresses, but forgets which of them have failed. */
void addresses_start(struct broker *broker);
void addresses_stop(struct broker *broker);

/* Records the result of a dial, or the address of a caller. */
void addresses_note(struct broker *broker, const struct peer_contact *contact);

/* Adds a further address at which the voter may be. */
void addresses_add_voter(struct broker *broker, int32_t node, struct text host, uint16_t port);

/* Adds the addresses of the voters in a member's response. */
void addresses_learn(struct broker *broker, const struct peer_join_response *response);

/* Dials the next address on PEER_JOIN, or the same address again. Returns false if there is no
 * address at all. */
bool addresses_dial_next(struct broker *broker, bool again);

/* Until the node has a cluster and a controller, keeps asking every address which node is there.
 * Returns true until the addresses have had time to answer, and other nodes to call. */
bool addresses_probe(struct broker *broker);

/* Returns true if a member of a cluster has given the last answer at any address. */
bool addresses_have_member(const struct broker *broker);

/* Returns the reason of a node that refuses this node, if nothing better answers at any address;
 * otherwise NULL. */
const char *addresses_refusal(const struct broker *broker);

/* Returns the address at which this start has found the node; the host is NULL if there is none. */
struct options_address addresses_of_node(const struct broker *broker, int32_t node);

/* Returns why the last link with the node was refused, or PEER_ACCEPTED. */
enum peer_refusal addresses_refusal_by(const struct broker *broker, int32_t node);

/* Appends "; " and the source of this node's value to which the refusal objects; or nothing.
 * PEER_ACCEPTED stands for the refusal at any address. */
void addresses_blame(const struct broker *broker, enum peer_refusal refusal, struct buf *to);

/* Appends `prefix` and a list of the addresses that fail, each with its reason; or nothing. */
void addresses_explain(const struct broker *broker, const char *prefix, struct buf *to);

/* ---- reached.c --------------------------------------------------------------------------------*/

/* Adds the saved addresses to those of addresses.c, if this directory is no copy. */
void reached_load(struct broker *broker);

/* Saves the addresses if they have changed. Call it after a link has opened or a broker has
 * registered. */
void reached_save(struct broker *broker);

/* Appends the remedy for a node that may not use the saved addresses; or nothing. */
void reached_explain(const struct broker *broker, struct buf *to);

/* ---- links.c ----------------------------------------------------------------------------------*/

/* Starts to accept links, and to dial the other nodes. */
void cluster_connect(struct broker *broker);

/* Dials a voter at the address of addresses_of_node(). */
void cluster_found_node(struct broker *broker, int32_t node);

/* Replaces an observer's list of voters with the list in a member's response. */
void cluster_learn_voters(struct broker *broker, const struct peer_join_response *response);

#endif

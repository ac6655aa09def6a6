/* The supported SASL mechanisms (RFC 4422). */
#ifndef CHRONIK_SASL_MECHANISM_H
#define CHRONIK_SASL_MECHANISM_H

#include <chronik/base/arena.h>

/* SCRAM's numbers are those of AlterUserScramCredentials. */
enum sasl_mechanism { SASL_PLAIN, SASL_SCRAM_256, SASL_SCRAM_512, SASL_OAUTHBEARER, SASL_GSSAPI };
enum { SASL_MECHANISM_COUNT = 5 };

/* The set of mechanisms that check a user's password. */
enum { SASL_BY_PASSWORD = 1 << SASL_PLAIN | 1 << SASL_SCRAM_256 | 1 << SASL_SCRAM_512 };

/* "SCRAM-SHA-256" */
const char *sasl_mechanism_name(enum sasl_mechanism mechanism);

/* Returns false if there is no mechanism with this name. */
bool sasl_mechanism_find(struct text name, enum sasl_mechanism *ret_mechanism);

/* Parses a message of PLAIN (RFC 4616); the results are views of it. Returns false if it is
 * malformed, or if its authorization identity is not the user. */
bool sasl_read_plain(struct bytes message, struct text *ret_user, struct text *ret_password);

/* Parses a message of OAUTHBEARER (RFC 7628): the token, and the authorization identity, which is
 * null for the token's own user. */
bool sasl_read_bearer(struct bytes message, struct text *ret_as, struct text *ret_token);

/* Decodes a SASL name into the arena: "=2C" is a comma, "=3D" an equals sign. Returns null if it is
 * malformed. */
struct text sasl_read_name(struct arena *arena, struct text name);

#endif

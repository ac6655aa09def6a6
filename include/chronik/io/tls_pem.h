/* Keystores and truststores as text, for settings that travel to another machine. */
#ifndef CHRONIK_IO_TLS_PEM_H
#define CHRONIK_IO_TLS_PEM_H

#include <chronik/base/arena.h>
#include <chronik/io/tls.h>

/* Each is null if the settings name no such store. The key is not encrypted. */
struct tls_pem {
    struct text trusted, chain, key;
};

/* Reads the stores that the settings name, in any format that tls_client() takes. `client` is
 * NULL, or a context made from these settings. Of several keys, the one is taken that it has last
 * presented, or else the preferred one. */
bool tls_read_pem(const struct text values[TLS_SETTINGS], const struct tls *client,
                  struct arena *arena, struct tls_pem *ret_pem, struct tls_problem *ret_problem);

/* Checks that the key in the settings' PEM text opens within so many iterations of key derivation,
 * and spends no more than those. */
bool tls_check_pem_key(const struct text values[TLS_SETTINGS], int iterations_max,
                       struct tls_problem *ret_problem);

#endif

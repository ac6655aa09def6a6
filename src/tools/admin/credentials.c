/* Salts passwords. */
#include "credentials.h"

#include <chronik/io/crypto.h>
#include <chronik/sasl/scram.h>

void password_salt(struct admin *admin, enum sasl_mechanism mechanism, int32_t rounds,
                   struct text password, struct alter_user_scram_credentials_request_upsertion *to)
{
    struct scram_credential *c = arena_zalloc(&admin->arena, sizeof *c);
    uint8_t random[SCRAM_SEED], *salted = arena_alloc(&admin->arena, CRYPTO_HASH_MAX);
    loop_random(admin->loop, random, sizeof random);
    c->mechanism = (uint8_t)mechanism;
    c->rounds = rounds;
    scram_set_salt(c, random);
    scram_salt_slowly(c, password, salted);
    to->mechanism = (int8_t)mechanism;
    to->iterations = c->rounds;
    to->salt = bytes_of(c->salt, c->salt_len);
    to->salted_password = bytes_of(salted, scram_key_len(mechanism));
}

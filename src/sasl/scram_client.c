/* SCRAM, client side. */
#include "internal.h"

#include <chronik/base/base64.h>

enum { ROUNDS_MAX = 1000000 }; /* a second of hashing: more would let a broker keep a client busy */

void scram_client_init(struct scram_client *client, enum sasl_mechanism mechanism)
{
    *client = (struct scram_client){ .mechanism = mechanism };
    arena_init(&client->arena, 0);
}

void scram_client_release(struct scram_client *client)
{
    arena_release(&client->arena);
}

static struct text scram_write_name(struct arena *arena, struct text name)
{
    char *to = arena_alloc(arena, 3 * name.len + 1);
    size_t len = 0;
    for (size_t i = 0; i < name.len; i++) {
        char c = name.data[i];
        if (c == ',' || c == '=') {
            memcpy(to + len, c == ',' ? "=2C" : "=3D", 3);
            len += 3;
        } else {
            to[len++] = c;
        }
    }
    return text_part(to, len);
}

struct text scram_client_begin(struct scram_client *client, struct text user, struct text nonce)
{
    struct text name = scram_write_name(&client->arena, user);
    client->nonce = arena_text(&client->arena, nonce);
    client->messages = arena_printf(&client->arena, "n=%.*s,r=%.*s%s", TEXT_ARG(name),
                                    TEXT_ARG(nonce), client->is_token ? ",tokenauth=true" : "");
    return arena_printf(&client->arena, "n,,%.*s", TEXT_ARG(client->messages));
}

/* Parses the server's first message. Returns false if it is malformed. */
static bool scram_parse_challenge(const struct scram_client *client, struct text question,
                                  struct text *ret_nonce, struct scram_credential *ret_credential)
{
    struct text salt, rounds;
    struct buf bytes = { 0 };
    int64_t n = 0;
    bool valid = scram_take(&question, "r=", ret_nonce) && scram_take(&question, "s=", &salt) &&
                 scram_take(&question, "i=", &rounds) && ret_nonce->len > client->nonce.len &&
                 memcmp(ret_nonce->data, client->nonce.data, client->nonce.len) == 0 &&
                 base64_decode(&bytes, salt) && bytes.len > 0 && bytes.len <= SCRAM_SALT_MAX &&
                 text_to_i64(rounds, &n) && n >= SCRAM_ROUNDS_MIN && n <= ROUNDS_MAX;
    if (valid) {
        *ret_credential = (struct scram_credential){ .mechanism = (uint8_t)client->mechanism,
                                                     .rounds = (int32_t)n,
                                                     .salt_len = (uint8_t)bytes.len };
        memcpy(ret_credential->salt, bytes.data, bytes.len);
    }
    buf_release(&bytes);
    return valid;
}

bool scram_client_prove(struct scram_client *client, struct bytes question, struct text password,
                        struct text *ret_message)
{
    enum crypto_hash hash = scram_hash(client->mechanism);
    size_t len = crypto_hash_len(hash);
    struct text asked = text_part((const char *)question.data, question.len), nonce;
    struct scram_credential own;
    uint8_t salted[CRYPTO_HASH_MAX], key[CRYPTO_HASH_MAX], proof[CRYPTO_HASH_MAX];
    if (!scram_parse_challenge(client, asked, &nonce, &own)) {
        return false;
    }
    struct text unproven = arena_printf(&client->arena, "c=biws,r=%.*s", TEXT_ARG(nonce));
    struct text all = arena_printf(&client->arena, "%.*s,%.*s,%.*s", TEXT_ARG(client->messages),
                                   TEXT_ARG(asked), TEXT_ARG(unproven));
    struct bytes sign = bytes_of(all.data, all.len);
    crypto_pbkdf2(hash, password, bytes_of(own.salt, own.salt_len), own.rounds, salted);
    scram_derive(&own, bytes_of(salted, len));
    crypto_mac(hash, bytes_of(salted, len), bytes_of("Client Key", 10), key);
    crypto_mac(hash, bytes_of(own.stored_key, len), sign, proof);
    scram_mix(proof, key, len);
    crypto_mac(hash, bytes_of(own.server_key, len), sign, client->signature);
    crypto_wipe(salted, sizeof salted);
    crypto_wipe(key, sizeof key);
    *ret_message = arena_printf(&client->arena, "%.*s,p=%.*s", TEXT_ARG(unproven),
                                TEXT_ARG(scram_encode(&client->arena, proof, len)));
    return true;
}

bool scram_client_check(const struct scram_client *client, struct bytes answer)
{
    struct text rest = text_part((const char *)answer.data, answer.len), signature;
    size_t len = scram_key_len(client->mechanism);
    struct buf given = { 0 };
    bool fits = scram_take(&rest, "v=", &signature) && base64_decode(&given, signature) &&
                given.len == len && crypto_equal(given.data, client->signature, len);
    buf_release(&given);
    return fits;
}

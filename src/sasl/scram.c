/* SCRAM: credentials, and the broker's side.
 *
 *     P  = PBKDF2(password, salt, rounds)          the salted password, which is never kept
 *     CK = HMAC(P, "Client Key")                   stored key = H(CK)
 *     SK = HMAC(P, "Server Key")                   server key
 *     A  = first message without header "," first answer "," second message without proof
 *     proof = CK ^ HMAC(stored key, A)             signature = HMAC(server key, A)
 *
 * The signatures cover the messages as they were sent, byte by byte: a message that is changed on
 * its way fails the login. */
#include "internal.h"

#include <chronik/base/base64.h>

enum crypto_hash scram_hash(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_SCRAM_256 ? CRYPTO_HASH_256 : CRYPTO_HASH_512;
}

size_t scram_key_len(enum sasl_mechanism mechanism)
{
    return crypto_hash_len(scram_hash(mechanism));
}

void scram_mix(uint8_t *a, const uint8_t *b, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        a[i] ^= b[i];
    }
}

bool scram_take(struct text *rest, const char *name, struct text *ret_value)
{
    struct text attribute = text_cut(rest, ',');
    size_t skip = strlen(name);
    if (!text_starts_with(attribute, name)) {
        return false;
    }
    *ret_value = text_part(attribute.data + skip, attribute.len - skip);
    return true;
}

struct text scram_encode(struct arena *arena, const void *data, size_t len)
{
    struct buf digits = { 0 };
    base64_encode(&digits, bytes_of(data, len));
    struct text text = arena_text(arena, text_part((char *)digits.data, digits.len));
    buf_release(&digits);
    return text;
}

struct text scram_make_nonce(struct arena *arena, const uint8_t random[SCRAM_NONCE])
{
    return scram_encode(arena, random, SCRAM_NONCE);
}

/* ---- credentials ------------------------------------------------------------------------------*/

static struct bytes scram_salt(const struct scram_credential *credential)
{
    return bytes_of(credential->salt, credential->salt_len);
}

void scram_derive(struct scram_credential *credential, struct bytes salted_password)
{
    enum crypto_hash hash = scram_hash(credential->mechanism);
    uint8_t client_key[CRYPTO_HASH_MAX];
    crypto_mac(hash, salted_password, bytes_of("Client Key", 10), client_key);
    crypto_digest(hash, bytes_of(client_key, crypto_hash_len(hash)), credential->stored_key);
    crypto_mac(hash, salted_password, bytes_of("Server Key", 10), credential->server_key);
    crypto_wipe(client_key, sizeof client_key);
}

void scram_salt_slowly(const struct scram_credential *credential, struct text password,
                       uint8_t *ret_salted_password)
{
    crypto_pbkdf2(scram_hash(credential->mechanism), password, scram_salt(credential),
                  credential->rounds, ret_salted_password);
}

void scram_derive_slowly(struct scram_credential *credential, struct text password)
{
    uint8_t salted[CRYPTO_HASH_MAX];
    scram_salt_slowly(credential, password, salted);
    scram_derive(credential, bytes_of(salted, scram_key_len(credential->mechanism)));
    crypto_wipe(salted, sizeof salted);
}

bool scram_matches_slowly(const struct scram_credential *credential, struct text password)
{
    struct scram_credential own = *credential;
    scram_derive_slowly(&own, password);
    return crypto_equal(own.stored_key, credential->stored_key,
                        scram_key_len(credential->mechanism));
}

unsigned scram_write_base36(const uint8_t random[SCRAM_SEED], uint8_t to[SCRAM_WORD_MAX])
{
    static const char DIGITS[] = "0123456789abcdefghijklmnopqrstuvwxyz";
    uint8_t number[SCRAM_SEED], digits[SCRAM_WORD_MAX];
    unsigned n = 0, left;
    memcpy(number, random, sizeof number);
    number[0] &= 3;
    do {
        unsigned rest = 0;
        left = 0;
        for (unsigned i = 0; i < SCRAM_SEED; i++) {
            unsigned part = rest << 8 | number[i];
            number[i] = (uint8_t)(part / 36);
            rest = part % 36;
            left |= number[i];
        }
        digits[n++] = (uint8_t)DIGITS[rest];
    } while (left != 0);
    for (unsigned i = 0; i < n; i++) {
        to[i] = digits[n - 1 - i];
    }
    return n;
}

void scram_set_salt(struct scram_credential *credential, const uint8_t random[SCRAM_SEED])
{
    credential->salt_len = (uint8_t)scram_write_base36(random, credential->salt);
}

void scram_make_decoy(struct scram_credential *ret_credential, enum sasl_mechanism mechanism,
                      struct bytes key, struct text user)
{
    uint8_t mac[CRYPTO_HASH_MAX];
    crypto_mac(CRYPTO_HASH_512, key, bytes_of(user.data, user.len), mac);
    *ret_credential =
        (struct scram_credential){ .mechanism = (uint8_t)mechanism, .rounds = SCRAM_ROUNDS_MIN };
    scram_set_salt(ret_credential, mac + (mechanism == SASL_SCRAM_256 ? 0 : SCRAM_SEED));
    /* A hash without a known preimage. */
    crypto_mac(CRYPTO_HASH_512, key, bytes_of(mac, sizeof mac), ret_credential->stored_key);
    crypto_mac(CRYPTO_HASH_512, key, bytes_of(ret_credential->stored_key, CRYPTO_HASH_MAX),
               ret_credential->server_key);
}

/* ---- server -----------------------------------------------------------------------------------*/

void scram_login_init(struct scram_login *login)
{
    *login = (struct scram_login){ .user = TEXT_NULL };
    arena_init(&login->arena, 0);
}

void scram_login_release(struct scram_login *login)
{
    arena_release(&login->arena);
}

static bool scram_is_nonce(struct text nonce)
{
    for (size_t i = 0; i < nonce.len; i++) {
        if (nonce.data[i] <= ' ' || nonce.data[i] > '~') {
            return false;
        }
    }
    return nonce.len > 0;
}

bool scram_login_begin(struct scram_login *login, struct bytes message)
{
    struct text all = arena_text(&login->arena, text_part((const char *)message.data, message.len));
    struct text rest = all, name, as;
    if (!text_is(text_cut(&rest, ','), "n")) { /* "p" and "y" mean channel binding */
        return false;
    }
    as = text_cut(&rest, ',');
    if (rest.data == NULL || (as.len > 0 && !text_starts_with(as, "a="))) {
        return false;
    }
    login->header = text_part(all.data, (size_t)(rest.data - all.data));
    login->messages = rest;
    if (!scram_take(&rest, "n=", &name) || !scram_take(&rest, "r=", &login->nonce) ||
        (rest.data != NULL && !text_is(rest, "tokenauth=true")) || !scram_is_nonce(login->nonce)) {
        return false;
    }
    login->is_token = rest.data != NULL;
    login->user = sasl_read_name(&login->arena, name);
    return login->user.len > 0 &&
           (as.len == 0 || text_equal(text_part(as.data + 2, as.len - 2), name));
}

struct text scram_login_challenge(struct scram_login *login,
                                  const struct scram_credential *credential, struct text nonce)
{
    struct arena *arena = &login->arena;
    login->credential = *credential;
    login->client_len = login->nonce.len;
    login->nonce = arena_printf(arena, "%.*s%.*s", TEXT_ARG(login->nonce), TEXT_ARG(nonce));
    struct text salt = scram_encode(arena, credential->salt, credential->salt_len);
    struct text answer = arena_printf(arena, "r=%.*s,s=%.*s,i=%d", TEXT_ARG(login->nonce),
                                      TEXT_ARG(salt), (int)credential->rounds);
    login->messages =
        arena_printf(arena, "%.*s,%.*s,", TEXT_ARG(login->messages), TEXT_ARG(answer));
    return answer;
}

/* Returns true if the proof was made with the client key of which `credential` has the hash. */
static bool scram_is_proof(const struct scram_credential *credential, struct bytes signed_text,
                           struct text proof)
{
    enum crypto_hash hash = scram_hash(credential->mechanism);
    size_t len = crypto_hash_len(hash);
    uint8_t client_key[CRYPTO_HASH_MAX], stored_key[CRYPTO_HASH_MAX];
    struct buf given = { 0 };
    bool fits = base64_decode(&given, proof) && given.len == len;
    if (fits) {
        crypto_mac(hash, bytes_of(credential->stored_key, len), signed_text, client_key);
        scram_mix(client_key, given.data, len);
        crypto_digest(hash, bytes_of(client_key, len), stored_key);
        fits = crypto_equal(stored_key, credential->stored_key, len);
        crypto_wipe(client_key, sizeof client_key);
    }
    buf_release(&given);
    return fits;
}

/* Returns true if this is the whole nonce. librdkafka before 2.6.1 repeats the client's part in
 * front of it; the proof covers that, too. */
static bool scram_is_our_nonce(const struct scram_login *login, struct text nonce)
{
    size_t skip = login->client_len;
    bool repeats =
        nonce.len == skip + login->nonce.len && memcmp(nonce.data, login->nonce.data, skip) == 0;
    return text_equal(repeats ? text_part(nonce.data + skip, login->nonce.len) : nonce,
                      login->nonce);
}

bool scram_login_prove(struct scram_login *login, struct bytes message, struct text *ret_answer)
{
    const struct scram_credential *credential = &login->credential;
    struct arena *arena = &login->arena;
    size_t len = scram_key_len(credential->mechanism), digits = (len + 2) / 3 * 4;
    struct text all = text_part((const char *)message.data, message.len), binding, nonce;
    if (all.len < digits + 3) {
        return false;
    }
    struct text proof = text_part(all.data + all.len - digits, digits);
    struct text unproven = text_part(all.data, all.len - digits - 3), rest = unproven;
    struct text header = scram_encode(arena, login->header.data, login->header.len);
    if (!scram_take(&rest, "c=", &binding) || !scram_take(&rest, "r=", &nonce) ||
        rest.data != NULL || !text_equal(binding, header) || !scram_is_our_nonce(login, nonce) ||
        memcmp(unproven.data + unproven.len, ",p=", 3) != 0) {
        return false;
    }
    struct text sign =
        arena_printf(arena, "%.*s%.*s", TEXT_ARG(login->messages), TEXT_ARG(unproven));
    if (!scram_is_proof(credential, bytes_of(sign.data, sign.len), proof)) {
        return false;
    }
    uint8_t signature[CRYPTO_HASH_MAX];
    crypto_mac(scram_hash(credential->mechanism), bytes_of(credential->server_key, len),
               bytes_of(sign.data, sign.len), signature);
    *ret_answer = arena_printf(arena, "v=%.*s", TEXT_ARG(scram_encode(arena, signature, len)));
    return true;
}

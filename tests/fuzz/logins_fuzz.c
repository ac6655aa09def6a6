/* Fuzzes unauthenticated input: messages of logins, tokens, keys, certificates and the names in
 * them; and the settings that are about these. No input logs in without a proof, and names are
 * unambiguous text.
 *
 * The first byte says what the rest is; parts of it are lines. */
#include "../support/tokens.h"

#include "io/tls/internal.h"

#include <chronik/sasl/jaas.h>
#include <chronik/sasl/jwt.h>
#include <chronik/sasl/scram.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_name(struct text name)
{
    return name.len > 0 && memchr(name.data, '\0', name.len) == NULL;
}

/* PLAIN, and OAUTHBEARER. */
static void fuzz_single_message(struct bytes message, struct arena *arena)
{
    struct text user, password, as, token;
    if (sasl_read_plain(message, &user, &password)) {
        check(is_name(user) && is_name(password));
    }
    if (sasl_read_bearer(message, &as, &token)) {
        check(token.len > 0);
        struct text name = sasl_read_name(arena, as);
        check(name.len <= as.len);
    }
}

/* Two messages of a client, which has no password. */
static void fuzz_scram(struct text first)
{
    static const struct scram_credential CREDENTIAL = { .mechanism = SASL_SCRAM_256,
                                                        .rounds = SCRAM_ROUNDS_MIN,
                                                        .salt_len = 1 };
    struct text second = first, answer;
    struct scram_login login;
    first = text_cut(&second, '\n');
    scram_login_init(&login);
    if (scram_login_begin(&login, bytes_of(first.data, first.len))) {
        check(is_name(login.user));
        scram_login_challenge(&login, &CREDENTIAL, text_of("ours"));
        check(!scram_login_prove(&login, bytes_of(second.data, second.len), &answer));
    }
    scram_login_release(&login);
}

/* A broker that does not know the password; few rounds, as each costs time. */
static void fuzz_scram_client(struct text question)
{
    struct text answer = question, message;
    struct scram_client client;
    question = text_cut(&answer, '\n');
    scram_client_init(&client, SASL_SCRAM_256);
    scram_client_begin(&client, text_of("a,b=c"), text_of("x"));
    if (memmem(question.data, question.len, "i=4096", 6) != NULL &&
        scram_client_prove(&client, bytes_of(question.data, question.len), text_of("p"),
                           &message)) {
        check(!scram_client_check(&client, bytes_of(answer.data, answer.len)));
    }
    scram_client_release(&client);
}

static void fuzz_jaas(struct text line, struct arena *arena)
{
    struct jaas jaas;
    struct text why;
    if (!jaas_read(line, arena, &jaas, &why)) {
        check(why.len > 0);
        return;
    }
    for (size_t i = 0; i < jaas.n_options; i++) {
        char *name = text_dup(jaas.options[i].name);
        check(jaas.options[i].value.len <= line.len && jaas_option(&jaas, name).data != NULL);
        free(name);
    }
}

/* Header and claims, signed as they are by a key that is known. */
static void fuzz_token(struct text header, struct arena *arena)
{
    static const struct jwt_rules RULES = {
        .issuer = "i", .audiences = "a,b", .user_claim = "sub", .groups_claim = "a.g"
    };
    static struct signer signer;
    static struct jwk_set *keys;
    struct text claims = header;
    struct buf why = { 0 };
    struct jwt jwt;
    if (keys == NULL) {
        const char *problem;
        signer = signer_new("k", "EdDSA");
        keys = jwk_set_read(
            arena_printf(arena, "{\"keys\":[%.*s]}", TEXT_ARG(signer_jwk(arena, &signer))),
            &problem);
        check(keys != NULL);
    }
    header = text_cut(&claims, '\n');
    char *h = text_dup(header), *c = text_dup(claims);
    struct text token = sign_token(arena, &signer, h, c);
    if (jwt_check(token, keys, &RULES, 1700000000, &jwt, &why) == JWT_GOOD) {
        check(jwt.user[0] != '\0' && jwt.ends_s > 1700000000);
        free(jwt.user);
        buf_release(&jwt.groups);
    } else {
        check(why.len > 0);
    }
    check(jwt_check(header, keys, &RULES, 1700000000, &jwt, &why) != JWT_GOOD);
    buf_release(&why);
    free(h);
    free(c);
}

static void fuzz_keys(struct text json)
{
    const char *why;
    jwk_set_free(jwk_set_read(json, &why));
}

static void fuzz_pem(struct text pem)
{
    const struct text values[TLS_SETTINGS] = {
        [TLS_KEYSTORE_KEY] = pem, [TLS_TRUSTSTORE_CERTIFICATES] = pem
    };
    struct tls_problem problem;
    struct tls_store store;
    if (tls_read_truststore(values, &store, &problem)) {
        check(pem.len == 0 || sk_X509_num(store.certificates) > 0);
    }
    tls_store_release(&store);
    if (tls_read_keystore(values, &store, &problem)) {
        check(store.n_keys == 1 && sk_X509_num(store.keys[0].chain) > 0);
    }
    tls_store_release(&store);
}

/* A line of rules, and a name in DER. */
static void fuzz_name(struct text rules)
{
    struct tls_problem problem;
    struct text der = rules;
    struct buf name = { 0 }, user = { 0 };
    rules = text_cut(&der, '\n');
    const uint8_t *at = (const uint8_t *)der.data;
    X509_NAME *read = der.len > 0 ? d2i_X509_NAME(NULL, &at, (long)der.len) : NULL;
    struct name_rules *made = name_rules_read(rules, &problem);
    if (read != NULL && tls_write_name(read, &name)) {
        struct text text = text_part((char *)name.data, name.len);
        check(text_is_utf8(text) && (text.len == 0 || is_name(text)));
        if (made != NULL) {
            name_rules_use(made, text, &user);
        }
    }
    X509_NAME_free(read);
    name_rules_free(made);
    buf_release(&name);
    buf_release(&user);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    if (size == 0) {
        return 0;
    }
    struct text rest = text_part((const char *)data + 1, size - 1);
    arena_init(&arena, 0);
    switch (data[0]) {
    case 'm':
        fuzz_single_message(bytes_of(rest.data, rest.len), &arena);
        break;
    case 's':
        fuzz_scram(rest);
        break;
    case 'c':
        fuzz_scram_client(rest);
        break;
    case 'j':
        fuzz_jaas(rest, &arena);
        break;
    case 't':
        fuzz_token(rest, &arena);
        break;
    case 'k':
        fuzz_keys(rest);
        break;
    case 'p':
        fuzz_pem(rest);
        break;
    case 'n':
        fuzz_name(rest);
        break;
    }
    arena_release(&arena);
    return 0;
}

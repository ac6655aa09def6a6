/* SCRAM (RFC 5802, RFC 7677): a login that never sends the password.
 *
 *     client                                      broker
 *     n,,n=user,r=NONCE                   ──>
 *                                         <──     r=NONCE+ours,s=SALT,i=ROUNDS
 *     c=biws,r=NONCE+ours,p=PROOF         ──>
 *                                         <──     v=SIGNATURE
 *
 * The broker's stored credential verifies a password, but a stolen credential is not enough to log
 * in. These are pure functions from messages to messages, for both sides. Channel binding is not
 * supported. The only extension is Apache Kafka's: ",tokenauth=true" after the first nonce says
 * that the user is a delegation token. */
#ifndef CHRONIK_SASL_SCRAM_H
#define CHRONIK_SASL_SCRAM_H

#include <chronik/base/arena.h>
#include <chronik/io/crypto.h>
#include <chronik/sasl/mechanism.h>

enum {
    SCRAM_ROUNDS_MIN = 4096, /* iterations, with Apache Kafka's limits */
    SCRAM_ROUNDS_MAX = 16384,
    SCRAM_SALT_MAX = 128,    /* bytes */
    SCRAM_SALTED_MAX = 1024, /* bytes of a salted password */
    SCRAM_SEED = 17,         /* random bytes that make a salt */
    SCRAM_NONCE = 24,        /* random bytes that make one side's part of a nonce */
};

/* The stored form of a password. */
struct scram_credential {
    uint8_t mechanism; /* enum sasl_mechanism */
    uint8_t salt_len;
    int32_t rounds;
    uint8_t salt[SCRAM_SALT_MAX];
    uint8_t stored_key[CRYPTO_HASH_MAX], server_key[CRYPTO_HASH_MAX]; /* as long as the hash */
};

/* Returns the length of the mechanism's keys and salted passwords. */
size_t scram_key_len(enum sasl_mechanism mechanism);

/* Computes the salted password that a client sends to set a password. Like every `_slowly`
 * function, it takes about 10 ms. */
void scram_salt_slowly(const struct scram_credential *credential, struct text password,
                       uint8_t *ret_salted_password);

/* Derives both keys, from a salted or a plain password. Mechanism, salt and rounds must be set. */
void scram_derive(struct scram_credential *credential, struct bytes salted_password);
void scram_derive_slowly(struct scram_credential *credential, struct text password);

/* Returns true if the password matches the credential. */
bool scram_matches_slowly(const struct scram_credential *credential, struct text password);

enum { SCRAM_WORD_MAX = 26 };

/* Writes 130 random bits as letters and digits: for salts, which look like those of Apache Kafka's
 * tools, and for passwords. Returns the length. */
unsigned scram_write_base36(const uint8_t random[SCRAM_SEED], uint8_t to[SCRAM_WORD_MAX]);
void scram_set_salt(struct scram_credential *credential, const uint8_t random[SCRAM_SEED]);

/* Makes a credential for a user that does not exist, so that responses do not reveal which users
 * do. It is always the same for a name, and no password matches it. `key` is secret. */
void scram_make_decoy(struct scram_credential *ret_credential, enum sasl_mechanism mechanism,
                      struct bytes key, struct text user);

/* Returns one side's part of a nonce: text without a comma, in the arena. */
struct text scram_make_nonce(struct arena *arena, const uint8_t random[SCRAM_NONCE]);

/* ---- the broker's side ------------------------------------------------------------------------*/

struct scram_login {
    struct arena arena; /* holds the texts below */
    struct text user;
    bool is_token;        /* `user` is the id of a delegation token */
    struct text header;   /* the GS2 header of the client's first message */
    struct text messages; /* the messages so far, each followed by a comma */
    struct text nonce;
    size_t client_len; /* length of the client's part of the nonce */
    struct scram_credential credential;
};

void scram_login_init(struct scram_login *login);
void scram_login_release(struct scram_login *login);

/* Parses the client's first message, which names the user. Returns false if it is malformed. */
bool scram_login_begin(struct scram_login *login, struct bytes message);

/* Returns the challenge. `nonce` is random text without commas. */
struct text scram_login_challenge(struct scram_login *login,
                                  const struct scram_credential *credential, struct text nonce);

/* Verifies the client's final message. Returns true if the client knows the password; `*ret_answer`
 * then proves that the broker knows the credential. */
bool scram_login_prove(struct scram_login *login, struct bytes message, struct text *ret_answer);

/* ---- the client's side ------------------------------------------------------------------------*/

struct scram_client {
    struct arena arena; /* holds the texts below */
    enum sasl_mechanism mechanism;
    bool is_token; /* set it if the user is a delegation token */
    struct text messages, nonce;
    uint8_t signature[CRYPTO_HASH_MAX]; /* expected from the broker */
};

void scram_client_init(struct scram_client *client, enum sasl_mechanism mechanism);
void scram_client_release(struct scram_client *client);

/* Returns the first message. */
struct text scram_client_begin(struct scram_client *client, struct text user, struct text nonce);

/* Answers the broker's challenge, in about 10 ms. Returns false if the challenge is invalid or
 * unreasonable. */
bool scram_client_prove(struct scram_client *client, struct bytes challenge, struct text password,
                        struct text *ret_message);

/* Returns true if the broker's final message proves that it knows the credential. */
bool scram_client_check(const struct scram_client *client, struct bytes answer);

#endif

/* The little cryptography that the broker needs (OpenSSL). */
#ifndef CHRONIK_IO_CRYPTO_H
#define CHRONIK_IO_CRYPTO_H

#include <chronik/base/text.h>

enum { CRYPTO_SHA256 = 32 }; /* bytes */

/* HMAC-SHA-256 (RFC 2104) of the concatenation of two pieces. */
void crypto_hmac(struct bytes key, struct bytes first, struct bytes second,
                 uint8_t ret_mac[CRYPTO_SHA256]);

/* Compares in constant time. */
bool crypto_equal(const void *a, const void *b, size_t len);

/* Overwrites a secret that is not needed any more. */
void crypto_wipe(void *secret, size_t len);

/* Overwrites a buffer, also beyond its length, and releases it. */
void crypto_wipe_buf(struct buf *secret);

/* SHA-256 and SHA-512. Digests, MACs and derived keys have crypto_hash_len() bytes. */
enum crypto_hash { CRYPTO_HASH_256, CRYPTO_HASH_512 };
enum { CRYPTO_HASH_MAX = 64 };
size_t crypto_hash_len(enum crypto_hash hash);
void crypto_digest(enum crypto_hash hash, struct bytes of, uint8_t *ret_digest);
void crypto_mac(enum crypto_hash hash, struct bytes key, struct bytes of, uint8_t *ret_mac);

/* Derives a key from a password (RFC 8018). 4096 rounds take about 10 ms: call it in a job. */
void crypto_pbkdf2(enum crypto_hash hash, struct text password, struct bytes salt, int32_t rounds,
                   uint8_t *ret_key);

/* Authenticated encryption: AES-256-GCM, under a one-time key derived from the secret
 * (HKDF-SHA-256, RFC 5869). The output is CRYPTO_SEALED bytes longer than `plain`. `salt` must be
 * random and used once. `purpose` separates the uses of one secret. */
enum { CRYPTO_SALT = 32, CRYPTO_SEALED = CRYPTO_SALT + 16 };
void crypto_seal(struct text secret, const char *purpose, const uint8_t salt[CRYPTO_SALT],
                 struct bytes plain, struct buf *out);

/* Appends the plaintext. Returns false if the secret is wrong or the data is damaged. */
bool crypto_open(struct text secret, const char *purpose, struct bytes sealed, struct buf *out);

#endif

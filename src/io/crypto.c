/* Hashes, HMACs, constant-time comparison and authenticated encryption, by OpenSSL. */
#include <chronik/io/crypto.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>

void crypto_hmac(struct bytes key, struct bytes first, struct bytes second,
                 uint8_t ret_mac[CRYPTO_SHA256])
{
    char digest[] = "SHA256";
    const OSSL_PARAM params[] = { OSSL_PARAM_construct_utf8_string("digest", digest, 0),
                                  OSSL_PARAM_construct_end() };
    static const uint8_t NO_KEY = 0;
    EVP_MAC *mac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *ctx = EVP_MAC_CTX_new(mac);
    size_t len = 0;

    check(ctx != NULL);
    check(EVP_MAC_init(ctx, key.len > 0 ? key.data : &NO_KEY, key.len > 0 ? key.len : 1, params) ==
          1);
    check(EVP_MAC_update(ctx, first.data, first.len) == 1);
    check(EVP_MAC_update(ctx, second.data, second.len) == 1);
    check(EVP_MAC_final(ctx, ret_mac, &len, CRYPTO_SHA256) == 1 && len == CRYPTO_SHA256);
    EVP_MAC_CTX_free(ctx);
    EVP_MAC_free(mac);
}

bool crypto_equal(const void *a, const void *b, size_t len)
{
    return CRYPTO_memcmp(a, b, len) == 0;
}

/* ---- SHA-256 or SHA-512 -----------------------------------------------------------------------*/

static const EVP_MD *crypto_function(enum crypto_hash hash)
{
    return hash == CRYPTO_HASH_256 ? EVP_sha256() : EVP_sha512();
}

size_t crypto_hash_len(enum crypto_hash hash)
{
    return hash == CRYPTO_HASH_256 ? 32 : 64;
}

void crypto_digest(enum crypto_hash hash, struct bytes of, uint8_t *ret_digest)
{
    check(EVP_Digest(of.data, of.len, ret_digest, NULL, crypto_function(hash), NULL) == 1);
}

void crypto_mac(enum crypto_hash hash, struct bytes key, struct bytes of, uint8_t *ret_mac)
{
    const char *name = hash == CRYPTO_HASH_256 ? "SHA256" : "SHA512";
    size_t len = crypto_hash_len(hash);
    check(EVP_Q_mac(NULL, "HMAC", NULL, name, NULL, key.data, key.len, of.data, of.len, ret_mac,
                    len, &len) != NULL);
}

void crypto_pbkdf2(enum crypto_hash hash, struct text password, struct bytes salt, int32_t rounds,
                   uint8_t *ret_key)
{
    check(PKCS5_PBKDF2_HMAC(password.data, (int)password.len, salt.data, (int)salt.len, rounds,
                            crypto_function(hash), (int)crypto_hash_len(hash), ret_key) == 1);
}

void crypto_wipe(void *secret, size_t len)
{
    OPENSSL_cleanse(secret, len);
}

void crypto_wipe_buf(struct buf *secret)
{
    if (secret->cap > 0) {
        crypto_wipe(secret->data, secret->cap);
    }
    buf_release(secret);
}

/* ---- authenticated encryption -----------------------------------------------------------------*/

/* Sealed data is the salt, the ciphertext, then the tag. */
enum { SEAL_KEY = 32, SEAL_NONCE = 12, SEAL_TAG = 16 };

/* Each salt is used once, and so is the key derived from it: the nonce may be zero. */
static EVP_CIPHER_CTX *seal_begin(struct text secret, const char *purpose,
                                  const uint8_t salt[CRYPTO_SALT], int seals)
{
    static const uint8_t NONCE[SEAL_NONCE] = { 0 }, FIRST_BLOCK = 1;
    uint8_t extracted[CRYPTO_SHA256], key[SEAL_KEY];
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    check(ctx != NULL);
    crypto_hmac(bytes_of(salt, CRYPTO_SALT), bytes_of(secret.data, secret.len), bytes_of("", 0),
                extracted);
    crypto_hmac(bytes_of(extracted, sizeof extracted), bytes_of(purpose, strlen(purpose)),
                bytes_of(&FIRST_BLOCK, 1), key);
    check(EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, key, NONCE, seals) == 1);
    crypto_wipe(extracted, sizeof extracted);
    crypto_wipe(key, sizeof key);
    return ctx;
}

void crypto_seal(struct text secret, const char *purpose, const uint8_t salt[CRYPTO_SALT],
                 struct bytes plain, struct buf *out)
{
    EVP_CIPHER_CTX *ctx = seal_begin(secret, purpose, salt, 1);
    buf_put(out, salt, CRYPTO_SALT);
    uint8_t *to = buf_reserve(out, plain.len + SEAL_TAG);
    int len = 0, last = 0;
    check(EVP_CipherUpdate(ctx, to, &len, plain.data, (int)plain.len) == 1);
    check(EVP_CipherFinal_ex(ctx, to + len, &last) == 1 && (size_t)len == plain.len && last == 0);
    check(EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG, to + len) == 1);
    out->len += plain.len + SEAL_TAG;
    EVP_CIPHER_CTX_free(ctx);
}

bool crypto_open(struct text secret, const char *purpose, struct bytes sealed, struct buf *out)
{
    if (sealed.len < CRYPTO_SEALED || sealed.len > INT32_MAX) {
        return false;
    }
    size_t plain_len = sealed.len - CRYPTO_SEALED;
    const uint8_t *cipher = sealed.data + CRYPTO_SALT;
    uint8_t tag[SEAL_TAG], *to = buf_reserve(out, plain_len + 1);
    int len = 0, last = 0;
    EVP_CIPHER_CTX *ctx = seal_begin(secret, purpose, sealed.data, 0);
    memcpy(tag, cipher + plain_len, sizeof tag);
    bool ok = EVP_CipherUpdate(ctx, to, &len, cipher, (int)plain_len) == 1 &&
              EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, SEAL_TAG, tag) == 1 &&
              EVP_CipherFinal_ex(ctx, to + len, &last) == 1;
    out->len += ok ? plain_len : 0;
    EVP_CIPHER_CTX_free(ctx);
    return ok;
}

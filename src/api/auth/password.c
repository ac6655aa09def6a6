/* Checks a password that the client has sent in plain text.
 *
 * It is compared with the listener's settings if they list the user, and is otherwise hashed as for
 * SCRAM, in a job. A right password
 * is remembered as a MAC that covers the user's credential, so a change ends its validity. */
#include <chronik/api/api.h>

#include <chronik/io/job.h>

/* A PLAIN password being verified against the user's credential in the metadata. */
struct plain {
    struct auth_attempt *attempt;
    struct job job;
    struct text password;
    struct scram_credential credential;
    uint8_t seal[CRYPTO_SHA256];
    bool matches;
    struct list link;           /* in logins->waiting */
    struct net_address address; /* a copy, because the connection may close during the job */
};

static void plain_hash(struct job *job)
{
    struct plain *plain = container_of(job, struct plain, job);
    plain->matches = scram_matches_slowly(&plain->credential, plain->password);
}

/* Returns true if the listener's settings have the user, with that password. */
static bool plain_user_in_settings(const struct auth_attempt *attempt, struct text password)
{
    const struct bytes key = bytes_of(attempt->api->logins.key, sizeof attempt->api->logins.key);
    const char *set = config_set_get(attempt->rules->passwords, attempt->client.user);
    uint8_t given[CRYPTO_SHA256], right[CRYPTO_SHA256]; /* MACs hide the length too */
    if (set == NULL) {
        return false;
    }
    crypto_mac(CRYPTO_HASH_256, key, bytes_of(password.data, password.len), given);
    crypto_mac(CRYPTO_HASH_256, key, bytes_of(set, strlen(set)), right);
    return crypto_equal(given, right, sizeof right);
}

/* Returns the credential that PLAIN checks a password against, or NULL. */
static const struct scram_credential *plain_credential(const struct image *image, struct text user)
{
    const struct scram_credential *c = image_credential(image, user, SASL_SCRAM_256);
    return c != NULL ? c : image_credential(image, user, SASL_SCRAM_512);
}

/* Gets the user's credential, or else a decoy that never matches, and takes as long to check as
 * some real user's. A user of the settings gets a decoy, so that a replaced password is refused. */
static void plain_find(const struct auth_attempt *attempt, struct scram_credential *ret_credential)
{
    const struct api *api = attempt->api;
    const struct image *image = meta_image(api->meta);
    const struct scram_credential *c = plain_credential(image, attempt->client.user);
    size_t n = image_credential_count(image);
    if (c != NULL && config_set_get(attempt->rules->passwords, attempt->client.user) == NULL) {
        *ret_credential = *c;
        return;
    }
    scram_make_decoy(ret_credential, SASL_SCRAM_256,
                     bytes_of(api->logins.key, sizeof api->logins.key), attempt->client.user);
    if (n > 0) {
        const char *user = image_credential_at(image, ret_credential->stored_key[0] % n)->user;
        c = plain_credential(image, text_of(user));
        ret_credential->mechanism = c->mechanism;
        ret_credential->rounds = c->rounds;
    }
}

static void plain_hashed(struct job *job);

/* Hashes one password at a time, since each takes milliseconds. */
static void plain_start_next(struct logins *logins)
{
    list_each (it, &logins->waiting) {
        struct plain *plain = container_of(it, struct plain, link);
        if (!plain->attempt->is_connected(plain->attempt)) {
            list_remove(it);
            plain->attempt->done(plain->attempt, AUTH_ABANDONED);
        }
    }
    if (!logins->compares && !list_empty(&logins->waiting)) {
        struct plain *next = container_of(list_pop_front(&logins->waiting), struct plain, link);
        logins->compares = true;
        job_start_crypto(next->attempt->api->loop, &next->job, plain_hash, plain_hashed);
    }
}

/* Moves the attempts of an address that has had its turn behind all others, so that one address's
 * attempts delay only each other. */
static void plain_end_turn(struct logins *logins, const struct net_address *served)
{
    struct list later;
    list_init(&later);
    list_each (it, &logins->waiting) {
        const struct plain *plain = container_of(it, struct plain, link);
        if (memcmp(plain->address.ip, served->ip, sizeof served->ip) == 0) {
            list_remove(it);
            list_push_back(&later, it);
        }
    }
    list_splice_back(&logins->waiting, &later);
}

static void plain_compare(struct plain *plain)
{
    struct auth_attempt *attempt = plain->attempt;
    struct logins *logins = &attempt->api->logins;
    plain_find(attempt, &plain->credential);
    crypto_hmac(bytes_of(logins->key, sizeof logins->key),
                bytes_of(plain->credential.stored_key, sizeof plain->credential.stored_key),
                bytes_of(plain->password.data, plain->password.len), plain->seal);
    if (crypto_equal(logins->good[plain->seal[0]], plain->seal, sizeof plain->seal)) {
        attempt->done(attempt, AUTH_ACCEPTED);
    } else {
        plain->address = *attempt->client.address;
        list_push_back(&logins->waiting, &plain->link);
        plain_start_next(logins);
    }
}

/* The user may have been removed or got a new password during the job: then the check starts
 * over. */
static void plain_hashed(struct job *job)
{
    struct plain *plain = container_of(job, struct plain, job);
    struct auth_attempt *attempt = plain->attempt;
    struct logins *logins = &attempt->api->logins;
    struct scram_credential now;
    check(logins->compares);
    logins->compares = false;
    plain_end_turn(logins, &plain->address);
    plain_start_next(logins);
    if (!attempt->is_connected(attempt)) {
        attempt->done(attempt, AUTH_ABANDONED);
        return;
    }
    plain_find(attempt, &now);
    if (!crypto_equal(now.stored_key, plain->credential.stored_key, sizeof now.stored_key)) {
        plain_compare(plain);
    } else if (plain->matches) {
        memcpy(logins->good[plain->seal[0]], plain->seal, sizeof plain->seal);
        attempt->done(attempt, AUTH_ACCEPTED);
    } else {
        attempt->done(attempt, AUTH_REFUSED);
    }
}

void auth_check_password(struct auth_attempt *attempt, struct text user, struct text password)
{
    attempt->client.user = user;
    attempt->lifetime_ms = 0;
    if (plain_user_in_settings(attempt, password)) {
        attempt->source = LOGIN_BY_SETTINGS;
        attempt->done(attempt, AUTH_ACCEPTED);
        return;
    }
    struct plain *plain = arena_zalloc(attempt->arena, sizeof *plain);
    plain->attempt = attempt;
    plain->password = password;
    attempt->source = LOGIN_BY_METADATA;
    plain_compare(plain);
}

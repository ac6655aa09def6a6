/* Requests about users and delegation tokens. */
#include "tools/admin/requests.h"

#include <chronik/io/crypto.h>
#include <chronik/sasl/scram.h>

struct client_call *admin_begin_describe_users(struct admin *admin, const struct text *names,
                                               size_t n)
{
    struct describe_user_scram_credentials_request request = { .n_users = n > 0 ? (int32_t)n : -1 };
    request.users = admin_items(admin, n, describe_user_scram_credentials_request_user);
    for (size_t i = 0; i < n; i++) {
        request.users[i].name = names[i];
    }
    return admin_begin(admin, &wire_describe_user_scram_credentials, 0, CLIENT_ANY, &request);
}

static void password_salt(struct admin *admin, enum sasl_mechanism mechanism, int32_t rounds,
                          struct text password,
                          struct alter_user_scram_credentials_request_upsertion *to)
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

const struct alter_user_scram_credentials_response *
admin_alter_users(struct admin *admin, const struct admin_credential *changes, size_t n)
{
    struct alter_user_scram_credentials_request request = {
        .deletions = admin_items(admin, n, alter_user_scram_credentials_request_deletion),
        .upsertions = admin_items(admin, n, alter_user_scram_credentials_request_upsertion),
    };
    for (size_t i = 0; i < n; i++) {
        const struct admin_credential *c = &changes[i];
        if (c->is_deleted) {
            request.deletions[request.n_deletions].name = c->user;
            request.deletions[request.n_deletions++].mechanism = (int8_t)c->mechanism;
        } else {
            request.upsertions[request.n_upsertions].name = c->user;
            password_salt(admin, c->mechanism, c->rounds, c->password,
                          &request.upsertions[request.n_upsertions++]);
        }
    }
    return admin_request(admin, &wire_alter_user_scram_credentials, 0, CLIENT_CONTROLLER, &request);
}

const struct create_delegation_token_response *
admin_create_token(struct admin *admin, const struct admin_principal *owner,
                   const struct admin_principal *renewers, int32_t n_renewers, int64_t lifetime_ms)
{
    struct create_delegation_token_request request = create_delegation_token_request_default;
    request.max_lifetime_ms = lifetime_ms;
    request.renewers = admin_items(admin, n_renewers, create_delegation_token_request_renewer);
    request.n_renewers = n_renewers;
    for (int32_t i = 0; i < n_renewers; i++) {
        request.renewers[i].principal_type = renewers[i].type;
        request.renewers[i].principal_name = renewers[i].name;
    }
    if (owner != NULL) {
        request.owner_principal_type = owner->type;
        request.owner_principal_name = owner->name;
    }
    return admin_request(admin, &wire_create_delegation_token, owner != NULL ? 3 : 1,
                         CLIENT_CONTROLLER, &request);
}

const struct describe_delegation_token_response *
admin_describe_tokens(struct admin *admin, const struct admin_principal *owners, int32_t n)
{
    struct describe_delegation_token_request request = { .n_owners = n > 0 ? n : -1 };
    request.owners = admin_items(admin, n, describe_delegation_token_request_owner);
    for (int32_t i = 0; i < n; i++) {
        request.owners[i].principal_type = owners[i].type;
        request.owners[i].principal_name = owners[i].name;
    }
    return admin_request(admin, &wire_describe_delegation_token, 1, CLIENT_ANY, &request);
}

const struct renew_delegation_token_response *
admin_renew_token(struct admin *admin, struct bytes hmac, int64_t period_ms)
{
    const struct renew_delegation_token_request request = { .hmac = hmac,
                                                            .renew_period_ms = period_ms };
    return admin_request(admin, &wire_renew_delegation_token, 1, CLIENT_CONTROLLER, &request);
}

const struct expire_delegation_token_response *
admin_expire_token(struct admin *admin, struct bytes hmac, int64_t period_ms)
{
    const struct expire_delegation_token_request request = { .hmac = hmac,
                                                             .expiry_time_period_ms = period_ms };
    return admin_request(admin, &wire_expire_delegation_token, 1, CLIENT_CONTROLLER, &request);
}

/* chronikctl token: delegation tokens, with which programs log in on behalf of a user. A token is
 * changed by its HMAC, which the cluster reveals to its owner and renewers. */
#include "tools/chronikctl/ctl.h"
#include "tools/shell/units.h"
#include "tools/admin/requests.h"

#include <chronik/base/base64.h>

static struct text token_user(struct text given)
{
    return text_starts_with(given, "User:") ? text_part(given.data + 5, given.len - 5) : given;
}

/* How long it has yet, at the cluster's time `at_ms`. */
static int64_t token_left(const struct ctl *ctl, int64_t at_ms)
{
    return max_i64(0, at_ms - loop_wall_ms(ctl->admin.loop));
}

/* ---- create -----------------------------------------------------------------------------------*/

void run_token_create(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    const char *owner = args_value(args, FLAG_USER), *lifetime = args_value(args, FLAG_LIFETIME);
    struct admin_principal *renewers = ctl_items(ctl, args->n_names, admin_principal);
    const struct admin_principal of = { text_of("User"), token_user(text_of(owner)) };
    int64_t lifetime_ms = -1;
    for (size_t i = 0; i < args->n_names; i++) {
        renewers[i].type = text_of("User");
        renewers[i].name = token_user(text_of(args->names[i]));
    }
    if (lifetime != NULL) {
        units_parse_time(text_of(lifetime), &lifetime_ms);
    }
    const struct create_delegation_token_response *response = admin_create_token(
        &ctl->admin, owner != NULL ? &of : NULL, renewers, (int32_t)args->n_names, lifetime_ms);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "token", text_of(owner != NULL ? owner : "yours"), response->error,
                    TEXT_NULL);
    } else if (response != NULL) {
        struct buf password = { 0 };
        base64_encode(&password, response->hmac);
        output_text(&ctl->output, response->token_id);
        output_text(&ctl->output,
                    arena_text(&ctl->admin.arena, text_part((char *)password.data, password.len)));
        buf_release(&password);
        output_text(&ctl->output, response->principal_name);
        output_number(&ctl->output, token_left(ctl, response->expiry_timestamp_ms));
        output_number(&ctl->output, token_left(ctl, response->max_timestamp_ms));
    }
}

/* ---- list -------------------------------------------------------------------------------------*/

/* Returns the tokens visible to this user, or NULL after reporting a failure. */
static const struct describe_delegation_token_response *token_read(struct ctl *ctl)
{
    const struct describe_delegation_token_response *response =
        admin_describe_tokens(&ctl->admin, NULL, 0);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "token", text_of("all"), response->error, TEXT_NULL);
        return NULL;
    }
    return response;
}

static void token_put(struct ctl *ctl, const struct describe_delegation_token_response_token *t)
{
    struct buf renewers = { 0 };
    for (int32_t i = 0; i < t->n_renewers; i++) {
        buf_printf(&renewers, "%s%.*s", i > 0 ? ", " : "", TEXT_ARG(t->renewers[i].principal_name));
    }
    output_text(&ctl->output, t->token_id);
    output_text(&ctl->output, t->principal_name);
    output_text(&ctl->output, text_part((char *)renewers.data, renewers.len));
    output_number(&ctl->output, token_left(ctl, t->expiry_timestamp));
    output_number(&ctl->output, token_left(ctl, t->max_timestamp));
    buf_release(&renewers);
}

void run_token_list(struct ctl *ctl)
{
    const struct describe_delegation_token_response *response = token_read(ctl);
    for (int32_t i = 0; response != NULL && i < response->n_tokens; i++) {
        bool is_named = ctl->args.n_names == 0;
        for (size_t k = 0; k < ctl->args.n_names; k++) {
            is_named |= text_equal(token_user(text_of(ctl->args.names[k])),
                                   response->tokens[i].principal_name);
        }
        if (is_named) {
            token_put(ctl, &response->tokens[i]);
        }
    }
}

/* ---- renew and end ----------------------------------------------------------------------------*/

/* Returns NULL, after reporting it, if no token has this id. */
static const struct describe_delegation_token_response_token *
token_find(struct ctl *ctl, const struct describe_delegation_token_response *response,
           const char *id)
{
    for (int32_t i = 0; i < response->n_tokens; i++) {
        if (text_is(response->tokens[i].token_id, id)) {
            return &response->tokens[i];
        }
    }
    ctl_refused(ctl, "token", text_of(id), KAFKA_DELEGATION_TOKEN_NOT_FOUND, TEXT_NULL);
    return NULL;
}

void run_token_renew(struct ctl *ctl)
{
    const struct describe_delegation_token_response *all = token_read(ctl);
    for (size_t i = 0; all != NULL && i < ctl->args.n_names; i++) {
        struct describe_delegation_token_response_token token;
        const struct describe_delegation_token_response_token *found =
            token_find(ctl, all, ctl->args.names[i]);
        if (found == NULL) {
            continue;
        }
        const struct renew_delegation_token_response *response =
            admin_renew_token(&ctl->admin, found->hmac, -1);
        if (response != NULL && response->error != KAFKA_NONE) {
            ctl_refused(ctl, "token", found->token_id, response->error, TEXT_NULL);
        } else if (response != NULL) {
            token = *found;
            token.expiry_timestamp = response->expiry_timestamp_ms;
            token_put(ctl, &token);
        }
    }
}

void run_token_delete(struct ctl *ctl)
{
    const struct describe_delegation_token_response *all = token_read(ctl);
    size_t n = ctl->args.n_names;
    const struct describe_delegation_token_response_token **found =
        arena_zalloc_array(&ctl->admin.arena, n, sizeof(void *));
    for (size_t i = 0; all != NULL && i < n; i++) {
        found[i] = token_find(ctl, all, ctl->args.names[i]);
        if (found[i] != NULL) {
            token_put(ctl, found[i]);
        }
    }
    if (all == NULL || ctl->shell.code != CTL_OK ||
        !ctl_confirm(ctl, "expire these tokens, and close their connections")) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        check(found[i] != NULL); /* token_find() reports a missing one */
        const struct expire_delegation_token_response *response =
            admin_expire_token(&ctl->admin, found[i]->hmac, -1);
        if (response != NULL && response->error != KAFKA_NONE) {
            ctl_refused(ctl, "token", found[i]->token_id, response->error, TEXT_NULL);
        }
    }
}

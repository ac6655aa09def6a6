/* Records logins. The operator gets the reason for a failure, which the client does not. */
#include <chronik/api/api.h>

/* Appends the reason for a failed login, for the log. */
static void login_explain(const struct auth_attempt *attempt, struct buf *out)
{
    const struct image *image = meta_image(attempt->api->meta);
    struct text user = attempt->client.user;
    const struct scram_credential *other = NULL;
    bool is_listed = config_set_get(attempt->rules->passwords, user) != NULL;
    for (unsigned i = SASL_SCRAM_256; i <= SASL_SCRAM_512; i++) {
        const struct scram_credential *c = image_credential(image, user, i);
        other = c != NULL ? c : other;
    }
    if (user.len == 0) {
        buf_printf(out, "the client's message cannot be read");
    } else if (is_listed && attempt->mechanism == SASL_PLAIN) {
        buf_printf(out, "the password is wrong%s",
                   other != NULL ? "; by PLAIN only the password in the settings counts" : "");
    } else if (is_listed && other == NULL) {
        buf_printf(out, "the user has PLAIN only, and the client used %s",
                   sasl_mechanism_name(attempt->mechanism));
    } else if (image_credential_count(image) == 0) {
        buf_printf(out, "there are no users yet; chronikctl user create adds one");
    } else if (other == NULL) {
        buf_printf(out, "there is no such user; chronikctl user list shows them");
    } else if (attempt->mechanism != SASL_PLAIN &&
               image_credential(image, user, attempt->mechanism) == NULL) {
        buf_printf(out, "the user has %s only, the client used %s",
                   sasl_mechanism_name(other->mechanism), sasl_mechanism_name(attempt->mechanism));
    } else {
        buf_printf(out, "the password is wrong%s",
                   attempt->mechanism == SASL_PLAIN &&
                           image_credential(image, user, SASL_SCRAM_256) != NULL &&
                           image_credential(image, user, SASL_SCRAM_512) != NULL
                       ? "; by PLAIN the one for SCRAM-SHA-256 counts, which may be another one"
                       : "");
    }
}

static struct recent_client login_recent_client(const struct auth_attempt *attempt,
                                                struct text user)
{
    struct recent_client client = { .software = text_of("HTTP"),
                                    .address = *attempt->client.address };
    if (attempt->request != NULL) {
        client = connection_client_of(attempt->request);
    }
    client.user = user;
    client.has_password = false;
    return client;
}

void auth_log_success(const struct auth_attempt *attempt)
{
    struct api *api = attempt->api;
    struct recent_client client = login_recent_client(attempt, attempt->client.user);
    audit_note_login(api, &attempt->client, sasl_mechanism_name(attempt->mechanism));
    recent_note_login(&api->connections.recent, &client);
    if (attempt->request == NULL) { /* a Kafka client is noted when its connection closes */
        client.has_password = attempt->source == LOGIN_BY_METADATA;
        recent_add(&api->connections.recent, RECENT_CONTACTS, &client, &UUID_ZERO,
                   loop_now_ns(api->loop))
            ->count++;
    }
}

/* An unknown user's name is left out, since it may be a password in the wrong field. */
static void login_note_refusal(const struct auth_attempt *attempt, struct text reason)
{
    struct api *api = attempt->api;
    const struct image *image = meta_image(api->meta);
    struct auth_client client = attempt->client;
    if (client.user.len == 0 || (image_credential(image, client.user, SASL_SCRAM_256) == NULL &&
                                 image_credential(image, client.user, SASL_SCRAM_512) == NULL &&
                                 config_set_get(attempt->rules->passwords, client.user) == NULL)) {
        client.user = text_of("");
    }
    const struct recent_client recent = login_recent_client(attempt, client.user);
    audit_note_failed_login(api, &client, sasl_mechanism_name(attempt->mechanism));
    recent_note_failure(&api->connections.recent, &recent, reason, !attempt->is_unverified,
                        loop_now_ns(api->loop));
}

void auth_log_refusal(const struct auth_attempt *attempt)
{
    struct api *api = attempt->api;
    struct buf line = { 0 };
    char peer[NET_ADDRESS_TEXT];
    uint32_t suppressed;
    if (attempt->why.len > 0) {
        buf_put(&line, attempt->why.data, attempt->why.len);
    } else {
        login_explain(attempt, &line);
    }
    login_note_refusal(attempt, text_part((char *)line.data, line.len));
    if (diag_allow(&api->logins.limit, loop_now_ns(api->loop), NS_PER_S, &suppressed)) {
        buf_printf(&line, " user=");
        diag_put_value(&line, text_head(attempt->client.user, 100));
        diag_warn(api->diag, DIAG_SERVER,
                  "login failed: %.*s mechanism=%s peer=%s listener=%s not_shown=%u", (int)line.len,
                  (char *)line.data, sasl_mechanism_name(attempt->mechanism),
                  net_format(attempt->client.address, peer), attempt->client.listener, suppressed);
    }
    buf_release(&line);
}

/* The state of a connection's login. The transitions are in handlers/sasl.c. */
#include <chronik/api/login.h>

#include <chronik/io/kerberos.h>

void login_init(struct login *login, const struct login_rules *rules)
{
    *login = (struct login){ .rules = rules,
                             .state = rules != NULL ? LOGIN_NEW : LOGIN_DONE,
                             .library = library_find(-1, TEXT_NULL, TEXT_NULL) };
}

void login_release(struct login *login)
{
    if (login->scram != NULL) {
        scram_login_release(login->scram);
        free(login->scram);
    }
    kerberos_exchange_close(login->kerberos);
    free(login->user);
    free(login->token);
    free(login->software);
    blob_unref(login->groups);
    login->groups = NULL;
    login->scram = NULL;
    login->kerberos = NULL;
    login->token = login->software = NULL;
    login->user = NULL;
}

void login_certify(struct login *login, const char *user)
{
    if (login->rules == NULL) {
        login->user = mem_strdup(user);
        login->source = LOGIN_BY_SETTINGS;
    }
}

bool login_relies_on(const struct login *login, struct text user)
{
    const struct scram_login *begun = login->scram;
    return (begun != NULL && !begun->is_token && text_equal(begun->user, user)) ||
           (login->user != NULL && login->source == LOGIN_BY_METADATA &&
            text_is(user, login->user));
}

bool login_permits(const struct login *login, int16_t api_key, uint64_t now_ns)
{
    enum { SASL_HANDSHAKE = 17, API_VERSIONS = 18, SASL_AUTHENTICATE = 36 };
    bool begins = api_key == SASL_HANDSHAKE || api_key == API_VERSIONS;
    switch (login->state) {
    case LOGIN_NEW:
        return begins;
    case LOGIN_AGREED:
        return api_key == SASL_AUTHENTICATE || api_key == API_VERSIONS; /* its handler refuses it */
    case LOGIN_DONE:
        return begins || login->ends_ns == 0 || now_ns < login->ends_ns;
    }
    return false;
}

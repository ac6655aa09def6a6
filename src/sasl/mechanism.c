/* Names of mechanisms, and the mechanisms that consist of a single message. */
#include <chronik/sasl/mechanism.h>
#include <strings.h>

static const char *const MECHANISM_NAMES[SASL_MECHANISM_COUNT] = {
    [SASL_PLAIN] = "PLAIN",
    [SASL_SCRAM_256] = "SCRAM-SHA-256",
    [SASL_SCRAM_512] = "SCRAM-SHA-512",
    [SASL_OAUTHBEARER] = "OAUTHBEARER",
    [SASL_GSSAPI] = "GSSAPI",
};

const char *sasl_mechanism_name(enum sasl_mechanism mechanism)
{
    return MECHANISM_NAMES[mechanism];
}

bool sasl_mechanism_find(struct text name, enum sasl_mechanism *ret_mechanism)
{
    for (unsigned i = 0; i < SASL_MECHANISM_COUNT; i++) {
        if (text_is(name, MECHANISM_NAMES[i])) {
            *ret_mechanism = (enum sasl_mechanism)i;
            return true;
        }
    }
    return false;
}

/* authorization identity, NUL, user, NUL, password */
bool sasl_read_plain(struct bytes message, struct text *ret_user, struct text *ret_password)
{
    struct text rest = text_part((const char *)message.data, message.len);
    struct text as = text_cut(&rest, '\0'), user = text_cut(&rest, '\0');
    bool valid = rest.len > 0 && memchr(rest.data, '\0', rest.len) == NULL && user.len > 0 &&
                 (as.len == 0 || text_equal(as, user));
    if (valid) {
        *ret_user = user;
        *ret_password = rest;
    }
    return valid;
}

/* "n,a=USER,\1auth=Bearer TOKEN\1host=...\1\1": only the token is used. */
bool sasl_read_bearer(struct bytes message, struct text *ret_as, struct text *ret_token)
{
    static const char SCHEME[] = "bearer";
    struct text rest = text_part((const char *)message.data, message.len), token = TEXT_NULL;
    struct text header = text_cut(&rest, '\1');
    bool has_flag = text_is(text_cut(&header, ','), "n"); /* "p" and "y" mean channel binding */
    struct text as = text_cut(&header, ',');
    while (rest.len > 1) {
        struct text value = text_cut(&rest, '\1'), name = text_cut(&value, '=');
        if (text_is(name, "auth")) {
            struct text scheme = text_cut(&value, ' ');
            token =
                scheme.len == strlen(SCHEME) && strncasecmp(scheme.data, SCHEME, scheme.len) == 0
                    ? text_trim(value)
                    : TEXT_NULL;
        }
    }
    bool valid = has_flag && token.len > 0 && text_is(rest, "\1") && header.len == 0 &&
                 (as.len == 0 || text_starts_with(as, "a="));
    if (valid) {
        *ret_as = as.len == 0 ? TEXT_NULL : text_part(as.data + 2, as.len - 2);
        *ret_token = token;
    }
    return valid;
}

struct text sasl_read_name(struct arena *arena, struct text name)
{
    char *to = arena_alloc(arena, name.len + 1);
    size_t len = 0;
    for (size_t i = 0; i < name.len; i++) {
        struct text code = text_part(name.data + i, name.len - i < 3 ? name.len - i : 3);
        bool is_comma = text_is(code, "=2C"), is_equals = text_is(code, "=3D");
        if (name.data[i] == '\0' || (name.data[i] == '=' && !is_comma && !is_equals)) {
            return TEXT_NULL;
        }
        to[len++] = is_comma ? ',' : name.data[i];
        i += is_comma || is_equals ? 2 : 0;
    }
    return text_part(to, len);
}

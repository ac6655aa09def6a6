/* Verifies tokens, in this order: form, key, signature, times, issuer and audience, user, required
 * claims, groups. No claim is trusted before the signature is verified.
 *
 * What can go wrong: the sender chooses the algorithm that a token names, so a key is used only
 * with the algorithms that it is for. */
#include <chronik/sasl/jwt.h>

#include <chronik/base/base64.h>
#include <chronik/base/diag.h>
#include <chronik/io/signature.h>
#include <inttypes.h>
#include <jansson.h>

static const char *const SIGNATURE_NAMES[SIGNATURES] = {
    [SIGNATURE_RS256] = "RS256", [SIGNATURE_RS384] = "RS384", [SIGNATURE_RS512] = "RS512",
    [SIGNATURE_PS256] = "PS256", [SIGNATURE_PS384] = "PS384", [SIGNATURE_PS512] = "PS512",
    [SIGNATURE_ES256] = "ES256", [SIGNATURE_ES384] = "ES384", [SIGNATURE_ES512] = "ES512",
    [SIGNATURE_EDDSA] = "EdDSA",
};

/* Returns "" if the member is missing or not a string. */
static const char *json_text(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL ? value : "";
}

/* ---- keys -------------------------------------------------------------------------------------*/

struct jwk {
    char *id;              /* "": none */
    const char *signature; /* the key's only algorithm; NULL: any that it supports */
    struct public_key *key;
};

struct jwk_set {
    struct jwk *keys;
    size_t n, cap;
};

/* Looks up a JWS "alg" name. Returns the name as a static string, or NULL if it is unsupported. */
static const char *signature_named(const char *name, enum signature *ret_signature)
{
    for (unsigned i = 0; i < SIGNATURES; i++) {
        if (strcmp(SIGNATURE_NAMES[i], name) == 0) {
            *ret_signature = (enum signature)i;
            return SIGNATURE_NAMES[i];
        }
    }
    return NULL;
}

/* Decodes a key's number or point of that name. Leading zeros of numbers are ignored. */
static struct bytes jwk_part(const json_t *key, const char *name, struct buf *to)
{
    if (!base64_decode_url(to, text_of(json_text(key, name)))) {
        buf_clear(to);
    }
    return buf_bytes(to);
}

static struct public_key *jwk_make(const json_t *key)
{
    const char *type = json_text(key, "kty");
    struct buf first = { 0 }, second = { 0 };
    struct public_key *made = NULL;
    if (strcmp(type, "RSA") == 0) {
        made = public_key_rsa(jwk_part(key, "n", &first), jwk_part(key, "e", &second));
    } else if (strcmp(type, "EC") == 0 || strcmp(type, "OKP") == 0) {
        made = public_key_curve(json_text(key, "crv"), jwk_part(key, "x", &first),
                                jwk_part(key, "y", &second));
    }
    buf_release(&first);
    buf_release(&second);
    return made;
}

static void jwk_set_add(struct jwk_set *set, const json_t *key)
{
    const char *use = json_text(key, "use"), *for_ = json_text(key, "alg"), *signature = NULL;
    enum signature how;
    if (for_[0] != '\0') {
        signature = signature_named(for_, &how);
    }
    if ((use[0] != '\0' && strcmp(use, "sig") != 0) || (for_[0] != '\0' && signature == NULL)) {
        return;
    }
    struct public_key *made = jwk_make(key);
    if (made != NULL) {
        set->keys = mem_grow(set->keys, &set->cap, set->n + 1, sizeof *set->keys);
        set->keys[set->n++] = (struct jwk){ mem_strdup(json_text(key, "kid")), signature, made };
    }
}

const char JWK_SET_UNUSABLE[] =
    "it has no supported signing key: RSA of at least 2048 bits, EC or Ed25519";

struct jwk_set *jwk_set_read(struct text json, const char **ret_why)
{
    json_error_t error;
    json_t *all =
        json_loadb(json.data != NULL ? json.data : "", json.len, JSON_REJECT_DUPLICATES, &error);
    const json_t *keys = json_object_get(all, "keys");
    struct jwk_set *set = mem_zalloc(sizeof *set);
    for (size_t i = 0; i < json_array_size(keys); i++) {
        jwk_set_add(set, json_array_get(keys, i));
    }
    *ret_why = all == NULL            ? "it is no JSON"
               : !json_is_array(keys) ? "it has no list \"keys\", as a JSON Web Key Set has"
                                      : JWK_SET_UNUSABLE;
    json_decref(all);
    if (set->n == 0) {
        jwk_set_free(set);
        return NULL;
    }
    return set;
}

void jwk_set_free(struct jwk_set *set)
{
    if (set != NULL) {
        for (size_t i = 0; i < set->n; i++) {
            free(set->keys[i].id);
            public_key_free(set->keys[i].key);
        }
        free(set->keys);
        free(set);
    }
}

/* Returns the key with that id; without an id, the only key that supports the algorithm. */
static const struct public_key *jwk_set_find(const struct jwk_set *set, const char *id,
                                             enum signature how)
{
    const struct public_key *found = NULL;
    for (size_t i = 0; i < set->n; i++) {
        const struct jwk *key = &set->keys[i];
        if (!public_key_supports(key->key, how) || (id[0] != '\0' && strcmp(key->id, id) != 0) ||
            (key->signature != NULL && strcmp(key->signature, SIGNATURE_NAMES[how]) != 0)) {
            continue;
        }
        if (found != NULL) {
            return NULL;
        }
        found = key->key;
    }
    return found;
}

/* ---- tokens -----------------------------------------------------------------------------------*/

/* Decodes a part of a token; returns a JSON object, or NULL. */
static json_t *jwt_read_part(struct text part)
{
    struct buf json = { 0 };
    json_error_t error;
    json_t *read = base64_decode_url(&json, part) && json.len > 0
                       ? json_loadb((char *)json.data, json.len, JSON_REJECT_DUPLICATES, &error)
                       : NULL;
    buf_release(&json);
    if (!json_is_object(read)) {
        json_decref(read);
        return NULL;
    }
    return read;
}

static enum jwt_result jwt_check_signature(struct text token, const struct jwk_set *keys,
                                           const json_t *header, struct buf *why)
{
    const char *id = json_text(header, "kid"), *end = memrchr(token.data, '.', token.len);
    struct bytes is_signed = bytes_of(token.data, (size_t)(end - token.data));
    struct text digits = text_part(end + 1, token.len - is_signed.len - 1);
    enum signature how;
    if (signature_named(json_text(header, "alg"), &how) == NULL) {
        buf_printf(why, "the token is not signed, or its algorithm is unsupported: "
                        "let its issuer use "
                        "RS256 or ES256 algorithm=");
        diag_put_value(why, text_of(json_text(header, "alg")));
        return JWT_BAD;
    }
    if (json_object_get(header, "crit") != NULL) {
        buf_printf(why, "the token requires extensions that are not supported");
        return JWT_BAD;
    }
    const struct public_key *key = keys != NULL ? jwk_set_find(keys, id, how) : NULL;
    if (key == NULL) {
        buf_printf(why, "the token's key is not among those of sasl.oauthbearer.jwks.endpoint.url "
                        "key=");
        diag_put_value(why, text_head(text_of(id), 100));
        return JWT_KEY_UNKNOWN;
    }
    struct buf signature = { 0 };
    bool holds = base64_decode_url(&signature, digits) &&
                 signature_verify(key, how, is_signed, buf_bytes(&signature));
    buf_release(&signature);
    if (!holds) {
        buf_printf(why, "the token's signature is forged");
    }
    /* Without a key id, a new key of the issuer looks like a forgery. */
    return holds ? JWT_GOOD : id[0] == '\0' ? JWT_KEY_UNKNOWN : JWT_BAD;
}

/* Returns a time claim; negative if it is missing. */
static int64_t jwt_time(const json_t *claims, const char *name)
{
    const double year_10000 = 253402300800;
    const json_t *value = json_object_get(claims, name);
    double s = json_is_number(value) ? json_number_value(value) : -1;
    return s >= 0 && s < year_10000 ? (int64_t)s : -1;
}

static bool jwt_check_times(const json_t *claims, const struct jwt_rules *rules, int64_t now_s,
                            struct buf *why)
{
    int64_t ends = jwt_time(claims, "exp"), begins = jwt_time(claims, "nbf");
    if (ends < 0 || jwt_time(claims, "iat") < 0 ||
        (begins < 0 && json_object_get(claims, "nbf") != NULL)) {
        buf_printf(why, "the token lacks its issue time or its expiry (iat, exp)");
        return false;
    }
    if (now_s >= ends + rules->skew_s) {
        buf_printf(why,
                   "the token expired %" PRId64 " s ago; if it is fresh, compare the clocks "
                   "(sasl.oauthbearer.clock.skew.seconds=%" PRId64 ")",
                   now_s - ends, rules->skew_s);
    } else if (now_s + rules->skew_s < begins) {
        buf_printf(why,
                   "the token is valid only in %" PRId64 " s: compare the clocks "
                   "(sasl.oauthbearer.clock.skew.seconds=%" PRId64 ")",
                   begins - now_s, rules->skew_s);
    }
    return now_s < ends + rules->skew_s && now_s + rules->skew_s >= begins;
}

static bool jwt_is_among(const char *wanted, const char *list)
{
    struct text rest = text_of(list);
    while (rest.len > 0) {
        if (text_is(text_cut(&rest, ','), wanted)) {
            return true;
        }
    }
    return false;
}

/* "aud" is one name, or a list of them. */
static bool jwt_is_for(const json_t *audience, const char *ours)
{
    bool is_ours = json_is_string(audience) && jwt_is_among(json_string_value(audience), ours);
    for (size_t i = 0; i < json_array_size(audience); i++) {
        const char *one = json_string_value(json_array_get(audience, i));
        is_ours = is_ours || (one != NULL && jwt_is_among(one, ours));
    }
    return is_ours;
}

/* Appends a claim's value for the log. `value` is NULL if the claim is missing. */
static void jwt_put_found(struct buf *why, const json_t *value)
{
    char *json = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    const char *found = json_is_string(value) ? json_string_value(value) : json;
    diag_put_value(why, text_of(found != NULL ? found : "(missing)"));
    free(json);
}

/* Appends the names of the claims that could name a user. */
static void jwt_put_names(struct buf *why, const json_t *claims)
{
    json_t *object = (json_t *)claims; /* the iterator lacks const */
    struct buf names = { 0 };
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it)) {
        if (json_string_length(json_object_iter_value(it)) > 0) {
            buf_printf(&names, "%s%s", names.len > 0 ? "," : "", json_object_iter_key(it));
        }
    }
    diag_put_value(why, text_part((char *)names.data, names.len));
    buf_release(&names);
}

static bool jwt_check_claims(const json_t *claims, const struct jwt_rules *rules, int64_t now_s,
                             struct buf *why)
{
    const char *user = json_text(claims, rules->user_claim), *issuer = json_text(claims, "iss");
    if (!jwt_check_times(claims, rules, now_s, why)) {
        return false;
    }
    if (rules->issuer != NULL && strcmp(issuer, rules->issuer) != 0) {
        buf_printf(why, "the token's issuer is not sasl.oauthbearer.expected.issuer issuer=");
        jwt_put_found(why, json_object_get(claims, "iss"));
        return false;
    }
    if (rules->audiences != NULL && !jwt_is_for(json_object_get(claims, "aud"), rules->audiences)) {
        buf_printf(why,
                   "the token's audience is not in sasl.oauthbearer.expected.audience audience=");
        jwt_put_found(why, json_object_get(claims, "aud"));
        return false;
    }
    if (user[0] == '\0') {
        buf_printf(why,
                   "the token names no user: sasl.oauthbearer.sub.claim.name is %s; set it to a "
                   "claim that the token has claims=",
                   rules->user_claim);
        jwt_put_names(why, claims);
    }
    return user[0] != '\0';
}

/* Follows a path of names that are separated by dots. A name may contain dots itself, as a URL
 * does, so the longest name that exists is taken. Returns NULL if the claim is missing. */
static const json_t *jwt_find_claim(const json_t *object, const char *path)
{
    for (size_t len = strlen(path); len > 0; len--) {
        if (path[len] != '.' && path[len] != '\0') {
            continue;
        }
        char *name = text_dup(text_part(path, len));
        const json_t *value = json_object_get(object, name);
        free(name);
        if (value != NULL && path[len] == '.') {
            value = jwt_find_claim(value, path + len + 1);
        }
        if (value != NULL) {
            return value;
        }
    }
    return NULL;
}

/* Returns true if the claim, or an item of its list, is that string, boolean or integer. */
static bool jwt_has_value(const json_t *claim, struct text wanted)
{
    size_t n = json_is_array(claim) ? json_array_size(claim) : 1;
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_is_array(claim) ? json_array_get(claim, i) : claim;
        int64_t number;
        if ((json_is_string(item) && text_is(wanted, json_string_value(item))) ||
            (json_is_boolean(item) && text_is(wanted, json_is_true(item) ? "true" : "false")) ||
            (json_is_integer(item) && text_to_i64(wanted, &number) &&
             number == json_integer_value(item))) {
            return true;
        }
    }
    return false;
}

static bool jwt_check_required(const json_t *claims, const char *required, struct buf *why)
{
    bool is_met = true;
    for (struct text rest = text_of(required); is_met && rest.len > 0;) {
        struct text item = text_cut(&rest, ',');
        char *name = text_dup(text_trim(text_cut(&item, '=')));
        const json_t *claim = jwt_find_claim(claims, name);
        is_met = false;
        for (struct text all = text_of(required); !is_met && all.len > 0;) {
            struct text value = text_cut(&all, ',');
            is_met = text_is(text_trim(text_cut(&value, '=')), name) &&
                     jwt_has_value(claim, text_trim(value));
        }
        if (!is_met) {
            buf_printf(
                why,
                "the token's claim %s does not match chronik.oauth.required.claims found=", name);
            jwt_put_found(why, claim);
        }
        free(name);
    }
    return is_met;
}

static int jwt_compare_groups(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Takes all groups or refuses the token, because any omitted group could have a deny ACL. Names
 * have no NUL bytes: the JSON parser refuses them. */
static bool jwt_read_groups(const json_t *claims, const char *claim, struct buf *groups,
                            struct buf *why)
{
    const char *names[JWT_GROUPS_MAX];
    const json_t *value = jwt_find_claim(claims, claim);
    /* Distributed claims (OpenID Connect Core, 5.6.2), and Entra ID's shorter form of them. */
    if (json_object_get(json_object_get(claims, "_claim_names"), claim) != NULL ||
        (value == NULL && strcmp(claim, "groups") == 0 &&
         json_object_get(claims, "hasgroups") != NULL)) {
        buf_printf(why, "the issuer has left the groups out of the token (overage): let the issuer "
                        "include only the groups that are assigned to this application");
        return false;
    }
    if (value == NULL || json_is_null(value)) {
        return true;
    }
    size_t n = json_is_array(value) ? json_array_size(value) : 1;
    if (n > JWT_GROUPS_MAX) {
        buf_printf(why, "the token has more than %d groups: let its issuer filter them",
                   JWT_GROUPS_MAX);
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        names[i] = json_string_value(json_is_array(value) ? json_array_get(value, i) : value);
        if (names[i] == NULL) {
            buf_printf(why,
                       "the token's claim %s is neither a string nor a list of strings: "
                       "check chronik.oauth.groups.claim found=",
                       claim);
            jwt_put_found(why, value);
            return false;
        }
    }
    qsort(names, n, sizeof *names, jwt_compare_groups);
    for (size_t i = 0; i < n; i++) {
        if (groups->len > 0) {
            buf_put_u8(groups, '\0');
        }
        buf_put(groups, names[i], strlen(names[i]));
    }
    return true;
}

enum jwt_result jwt_check(struct text token, const struct jwk_set *keys,
                          const struct jwt_rules *rules, int64_t now_s, struct jwt *ret_jwt,
                          struct buf *why)
{
    struct text rest = token, header_part, claims_part;
    if (token.len > JWT_MAX) {
        buf_printf(why, "the token is longer than %d bytes", JWT_MAX);
        return JWT_BAD;
    }
    header_part = text_cut(&rest, '.');
    claims_part = text_cut(&rest, '.');
    bool has_three = rest.len > 0 && memchr(rest.data, '.', rest.len) == NULL;
    json_t *header = has_three ? jwt_read_part(header_part) : NULL;
    json_t *claims = header != NULL ? jwt_read_part(claims_part) : NULL;
    enum jwt_result result = JWT_BAD;
    if (claims == NULL) {
        buf_printf(why, "the token is not a signed JSON Web Token");
    } else {
        result = jwt_check_signature(token, keys, header, why);
    }
    if (result == JWT_GOOD && !jwt_check_claims(claims, rules, now_s, why)) {
        result = JWT_BAD;
    }
    if (result == JWT_GOOD && rules->required_claims != NULL &&
        !jwt_check_required(claims, rules->required_claims, why)) {
        result = JWT_BAD;
    }
    struct buf groups = { 0 };
    if (result == JWT_GOOD && rules->groups_claim != NULL &&
        !jwt_read_groups(claims, rules->groups_claim, &groups, why)) {
        result = JWT_BAD;
    }
    if (result == JWT_GOOD) {
        *ret_jwt = (struct jwt){ mem_strdup(json_text(claims, rules->user_claim)),
                                 jwt_time(claims, "exp") + rules->skew_s, groups };
    }
    json_decref(header);
    json_decref(claims);
    return result;
}

/* Tokens that are good, and all that can be wrong with them. */
#include "../../support/test.h"
#include "../../support/tokens.h"

#include <chronik/sasl/jwt.h>
#include <chronik/sasl/mechanism.h>

enum { NOW_S = 1700000000 };

#define GOOD_CLAIMS                                                                                \
    "{\"iss\":\"https://issuer\",\"aud\":[\"others\",\"kafka\"],\"sub\":\"app\","                  \
    "\"iat\":1699999990,\"exp\":1700000100}"

static const struct jwt_rules RULES = {
    .issuer = "https://issuer",
    .audiences = "cluster,kafka",
    .user_claim = "sub",
    .skew_s = 30,
};

/* An issuer with a key of each kind, and its published keys. */
struct fixture {
    struct arena arena;
    struct signer signers[4];
    struct jwk_set *keys;
};

static int set_up(void **state)
{
    static struct fixture s;
    static const char *const METHODS[] = { "RS256", "PS256", "ES256", "EdDSA" };
    struct buf json = { 0 };
    const char *why;
    arena_init(&s.arena, 0);
    buf_printf(&json, "{\"keys\":[");
    for (unsigned i = 0; i < countof(METHODS); i++) {
        s.signers[i] = signer_new(METHODS[i], METHODS[i]);
        buf_printf(&json, "%.*s,", TEXT_ARG(signer_jwk(&s.arena, &s.signers[i])));
    }
    buf_printf(&json, "{\"kty\":\"oct\",\"kid\":\"shared\",\"k\":\"c2VjcmV0\"}]}");
    s.keys = jwk_set_read(text_part((char *)json.data, json.len), &why);
    assert_non_null(s.keys);
    buf_release(&json);
    *state = &s;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *s = *state;
    for (unsigned i = 0; i < countof(s->signers); i++) {
        EVP_PKEY_free(s->signers[i].key);
    }
    jwk_set_free(s->keys);
    arena_release(&s->arena);
    return 0;
}

/* Checks a token; a good one is of the user, until `ends_s`. */
static void taken(const struct fixture *s, struct text token, const struct jwt_rules *rules,
                  const char *user, int64_t ends_s)
{
    struct buf why = { 0 };
    struct jwt jwt;
    if (jwt_check(token, s->keys, rules, NOW_S, &jwt, &why) != JWT_GOOD) {
        fail_msg("%.*s", (int)why.len, (char *)why.data);
    }
    assert_string_equal(jwt.user, user);
    assert_int_equal(jwt.ends_s, ends_s);
    free(jwt.user);
}

static void refused(const struct fixture *s, struct text token, enum jwt_result result,
                    const char *reason)
{
    struct buf why = { 0 };
    struct jwt jwt;
    assert_int_equal(jwt_check(token, s->keys, &RULES, NOW_S, &jwt, &why), result);
    buf_put_u8(&why, '\0');
    if (strstr((char *)why.data, reason) == NULL) {
        fail_msg("%s, not: %s", (char *)why.data, reason);
    }
    buf_release(&why);
}

static struct text header_of(struct fixture *s, const char *method, const char *key)
{
    return arena_printf(&s->arena, "{\"alg\":\"%s\",\"kid\":\"%s\"}", method, key);
}

/* ---- good ones --------------------------------------------------------------------------------*/

static void each_kind_of_key_signs(void **state)
{
    struct fixture *s = *state;
    for (unsigned i = 0; i < countof(s->signers); i++) {
        const struct signer *signer = &s->signers[i];
        struct text header = header_of(s, signer->method, signer->id);
        taken(s, sign_token(&s->arena, signer, header.data, GOOD_CLAIMS), &RULES, "app",
              1700000130);
    }
}

static void rules_may_ask_for_less(void **state)
{
    struct fixture *s = *state;
    const struct jwt_rules any = { .user_claim = "email" };
    struct text token = sign_token(&s->arena, &s->signers[2], "{\"alg\":\"ES256\"}",
                                   "{\"iat\":0,\"exp\":1700000001.5,\"email\":\"a@b\"}");
    taken(s, token, &any, "a@b", 1700000001);
}

/* ---- wrong ones -------------------------------------------------------------------------------*/

static void claims_that_are_wrong(void **state)
{
    static const struct {
        const char *claims, *reason;
    } CASES[] = {
        { "{\"iss\":\"https://"
          "issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"iat\":1,\"exp\":1699999970}",
          "expired 30 s ago; if it is fresh, compare the clocks" },
        { "{\"iss\":\"https://"
          "issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"iat\":1,\"exp\":1800000000,"
          "\"nbf\":1700000041}",
          "valid only in 41 s" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"iat\":1}", "(iat, exp)" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"exp\":1800000000}",
          "(iat, exp)" },
        { "{\"iss\":\"https://"
          "issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"iat\":1,\"exp\":\"1800000000\"}",
          "(iat, exp)" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"iat\":1,\"exp\":1e300}",
          "(iat, exp)" },
        { "{\"iss\":\"https://issuer/"
          "\",\"aud\":\"kafka\",\"sub\":\"a\",\"iat\":1,\"exp\":1800000000}",
          "issuer is not sasl.oauthbearer.expected.issuer" },
        { "{\"aud\":\"kafka\",\"sub\":\"a\",\"iat\":1,\"exp\":1800000000}",
          "issuer is not sasl.oauthbearer.expected.issuer" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"cluster,kafka\",\"sub\":\"a\",\"iat\":1,"
          "\"exp\":1800000000}",
          "audience is not in" },
        { "{\"iss\":\"https://issuer\",\"sub\":\"a\",\"iat\":1,\"exp\":1800000000}",
          "audience is not in" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"iat\":1,\"exp\":1800000000}",
          "names no user" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":7,\"iat\":1,\"exp\":1800000000}",
          "names no user" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"sub\":\"admin\",\"iat\":1,"
          "\"exp\":1800000000}",
          "not a signed JSON Web Token" },
        { "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"admin\\u0000x\",\"iat\":1,"
          "\"exp\":1800000000}",
          "not a signed JSON Web Token" },
        { "[]", "not a signed JSON Web Token" },
    };
    struct fixture *s = *state;
    for (unsigned i = 0; i < countof(CASES); i++) {
        refused(s,
                sign_token(&s->arena, &s->signers[2], "{\"alg\":\"ES256\",\"kid\":\"ES256\"}",
                           CASES[i].claims),
                JWT_BAD, CASES[i].reason);
    }
}

static void signatures_that_are_wrong(void **state)
{
    static const struct {
        unsigned signer;
        const char *header;
        enum jwt_result result;
        const char *reason;
    } CASES[] = {
        { 2, "{\"alg\":\"none\",\"kid\":\"ES256\"}", JWT_BAD, "not signed" },
        { 2, "{\"alg\":\"HS256\",\"kid\":\"shared\"}", JWT_BAD, "not signed" },
        { 2, "{\"alg\":\"HS256\",\"kid\":\"RS256\"}", JWT_BAD, "not signed" },
        { 2, "{\"kid\":\"ES256\"}", JWT_BAD, "not signed" },
        { 2, "{\"alg\":\"ES256\",\"kid\":\"new\"}", JWT_KEY_UNKNOWN, "key=new" },
        { 2, "{\"alg\":\"RS256\",\"kid\":\"ES256\"}", JWT_KEY_UNKNOWN, "key=ES256" },
        { 0, "{\"alg\":\"RS512\",\"kid\":\"RS256\"}", JWT_KEY_UNKNOWN, "key=RS256" },
        { 1, "{\"alg\":\"RS256\",\"kid\":\"RS256\"}", JWT_BAD, "forged" },
        { 3, "{\"alg\":\"ES256\",\"kid\":\"ES256\"}", JWT_BAD, "forged" },
        { 2, "{\"alg\":\"ES256\",\"kid\":\"ES256\",\"crit\":[\"exp\"]}", JWT_BAD, "extensions" },
    };
    struct fixture *s = *state;
    for (unsigned i = 0; i < countof(CASES); i++) {
        refused(s,
                sign_token(&s->arena, &s->signers[CASES[i].signer], CASES[i].header, GOOD_CLAIMS),
                CASES[i].result, CASES[i].reason);
    }
}

/* Whatever is changed, cut off or added. */
static void no_character_can_be_changed(void **state)
{
    struct fixture *s = *state;
    struct text good =
        sign_token(&s->arena, &s->signers[2], "{\"alg\":\"ES256\",\"kid\":\"ES256\"}", GOOD_CLAIMS);
    struct buf why = { 0 };
    struct jwt jwt;
    for (size_t i = 0; i < good.len; i += 3) {
        struct text other = arena_text(&s->arena, good);
        char *at = (char *)(uintptr_t)other.data + i;
        *at = *at == 'A' ? 'B' : 'A';
        assert_int_not_equal(jwt_check(other, s->keys, &RULES, NOW_S, &jwt, &why), JWT_GOOD);
        assert_int_not_equal(jwt_check(text_part(good.data, i), s->keys, &RULES, NOW_S, &jwt, &why),
                             JWT_GOOD);
    }
    struct text more = arena_printf(&s->arena, "%.*s.%.*s", TEXT_ARG(good), TEXT_ARG(good));
    refused(s, more, JWT_BAD, "not a signed JSON Web Token");
    refused(s, text_part(arena_zalloc(&s->arena, JWT_MAX + 1), JWT_MAX + 1), JWT_BAD, "longer");
    buf_release(&why);
}

/* ---- keys, messages ---------------------------------------------------------------------------*/

static void keys_that_cannot_be_used(void **state)
{
    (void)state;
    static const char *const CASES[][2] = {
        { "", "no JSON" },
        { "{}", "no list" },
        { "{\"keys\":{}}", "no list" },
        { "{\"keys\":[]}", "no supported signing key" },
        { "{\"keys\":[1,{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}]}",
          "no supported signing key" },
        { "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"AQAB\",\"y\":\"AQAB\"}]}",
          "no supported signing key" },
        { "{\"keys\":[{\"kty\":\"oct\",\"k\":\"c2VjcmV0\"}]}", "no supported signing key" },
    };
    for (unsigned i = 0; i < countof(CASES); i++) {
        const char *why;
        assert_null(jwk_set_read(text_of(CASES[i][0]), &why));
        assert_non_null(strstr(why, CASES[i][1]));
    }
}

static void messages_have_one_form(void **state)
{
    (void)state;
    static const struct {
        const char *message, *as, *token; /* token NULL: refused */
    } CASES[] = {
        { "n,,\1auth=Bearer abc\1\1", NULL, "abc" },
        { "n,a=b=2Cc,\1auth=bearer abc\1host=x\1\1", "b=2Cc", "abc" },
        { "n,,\1host=x\1port=1\1auth=Bearer abc\1\1", NULL, "abc" },
        { "n,,\1auth=Bearer abc\1", NULL, NULL },
        { "n,,\1auth=Basic abc\1\1", NULL, NULL },
        { "n,,\1auth=Bearer \1\1", NULL, NULL },
        { "n,,\1\1", NULL, NULL },
        { "y,,\1auth=Bearer abc\1\1", NULL, NULL },
        { "p=tls-exporter,,\1auth=Bearer abc\1\1", NULL, NULL },
        { "n,b,\1auth=Bearer abc\1\1", NULL, NULL },
        { "", NULL, NULL },
        { "\1", NULL, NULL },
    };
    for (unsigned i = 0; i < countof(CASES); i++) {
        struct text as, token;
        bool read =
            sasl_read_bearer(bytes_of(CASES[i].message, strlen(CASES[i].message)), &as, &token);
        assert_int_equal(read, CASES[i].token != NULL);
        if (read) {
            assert_true(text_is(token, CASES[i].token) && text_is(as, CASES[i].as));
        }
    }
}

/* Returns the groups, separated by '|', or "refused". `members` has ' in place of ". */
static const char *groups_of(struct fixture *s, const char *claim, const char *members)
{
    const struct jwt_rules rules = { .user_claim = "sub", .groups_claim = claim };
    char *claims = mem_sprintf("{'iat':0,'exp':1800000000,'sub':'a',%s}", members);
    for (char *at = claims; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    struct text token = sign_token(&s->arena, &s->signers[2], "{\"alg\":\"ES256\"}", claims);
    struct buf why = { 0 };
    struct jwt jwt;
    free(claims);
    if (jwt_check(token, s->keys, &rules, NOW_S, &jwt, &why) != JWT_GOOD) {
        assert_true(why.len > 0);
        buf_release(&why);
        return "refused";
    }
    char *list = arena_zalloc(&s->arena, jwt.groups.len + 1);
    for (size_t i = 0; i < jwt.groups.len; i++) {
        list[i] = jwt.groups.data[i] != '\0' ? (char)jwt.groups.data[i] : '|';
    }
    buf_release(&jwt.groups);
    free(jwt.user);
    return list;
}

static void groups_are_taken_completely_or_the_token_is_refused(void **state)
{
    static const char *const CASES[][3] = {
        { NULL, "'groups':['a'],'hasgroups':true", "" },
        { "groups", "'groups':['ops','','/a/b','All Staff']", "/a/b|All Staff|ops" },
        { "groups", "'groups':'cn=a,dc=b'", "cn=a,dc=b" },
        { "groups", "'groups':[]", "" },
        { "groups", "'groups':null", "" },
        { "groups", "'roles':['a']", "" },
        { "realm_access.roles", "'realm_access':{'roles':['a']}", "a" },
        { "access.my.app.roles", "'access':{'my':{},'my.app':{'roles':['a']}}", "a" },
        { "https://a.example/groups", "'https://a.example/groups':['a']", "a" },
        { "roles", "'roles':['a'],'_claim_names':{'groups':'src1'}", "a" },
        { "groups", "'_claim_names':{'groups':'src1'}", "refused" },
        { "groups", "'hasgroups':true", "refused" },
        { "groups", "'groups':['a',7]", "refused" },
        { "groups", "'groups':{'a':true}", "refused" },
        { "groups", "'groups':['a\\u0000b']", "refused" },
    };
    struct fixture *s = *state;
    for (size_t i = 0; i < countof(CASES); i++) {
        assert_string_equal(groups_of(s, CASES[i][0], CASES[i][1]), CASES[i][2]);
    }
    const char *list = "'999']";
    for (int i = 0; i < JWT_GROUPS_MAX - 1; i++) {
        list = arena_printf(&s->arena, "'%03d',%s", i, list).data;
    }
    const char *all = groups_of(s, "g", arena_printf(&s->arena, "'g':[%s", list).data);
    assert_int_equal(strlen(all), 4 * JWT_GROUPS_MAX - 1);
    assert_string_equal(groups_of(s, "g", arena_printf(&s->arena, "'g':['x',%s", list).data),
                        "refused");
}

static void each_required_claim_needs_one_of_its_values(void **state)
{
    static const struct {
        const char *required, *refusal;
    } CASES[] = {
        { "hd=a.com, ok = true,iat=0,r.g=y=1", NULL },
        { "hd=b.com,ok=true,hd=a.com", NULL },
        { "hd=a.com,ok=false", "claim ok does not match chronik.oauth.required.claims found=true" },
        { "hd=a.co", "found=a.com" },
        { "hd=a,sub=a.com", "found=a.com" },
        { "r.g=y", "['x','y=1']" },
        { "hd=a.com,tid=1", "found=(missing)" },
    };
    struct fixture *s = *state;
    struct text token = sign_token(&s->arena, &s->signers[2], "{\"alg\":\"ES256\"}",
                                   "{\"iat\":0,\"exp\":1800000000,\"sub\":\"a\",\"hd\":\"a.com\","
                                   "\"ok\":true,\"r\":{\"g\":[\"x\",\"y=1\"]}}");
    for (size_t i = 0; i < countof(CASES); i++) {
        const struct jwt_rules rules = { .user_claim = "sub",
                                         .required_claims = CASES[i].required };
        struct buf why = { 0 };
        struct jwt jwt;
        if (CASES[i].refusal == NULL) {
            taken(s, token, &rules, "a", 1800000000);
            continue;
        }
        assert_int_equal(jwt_check(token, s->keys, &rules, NOW_S, &jwt, &why), JWT_BAD);
        assert_non_null(memmem(why.data, why.len, CASES[i].refusal, strlen(CASES[i].refusal)));
        buf_release(&why);
    }
}

static void a_token_without_a_key_id_may_have_a_new_key(void **state)
{
    struct fixture *s = *state;
    struct signer next = signer_new("ES256", "ES256");
    refused(s, sign_token(&s->arena, &next, "{\"alg\":\"ES256\"}", GOOD_CLAIMS), JWT_KEY_UNKNOWN,
            "signature");
    EVP_PKEY_free(next.key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_key_signs),
        cmocka_unit_test(rules_may_ask_for_less),
        cmocka_unit_test(claims_that_are_wrong),
        cmocka_unit_test(signatures_that_are_wrong),
        cmocka_unit_test(no_character_can_be_changed),
        cmocka_unit_test(keys_that_cannot_be_used),
        cmocka_unit_test(each_required_claim_needs_one_of_its_values),
        cmocka_unit_test(a_token_without_a_key_id_may_have_a_new_key),
        cmocka_unit_test(messages_have_one_form),
        cmocka_unit_test(groups_are_taken_completely_or_the_token_is_refused),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}

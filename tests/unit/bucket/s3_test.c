/* Requests to S3, and what becomes of the responses. The test takes the place of the HTTP client,
 * so nothing is sent anywhere. */
#include "fake_http.h"

#include <chronik/io/file.h>
#include <unistd.h>

static void open_url(const char *url)
{
    assert_int_equal(
        open_with((struct bucket_options){ .url = url, .access_key = "ID", .secret_key = "x" }), 0);
}

static int list(const char *token, const char *body)
{
    char *document = mem_sprintf("<ListBucketResult>%s</ListBucketResult>", body);
    bucket_list(f.bucket, &f.out.req, "a/", token, outcome_done);
    respond(200, "", document);
    free(document);
    return outcome_wait(&f.out);
}

/* ---- requests and responses -------------------------------------------------------------------*/

static void buckets_of_amazon_are_found_by_their_region(void **state)
{
    (void)state;
    open_url("s3://records/p");
    begin_get();
    assert_string_equal(next_call()->url, "https://records.s3.us-east-1.amazonaws.com/p/k");
    respond(301, "X-Amz-Bucket-Region: eu-west-1\r\n", ERROR("PermanentRedirect"));
    assert_string_equal(next_call()->url, "https://records.s3.eu-west-1.amazonaws.com/p/k");
    respond(301, "x-amz-bucket-region: elsewhere.test/\r\n", ERROR("PermanentRedirect"));
    assert_int_equal(outcome_wait(&f.out), -ENXIO);

    f.environment = (const char *[]){ "AWS_REGION", "cn-north-1", NULL };
    open_url("s3://my.records");
    bucket_list(f.bucket, &f.out.req, "a/", "x+/=", outcome_done);
    assert_string_equal(next_call()->url,
                        "https://s3.cn-north-1.amazonaws.com.cn/my.records?"
                        "continuation-token=x%2B%2F%3D&list-type=2&max-keys=1000&prefix=a%2F");
}

static void only_the_requested_range_is_accepted(void **state)
{
    (void)state;
    open_url(NULL);
    assert_int_equal(get(206, "Content-Range: bytes 2-4/10\r\n", "234"), 0);
    assert_string_equal(f.out.text, "234");
    assert_int_equal(get(206, "Content-Range: bytes 2-3/4\r\n", "23"), 0);
    assert_int_equal(get(416, "", ERROR("InvalidRange")), 0);
    assert_string_equal(f.out.text, "");
    assert_int_equal(get(206, "Content-Range: bytes 2-3/10\r\n", "23"), -EPROTO);
    assert_int_equal(get(206, "Content-Range: bytes 2-4/10\r\n", "23"), -EPROTO);
    assert_int_equal(get(206, "Content-Range: bytes 1-3/10\r\n", "123"), -EPROTO);
    assert_int_equal(get(206, "", "234"), -EPROTO);
    assert_int_equal(get(200, "", "012"), -EPROTO);
}

static void an_object_is_missing_only_if_the_store_says_so(void **state)
{
    (void)state;
    open_url(NULL);
    assert_int_equal(get(404, "", ERROR("NoSuchKey")), -ENOENT);
    assert_int_equal(get(404, "", ERROR("NoSuchBucket")), -ENXIO);
    assert_int_equal(get(404, "", "<html>Not found</html>"), -EPROTO);
    assert_int_equal(get(403, "", ERROR("InvalidObjectState")), -EACCES);
    assert_has(f.out.text, "GET p/k: 403 InvalidObjectState: the object is in an archive");
}

static void a_list_has_to_be_sound(void **state)
{
#define OBJECT(key) "<Contents><Key>" key "</Key><Size>7</Size></Contents>"
#define MORE(token)                                                                                \
    "<IsTruncated>true</IsTruncated><NextContinuationToken>" token "</NextContinuationToken>"
    (void)state;
    open_url(NULL);
    assert_int_equal(list(NULL, OBJECT("p/a/x") OBJECT("p/a/../y") OBJECT("p/a/") MORE("&lt;")), 0);
    assert_string_equal(f.out.text, "a/x:7 ");
    assert_string_equal(f.out.token, "<");
    assert_int_equal(list("t", MORE("t")), -EPROTO);
    assert_int_equal(list(NULL, MORE("")), -EPROTO);
    assert_int_equal(list(NULL, OBJECT("p/b")), -EPROTO);
    assert_int_equal(list(NULL, "<Contents><Key>p/a/x</Key></Contents>"), -EPROTO);
    bucket_list(f.bucket, &f.out.req, "", NULL, outcome_done);
    respond(200, "", "<ListBucketResult>" OBJECT("p/a/x"));
    assert_int_equal(outcome_wait(&f.out), -EPROTO);
}

static void only_rules_that_reach_the_prefix_count(void **state)
{
#define RULE(filter, status, action) "<Rule>" filter "<Status>" status "</Status>" action "</Rule>"
#define EXPIRY                       "<Expiration><Days>1</Days></Expiration>"
#define MOVE(to)                     "<Transition><StorageClass>" to "</StorageClass></Transition>"
    static const struct {
        const char *xml;
        bool expires, archives;
    } CASES[] = {
        { RULE("<Filter/>", "Enabled", EXPIRY), true, false },
        { RULE("<Prefix>p/x</Prefix>", "Enabled", MOVE("STANDARD_IA") MOVE("GLACIER")), 0, 1 },
        { RULE("<Prefix>pq</Prefix>", "Enabled", EXPIRY), false, false },
        { RULE("", "Disabled", EXPIRY) RULE("", "Enabled", MOVE("GLACIER_IR")), false, false },
        { RULE("<Filter><Tag><Key>a</Key></Tag></Filter>", "Enabled", EXPIRY), false, false },
    };
    (void)state;
    open_url(NULL);
    for (size_t i = 0; i < countof(CASES); i++) {
        bucket_get_lifecycle(f.bucket, &f.out.req, outcome_done);
        char *xml =
            mem_sprintf("<LifecycleConfiguration>%s</LifecycleConfiguration>", CASES[i].xml);
        respond(200, "", xml);
        free(xml);
        assert_int_equal(outcome_wait(&f.out), 0);
        assert_false(f.out.rules.has_unknown);
        assert_int_equal(f.out.rules.expires, CASES[i].expires);
        assert_int_equal(f.out.rules.archives, CASES[i].archives);
    }
}

static void a_write_without_a_checksum_is_read_back(void **state)
{
    (void)state;
    open_url(NULL);
    for (int is_right = 0; is_right < 2; is_right++) {
        bucket_put(f.bucket, &f.out.req, "k", slice_of("abc"), outcome_done);
        assert_has(next_call()->headers, "x-amz-content-sha256:UNSIGNED-PAYLOAD\n");
        respond(200, "", "");
        respond(206, "Content-Range: bytes 0-2/3\r\n", is_right ? "abc" : "abx");
        assert_int_equal(outcome_wait(&f.out), is_right ? 0 : -EBADMSG);
    }
}

/* ---- repetitions and limits -------------------------------------------------------------------*/

static void a_wrong_clock_is_corrected_once(void **state)
{
    (void)state;
    open_url(NULL);
    begin_get();
    respond(403, DATE, ERROR("RequestTimeTooSkewed"));
    assert_has(next_call()->headers, "x-amz-date:20500101T");
    respond(403, "Date: Sun, 01 Jan 2040 00:00:00 GMT\r\n", ERROR("RequestTimeTooSkewed"));
    assert_int_equal(outcome_wait(&f.out), -EACCES);
}

static void an_overloaded_store_gets_fewer_requests(void **state)
{
    struct outcome many[40] = { 0 };
    (void)state;
    open_url(NULL);
    bucket_delete(f.bucket, &f.out.req, "k", outcome_done);
    for (size_t i = 0; i < countof(many); i++) {
        many[i].loop = f.out.loop;
        bucket_delete(f.bucket, &many[i].req, "k", outcome_done);
    }
    next_call();
    assert_int_equal(f.http.n_calls, 8);
    respond(503, "", ERROR("SlowDown"));
    assert_int_equal(f.bucket->others.limit, 4);
    assert_int_equal(f.bucket->reads.limit, 32);
    for (size_t i = 0; i < countof(many); i++) {
        bucket_cancel(&many[i].req);
    }
    size_t n_responses = 1;
    for (; f.out.req.op != NULL; n_responses++) {
        respond(503, "", ERROR("SlowDown"));
    }
    assert_int_equal(f.out.error, -EAGAIN);
    assert_int_equal(n_responses, 7 + 4); /* cancelled requests are not repeated */
    assert_int_equal(many[0].n_done, 0);
}

/* ---- credentials ------------------------------------------------------------------------------*/

#define KEYS(id)                                                                                   \
    "{\"AccessKeyId\":\"" id "\",\"SecretAccessKey\":\"x\",\"Token\":\"t\","                       \
    "\"Expiration\":\"2050-01-01T01:00:00Z\"}"

static void no_metadata_service_is_asked_by_default(void **state)
{
    (void)state;
    f.environment =
        (const char *[]){ "AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://keys.test",
                          "AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://keys.test", NULL };
    assert_int_equal(open_with((struct bucket_options){ 0 }), 0);
    begin_get();
    assert_has(next_call()->url, "store.test");
    assert_null(strstr(next_call()->headers, "authorization"));
}

static void settings_come_before_the_environment(void **state)
{
    char key[] = "ENV";
    (void)state;
    f.environment = (const char *[]){
        "AWS_ACCESS_KEY_ID", key, "AWS_SECRET_ACCESS_KEY", "x", "AWS_SESSION_TOKEN", "t", NULL
    };
    open_url(NULL);
    begin_get();
    assert_has(next_call()->headers, "Credential=ID/");
    assert_null(strstr(next_call()->headers, "security-token"));
    assert_int_equal(open_with((struct bucket_options){ 0 }), 0);
    key[1] = '\n';
    begin_get();
    assert_has(next_call()->headers, "Credential=ENV/");
    assert_has(next_call()->headers, "x-amz-security-token:t\n");

    assert_int_equal(open_with((struct bucket_options){ 0 }), -EINVAL);
    assert_int_equal(open_with((struct bucket_options){ .access_key = "ID" }), -EINVAL);
    assert_int_equal(open_with((struct bucket_options){ .credentials = "guess" }), -EINVAL);
    assert_int_equal(open_with((struct bucket_options){ .credentials = "container" }), -EINVAL);
}

static void a_profile_names_the_store_and_is_read_again(void **state)
{
#define PROFILE(id)                                                                                \
    "[default]\nregion=other\n[profile a]\nregion = r1\nservices = own\n"                          \
    "s3 =\n  addressing_style = virtual\naws_access_key_id=" id "\naws_secret_access_key=x\n"      \
    "[services own]\ns3 =\n endpoint_url = https://store.test\nsqs =\n endpoint_url = wrong\n"
    static const char FIRST[] = PROFILE("FIRST"), SECOND[] = PROFILE("SECOND");
    char path[] = "/tmp/chronik-profile-XXXXXX";
    (void)state;
    close(mkstemp(path));
    assert_int_equal(file_replace(path, bytes_of(FIRST, strlen(FIRST))), 0);
    f.environment = (const char *[]){ "AWS_CONFIG_FILE", path, "AWS_PROFILE", "a", NULL };
    assert_int_equal(open_with((struct bucket_options){ .url = "s3://records" }), 0);
    begin_get();
    assert_string_equal(next_call()->url, "https://records.store.test/k");
    assert_has(next_call()->headers, "Credential=FIRST/");
    assert_has(next_call()->headers, "/r1/s3/");
    respond(404, "", ERROR("NoSuchKey"));

    assert_int_equal(file_replace(path, bytes_of(SECOND, strlen(SECOND))), 0);
    for (int round = 0; round < 2; round++) { /* the keys outlast their file */
        f.bucket->credentials.renew_ns = 0;
        begin_get();
        assert_has(next_call()->headers, "Credential=SECOND/");
        respond(404, "", ERROR("NoSuchKey"));
        file_remove(path);
    }
}

static void a_failed_delete_fails_no_probe(void **state)
{
    (void)state;
    open_url(NULL);
    bucket_probe(f.bucket, &f.out.req, "k", outcome_done);
    respond(200, "", "");
    respond(400, "", ERROR("BadDigest"));
    assert_string_equal(next_call()->method, "DELETE");
    respond(403, "", ERROR("AccessDenied"));
    assert_int_equal(outcome_wait(&f.out), 0);
    assert_int_equal(bucket_status(f.bucket).checksum, BUCKET_CRC32C);
}

static void old_keys_serve_while_their_renewal_fails(void **state)
{
    (void)state;
    assert_int_equal(open_with((struct bucket_options){
                         .credentials = "container", .credentials_endpoint = "http://keys.test" }),
                     0);
    struct credentials *credentials = &f.bucket->credentials;
    begin_get();
    respond(200, DATE, KEYS("A\\r\\nhost: x"));
    assert_int_equal(outcome_wait(&f.out), -EACCES);
    assert_has(f.out.text, "no credentials from the container's endpoint");

    credentials->renew_ns = 0;
    begin_get();
    respond(200, DATE, KEYS("FIRST"));
    assert_int_equal((credentials->expires_ns - credentials->renew_ns + NS_PER_S / 2) / NS_PER_S,
                     1800);
    respond(404, "", ERROR("NoSuchKey"));

    credentials->renew_ns = 0; /* half of the hour is over */
    begin_get();
    assert_has(next_call()->headers, "Credential=FIRST/");
    while (f.http.n_calls < 2) {
        loop_run(f.out.loop);
    }
    respond(404, "", ERROR("NoSuchKey"));
    respond(500, "", "");
    begin_get();
    assert_has(next_call()->headers, "Credential=FIRST/");

    credentials->renew_ns = 0; /* the pause after the failure is over */
    respond(400, "", ERROR("ExpiredToken"));
    respond(200, DATE, KEYS("SECOND"));
    assert_has(next_call()->headers, "Credential=SECOND/");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(buckets_of_amazon_are_found_by_their_region),
        TEST(only_the_requested_range_is_accepted),
        TEST(an_object_is_missing_only_if_the_store_says_so),
        TEST(a_list_has_to_be_sound),
        TEST(only_rules_that_reach_the_prefix_count),
        TEST(a_write_without_a_checksum_is_read_back),
        TEST(a_wrong_clock_is_corrected_once),
        TEST(an_overloaded_store_gets_fewer_requests),
        TEST(no_metadata_service_is_asked_by_default),
        TEST(settings_come_before_the_environment),
        TEST(a_profile_names_the_store_and_is_read_again),
        TEST(a_failed_delete_fails_no_probe),
        TEST(old_keys_serve_while_their_renewal_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

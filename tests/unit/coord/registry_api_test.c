/* The schema registry's REST API: what each request answers. */
#include "registry_fixture.h"

#define TYPE(name)           "'schema':'`" name "`'"
#define RECORD(fields)       "'schema':'{`type`:`record`,`name`:`R`,`fields`:[" fields "]}'"
#define FIELD_A              "{`name`:`a`,`type`:`int`}"
#define OPTIONAL_A           "{`name`:`a`,`type`:`int`,`default`:0}"
#define REFERS_TO_R(version) "'references':[{'name':'R','subject':'r','version':" version "}]"
#define LIST_OF_R            "'schema':'{`type`:`array`,`items`:`R`}'"
#define ADD(subject, body)   "POST /subjects/" subject "/versions {" body "}"

static void same_schema_has_one_id(void **state)
{
    expect(ADD("a", TYPE("int")), "{'id':1}");
    expect(ADD("a", "'schema':' {`type`: `int`}','unknown':[1]"), "{'id':1}");
    expect(ADD("b", TYPE("int")), "{'id':1}");
    expect(ADD("a", TYPE("long")), "{'id':2}");
    expect("GET /subjects/a/versions", "[1,2]");
    expect("GET /subjects/a/versions/LATEST",
           "{'subject':'a','version':2,'id':2," TYPE("long") "}");
    expect("GET /subjects/a/versions/-1/schema", "'long'");
    expect("GET /schemas/ids/1?fetchMaxId=True&subject=", "{" TYPE("int") ",'maxId':2}");
    expect("GET /schemas/ids/1/versions",
           "[{'subject':'a','version':1},{'subject':'b','version':1}]");
    expect("GET /schemas?latestOnly=true&subjectPrefix=a",
           "[{'subject':'a','version':2,'id':2," TYPE("long") "}]");
    expect("POST /subjects/a {" TYPE("int") "}", "{'subject':'a','version':1,'id':1,*");
    expect_error("POST /subjects/b {" TYPE("long") "}", 40403);
    expect_error("POST /subjects/c {" TYPE("long") "}", 40401);
    expect_error("GET /subjects/b/versions/2", 40402);
    expect_error("GET /schemas/ids/3", 40403);
}

static void new_clients_get_the_guid(void **state)
{
#define GUID "ef524ea1-b91e-7317-3d93-8ade36c1db32" /* the MD5 of "int" with its quotes */
    struct registry_fixture *fx = *state;
    fx->new_fields = true;
    expect(ADD("a", TYPE("int")), "{'subject':'a','version':1,'id':1,'guid':'" GUID "',*");
    expect(ADD("b", TYPE("int")), "*'id':1,*");
    expect("GET /schemas/guids/" GUID, "*" TYPE("int") "}");
    expect("GET /schemas/guids/" GUID "/ids", "[{'context':'.','id':1}]");
}

static void levels_choose_directions_and_versions(void **state)
{
    expect(ADD("a", RECORD("")), "{'id':1}");
    expect(ADD("a", RECORD(FIELD_A)), "{'error_code':409*MISSING_DEFAULT*oldSchemaVersion: 1*");
    expect(ADD("a", RECORD(OPTIONAL_A)), "{'id':2}");
    expect("POST /compatibility/subjects/a/versions {" RECORD(FIELD_A) "}",
           "{'is_compatible':true}");
    expect("POST /compatibility/subjects/a/versions/1?verbose=true {" RECORD(FIELD_A) "}",
           "{'is_compatible':false,'messages':['{errorType*");
    expect("POST /compatibility/subjects/b/versions/latest {" TYPE("int") "}", "*true}");
    expect("PUT /config/ {'compatibility':'backward_transitive'}",
           "{'compatibility':'BACKWARD_TRANSITIVE'}");
    expect(ADD("a", RECORD(FIELD_A)), "{'error_code':409*");
    expect(ADD("a", "'schemaType':'JSON','schema':'{}'"), "{'error_code':409*schema type*");
    expect_error("GET /config/a", 40408);
    expect("PUT /config/a {'normalize':true}", "{'normalize':true}");
    expect("GET /config/a", "{'normalize':true,'compatibilityLevel':'BACKWARD_TRANSITIVE'}");
    expect("PUT /config/a {'compatibility':'FORWARD','normalize':null}", "*");
    expect(ADD("a", RECORD(FIELD_A)), "{'id':3}");
    expect("PUT /config/a {}", "{'compatibility':'FORWARD'}");
    expect("DELETE /config/a", "{'compatibilityLevel':'FORWARD'}");
}

static void normalize_ignores_the_order_of_members(void **state)
{
#define JSON(members) " {'schemaType':'JSON','schema':'{" members "}'}"
    expect("POST /subjects/a/versions?normalize=true" JSON("`type`:`null`,`title`:`t`"),
           "{'id':1}");
    expect("POST /subjects/b/versions" JSON("`title`:`t`,`type`:`null`"), "{'id':1}");
    expect("POST /subjects/c/versions" JSON("`type`:`null`,`title`:`t`"), "{'id':2}");
}

static void deletes_are_soft_then_permanent(void **state)
{
    expect(ADD("a", TYPE("int")), "{'id':1}");
    expect(ADD("a", TYPE("long")), "{'id':2}");
    expect("PUT /config/a {'compatibility':'NONE'}", "*");
    expect_error("DELETE /subjects/a/versions/1?permanent=true", 40407);
    expect("DELETE /subjects/a/versions/1", "1");
    expect_error("DELETE /subjects/a/versions/1", 40406);
    expect_error("GET /subjects/a/versions/1", 40402);
    expect("GET /schemas/ids/1", "{" TYPE("int") "}");
    expect("GET /subjects/a/versions?deletedAsNegative=true", "[-1,2]");
    expect("POST /subjects/a?deleted=true {" TYPE("int") "}", "*'version':1,*");
    expect(ADD("a", TYPE("int")), "{'id':1}");
    expect("GET /subjects/a/versions?deleted=true", "[2,3]");
    expect_error("DELETE /subjects/a?permanent=true", 40405);
    expect("DELETE /subjects/a", "[2,3]");
    expect_error("DELETE /subjects/a", 40404);
    expect("GET /subjects", "[]");
    expect("GET /subjects?deletedOnly=true", "['a']");
    expect("DELETE /subjects/a?permanent=true", "[2,3]");
    expect_error("GET /schemas/ids/1", 40403);
    expect_error("GET /config/a", 40408);
    expect(ADD("a", TYPE("int")), "{'id':3}");
    expect("GET /subjects/a/versions", "[1]");
}

static void retried_deletes_succeed_and_delete_no_more(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("a", TYPE("int")), "{'id':1}");
    expect(ADD("a", TYPE("long")), "{'id':2}");
    expect("DELETE /subjects/a/versions/latest", "2");
    fx->is_retry = true;
    expect_error("DELETE /subjects/a/versions/latest", 50002);
    expect("DELETE /subjects/a/versions/2", "2");
    expect("DELETE /subjects/a", "[1]");
    expect("DELETE /subjects/a", "[1]");
    expect("DELETE /subjects/a?permanent=true", "[1,2]");
    expect("DELETE /subjects/a?permanent=true", "[]");
    expect("DELETE /subjects/a/versions/2", "2");
    expect("DELETE /subjects/a", "[]");
}

static void references_resolve_and_protect_their_target(void **state)
{
    expect_error(ADD("a", LIST_OF_R "," REFERS_TO_R("1")), 42201);
    expect(ADD("r", RECORD("")), "{'id':1}");
    expect(ADD("a", LIST_OF_R "," REFERS_TO_R("-1")), "{'id':2}");
    expect(ADD("b", LIST_OF_R "," REFERS_TO_R("1")), "{'id':2}");
    expect("GET /schemas/ids/2", "{" REFERS_TO_R("1") "," LIST_OF_R "}");
    expect("GET /schemas/ids/2/schema?format=resolved", "*'items':{'type':'record',*");
    expect("POST /subjects/a "
           "{'schema':'{`type`:`array`,`items`:{`type`:`record`,`name`:`R`,`fields`:[]}}'}",
           "*'id':2,*");
    expect("GET /subjects/r/versions/1/referencedby", "[2]");
    expect_error("DELETE /subjects/r", 42206);
    expect("DELETE /subjects/a", "[1]");
    expect_error("DELETE /subjects/r/versions/1", 42206);
    expect("DELETE /subjects/b", "[1]");
    expect("DELETE /subjects/r", "[1]");
    expect_error("DELETE /subjects/r?permanent=true", 42206);
}

static void modes_guard_writes_and_imports(void **state)
{
    expect(ADD("a", TYPE("int")), "{'id':1}");
    expect_error(ADD("b", TYPE("long") ",'id':7"), 42205);
    expect_error("PUT /mode {'mode':'IMPORT'}", 42205);
    expect("PUT /mode/b {'mode':'import'}", "{'mode':'IMPORT'}");
    expect_error(ADD("b", TYPE("long")), 42205);
    expect_error(ADD("b", TYPE("long") ",'id':1"), 42205);
    expect(ADD("b", "'schema':'{`type`: `long`}','id':7,'version':4"), "{'id':7}");
    expect(ADD("b", TYPE("long") ",'id':7,'version':4"), "{'id':7}");
    expect_error(ADD("b", TYPE("null") ",'id':5,'version':4"), 42205);
    expect(ADD("b", TYPE("null") ",'id':5,'version':2"), "{'id':5}");
    expect("GET /subjects/b/versions/latest/schema", "{'type': 'long'}");
    expect(ADD("c", TYPE("bytes")), "{'id':8}");

    expect("PUT /mode {'mode':'READONLY_OVERRIDE'}", "*");
    expect(ADD("a", TYPE("int")), "{'id':1}");
    expect_error(ADD("a", TYPE("long")), 42205);
    expect_error("DELETE /subjects/b", 42205);
    expect_error("PUT /config {'compatibility':'NONE'}", 42205);
    expect("DELETE /mode?recursive=true", "{'mode':'READONLY_OVERRIDE'}");
    expect_error("GET /mode/b", 40409);
    expect("GET /mode", "{'mode':'READWRITE'}");
}

static void contexts_have_their_own_ids_and_settings(void **state)
{
    expect(ADD(":.:a", TYPE("int")), "{'id':1}");
    expect("POST /contexts/.x/subjects/b/versions {" TYPE("long") "}", "{'id':1}");
    expect("GET /contexts", "['.','.x']");
    expect("GET /subjects", "[':.x:b','a']");
    expect("GET /subjects?subjectPrefix=", "['a']");
    expect("GET /contexts/x/subjects", "[':.x:b']");
    expect("GET /schemas/ids/1", "{" TYPE("int") "}");
    expect("GET /schemas/ids/1?subject=:.x:", "{" TYPE("long") "}");
    expect("GET /schemas/ids/1?subject=b", "{" TYPE("long") "}");
    expect("PUT /config/:.__GLOBAL: {'compatibility':'FULL'}", "*");
    expect("PUT /contexts/.x/config {'compatibility':'NONE'}", "*");
    expect("GET /config/:.x:b?defaultToGlobal=true", "*'NONE'}");
    expect("GET /config/a?defaultToGlobal=true", "*'FULL'}");
    expect_error("DELETE /contexts/.x", 42211);
    expect("DELETE /subjects/:.x:b", "[1]");
    expect("DELETE /subjects/:.x:b?permanent=true", "[1]");
    expect("DELETE /contexts/.x", "{}");
    expect("GET /contexts", "['.']");
    expect(ADD(":.x:b", TYPE("null")), "{'id':2}");
}

static void metadata_and_rules_are_inherited_and_merged(void **state)
{
#define RULES(name) "{'domainRules':[{'name':'" name "','type':'CEL'}]}"
    expect(
        "PUT /config {'defaultMetadata':{'properties':{'d':'0','o':'0'}},'overrideRuleSet':" RULES(
            "last") "}",
        "*");
    expect(ADD("a", TYPE("int") ",'metadata':{'properties':{'o':1}},'ruleSet':" RULES("own")),
           "*'id':1,'metadata':{'properties':{'d':'0','o':'1'}},'ruleSet':*'own'*'last'*");
    expect(ADD("a", TYPE("int")), "*'id':1,*");
    expect(ADD("a", TYPE("long")), "*'id':2,*'o':'1'*'own'*'last'*");
    expect(ADD("a", "'metadata':{'properties':{'o':'2'}}"), "*'id':3,*" TYPE("long") "}");
    expect("GET /subjects/a/metadata?key=o&value=1", "*'version':2,*");
    expect_error("GET /subjects/a/metadata?key=o&value=3", 40403);
    expect("GET /schemas?ruleType=CEL&offset=2", "[{'subject':'a','version':3,*");
    expect("GET /schemas?ruleType=ENCRYPT", "[]");
    expect_error(ADD("a", TYPE("long") ",'version':5"), 42201);
    expect(ADD("a", TYPE("long") ",'version':4"), "*'confluent:version':'4'*");
    expect(ADD("a", TYPE("double")), "*'confluent:version':'5'*");
    expect(ADD("a", TYPE("double")), "*'confluent:version':'5'*");
    expect_error(ADD("a", "'ruleSet':" RULES("1st")), 42210);
}

static void groups_and_reserved_names_affect_compatibility(void **state)
{
#define PROPERTY(name, value) ",'metadata':{'properties':{'" name "':'" value "'}}"
    expect("PUT /config {'compatibilityGroup':'major','validateFields':true}", "*");
    expect(ADD("a", TYPE("int") PROPERTY("major", "1")), "*'id':1,*");
    expect(ADD("a", TYPE("bytes") PROPERTY("major", "2")), "*'id':2,*");
    expect(ADD("a", TYPE("string") PROPERTY("major", "1")), "{'error_code':409*");
    expect(ADD("b", RECORD("") PROPERTY("confluent:reserved", "z, a")), "*'id':3,*");
    expect(ADD("b", RECORD(OPTIONAL_A)), "{'error_code':409*reserved field a*");
    expect(ADD("b", RECORD("") PROPERTY("confluent:reserved", "a")),
           "{'error_code':409*z removed*");
}

static void tags_make_a_new_version(void **state)
{
#define TAGS "[{'schemaEntity':{'entityPath':'R.a','entityType':'sr_field'},'tags':['PII']}]"
    expect(ADD("a", RECORD(FIELD_A)), "{'id':1}");
    expect("POST /subjects/a/versions/1/tags {'newVersion':2,'tagsToAdd':" TAGS "}",
           "*'version':2,*`confluent:tags`:[`PII`]*");
    expect(ADD("a", RECORD(OPTIONAL_A) ",'propagateSchemaTags':true"), "*'id':3,*");
    expect("GET /schemas/ids/3?findTags=PII", "*'schemaTags':" TAGS "}");
    expect("POST /subjects/a/versions/3/tags {'tagsToRemove':" TAGS "}",
           "*'version':4,*" RECORD(OPTIONAL_A) "}");
}

static bool may_produce_orders(void *arg, const struct registry_access *access)
{
    (void)arg;
    return access->type == ACL_TOPIC && text_is(access->name, "orders") &&
           (access->operation == ACL_WRITE || access->operation == ACL_DESCRIBE);
}

static void rights_follow_the_topic(void **state)
{
    struct registry_fixture *fx = *state;
    expect(ADD("r", RECORD("")), "{'id':1}");
    expect("PUT /config/orders-key {'alias':'r'}", "*");
    expect("GET /subjects/orders-key/versions/1", "{'subject':'r',*");
    fx->authorizer.permits = may_produce_orders;
    expect(ADD("orders-value", TYPE("int")), "{'id':2}");
    expect("GET /schemas/ids/2", "{" TYPE("int") "}");
    expect("GET /subjects", "['orders-value']");
    expect_error("GET /schemas/ids/1?subject=r", 40403);
    expect_error("GET /subjects/orders-key/versions/1", 40301);
    expect_error(ADD("bills-value", TYPE("int")), 40301);
    expect_error(ADD("orders", LIST_OF_R "," REFERS_TO_R("1")), 40301);
    expect_error(ADD("orders", TYPE("int") ",'id':9"), 40301);
    expect_error("POST /subjects/orders-value/versions?force=true {" TYPE("null") "}", 40301);
    expect_error("DELETE /subjects/orders-value", 40301);
    expect_error("PUT /config/orders-value {}", 40301);
    expect_error("PUT /mode {'mode':'READONLY'}", 40301);
}

static void references_are_read_with_their_referrer(void **state)
{
#define ORDER "'schema':'[`R`]','references':[{'name':'L','subject':'l','version':1}]"
    struct registry_fixture *fx = *state;
    expect(ADD("r", RECORD("")), "{'id':1}");
    expect(ADD("r", RECORD(OPTIONAL_A)), "{'id':2}");
    expect(ADD("l", LIST_OF_R "," REFERS_TO_R("1")), "{'id':3}");
    expect(ADD("orders-value", ORDER), "{'id':4}");
    fx->authorizer.permits = may_produce_orders;
    expect("GET /subjects/r/versions/1?deleted=true", "*'id':1,*");
    expect(ADD("orders-value", ORDER), "{'id':4}");
    expect_error("GET /subjects/r/versions/2", 40301);
    expect_error("GET /subjects/r/versions/3", 40301);
    expect_error("DELETE /subjects/r/versions/1", 40301);
    expect_error("PUT /schemas/ids {'maxId':9}", 40301);
}

static void highest_id_only_rises(void **state)
{
    expect("PUT /schemas/ids {'maxId':9}", "{'maxId':9}");
    expect("PUT /schemas/ids {'maxId':5}", "{'maxId':9}");
    expect_error("PUT /schemas/ids {}", 400);
    expect(ADD("a", TYPE("int")), "{'id':10}");
    expect("PUT /contexts/.x/schemas/ids {'maxId':2147483647}", "*");
    expect_error(ADD(":.x:a", TYPE("int")), 42205);
}

static void wrong_default_is_imported_and_found(void **state)
{
#define WRONG_DEFAULT RECORD("{`name`:`a`,`type`:`int`,`default`:null}")
    expect("PUT /mode {'mode':'IMPORT'}", "*");
    expect(ADD("a", WRONG_DEFAULT ",'id':4"), "{'id':4}");
    expect("POST /subjects/a {" WRONG_DEFAULT "}", "*'id':4,*");
}

static void references_have_a_limit(void **state)
{
    struct buf list = { 0 };
    expect(ADD("r", RECORD("")), "{'id':1}");
    for (int i = 0; i <= 1000; i++) {
        buf_printf(&list, "{'name':'R%d','subject':'r','version':1},", i);
    }
    expect_response(registry_send(*state, ADD("a", LIST_OF_R ",'references':[%.*s]"),
                                  (int)list.len - 1, (char *)list.data),
                    "{'error_code':42201*1000 references*");
    buf_release(&list);
}

static void produced_ids_are_verified_by_strategy(void **state)
{
    struct registry_verify_request_schema schema = { .topic = text_of("t"), .id = 1 };
    assert_int_equal(registry_verdict_of(*state, schema), REGISTRY_ID_UNKNOWN);
    for (int8_t i = 0; i <= REGISTRY_TOPIC_RECORD_NAME; i++) {
        static const char *const SUBJECTS[] = { "t-value", "R", "t-R" };
        schema.strategy = i;
        expect(ADD("t-key", RECORD("")), "{'id':1}");
        assert_int_equal(registry_verdict_of(*state, schema), REGISTRY_ID_OTHER_SUBJECT);
        expect_response(registry_send(*state, ADD("%s", RECORD("")), SUBJECTS[i]), "{'id':1}");
        assert_int_equal(registry_verdict_of(*state, schema), REGISTRY_ID_VALID);
    }
}

static void subjects_may_have_slashes(void **state)
{
    expect(ADD("a%2Fb+%C3%A4", TYPE("int")), "{'id':1}");
    expect("GET /subjects", "['a/b+\xc3\xa4']");
    expect_error("DELETE /subjects/a/b+%C3%A4", 404);
    expect_error("DELETE /subjects/a%2Fb+%C3%A4%00x", 400);
    expect("DELETE /subjects/a%2fb%2B%C3%A4", "[1]");
}

static void bad_input_is_refused(void **state)
{
    expect_error("POST /subjects/a/versions {} {}", 400);
    expect_error(ADD("a", "'schema':{}"), 400);
    expect_error(ADD("a", "'schema':' '"), 42201);
    expect_error(ADD("a", TYPE("int") ",'schemaType':'XML'"), 42201);
    expect(ADD("a", "'schema':'\\n{'"), "{'error_code':42201*line 2*");
    expect_error(ADD("a", RECORD("{`name`:`a`,`type`:`int`,`default`:[]}")), 42201);
    expect_error(ADD("a%0A", TYPE("int")), 42208);
    expect_error(ADD("__EMPTY", TYPE("int")), 42208);
    expect_error(ADD("__GLOBAL", TYPE("int")), 42208);
    expect_response(registry_send(*state, ADD("%01025d", TYPE("int")), 0), "{'error_code':42208*");
    expect_response(registry_send(*state, ADD("a", TYPE("int") PROPERTY("p", "%070000d")), 0),
                    "{'error_code':42209*");
    expect_error("GET /subjects/a/versions/0", 42202);
    expect_error("GET /subjects/a/versions/2147483648", 42202);
    expect_error("GET /subjects/a/versions/newest", 42202);
    expect_error("PUT /config {'compatibility':'SOME'}", 42203);
    expect_error("PUT /mode {'mode':'SOME'}", 42204);
    expect_error("GET /associations/resources/-/t", 404);
    expect_error("PUT /subjects", 405);
    expect_error("GET /subjects/%zz/versions", 400);
    expect_error("GET /subjects/%ff/versions", 400);
    expect_error("GET /subjects/../versions", 400);
    assert_int_equal(((struct registry_fixture *)*state)->base.n_records, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        registry_test(same_schema_has_one_id),
        registry_test(new_clients_get_the_guid),
        registry_test(levels_choose_directions_and_versions),
        registry_test(normalize_ignores_the_order_of_members),
        registry_test(deletes_are_soft_then_permanent),
        registry_test(retried_deletes_succeed_and_delete_no_more),
        registry_test(references_resolve_and_protect_their_target),
        registry_test(modes_guard_writes_and_imports),
        registry_test(contexts_have_their_own_ids_and_settings),
        registry_test(metadata_and_rules_are_inherited_and_merged),
        registry_test(groups_and_reserved_names_affect_compatibility),
        registry_test(tags_make_a_new_version),
        registry_test(rights_follow_the_topic),
        registry_test(references_are_read_with_their_referrer),
        registry_test(highest_id_only_rises),
        registry_test(wrong_default_is_imported_and_found),
        registry_test(references_have_a_limit),
        registry_test(produced_ids_are_verified_by_strategy),
        registry_test(subjects_may_have_slashes),
        registry_test(bad_input_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

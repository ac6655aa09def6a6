/* The answers of brokers, schema registries and identity providers to chronikctl, Kafka's scripts
 * and mirrors. A command may fail, but no answer may crash a program.
 *
 * An input has the edits of tamper.h, a byte for the command, and a byte of options. */
#include "input.h"
#include "site.h"
#include "tamper.h"

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed);

enum { AS_JSON = 1, ON_SCREEN = 2, AT_MIRROR = 4, LOGIN_SHIFT = 5 };

/* Kept inputs refer to positions in this table, so add new commands at its end. */
static const char *const COMMANDS[] = {
    "status",
    "recover",
    "events",
    "top --once",
    "bundle /bundle.tar",
    "cluster quorum",
    "cluster features",
    "upgrade --yes",
    "node list",
    "node delete 3 --plan",
    "cordon 2 --wait",
    "drain 3 --yes",
    "balance --yes --rate 50M",
    "voter prefer 2",
    "topic create new -p 2 retention=7d",
    "topic list --sort size",
    "topic traffic",
    "topic describe orders --settings",
    "topic describe orders",
    "topic alter orders retention=1s --yes",
    "topic alter orders --replicas 3 --yes",
    "topic grow orders -p 3 --yes",
    "topic delete orders --yes",
    "topic undelete gone",
    "topic trim orders --before latest --yes",
    "produce orders",
    "produce orders --schema orders-value",
    "consume orders --until latest --decode",
    "consume orders -o -1h:now --committed",
    "consume orders -g billing -n 1",
    "topic copy orders archive",
    "topic export orders",
    "bench latency jobs -n 3",
    "partition list --all",
    "partition move orders-0=2,3,1 --yes --wait",
    "partition elect orders-0",
    "partition repair orders-0 --plan",
    "group list --sort lag",
    "group describe billing live",
    "group members live",
    "group alter billing consumer.session.timeout.ms=50s --yes",
    "group seek billing --to -1h --yes",
    "group forget billing --topic orders --yes",
    "group delete bill* --yes",
    "queue list",
    "queue describe workers",
    "queue consume jobs -g workers -n 1",
    "queue dead-letters workers",
    "queue replay workers --yes",
    "transaction list",
    "transaction describe payments",
    "transaction abort payments --yes",
    "transaction repair --plan",
    "client list",
    "client-config",
    "quota alter --user app produce=1M",
    "quota list",
    "policy alter orders max.partitions=9 --yes",
    "policy list",
    "user create new",
    "user list",
    "user delete app --yes",
    "token create",
    "token list",
    "acl allow team write topic orders",
    "acl list",
    "acl delete team read topic orders* --yes",
    "schema create jobs-value /order.avsc",
    "schema list --all",
    "schema describe orders-value",
    "schema export",
    "schema delete orders-value 1 --yes",
    "config list --broker 1",
    "config alter log.retention.ms=3d --yes",
    "export --all",
    "apply -f /cluster.yaml --prune --yes",
    "kept list",
    "kept restore orders --as old --yes",
    "kept restore orders --in-place --yes",
    "kept drop gone --yes",
    "stray list",
    "remote list",
    "kafka-topics --describe",
    "kafka-configs --describe --entity-type topics",
    "kafka-consumer-groups --describe --all-groups",
    "kafka-consumer-groups --reset-offsets --group billing --all-topics --shift-by -1 --execute",
    "kafka-groups --list",
    "kafka-acls --list",
    "kafka-log-dirs --describe",
    "kafka-get-offsets",
    "kafka-metadata-quorum describe --replication",
    "kafka-metadata-quorum describe --status",
    "kafka-features describe",
    "kafka-broker-api-versions",
    "kafka-transactions describe-producers --topic orders --partition 0",
    "kafka-leader-election --election-type preferred --all-topic-partitions",
    "kafka-console-consumer --topic orders --from-beginning --max-messages 3",
    "mirror start new --source-config /oauth --topics jobs --acls --yes",
    "mirror list",
    "mirror status old",
    "mirror groups old",
    "mirror verify old orders",
    "mirror alter old --source-config /scram",
    "mirror recopy old orders --yes",
    "mirror promote old orders --yes",
    "mirror failover old --all --yes",
    "client list --recent",
    "topic unused --all",
    "partition traffic",
    "topic delete orders --plan",
};

static struct node *mirror;

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    (void)argc, (void)argv;
    site_open();
    workstation_write("/scram", SITE_LOGIN
                      "sasl.mechanism=SCRAM-SHA-256\nsasl.username=app\nsasl.password=sesame");
    workstation_write("/oauth", SITE_LOGIN
                      "sasl.mechanism=OAUTHBEARER\n"
                      "sasl.oauthbearer.token.endpoint.url=https://idp/token\n"
                      "sasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=sesame");
    site_prepare("n1:9094", "token create --command-config /scram");
    mirror = site_add_cluster();
    site_prepare(
        "m1:9092",
        "mirror start old --from n1:9092 --topics orders -s refresh.interval.ms=1000 --yes");
    workstation_wait(NULL, NS_PER_S);
    return 0;
}

static void run_command(struct bytes in)
{
    tamper_begin(&in);
    const char *command = COMMANDS[input_byte(&in) % countof(COMMANDS)];
    uint8_t options = input_byte(&in);
    bool is_mirror = text_starts_with(text_of(command), "mirror");
    bool is_json = (options & AS_JSON) != 0 && !text_starts_with(text_of(command), "kafka-");
    unsigned login = text_starts_with(text_of(command), "token") ? 1 : options >> LOGIN_SHIFT;
    const char *cluster = is_mirror    ? "m1:9092"
                          : login == 1 ? "n1:9094 --command-config /scram"
                          : login == 2 ? "n1:9094,n2:9094 --command-config /oauth"
                                       : "n1:9092 --command-config /plain";
    bool is_at_mirror = is_mirror && (options & AT_MIRROR) != 0;
    if (is_at_mirror) {
        tamper_aim(&mirror->machine);
        site_prepare("n1:9092", "produce orders");
    }
    workstation_run(
        mem_sprintf("%s --bootstrap-server %s%s", command, cluster, is_json ? " --json" : ""),
        (options & ON_SCREEN) != 0, 6 * NS_PER_S);
    workstation_wait(NULL, is_at_mirror ? 2 * NS_PER_S : 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    site_fork(run_command, bytes_of(data, size));
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed)
{
    if (size >= 3 && seed % 4 == 0) {
        store_be16(data + size - 2, (uint16_t)(seed / 4));
    }
    return tamper_mutate(data, size, max_size, seed);
}

/* Advice for those scripts and options of Kafka's that are missing here, but common in existing
 * scripts and older guides. */
#include "tool.h"

static const struct {
    const char *script, *instead;
} ADVICE_SCRIPTS[] = {
    { "e2e-latency", "chronikctl bench latency measures that" },
    { "jmx", "nodes have their metrics on /metrics: chronikctl generate dashboards" },
    { "metadata-shell", "chronikctl log dump reads data directories" },
    { "mirror-maker", "connect-mirror-maker.sh of Apache Kafka works with chronikd" },
    { "preferred-replica-election", "kafka-leader-election --election-type preferred" },
    { "replica-verification", "chronikctl partition list shows replicas that are not in sync" },
    { "run-class", "there is no Java here: use the script of Apache Kafka" },
    { "server-start", "chronikd FILE starts a node: systemctl start chronikd" },
    { "server-stop", "systemctl stop chronikd, or SIGTERM, stops a node cleanly" },
    { "share-groups", "chronikctl group and chronikctl queue show and change share groups" },
    { "streams-application-reset", "use the script of Apache Kafka: it works with chronikd" },
};

static const struct {
    const char *option, *instead;
} ADVICE_OPTIONS[] = {
    { "authorizer", "rules are kept by the cluster: --bootstrap-server HOST:9092" },
    { "authorizer-properties", "rules are kept by the cluster: --bootstrap-server HOST:9092" },
    { "bootstrap-controller",
      "the controller is asked through any node: --bootstrap-server HOST:9092" },
    { "new-consumer", "all consumers are new ones: leave it out" },
    { "print-metrics",
      "chronikctl bench has percentiles; kafka-configs --entity-type client-metrics has clients "
      "push all they count" },
    { "zookeeper", "there is no ZooKeeper: --bootstrap-server HOST:9092" },
};

const char *kafka_script_advice(struct text script)
{
    for (size_t i = 0; i < countof(ADVICE_SCRIPTS); i++) {
        if (text_is(script, ADVICE_SCRIPTS[i].script)) {
            return ADVICE_SCRIPTS[i].instead;
        }
    }
    return NULL;
}

const char *kafka_option_advice(struct text option)
{
    for (size_t i = 0; i < countof(ADVICE_OPTIONS); i++) {
        if (text_is(option, ADVICE_OPTIONS[i].option)) {
            return ADVICE_OPTIONS[i].instead;
        }
    }
    return NULL;
}

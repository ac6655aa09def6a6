/* Waits for this node's vote and its keys for OAuth tokens, and then for its replicas.
 *
 * What can go wrong: the voters do not change while one of them is down. A missing vote is awaited
 * all the same, since the stop of another node could end the majority. A vote that is only expected
 * may never come, and is awaited for READINESS_OVERDUE_S.
 *
 * The keys are awaited so that a rollout with a wrong URL stops. If all nodes lack keys, the wait
 * would protect nothing, and would keep out clients with passwords and the corrected settings. */
#include "internal.h"

enum { READINESS_CHECK_MS = 50, READINESS_OVERDUE_S = 10 };

/* The package's upgrade restarts a node by itself only if the status line says that the node is
 * alone (packaging/debian/chronikd/postinst). */
void readiness_notify(const struct broker *broker)
{
    if (broker->state == BROKER_SERVING && broker->readiness.awaits_keys) {
        process_notify("STATUS=waits for the keys for OAuth tokens; the log says why");
        return;
    }
    process_notify(broker->state != BROKER_SERVING ? "STATUS=does not serve yet; the log says why"
                   : image_broker_count(meta_image(broker->meta)) > 1
                       ? "STATUS=serves, as one of several brokers"
                       : "STATUS=serves, as the only broker of its cluster");
    if (broker->state == BROKER_SERVING && !broker->readiness.awaits_vote) {
        process_notify("READY=1");
    }
}

const struct issuer *readiness_find_keyless(const struct broker *broker)
{
    for (unsigned i = 0; i < broker->options->n_listeners; i++) {
        const struct issuer *issuer = broker->login_rules[i].issuer;
        if (issuer != NULL && !issuer_status(issuer).has_keys) {
            return issuer;
        }
    }
    return NULL;
}

static bool readiness_needs_keys(const struct broker *broker)
{
    const struct issuer *keyless = readiness_find_keyless(broker);
    return keyless != NULL && (issuer_status(keyless).problem == NULL ||
                               (broker->fencing.has_others && !meta_all_lack_keys(broker->meta)));
}

static void readiness_check(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, readiness.timer);
    struct readiness *readiness = &broker->readiness;
    if (broker->state != BROKER_SERVING) {
        return;
    }
    enum meta_vote vote = meta_own_vote(broker->meta);
    bool is_overdue = loop_now_ns(broker->loop) >= readiness->overdue_ns;
    if (vote == META_VOTE_SETTLED || (vote == META_VOTE_EXPECTED && is_overdue)) {
        bool awaited_keys = readiness->awaits_keys;
        readiness->awaits_vote = false;
        readiness->awaits_keys = readiness_needs_keys(broker);
        if (!awaited_keys || !readiness->awaits_keys) {
            readiness_notify(broker);
        }
        if (!readiness->awaits_keys) {
            catch_up_start(&broker->replicas);
            return;
        }
    } else if (is_overdue) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "waiting for its vote on the metadata: stop no other node, and start the voters "
                  "that are down");
        readiness->overdue_ns = loop_now_ns(broker->loop) + READINESS_OVERDUE_S * NS_PER_S;
    }
    timer_set_in(timer, READINESS_CHECK_MS * NS_PER_MS);
}

void readiness_init(struct broker *broker)
{
    timer_init(&broker->readiness.timer, broker->loop, readiness_check);
}

void readiness_start(struct broker *broker)
{
    for (unsigned i = 0; i < broker->options->n_listeners; i++) {
        if (broker->login_rules[i].issuer != NULL) {
            issuer_start_saving(broker->login_rules[i].issuer);
        }
    }
    broker->readiness.awaits_vote = true;
    broker->readiness.overdue_ns = loop_now_ns(broker->loop) + READINESS_OVERDUE_S * NS_PER_S;
    readiness_check(&broker->readiness.timer);
}

void readiness_stop(struct broker *broker)
{
    timer_cancel(&broker->readiness.timer);
    catch_up_stop(&broker->replicas);
}

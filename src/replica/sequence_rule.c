/* The rule for producers' sequences.
 *
 * The hard case is a batch whose predecessor the log does not know. Either the log has forgotten
 * the producer, or the predecessor has failed and awaits a retry. Apache Kafka assumes the former.
 * A rewind proves it, but costs the client a refusal, which not every client survives. */
#include <chronik/replica/sequence_rule.h>

/* Returns true if the log may lack the predecessor merely because it has forgotten that batch. */
static bool sequence_is_in_doubt(const struct sequence_facts *f)
{
    return f->standing == STANDING_UNKNOWN || (f->standing == STANDING_AHEAD && f->is_outdated);
}

static bool sequence_needs_rewind(const struct sequence_facts *f)
{
    if (f->family == FAMILY_FRAGILE) {
        return false;
    }
    /* R6: a delayed request may repeat a batch that the seal has made the log forget. If each
     * transaction has its own producer epoch, the coordinator has refused such a request. */
    if (standing_is_stranger(f->standing) && f->predates_failback && !f->from_zero) {
        return true;
    }
    if (f->family == FAMILY_CUMULATIVE) {
        return f->standing == STANDING_UNKNOWN || f->standing == STANDING_AHEAD;
    }
    return sequence_is_in_doubt(f) && (f->follows_refusal || f->follows_failover);
}

/* Kafka makes no producer wait, so the gap that a wait leaves must not harm a fragile client. The
 * other clients rewind. The number of fingerprints bounds the producers that resume. */
static bool sequence_has_to_wait(const struct sequence_facts *f)
{
    return (f->lacks_room && f->standing != STANDING_RESUMED) ||
           (f->follows_wait && f->standing == STANDING_UNKNOWN && f->family == FAMILY_FRAGILE &&
            !f->is_unanswered);
}

enum sequence_verdict sequence_judge(const struct sequence_facts *f)
{
    bool is_late = f->standing == STANDING_UNKNOWN || f->standing == STANDING_AHEAD;
    if (f->standing == STANDING_DUPLICATE) {
        return SEQUENCE_DUPLICATE;
    }
    /* The coordinator knows better than a log whose producer state may have expired. */
    if (f->lacks_permit && f->standing != STANDING_OLD_EPOCH) {
        return SEQUENCE_VERIFY;
    }
    if (f->standing == STANDING_NEXT) {
        return SEQUENCE_APPEND;
    }
    if (f->is_handing_over && (is_late || f->standing == STANDING_BEHIND)) {
        return SEQUENCE_REWIND;
    }
    if (!is_late && !standing_is_stranger(f->standing)) {
        return SEQUENCE_REFUSE;
    }
    if (sequence_has_to_wait(f)) {
        return SEQUENCE_WAIT;
    }
    if (sequence_needs_rewind(f) && !f->is_rewind && !f->is_unanswered) {
        return SEQUENCE_REWIND;
    }
    return is_late && (f->from_zero || !sequence_is_in_doubt(f)) ? SEQUENCE_GAP : SEQUENCE_APPEND;
}

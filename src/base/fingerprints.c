/* A hash selects a bucket of eight slots, which has its members newest first. A free slot is 0, so
 * the hash 0 is never a member. */
#include <chronik/base/fingerprints.h>

#include <string.h>

enum { FINGERPRINT_SLOTS = 8 };

void fingerprints_init(struct fingerprints *set, size_t bytes)
{
    *set = (struct fingerprints){
        .n_buckets = max_u64(bytes / (FINGERPRINT_SLOTS * sizeof *set->slots), 1),
    };
}

void fingerprints_release(struct fingerprints *set)
{
    free(set->slots);
    set->slots = NULL;
}

static uint64_t *fingerprints_bucket(const struct fingerprints *set, uint64_t hash)
{
    return set->slots + hash % set->n_buckets * FINGERPRINT_SLOTS;
}

/* Returns the index of the hash in its bucket, or the last index if the hash is not there. */
static size_t fingerprints_index(const uint64_t *bucket, uint64_t hash)
{
    size_t i = 0;
    while (i < FINGERPRINT_SLOTS - 1 && bucket[i] != hash) {
        i++;
    }
    return i;
}

void fingerprints_add(struct fingerprints *set, uint64_t hash)
{
    check(set->n_buckets > 0);
    if (set->slots == NULL) {
        set->slots = mem_zalloc_array(set->n_buckets * FINGERPRINT_SLOTS, sizeof *set->slots);
    }
    uint64_t *bucket = fingerprints_bucket(set, hash);
    memmove(bucket + 1, bucket, fingerprints_index(bucket, hash) * sizeof *bucket);
    bucket[0] = hash;
}

void fingerprints_remove(struct fingerprints *set, uint64_t hash)
{
    if (fingerprints_contain(set, hash)) {
        uint64_t *bucket = fingerprints_bucket(set, hash);
        size_t i = fingerprints_index(bucket, hash);
        memmove(bucket + i, bucket + i + 1, (FINGERPRINT_SLOTS - 1 - i) * sizeof *bucket);
        bucket[FINGERPRINT_SLOTS - 1] = 0;
    }
}

bool fingerprints_contain(const struct fingerprints *set, uint64_t hash)
{
    if (set->slots == NULL || hash == 0) {
        return false;
    }
    const uint64_t *bucket = fingerprints_bucket(set, hash);
    return bucket[fingerprints_index(bucket, hash)] == hash;
}

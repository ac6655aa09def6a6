/* hash_bytes() with the seed 0, in the widest vectors that this processor has. All widths give the
 * same value, so the choice is no part of any format. */
#ifndef CHRONIK_SRC_STORAGE_JOURNAL_HASH_WIDE_H
#define CHRONIK_SRC_STORAGE_JOURNAL_HASH_WIDE_H

#include <chronik/base/map.h>

uint64_t hash_avx2(const void *data, size_t len);
uint64_t hash_avx512(const void *data, size_t len);

static inline uint64_t hash_wide(const void *data, size_t len)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx512f")) {
        return hash_avx512(data, len);
    }
    if (__builtin_cpu_supports("avx2")) {
        return hash_avx2(data, len);
    }
#endif
    return hash_bytes(0, data, len);
}

#endif

/* XXH3 for processors with AVX2. CMakeLists.txt gives this file the compiler's flag for AVX2. */
#include "hash_wide.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t hash_avx2(const void *data, size_t len)
{
    return XXH3_64bits(data, len);
}

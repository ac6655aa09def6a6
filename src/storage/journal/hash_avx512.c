/* XXH3 for processors with AVX-512. CMakeLists.txt gives this file the compiler's flag for AVX-512. */
#include "hash_wide.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t hash_avx512(const void *data, size_t len)
{
    return XXH3_64bits(data, len);
}

/* XXH3 for processors with AVX-512. CMakeLists.txt has the compiler's flags for this file. */
#include "hash_wide.h"

#include <xxhash.h>

uint64_t hash_avx512(const void *data, size_t len)
{
    return XXH3_64bits(data, len);
}

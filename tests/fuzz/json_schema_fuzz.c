/* JSON Schemas and their records. */
#include "formats.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return fuzz_format(&format_json_schema, data, size);
}

/* Protobuf schemas and their records. An input that begins with a zero byte is a descriptor. */
#include "formats.h"

#include <chronik/base/base64.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2 || data[0] != 0) {
        return fuzz_format(&format_protobuf, data, size);
    }
    struct buf text = { 0 };
    base64_encode(&text, bytes_of(data + 1, size - 1));
    buf_put(&text, "\n", size & 1); /* an odd length asks for the strict rules */
    fuzz_format(&format_protobuf, text.data, text.len);
    buf_release(&text);
    return 0;
}

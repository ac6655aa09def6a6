/* MD5 (RFC 1321), for the header Content-MD5. It detects damage, and protects from no attack. */
#ifndef CHRONIK_IO_MD5_H
#define CHRONIK_IO_MD5_H

#include <chronik/base/bytes.h>

enum { MD5_LEN = 16 }; /* bytes */

/* Returns false if OpenSSL has no MD5, as in FIPS mode. */
bool md5_digest(struct bytes of, uint8_t ret_digest[MD5_LEN]);

#endif

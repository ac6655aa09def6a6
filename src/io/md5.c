/* MD5, by OpenSSL. */
#include <chronik/io/md5.h>

#include <openssl/err.h>
#include <openssl/evp.h>

bool md5_digest(struct bytes of, uint8_t ret_digest[MD5_LEN])
{
    bool ok = EVP_Digest(of.data, of.len, ret_digest, NULL, EVP_md5(), NULL) == 1;
    ERR_clear_error(); /* TLS on this thread must not find it */
    return ok;
}

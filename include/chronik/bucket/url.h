/* The URL of a bucket, and the keys of its objects.
 *
 *     s3://BUCKET[/PREFIX]                       Amazon S3
 *     https://HOST[:PORT]/BUCKET[/PREFIX]        any server with that API; also http://
 *     file:///DIRECTORY                          a mounted share
 *
 *     azure://ACCOUNT/CONTAINER[/PREFIX]                         Azure Blob Storage
 *     https://ACCOUNT.blob.core.windows.net/CONTAINER[/PREFIX]   also in Azure's other clouds
 *     azure+https://HOST[:PORT]/ACCOUNT/CONTAINER[/PREFIX]       an emulator; also azure+http:// */
#ifndef CHRONIK_BUCKET_URL_H
#define CHRONIK_BUCKET_URL_H

#include <chronik/base/text.h>

enum bucket_scheme { BUCKET_S3, BUCKET_HTTPS, BUCKET_HTTP, BUCKET_FILE, BUCKET_AZURE };

#define BUCKET_AZURE_DOMAIN ".blob.core.windows.net"

/* Views of the parsed text. */
struct bucket_url {
    enum bucket_scheme scheme;
    struct text host;   /* with its port; only for BUCKET_HTTPS and BUCKET_HTTP */
    struct text name;   /* the bucket, the container, or the directory's path */
    struct text prefix; /* without a slash at either end; may be empty */

    struct text account; /* empty unless the store has the API of Azure */
    bool has_account_in_path;
};

/* Returns NULL, or what is wrong with the URL. That text never repeats the URL, which may have a
 * password in it. */
const char *bucket_url_parse(struct text text, struct bucket_url *ret_url);

/* Returns true if the host is given by its IP address. */
bool bucket_url_has_address(const struct bucket_url *url);

/* Returns true if requests would cross a network without encryption. */
bool bucket_url_is_exposed(const struct bucket_url *url);

enum { BUCKET_KEY_MAX = 512 }; /* bytes */

/* Returns true if the key has only letters, digits, '-', '_', '.' and '/', and none of its parts is
 * empty, "." or "..". Such keys need no escapes in URLs, signatures, XML and file names. */
bool bucket_key_is_valid(struct text key);

#endif

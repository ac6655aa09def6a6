/* The bucket that a command line names. */
#include "remote.h"

#include "tools/shell/profile_proxy.h"
#include "tools/shell/units.h"

#include <errno.h>

struct bucket *ctl_open_bucket(struct ctl *ctl, struct bucket_options *ret_options)
{
    const struct args *args = &ctl->args;
    struct bucket *bucket;
    struct buf why = { 0 };
    int64_t timeout_ms = 0;
    if (args_has(args, FLAG_TIMEOUT)) {
        units_parse_time(text_of(args_value(args, FLAG_TIMEOUT)), &timeout_ms);
    }
    struct text proxy = args_has(args, FLAG_HTTP_PROXY)
                            ? text_of(args_value(args, FLAG_HTTP_PROXY))
                            : profile_setting(&ctl->shell, FORWARD_PROXY_SETTING);
    *ret_options = (struct bucket_options){
        .url = args->names[0],
        .region = args_value(args, FLAG_REGION),
        .truststore = args_value(args, FLAG_TRUSTSTORE),
        .credentials = args_value(args, FLAG_CREDENTIALS),
        .credentials_endpoint = args_value(args, FLAG_CREDENTIALS_ENDPOINT),
        .addressing = args_value(args, FLAG_ADDRESSING),
        .headers = args_value(args, FLAG_BUCKET_HEADERS),
        .proxy = arena_printf(&ctl->shell.line, "%.*s", TEXT_ARG(proxy)).data,
        .variable = ctl->shell.platform->variable,
        .timeout_ms = (unsigned)min_i64(max_i64(timeout_ms, 0), INT32_MAX),
    };
    check(ctl->admin.loop != NULL || loop_new(LOOP_THREADS, &ctl->admin.loop) == 0);
    int error = bucket_open(ctl->admin.loop, ret_options, &why, &bucket);
    if (error != 0) {
        ctl_fail(ctl, error == -EINVAL ? CTL_USAGE : CTL_FAILED, "%.*s", (int)why.len,
                 (char *)why.data);
        buf_release(&why);
        return NULL;
    }
    return bucket;
}

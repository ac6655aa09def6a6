/* kafka-metadata-quorum.sh add-controller: runs on the machine of the new voter, whose settings
 * give its id and endpoints. Its directory id is in its meta.properties. */
#include "metadata_quorum.h"

#include <chronik/base/encoding.h>
#include <chronik/base/properties.h>
#include <chronik/io/file.h>

enum { QUORUM_FILE_MAX = 1 << 20 /* bytes */ };

/* Null: it cannot be read (reported). */
static struct text quorum_load(struct kafka *k, const char *path)
{
    struct buf content = { 0 };
    struct text text = TEXT_NULL;
    int error = file_load(path, QUORUM_FILE_MAX, &content);
    if (error != 0) {
        kafka_failed(k, "%s: %s", path, strerror(-error));
    } else {
        encoding_to_utf8(&content);
        text = arena_text(&k->shell.line, text_part((char *)content.data, content.len));
    }
    buf_release(&content);
    return text;
}

/* Null: the setting is not in the file. */
static struct text quorum_setting(struct kafka *k, struct text file, const char *name)
{
    struct properties properties = { .rest = file };
    struct text key, value, found = TEXT_NULL;
    while (properties_next(&properties, &k->shell.line, &key, &value)) {
        found = text_is(key, name) ? text_trim(value) : found;
    }
    return found;
}

/* "localhost:9093" of "PLAINTEXT://:9092,CONTROLLER://localhost:9093"; null: there is no such. */
static struct text quorum_address(struct text listeners, struct text name)
{
    while (listeners.data != NULL) {
        struct text rest = text_trim(text_cut(&listeners, ',')), scheme = text_cut(&rest, ':');
        if (text_equal(scheme, name) && rest.len > 2) {
            return text_part(rest.data + 2, rest.len - 2);
        }
    }
    return TEXT_NULL;
}

/* Where others reach the controller. Returns false if that is not in the settings (reported). */
static bool quorum_read_listeners(struct kafka *k, struct text file,
                                  struct add_raft_voter_request *to)
{
    struct text names = quorum_setting(k, file, "controller.listener.names");
    to->listeners = admin_items(&k->admin, names.len + 1, add_raft_voter_request_listener);
    while (names.len > 0) {
        struct text name = text_trim(text_cut(&names, ','));
        struct text at = quorum_address(quorum_setting(k, file, "advertised.listeners"), name);
        at = at.data != NULL ? at : quorum_address(quorum_setting(k, file, "listeners"), name);
        size_t colon = at.len;
        int64_t port = 0;
        while (colon > 0 && at.data[colon - 1] != ':') {
            colon--;
        }
        if (colon < 2 || !text_to_i64(text_part(at.data + colon, at.len - colon), &port)) {
            kafka_failed(k, "Unable to find listener %.*s with a host and a port in listeners",
                         TEXT_ARG(name));
            return false;
        }
        struct text host = text_part(at.data, colon - 1);
        if (host.data[0] == '[' && host.len > 2) {
            host = text_part(host.data + 1, host.len - 2);
        }
        to->listeners[to->n_listeners++] =
            (struct add_raft_voter_request_listener){ name, host, (uint16_t)port };
    }
    if (to->n_listeners == 0) {
        kafka_failed(k, "controller.listener.names was not found. Is this a valid controller "
                        "configuration file?");
    }
    return to->n_listeners > 0;
}

static bool quorum_read_directory(struct kafka *k, struct text file, struct uuid *ret_id)
{
    struct text path = quorum_setting(k, file, "metadata.log.dir");
    path = path.len > 0 ? path : quorum_setting(k, file, "log.dirs");
    path = path.len > 0 ? path : quorum_setting(k, file, "log.dir");
    if (path.len == 0) {
        kafka_failed(k, "Neither metadata.log.dir nor log.dirs was found. Is this a valid "
                        "controller configuration file?");
        return false;
    }
    path = text_trim(text_cut(&path, ','));
    const char *name = arena_printf(&k->shell.line, "%.*s/meta.properties", TEXT_ARG(path)).data;
    struct text meta = quorum_load(k, name);
    if (meta.data != NULL && !uuid_parse(quorum_setting(k, meta, "directory.id"), ret_id)) {
        kafka_failed(k, "%s: there is no directory.id", name);
        return false;
    }
    return meta.data != NULL;
}

static bool quorum_read_controller(struct kafka *k, struct add_raft_voter_request *to)
{
    int64_t id = -1;
    if (!kafka_has(k, "command-config")) {
        kafka_wrong(k, "You must supply the configuration file of the controller you are adding "
                       "when using add-controller.");
        return false;
    }
    struct text file = quorum_load(k, kafka_value(k, "command-config"));
    if (file.data == NULL) {
        return false;
    }
    if (!text_to_i64(quorum_setting(k, file, "node.id"), &id) || id < 0) {
        kafka_failed(k, "node.id not found in configuration file. Is this a valid controller "
                        "configuration file?");
        return false;
    }
    to->voter_id = (int32_t)id;
    return quorum_read_directory(k, file, &to->voter_directory_id) &&
           quorum_read_listeners(k, file, to);
}

void metadata_quorum_add(struct kafka *k)
{
    struct add_raft_voter_request request = add_raft_voter_request_default;
    char directory[UUID_TEXT_LEN + 1];
    request.cluster_id = TEXT_NULL; /* any */
    if (!quorum_read_controller(k, &request) || !kafka_connect(k)) {
        return;
    }
    if (!kafka_has(k, "dry-run")) {
        const struct add_raft_voter_response *response =
            admin_request(&k->admin, &wire_add_raft_voter, 0, CLIENT_CONTROLLER, &request);
        if (response != NULL && response->error != KAFKA_NONE) {
            kafka_threw(k, response->error, response->error_message);
        }
        if (response == NULL || response->error != KAFKA_NONE) {
            return;
        }
    }
    buf_printf(&k->shell.out, "%s controller %d with directory id %s and endpoints: ",
               kafka_has(k, "dry-run") ? "DRY RUN of adding" : "Added", request.voter_id,
               uuid_format(&request.voter_directory_id, directory));
    for (int32_t i = 0; i < request.n_listeners; i++) {
        const struct add_raft_voter_request_listener *l = &request.listeners[i];
        bool is_v6 = memchr(l->host.data, ':', l->host.len) != NULL;
        buf_printf(&k->shell.out, "%s%.*s://%s%.*s%s:%u", i > 0 ? ", " : "", TEXT_ARG(l->name),
                   is_v6 ? "[" : "", TEXT_ARG(l->host), is_v6 ? "]" : "", l->port);
    }
    buf_printf(&k->shell.out, "\n");
}

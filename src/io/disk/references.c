/* Resolves config provider references in the values of properties files. */
#include <chronik/io/references.h>

#include <chronik/base/encoding.h>
#include <chronik/base/properties.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>
#include <errno.h>

enum { SOURCE_BYTES_MAX = 1 << 20 };

/* "${name:what}", in a value. */
struct reference {
    struct text whole, name, what;
};

/* Finds the first reference; returns false if there is none. An unclosed one extends to the end. */
static bool find_reference(struct text value, struct reference *ret_reference)
{
    static const char LETTERS[] = "abcdefghijklmnopqrstuvwxyz"
                                  "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    for (size_t at = 0; at + 2 < value.len; at++) {
        size_t end = at + 2;
        if (value.data[at] != '$' || value.data[at + 1] != '{') {
            continue;
        }
        while (end < value.len && memchr(LETTERS, value.data[end], sizeof LETTERS - 1) != NULL) {
            end++;
        }
        if (end > at + 2 && end < value.len && value.data[end] == ':') {
            struct text rest = text_part(value.data + end + 1, value.len - end - 1), left = rest;
            struct text what = text_cut(&left, '}');
            size_t len = end + 1 - at + what.len + (left.data != NULL);
            *ret_reference = (struct reference){
                .whole = text_part(value.data + at, len),
                .name = text_part(value.data + at + 2, end - at - 2),
                .what = what,
            };
            return true;
        }
    }
    return false;
}

/* ---- the providers ----------------------------------------------------------------------------*/

static bool from_env(const struct references *refs, struct text name, struct buf *out)
{
    char *copy = text_dup(name);
    const char *value = refs->variable(refs->arg, copy);
    if (value != NULL) {
        buf_printf(out, "%s", value);
    } else {
        buf_printf(out, "there is no %s in the environment", copy);
    }
    free(copy);
    return value != NULL;
}

static bool resolve_load(const char *path, struct buf *content, struct buf *problem)
{
    int error = file_load(path, SOURCE_BYTES_MAX, content);
    if (error != 0) {
        buf_printf(problem, "cannot read %s: %s", path, strerror(-error));
        process_explain_access(path, error, problem);
    }
    encoding_to_utf8(content);
    return error == 0;
}

/* Returns the PATH of "PATH:KEY"; the caller frees it. */
static char *path_of_file(struct text what)
{
    return text_dup(text_cut(&what, ':'));
}

/* "PATH:KEY": one entry of a properties file. Of duplicates, the last one counts. */
static bool from_file(const struct references *refs, struct text what, struct buf *out)
{
    struct text wanted = what, key, value, found = TEXT_NULL;
    char *path = path_of_file(what);
    struct buf content = { 0 };
    struct arena arena;
    (void)refs;
    arena_init(&arena, 0);
    text_cut(&wanted, ':');
    bool loaded = resolve_load(path, &content, out);
    struct properties file = { .rest = text_part((char *)content.data, content.len) };
    while (loaded && properties_next(&file, &arena, &key, &value)) {
        found = text_equal(key, wanted) ? value : found;
    }
    if (found.data != NULL) {
        buf_put(out, found.data, found.len);
    } else if (loaded) {
        buf_printf(out, "%s has no entry '%.*s'", path, TEXT_ARG(wanted));
    }
    arena_release(&arena);
    buf_release(&content);
    free(path);
    return found.data != NULL;
}

/* Returns the full path for "PATH:FILE"; the caller frees it. */
static char *path_in_dir(struct text what)
{
    struct text name = what, dir = text_cut(&name, ':');
    return mem_sprintf("%.*s/%.*s", TEXT_ARG(dir), TEXT_ARG(name));
}

/* "PATH:FILE": the file's whole content, as with secrets mounted into containers. */
static bool from_dir(const struct references *refs, struct text what, struct buf *out)
{
    char *path = path_in_dir(what);
    struct buf content = { 0 };
    (void)refs;
    bool loaded = resolve_load(path, &content, out);
    buf_put(out, content.data, content.len);
    buf_release(&content);
    free(path);
    return loaded;
}

static const struct provider {
    const char *name, *class;
    bool (*read)(const struct references *refs, struct text what, struct buf *out);
    char *(*path)(struct text what); /* of the file to read; NULL: no file */
} PROVIDERS[] = {
    { "env", ".EnvVarConfigProvider", from_env, NULL },
    { "file", ".FileConfigProvider", from_file, path_of_file },
    { "dir", ".DirectoryConfigProvider", from_dir, path_in_dir },
};

static bool ends_in(const char *text, const char *end)
{
    size_t len = strlen(text), n = strlen(end);
    return len >= n && strcmp(text + len - n, end) == 0;
}

/* Finds a provider by the class that is configured for the name, else by the name itself. */
static const struct provider *find_provider(const struct references *refs, struct text name)
{
    char *setting = mem_sprintf("config.providers.%.*s.class", TEXT_ARG(name));
    const char *class = refs->setting(refs->arg, setting);
    const struct provider *found = NULL;
    for (unsigned i = 0; i < countof(PROVIDERS); i++) {
        if (class != NULL ? ends_in(class, PROVIDERS[i].class) : text_is(name, PROVIDERS[i].name)) {
            found = &PROVIDERS[i];
        }
    }
    free(setting);
    return found;
}

/* ---- values -----------------------------------------------------------------------------------*/

static bool resolve_one(const struct references *refs, const struct reference *r, struct buf *out)
{
    const struct provider *provider = find_provider(refs, r->name);
    if (r->whole.data[r->whole.len - 1] != '}') {
        buf_printf(out, "the closing } is missing");
        return false;
    }
    if (provider == NULL) {
        buf_printf(out,
                   "there is no provider %.*s here: write the value itself, or "
                   "${env:NAME}, ${file:PATH:KEY}, ${dir:PATH:FILE}",
                   TEXT_ARG(r->name));
        return false;
    }
    return provider->read(refs, r->what, out);
}

bool references_resolve(const struct references *refs, struct text value, struct buf *out)
{
    struct reference r;
    size_t keep = out->len;
    while (find_reference(value, &r)) {
        buf_put(out, value.data, (size_t)(r.whole.data - value.data));
        size_t before = out->len;
        if (!resolve_one(refs, &r, out)) {
            memmove(out->data + keep, out->data + before, out->len - before);
            out->len -= before - keep;
            return false;
        }
        if (!refs->keeps_line_break && out->len > before) {
            struct text rest = text_part((char *)out->data + before, out->len - before);
            struct text line = text_cut_line(&rest);
            out->len = text_trim(rest).len == 0 ? before + line.len : out->len;
        }
        const char *after = r.whole.data + r.whole.len;
        value = text_part(after, (size_t)(value.data + value.len - after));
    }
    buf_put(out, value.data, value.len);
    return true;
}

void references_each_file(const struct references *refs, struct text value,
                          void (*visit)(void *arg, const char *path), void *arg)
{
    struct reference r;
    while (find_reference(value, &r)) {
        const struct provider *provider = find_provider(refs, r.name);
        if (provider != NULL && provider->path != NULL) {
            char *path = provider->path(r.what);
            visit(arg, path);
            free(path);
        }
        const char *after = r.whole.data + r.whole.len;
        value = text_part(after, (size_t)(value.data + value.len - after));
    }
}

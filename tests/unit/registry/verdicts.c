/* verdicts SCHEMA-TYPE: for each line "READER<tab>WRITER" of the input, prints whether the reader
 * can read the writer, a tab, and the reader's canonical text; or "error", a tab and the cause. */
#include <chronik/registry/format.h>

#include <stdio.h>

static void print_verdict(const struct format *format, struct format_work *work, struct text line)
{
    struct format_comparison pair = { .reader_label = "new", .writer_label = "old" };
    struct format_source source = { .text = text_cut(&line, '\t'), .is_strict = true };
    struct buf text = { 0 };
    bool fits = false;

    pair.reader = format->parse(work, &source);
    source.text = line;
    pair.writer = pair.reader != NULL ? format->parse(work, &source) : NULL;
    if (pair.writer != NULL && format->print(work, pair.reader, FORMAT_CANONICAL, &text)) {
        fits = format->compare(work, &pair) == FORMAT_COMPATIBLE;
    }
    if (work->error.data != NULL) {
        printf("error\t%.*s\n", TEXT_ARG(work->error));
    } else {
        printf("%s\t%.*s\n", fits ? "true" : "false", (int)text.len, (const char *)text.data);
    }
    buf_release(&text);
}

int main(int argc, char **argv)
{
    const struct format *format = argc == 2 ? format_find(text_of(argv[1])) : NULL;
    char *line = NULL;
    size_t cap = 0;
    check(format != NULL);
    while (getline(&line, &cap, stdin) > 0) {
        struct arena arena = { 0 };
        struct format_work work;
        format_work_init(&work, &arena);
        print_verdict(format, &work, text_of(line));
        arena_release(&arena);
    }
    free(line);
    return 0;
}

#include "deploy/cli/commands/campaign/readers.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/json/tree.h"
#include "common/mail/mime/word_decode.h"
#include "common/mail/suppression.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/file.h"

enum { PIPED_MAX = 1 << 30, RELEASE_BYTES = 8 << 20 };

/* Other scripts have whole words outside ASCII. */
bool cli_western_decode(struct pr_slice text, struct pr_buf *out)
{
    enum { LETTERS_MAX = 3 };
    for (size_t i = 0, run = 0; i < text.len; i++) {
        run = (unsigned char)text.ptr[i] >= 0xc0 ? run + 1 : 0;
        if (run > LETTERS_MAX)
            return false;
    }
    pr_mail_latin1_decode(text, out);
    return true;
}

static struct pr_slice as_utf8(struct cli_readers *r, struct pr_slice text)
{
    if (pr_utf8_valid(text))
        return text;
    pr_buf_clear(&r->scratch);
    if (!cli_western_decode(text, &r->scratch)) {
        r->list.fault = "the text is neither UTF-8 nor Windows-1252: save the list as \"CSV UTF-8\"";
    } else if (!r->said_charset) {
        cli_note("%s is read as Windows-1252. If \"%.60s\" looks wrong, save it as \"CSV UTF-8\"", r->list.file,
                 pr_buf_cstr(&r->scratch));
        r->said_charset = true;
    }
    return pr_slice_str(pr_buf_cstr(&r->scratch));
}

/* ---- columns ---- */

static void add_column(json_t *columns, struct pr_slice name, size_t index)
{
    bool taken = json_object_getn(columns, name.ptr, name.len) != NULL;
    if (name.len > 0)
        (void)json_object_setn_new(columns, name.ptr, name.len, taken ? json_null() : json_integer((json_int_t)index));
}

static void name_columns(struct cli_readers *r)
{
    json_t *exact = json_object(), *header;
    size_t index;
    json_array_foreach (r->list.names, index, header) {
        struct pr_slice name = as_utf8(r, pr_slice_str(json_string_value(header)));
        struct pr_buf plain = {0};
        for (struct pr_slice word, rest = name; (word = pr_take_word(&rest, " -_./:()*?#\r\n")).len > 0;)
            pr_buf_printf(&plain, "%s%.*s", plain.len > 0 ? "_" : "", PR_SLICE_ARG(word));
        for (size_t i = 0; i < plain.len; i++)
            plain.ptr[i] = pr_lower(plain.ptr[i]);
        add_column(exact, name, index);
        add_column(r->columns, pr_buf_slice(&plain), index);
        pr_buf_fini(&plain);
    }
    (void)json_object_update_new(r->columns, exact);
    pr_tree_put(r->columns, "email", json_true()); /* the address itself */
}

/* A misspelt value is an error for the server too, but a misspelt condition would just be false. */
static int check_conditions(const struct cli_readers *r, struct pr_slice letter)
{
    for (size_t at; (at = pr_slice_find_slice(letter, PR_SLICE_LIT("{{"))) != SIZE_MAX;) {
        letter = pr_slice_from(letter, at + 2);
        struct pr_slice tag = pr_slice_head(letter, pr_slice_find(letter, '}')), helper = pr_take_word(&tag, " ~");
        if (pr_slice_eq_str(helper, "else"))
            (void)pr_take_word(&tag, " ");
        else if (!pr_slice_starts(helper, PR_SLICE_LIT("#")))
            continue;
        tag = pr_slice_trim(tag);
        bool bracketed = pr_slice_starts(tag, PR_SLICE_LIT("["));
        struct pr_slice name = pr_take_word(&tag, bracketed ? "[]" : " ~");
        if (name.len > 0 && (bracketed || (pr_all_alnum(name, "_-") && !pr_is_digit(name.ptr[0]))) &&
            json_object_getn(r->used, name.ptr, name.len) == NULL && !pr_slice_eq_str(name, "unsubscribe_url"))
            return cli_fail(CLI_FAILED, "the letter has a condition on \"%.*s\", but %s has no such column, or several",
                            PR_SLICE_ARG(name), r->list.file);
    }
    return CLI_OK;
}

/* ---- the file ---- */

/* A file is mapped, so that only the part that is being read takes memory. */
static int load(struct cli_readers *r, const char *path)
{
    struct stat st;
    if (strcmp(path, "-") != 0 && stat(path, &st) == 0 && S_ISREG(st.st_mode)) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        void *start = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
        (void)close(fd);
        if (start != MAP_FAILED)
            r->mapped = pr_slice(start, (size_t)st.st_size);
    }
    return r->mapped.len > 0 ? 0 : cli_read_file(path, PIPED_MAX, &r->text, NULL);
}

int cli_readers_open(struct cli_readers *r, const char *path, const char *letter)
{
    struct pr_text_fault fault;
    struct pr_slice text;
    const char *name;
    json_t *index;
    *r = (struct cli_readers){.columns = json_object(), .used = json_object()};
    pr_map_init(&r->seen, pr_random_seed());
    int error = load(r, path);
    if (error != 0 ||
        pr_text_open(r->mapped.len > 0 ? r->mapped : pr_buf_slice(&r->text), &r->converted, &text, &fault) != 0)
        return cli_fail(CLI_FAILED, "cannot read %s: %s", path, error != 0 ? strerror(error) : fault.text);
    if (pr_slice_find(pr_slice_head(text, 16), '\0') != SIZE_MAX)
        return cli_fail(CLI_FAILED, "%s is not a text file: save the list as \"CSV UTF-8\"", path);
    r->size = text.len;
    cli_address_list_init(&r->list, text);
    r->list.file = path;
    r->list.of_readers = true;
    while ((r->peeked = cli_address_list_next(&r->list)) && r->list.line <= r->list.titles)
        cli_note("%s:%zu: %s", path, r->list.line, r->list.fault);
    name_columns(r);
    json_object_foreach (r->columns, name, index)
        if (!json_is_null(index) && (letter == NULL || strstr(letter, name) != NULL))
            pr_tree_put(r->used, name, json_incref(index));
    return !r->peeked || r->list.form == CLI_LIST_JSON ? CLI_OK : check_conditions(r, pr_slice_str(letter));
}

void cli_readers_fini(struct cli_readers *r)
{
    if (r->mapped.len > 0)
        (void)munmap((void *)(uintptr_t)r->mapped.ptr, r->mapped.len);
    cli_address_list_fini(&r->list);
    json_decref(r->columns);
    json_decref(r->used);
    pr_buf_fini(&r->text);
    pr_buf_fini(&r->converted);
    pr_buf_fini(&r->scratch);
    pr_map_fini(&r->seen);
}

/* ---- rows ---- */

static void add_values(struct cli_readers *r, struct pr_buf *out)
{
    const struct cli_address_list *l = &r->list;
    const json_t *entry = json_array_get(l->entries, l->entry - 1);
    const char *name;
    json_t *index;
    if (json_is_object(entry)) {
        pr_tree_write(entry, out);
        out->len--; /* its line end */
        return;
    }
    pr_json(out, J_OPEN_OBJECT(NULL));
    json_object_foreach (r->used, name, index) {
        size_t i = (size_t)json_integer_value(index);
        struct pr_slice value = i < l->record.n ? l->record.fields[i] : PR_SLICE_LIT("");
        pr_json(out, J_KEY(pr_slice_str(name)));
        if (json_is_true(index))
            pr_json(out, J_SLICE(NULL, l->of[CLI_COLUMN_ADDRESS]));
        else if (pr_slice_ieq_str(value, "false")) /* as strings, these two would be true in a condition */
            pr_json(out, J_BOOL(NULL, false));
        else if (pr_slice_eq_str(value, "0"))
            pr_json(out, J_UINT(NULL, 0));
        else
            pr_json(out, J_SLICE(NULL, as_utf8(r, value)));
    }
    pr_json(out, J_CLOSE_OBJECT);
}

enum cli_reader cli_readers_next(struct cli_readers *r, const char *to, struct pr_buf *out)
{
    struct cli_address_list *l = &r->list;
    size_t start = out->len;
    if (!r->peeked && !cli_address_list_next(l))
        return CLI_READER_NR;
    r->peeked = false;
    if (r->size - l->rest.len >= r->released) {
        (void)madvise((void *)(uintptr_t)r->mapped.ptr, r->mapped.len, MADV_DONTNEED);
        r->released += RELEASE_BYTES;
    }
    if (l->fault != NULL)
        return CLI_READER_INVALID;
    pr_buf_clear(&r->scratch);
    pr_mail_suppression_address(l->of[CLI_COLUMN_ADDRESS], &r->scratch);
    if (pr_map_put(&r->seen, pr_hash(pr_buf_slice(&r->scratch), r->seen.seed), r) != NULL)
        return CLI_READER_REPEATED;
    if (l->says.cause != MAIL_CAUSE_NR)
        return CLI_READER_SUPPRESSED;
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("to", to != NULL ? pr_slice_str(to) : l->of[CLI_COLUMN_ADDRESS]),
            J_KEY(PR_SLICE_LIT("substitutions")));
    add_values(r, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
    if (l->fault == NULL)
        return CLI_READER_GOOD;
    out->len = start;
    return CLI_READER_INVALID;
}

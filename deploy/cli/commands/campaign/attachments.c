#include "deploy/cli/commands/campaign/attachments.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/map.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/handlebars/handlebars.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/commands/campaign/links.h"

#define OFFICE "application/vnd.openxmlformats-officedocument."
#define OPEN_DOCUMENT "application/vnd.oasis.opendocument."

enum { FILE_MAX = 64 << 20, FAULTS_SHOWN = 20, QUOTED_MAX = 80 };

static const struct {
    const char *extension, *type;
} types[] = {
    {".avif", "image/avif"},
    {".bmp", "image/bmp"},
    {".csv", "text/csv"},
    {".doc", "application/msword"},
    {".docx", OFFICE "wordprocessingml.document"},
    {".epub", "application/epub+zip"},
    {".gif", "image/gif"},
    {".htm", "text/html"},
    {".html", "text/html"},
    {".ics", "text/calendar"},
    {".jpeg", "image/jpeg"},
    {".jpg", "image/jpeg"},
    {".mp3", "audio/mpeg"},
    {".mp4", "video/mp4"},
    {".ods", OPEN_DOCUMENT "spreadsheet"},
    {".odt", OPEN_DOCUMENT "text"},
    {".pdf", "application/pdf"},
    {".png", "image/png"},
    {".pptx", OFFICE "presentationml.presentation"},
    {".svg", "image/svg+xml"},
    {".txt", "text/plain"},
    {".vcf", "text/vcard"},
    {".webp", "image/webp"},
    {".xls", "application/vnd.ms-excel"},
    {".xlsx", OFFICE "spreadsheetml.sheet"},
    {".zip", "application/zip"},
};

static const char *type_of(const char *path)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(types); i++)
        if (pr_slice_iends(pr_slice_str(path), pr_slice_str(types[i].extension)))
            return types[i].type;
    return "application/octet-stream";
}

/* Returns NULL, or what is wrong with the file. */
static const char *read_entry(const char *path, json_t **ret)
{
    struct pr_buf content = {0}, encoded = {0};
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path, *type = type_of(name);
    struct stat st;
    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
        return "it is not an ordinary file";
    if (!pr_utf8_valid(pr_slice_str(name)))
        return "its name is not UTF-8";
    int error = cli_read_file(path, FILE_MAX, &content, NULL);
    const char *wrong = error != 0 ? strerror(error) : content.len == 0 ? "it is empty" : NULL;
    if (wrong == NULL) {
        bool utf8 = pr_slice_starts(pr_slice_str(type), PR_SLICE_LIT("text/")) && pr_utf8_valid(pr_buf_slice(&content));
        pr_mail_base64_encode(pr_buf_slice(&content), &encoded);
        *ret = json_pack("{s:s, s:s+, s:s%}", "filename", name, "type", type, utf8 ? "; charset=utf-8" : "", "content",
                         encoded.ptr, encoded.len);
    }
    pr_buf_fini(&content);
    pr_buf_fini(&encoded);
    return wrong;
}

int cli_attachments_add(json_t *list, const char *path)
{
    json_t *entry = NULL;
    const char *wrong = strcmp(path, "-") == 0 ? "it needs the name of a file" : read_entry(path, &entry);
    if (wrong != NULL)
        return cli_fail(CLI_FAILED, "cannot attach %s: %s", path, wrong);
    (void)json_array_append_new(list, entry);
    return CLI_OK;
}

/* ---- pictures ---- */

struct embedding {
    json_t *list;
    json_t *ids; /* by the path of the file */
    char folder[PATH_MAX];
    struct pr_arena arena;
};

/* As a browser reads the address. */
static const char *path_of(struct embedding *e, struct pr_slice url)
{
    struct pr_buf path = {0};
    url = pr_slice_head(url, pr_slice_find(url, '?'));
    url = pr_slice_head(url, pr_slice_find(url, '#'));
    if (pr_slice_istarts(url, PR_SLICE_LIT("file://")))
        url = pr_slice_from(url, strlen("file://"));
    if (!pr_slice_starts(url, PR_SLICE_LIT("/")))
        pr_buf_printf(&path, "%s/", e->folder);
    while (url.len > 0) {
        size_t used = pr_slice_starts(url, PR_SLICE_LIT("&amp;")) ? strlen("&amp;") : 1;
        char c = (char)(url.ptr[0] == '\\' ? '/' : url.ptr[0]);
        if (pr_hex_unescape('%', url, &c))
            used = strlen("%20");
        pr_buf_char(&path, c);
        url = pr_slice_from(url, used);
    }
    return pr_arena_take_cstr(&e->arena, &path);
}

static bool is_below(const char *folder, const char *path)
{
    size_t len = strcmp(folder, "/") == 0 ? 0 : strlen(folder);
    return strncmp(path, folder, len) == 0 && path[len] == '/';
}

/* A mail program may take the same id in another letter for the same picture, so it follows from the content. */
static const char *add_picture(struct embedding *e, const char *path)
{
    json_t *entry = NULL;
    const char *wrong = read_entry(path, &entry);
    if (wrong != NULL)
        return wrong;
    const char *id =
        pr_arena_printf(&e->arena, "%016" PRIx64 "@picture", pr_hash(pr_slice_str(cli_api_str(entry, "content")), 0));
    (void)json_object_set_new_nocheck(e->ids, path, json_string(id));
    pr_tree_put(entry, "content_id", json_string(id));
    if (cli_api_find(e->list, "content_id", id) == NULL)
        (void)json_array_append(e->list, entry);
    json_decref(entry);
    return NULL;
}

/* Appends the address of the embedded picture. Returns NULL, or why there is none. A letter may come from anybody, so
 * it must not be able to mail other files, such as the list beside it. */
static const char *embed(struct embedding *e, struct pr_slice url, struct pr_buf *out)
{
    char path[PATH_MAX];
    if (pr_slice_find_slice(url, PR_SLICE_LIT("{{")) != SIZE_MAX)
        return "its name varies from reader to reader";
    if (e->folder[0] == '\0')
        return "the letter is not a file in a folder";
    if (realpath(path_of(e, url), path) == NULL)
        return errno == ENOENT ? "the letter's folder has no such file" : strerror(errno);
    if (!is_below(e->folder, path))
        return "it is outside the letter's folder";
    if (!pr_slice_starts(pr_slice_str(type_of(path)), PR_SLICE_LIT("image/")))
        return "it is not a picture, such as a .png, .jpg or .gif file";
    const char *wrong = json_object_get(e->ids, path) == NULL ? add_picture(e, path) : NULL;
    pr_buf_printf(out, "cid:%s", cli_api_str(e->ids, path));
    return wrong;
}

static void find_folder(struct embedding *e, const char *letter_path)
{
    struct stat st;
    char *copy = pr_strdup(letter_path);
    if (stat(letter_path, &st) != 0 || !S_ISREG(st.st_mode) || realpath(dirname(copy), e->folder) == NULL)
        e->folder[0] = '\0';
    pr_free(copy);
}

int cli_attachments_embed(json_t *list, const char *letter_path, struct pr_buf *html)
{
    struct embedding e = {list, .ids = json_object()};
    struct pr_slice rest = pr_buf_slice(html);
    struct cli_links links = {.rest = rest};
    struct pr_buf out = {0};
    size_t faults = 0;
    find_folder(&e, letter_path);
    for (struct cli_link link; cli_links_next(&links, &link);) {
        if (!link.is_picture || !link.is_local)
            continue;
        size_t before = (size_t)(link.url.ptr - rest.ptr);
        pr_buf_add(&out, pr_slice_head(rest, before));
        rest = pr_slice_from(rest, before + link.url.len);
        const char *wrong = embed(&e, link.url, &out);
        if (wrong == NULL || faults++ >= FAULTS_SHOWN)
            continue;
        struct hb_error place;
        pr_handlebars_error(pr_buf_slice(html), link.url.ptr, &place, "\"%.*s\"",
                            PR_SLICE_ARG(pr_utf8_head(link.url, QUOTED_MAX)));
        cli_note("%s: %s cannot be embedded: %s", letter_path, place.text, wrong);
    }
    pr_buf_add(&out, rest);
    pr_buf_fini(html);
    *html = out;
    json_decref(e.ids);
    pr_arena_fini(&e.arena);
    return faults == 0 ? CLI_OK
                       : cli_fail(CLI_FAILED, "nothing was sent: put each picture into the letter's folder, or name it "
                                              "by an address with https://");
}

/* ---- the summary ---- */

json_t *cli_attachments_describe(json_t *list)
{
    json_t *all = json_array_size(list) > 0 ? json_array() : NULL, *entry;
    size_t i;
    json_array_foreach (list, i, entry) {
        struct pr_slice content = pr_slice_str(cli_api_str(entry, "content"));
        size_t bytes = PR_MIN(pr_slice_find(content, '='), content.len) * 3 / 4;
        (void)json_array_append_new(all, json_pack("{s:s, s:b, s:I}", "filename", cli_api_str(entry, "filename"),
                                                   "embedded", json_object_get(entry, "content_id") != NULL, "bytes",
                                                   (json_int_t)bytes));
    }
    return all;
}

void cli_attachments_print(const json_t *description, struct pr_buf *out)
{
    struct pr_buf text = {0};
    const json_t *file;
    size_t i;
    json_array_foreach (description, i, file) {
        pr_buf_clear(&text);
        pr_buf_printf(&text, "%s, ", cli_api_str(file, "filename"));
        cli_as_size(json_object_get(file, "bytes"), &text);
        cli_field(cli_api_bool(file, "embedded") ? "picture" : "attachment", pr_buf_cstr(&text), out);
    }
    pr_buf_fini(&text);
}

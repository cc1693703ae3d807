/* Links that a reader's values complete, as in href="{{link}}". The letter is rendered without output, and each value
 * that follows the beginning of such a link is checked. */
#include "common/base/scan.h"
#include "common/json/read.h"
#include "deploy/cli/commands/campaign/letter.h"
#include "deploy/cli/commands/campaign/letter_faults.h"
#include "deploy/cli/commands/campaign/links.h"

enum { QUOTED_MAX = 80 };

struct reading {
    const struct cli_letter *letter;
    const char *beginning; /* of the link that the next value continues; or NULL */
    struct pr_buf url, *fault;
};

void cli_letter_find_open_links(struct cli_letter *l)
{
    struct cli_links walk = {.rest = pr_buf_slice(&l->parts[CLI_PART_HTML].text)};
    l->open_links = json_object();
    for (struct cli_link link; cli_links_next(&walk, &link);) {
        size_t at = pr_slice_find_slice(link.url, PR_SLICE_LIT("{{"));
        struct pr_slice beginning = pr_slice_head(link.url, at);
        if (at == SIZE_MAX || (at > 0 && !pr_has_iword(PR_SLICE_LIT("http:// https://"), beginning)) ||
            pr_slice_find_slice(link.url, PR_SLICE_LIT(CLI_LINK_NAME)) != SIZE_MAX ||
            pr_slice_find_slice(link.url, PR_SLICE_LIT("}}://")) != SIZE_MAX)
            continue;
        const char *tag = link.url.ptr + at;
        (void)json_object_setn_new_nocheck(l->open_links, (const char *)&tag, sizeof tag,
                                           json_stringn(beginning.ptr, beginning.len));
    }
}

static void on_text(void *data, size_t index, struct pr_slice text)
{
    struct reading *r = data;
    const char *tag = text.ptr + text.len;
    (void)index;
    if (text.len > 0)
        r->beginning = json_string_value(json_object_getn(r->letter->open_links, (const char *)&tag, sizeof tag));
}

static struct pr_slice on_value(void *data, struct pr_slice value)
{
    struct reading *r = data;
    if (r->beginning != NULL && r->fault->len == 0) {
        pr_buf_clear(&r->url);
        pr_buf_printf(&r->url, "%s%.*s", r->beginning, PR_SLICE_ARG(value));
        struct pr_slice url = pr_slice_strip(pr_buf_slice(&r->url));
        const char *problem =
            url.len == 0 ? "is empty. Fill the cell, or put the link inside #if" : cli_fault_of_url(url);
        if (problem != NULL)
            pr_buf_printf(r->fault, "the link \"%.*s\" %s", PR_SLICE_ARG(pr_utf8_head(url, QUOTED_MAX)), problem);
    }
    r->beginning = NULL;
    return PR_SLICE_LIT("");
}

static struct pr_slice on_missing(void *data, struct pr_slice name)
{
    (void)data;
    return pr_slice_eq_str(name, MAIL_VIEW_NAME)  ? PR_SLICE_LIT("https://view.example")
           : pr_slice_eq_str(name, CLI_LINK_NAME) ? name
                                                  : pr_slice(NULL, 0);
}

bool cli_letter_fits(const struct cli_letter *l, struct pr_slice line, struct pr_buf *reterr_fault)
{
    if (json_object_size(l->open_links) == 0)
        return true;
    json_t *row = pr_tree_read(line, JSON_ALLOW_NUL, NULL);
    struct reading r = {.letter = l, .fault = reterr_fault};
    const struct hb_input in = {.values = {json_object_get(row, "substitutions")},
                                .max_bytes = SIZE_MAX,
                                .on_missing = on_missing,
                                .on_value = on_value,
                                .on_text = on_text,
                                .data = &r};
    struct pr_buf nothing = {0};
    struct hb_error unused; /* the ingress reports it */
    bool rendered = pr_handlebars_render(&l->parts[CLI_PART_HTML].parsed, &in, &nothing, &unused) == 0;
    json_decref(row);
    pr_buf_fini(&nothing);
    pr_buf_fini(&r.url);
    return !rendered || reterr_fault->len == 0;
}

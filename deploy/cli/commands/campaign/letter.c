#include "deploy/cli/commands/campaign/letter.h"

#include "common/base/json.h"
#include "common/base/scan.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/commands/campaign/attachments.h"
#include "deploy/cli/commands/campaign/letter_faults.h"
#include "deploy/cli/commands/campaign/letter_file.h"
#include "deploy/cli/commands/campaign/mailing.h"
#include "deploy/cli/commands/campaign/states.h"

enum { FAULTS_SHOWN = 20, QUOTED_MAX = 80, SUBJECT_MAX = 64 << 10 };

static const char *const fields[] = {
    [CLI_PART_HTML] = "html", [CLI_PART_TEXT] = "text", [CLI_PART_SUBJECT] = "subject"};

/* ---- faults ---- */

struct review {
    const struct cli_part *part;
    json_t *said; /* what has been reported */
    const json_t *columns;
    bool is_flat, lacks_column;
    const char *list;
};

static void report(struct review *r, const char *at, struct pr_slice found, const char *problem)
{
    struct hb_error place;
    found = pr_utf8_head(pr_slice_head(found, pr_slice_find(found, '\n')), QUOTED_MAX);
    if (json_object_size(r->said) == FAULTS_SHOWN || json_object_getn(r->said, found.ptr, found.len) != NULL)
        return;
    (void)json_object_setn_new_nocheck(r->said, found.ptr, found.len, json_true());
    pr_handlebars_error(pr_buf_slice(&r->part->text), at, &place, "\"%.*s\"", PR_SLICE_ARG(found));
    cli_note("%s: %s %s", r->part->origin, place.text, problem);
}

static void on_fault(void *data, struct pr_slice found, const char *problem)
{
    report(data, found.ptr, found, problem);
}

static int end_review(struct review *r)
{
    size_t n = json_object_size(r->said);
    json_decref(r->said);
    return n == 0 ? CLI_OK
                  : cli_fail(CLI_FAILED, "nothing was sent: correct the letter%s",
                             n == FAULTS_SHOWN ? ", which may have more mistakes than these" : "");
}

static int check_content(const struct cli_letter *l)
{
    struct review r = {.said = json_object()};
    const struct cli_faults faults = {on_fault, &r};
    for (r.part = l->parts; r.part < l->parts + CLI_PART_NR; r.part++) {
        if (r.part->origin != NULL)
            cli_faults_of_tags(&faults, pr_buf_slice(&r.part->text), r.part == &l->parts[CLI_PART_HTML]);
    }
    if (json_object_size(r.said) > 0)
        cli_note("a column is written {{first_name}}, and the unsubscribe link {{" CLI_LINK_NAME "}}. To send "
                 "something that only looks like a tag, put {{!}} inside it");
    r.part = &l->parts[CLI_PART_HTML];
    cli_faults_of_links(&faults, pr_buf_slice(&r.part->text), !r.part->is_stored);
    return end_review(&r);
}

/* ---- names ---- */

static void add_name(void *data, const struct hb_name *n)
{
    struct cli_letter *l = data;
    json_int_t uses = json_integer_value(json_object_getn(l->names, n->name.ptr, n->name.len));
    (void)json_object_setn_new(l->names, n->name.ptr, n->name.len, json_integer(uses | n->use));
    if (n->use != HB_COMPARED || n->other.len == 0)
        return;
    if (json_object_getn(l->compared, n->name.ptr, n->name.len) == NULL)
        (void)json_object_setn_new(l->compared, n->name.ptr, n->name.len, json_array());
    (void)json_array_append_new(json_object_getn(l->compared, n->name.ptr, n->name.len),
                                json_stringn(n->other.ptr, n->other.len));
}

static void check_name(void *data, const struct hb_name *n)
{
    struct review *r = data;
    const json_t *column = json_object_getn(r->columns, n->name.ptr, n->name.len);
    const char *problem = NULL;
    if (pr_slice_eq_str(n->name, CLI_LINK_NAME) || (column == NULL && pr_slice_eq_str(n->name, MAIL_VIEW_NAME)) ||
        (n->is_nested && !r->is_flat))
        return;
    if (column == NULL && pr_slice_istarts(n->name, PR_SLICE_LIT("unsub")))
        problem = "is not a column. The unsubscribe link is {{" CLI_LINK_NAME "}}";
    else if (column == NULL)
        problem = "is not a column";
    else if (json_is_null(column))
        problem = "is the name of several columns. Rename one of them";
    else if (n->is_nested)
        problem = "has no value inside #with or #each. Write @root. before it, or use #if";
    else if (n->use == HB_ENTERED && r->is_flat)
        problem = "is used as a list or an object, which only a list in JSON can give";
    r->lacks_column |= column == NULL;
    if (problem != NULL)
        report(r, n->at, n->name, problem);
}

static void say_columns(const struct review *r)
{
    struct pr_buf names = {0};
    const char *name;
    json_t *index;
    json_object_foreach ((json_t *)(uintptr_t)r->columns, name, index)
        pr_buf_printf(&names,
                      pr_all_printable(pr_slice_str(name), "") && !pr_all_alnum(pr_slice_str(name), "_-") ? " {{[%s]}}"
                                                                                                          : " {{%s}}",
                      name);
    cli_note("%s has the values%s", r->list, pr_buf_cstr(&names));
    pr_buf_fini(&names);
}

int cli_letter_check_names(const struct cli_letter *l, const json_t *columns, bool is_flat, const char *list)
{
    struct review r = {.said = json_object(), .columns = columns, .is_flat = is_flat, .list = list};
    for (r.part = l->parts; r.part < l->parts + CLI_PART_NR; r.part++) {
        pr_handlebars_names(&r.part->parsed, check_name, &r);
        cli_faults_of_brackets(&(struct cli_faults){on_fault, &r}, pr_buf_slice(&r.part->text),
                               r.part == &l->parts[CLI_PART_HTML], columns);
    }
    if (r.lacks_column)
        say_columns(&r);
    return end_review(&r);
}

/* ---- parts ---- */

static int add_option(struct cli_part *part, const char *option, const char *value)
{
    part->origin = value != NULL ? option : NULL;
    pr_buf_add(&part->text, pr_slice_str(value));
    return pr_utf8_valid(pr_slice_str(value)) ? CLI_OK : cli_fail(CLI_USAGE, "%s must be UTF-8", option);
}

static int add_file(struct cli_letter *l, const char *path, const char *encoding, bool may_be_html)
{
    struct pr_buf text = {0};
    bool is_html = false;
    int code = cli_letter_file_read(path, encoding, &text, &is_html);
    struct cli_part *part = &l->parts[is_html && may_be_html ? CLI_PART_HTML : CLI_PART_TEXT];
    if (part->origin == NULL) {
        *part = (struct cli_part){.origin = path, .text = text};
        return code;
    }
    pr_buf_fini(&text);
    return code != CLI_OK ? code : cli_fail(CLI_USAGE, "--text goes with an HTML letter, but %s is plain text", path);
}

/* The ingress says so if the template does not exist. */
static int add_stored(struct cli_letter *l, const struct cli *c, const struct api *api, bool *ret_found)
{
    struct api asking = *api;
    struct pr_buf path = {0};
    json_t *stored = NULL;
    asking.may_lack = true;
    pr_buf_str(&path, CLI_API_V2 "templates/");
    pr_percent_encode(pr_slice_str(cli_campaign_tenant(c)), &path);
    pr_buf_char(&path, '/');
    pr_percent_encode(pr_slice_str(c->args[2] + strlen(CLI_STORED_TEMPLATE)), &path);
    int code = cli_api_one(&asking, "GET", pr_buf_cstr(&path), NULL, &stored);
    *ret_found = code == CLI_OK;
    for (size_t i = 0; *ret_found && i < PR_ARRAY_LEN(fields); i++) {
        if (l->parts[i].text.len > 0)
            continue;
        l->parts[i].origin = pr_arena_printf(&l->arena, "%s (%s)", c->args[2], fields[i]);
        l->parts[i].is_stored = true;
        pr_buf_str(&l->parts[i].text, pr_tree_text(stored, fields[i]));
    }
    json_decref(stored);
    pr_buf_fini(&path);
    return code == cli_api_exit_code(404) ? CLI_OK : code;
}

static int check_formats(const struct cli_letter *l)
{
    int code = CLI_OK;
    for (size_t i = CLI_PART_HTML; code == CLI_OK && i <= CLI_PART_TEXT; i++)
        code = cli_letter_refuse_format(l->parts[i].origin,
                                        cli_letter_other_format(pr_buf_slice(&l->parts[i].text), i == CLI_PART_HTML));
    return code;
}

static int add_attachments(struct cli_letter *l, const struct cli *c)
{
    struct cli_part *html = &l->parts[CLI_PART_HTML];
    int code = CLI_OK;
    l->attachments = json_array();
    if (html->origin != NULL && !html->is_stored)
        code = cli_attachments_embed(l->attachments, html->origin, &html->text);
    size_t at = 0;
    for (const char *path; code == CLI_OK && (path = cli_next_value(c, CLI_ATTACH, &at)) != NULL;)
        code = cli_attachments_add(l->attachments, path);
    return code;
}

static int parse(struct cli_letter *l, bool is_known)
{
    struct hb_error error;
    l->names = is_known ? json_object() : NULL;
    l->compared = json_object();
    for (struct cli_part *part = l->parts; part < l->parts + CLI_PART_NR; part++) {
        if (pr_handlebars_parse(pr_buf_slice(&part->text), &l->arena, &part->parsed, &error) != 0)
            return cli_fail(CLI_FAILED, "%s: %s", part->origin, error.text);
        if (is_known)
            pr_handlebars_names(&part->parsed, add_name, l);
    }
    cli_letter_find_open_links(l);
    return CLI_OK;
}

int cli_letter_open(struct cli_letter *l, const struct cli *c, const struct api *api)
{
    const char *encoding = c->values[CLI_ENCODING];
    bool is_stored = pr_slice_starts(pr_slice_str(c->args[2]), PR_SLICE_LIT(CLI_STORED_TEMPLATE)),
         is_known = !is_stored;
    *l = (struct cli_letter){0};
    int code = add_option(&l->parts[CLI_PART_SUBJECT], "--subject", c->values[CLI_SUBJECT]);
    if (code == CLI_OK)
        code = add_option(&l->parts[CLI_PART_FROM], "--from", c->values[CLI_FROM]);
    if (code == CLI_OK)
        code = add_option(&l->parts[CLI_PART_REPLY_TO], "--reply-to", c->values[CLI_REPLY_TO]);
    if (code == CLI_OK && cli_has(c, CLI_TEXT_FILE))
        code = add_file(l, c->values[CLI_TEXT_FILE], encoding, false);
    if (code == CLI_OK && !is_stored)
        code = add_file(l, c->args[2], encoding, true);
    else if (code == CLI_OK && api != NULL)
        code = add_stored(l, c, api, &is_known);
    if (code == CLI_OK)
        code = check_formats(l);
    if (code == CLI_OK)
        code = check_content(l);
    if (code == CLI_OK)
        code = add_attachments(l, c);
    return code == CLI_OK ? parse(l, is_known) : code;
}

void cli_letter_fini(struct cli_letter *l)
{
    for (size_t i = 0; i < CLI_PART_NR; i++)
        pr_buf_fini(&l->parts[i].text);
    json_decref(l->names);
    json_decref(l->attachments);
    json_decref(l->compared);
    json_decref(l->open_links);
    pr_arena_fini(&l->arena);
}

void cli_letter_write(const struct cli_letter *l, struct pr_buf *out)
{
    for (size_t i = CLI_PART_HTML; i <= CLI_PART_TEXT; i++)
        if (!l->parts[i].is_stored)
            pr_json(out, J_SLICE_IF(fields[i], pr_buf_slice(&l->parts[i].text)));
    struct pr_buf list = {0};
    pr_tree_write(l->attachments, &list);
    pr_json(out, J_IF(json_array_size(l->attachments) > 0,
                      J_RAW("attachments", pr_slice_head(pr_buf_slice(&list), list.len - 1))));
    pr_buf_fini(&list);
}

bool cli_letter_subject(const struct cli_letter *l, const json_t *values, struct pr_buf *out)
{
    const struct cli_part *subject = &l->parts[CLI_PART_SUBJECT];
    const struct hb_input in = {.values = {values}, .max_bytes = SUBJECT_MAX};
    struct hb_error unused;
    return subject->origin != NULL && pr_handlebars_render(&subject->parsed, &in, out, &unused) == 0;
}

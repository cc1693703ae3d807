#include "common/base/alloc.h"
#include "common/filter/content/checks_internal.h"
#include "common/mail/address.h"
#include "common/mail/mime/mime.h"

const char *const pr_checks_act_names[PR_CHECKS_ACT_NR + 1] = {
    "dunno", "bcc", "discard", "filter", "hold", "ignore", "info", "pass", "prepend", "redirect", "reject", "replace", "strip", "warn",
    "too_slow",
};
const char *const pr_checks_part_names[PR_CHECKS_PART_NR] = {"header", "mime_header", "nested_header", "body"};

enum pr_checks_act pr_checks_take_act(struct pr_slice *text)
{
    size_t n = 0;
    while (n < text->len && text->ptr[n] != ' ' && text->ptr[n] != '\t')
        n++;
    struct pr_slice word = pr_slice_head(*text, n);
    *text = pr_slice_trim(pr_slice_from(*text, n));
    if (pr_slice_ieq_str(word, "OK"))
        return PR_CHECKS_DUNNO;
    for (unsigned i = 0; i < PR_CHECKS_SLOW; i++)
        if (pr_slice_ieq_str(word, pr_checks_act_names[i]))
            return (enum pr_checks_act)i;
    return PR_CHECKS_ACT_NR;
}

bool pr_checks_is_field(struct pr_slice text)
{
    size_t colon = pr_slice_find(text, ':');
    while (colon != SIZE_MAX && colon > 0 && (text.ptr[colon - 1] == ' ' || text.ptr[colon - 1] == '\t'))
        colon--;
    return colon != SIZE_MAX && pr_mail_field_name_valid(pr_slice_head(text, colon));
}

static bool is_address(struct pr_slice text)
{
    struct mail_address a;
    struct pr_slice rest;
    return pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0 && rest.len == 0 &&
           (a.kind == MAIL_ADDRESS_DOMAIN || a.kind == MAIL_ADDRESS_LITERAL);
}

static const char *check_value(struct pr_slice text)
{
    enum pr_checks_act act = pr_checks_take_act(&text);
    bool fixed = pr_slice_find(text, '$') == SIZE_MAX;
    if (act == PR_CHECKS_ACT_NR)
        return "no action has this name";
    if ((act == PR_CHECKS_BCC || act == PR_CHECKS_REDIRECT) && fixed && !is_address(text))
        return "BCC and REDIRECT need an address, user@domain";
    if (act == PR_CHECKS_FILTER && pr_slice_find(text, ':') == SIZE_MAX)
        return "FILTER needs a transport and a destination, smtp:[127.0.0.1]:10024";
    if ((act == PR_CHECKS_PREPEND || act == PR_CHECKS_REPLACE) && text.len == 0)
        return "PREPEND and REPLACE need a text";
    return NULL;
}

static const char *check_outgoing(struct pr_slice text)
{
    static const enum pr_checks_act arriving[] = {PR_CHECKS_BCC,  PR_CHECKS_DISCARD,  PR_CHECKS_FILTER, PR_CHECKS_HOLD,
                                                  PR_CHECKS_PASS, PR_CHECKS_REDIRECT, PR_CHECKS_REJECT};
    struct pr_slice rest = text;
    enum pr_checks_act act = pr_checks_take_act(&rest);
    for (size_t i = 0; i < PR_ARRAY_LEN(arriving); i++)
        if (act == arriving[i])
            return "this action is for mail that arrives";
    return check_value(text);
}

/* ---- filters ---- */

struct filters {
    const struct pr_config *config;
    struct pr_table_notes *notes;
};

static void check_filter(void *data, const char *file, unsigned line, struct pr_slice value)
{
    const struct filters *f = data;
    if (pr_checks_take_act(&value) != PR_CHECKS_FILTER || pr_slice_find(value, '$') != SIZE_MAX || pr_config_filter(f->config, value) != NULL)
        return;
    struct pr_slice hop;
    (void)pr_slice_cut(value, ':', &hop);
    f->notes->wrong++;
    pr_buf_printf(&f->notes->text, "%s:%u: no route leads to this filter, so its mail is deferred: add {domain: \"filter:NAME\", via: \"%.*s\"}\n", file, line, PR_SLICE_ARG(hop));
}

void pr_checks_check_filters(const struct pr_checks_rules *r, const struct pr_config *config, struct pr_table_notes *notes)
{
    struct filters f = {config, notes};
    for (size_t i = 0; r != NULL && i < r->n_files; i++)
        pr_patterns_each(r->files[i], check_filter, &f);
}

/* ---- files ---- */

static void load_file(struct pr_checks_rules *r, const char *file, bool outgoing, struct pr_table_notes *notes)
{
    static const struct pr_patterns_use uses[2] = {
        {.octets = true, .skips_slow = true, .check = check_value},
        {.octets = true, .skips_slow = true, .check = check_outgoing},
    };
    struct pr_table_notes own = {{NULL, 0, 0}, 0, 0};
    r->files[r->n_files++] = pr_patterns_of_file(file, &uses[outgoing], &own);
    pr_buf_add(&notes->text, pr_buf_slice(&own.text));
    if (own.text.len > 0 && own.text.ptr[own.text.len - 1] != '\n')
        pr_buf_char(&notes->text, '\n');
    notes->wrong += own.wrong;
    notes->warnings += own.warnings;
    pr_table_notes_fini(&own);
}

int pr_checks_load(const struct pr_conf_checks *conf, bool outgoing, struct pr_checks_rules **ret, struct pr_table_notes *notes)
{
    struct pr_checks_rules *r = pr_new(struct pr_checks_rules);
    size_t max = 0;
    int rc = 0;
    atomic_init(&r->refs, 1);
    r->header_max = conf->header_max;
    r->body_max = conf->body_max;
    for (size_t i = 0; i < PR_CHECKS_PART_NR; i++)
        max += conf->of[i].n;
    r->files = pr_calloc(max + 1, sizeof(struct pr_patterns *));
    for (size_t i = 0; i < PR_CHECKS_PART_NR; i++) {
        r->of[i].from = r->n_files;
        r->of[i].n = conf->of[i].n;
        for (size_t k = 0; k < conf->of[i].n; k++)
            load_file(r, conf->of[i].files[k], outgoing, notes);
    }
    /* Postfix: mime_header_checks and nested_header_checks are header_checks, if they are not set. */
    for (size_t i = PR_CHECKS_MIME; i <= PR_CHECKS_NESTED && !outgoing; i++)
        if (conf->of[i].files == NULL)
            r->of[i] = r->of[PR_CHECKS_HEADER];
    for (size_t i = 0; i < r->n_files; i++)
        rc = r->files[i] == NULL ? PR_EIO : rc;
    *ret = max == 0 || rc != 0 ? NULL : r;
    if (*ret == NULL)
        pr_checks_unref(r);
    return rc;
}

struct pr_checks_rules *pr_checks_ref(struct pr_checks_rules *r)
{
    if (r != NULL)
        atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    return r;
}

void pr_checks_unref(struct pr_checks_rules *r)
{
    if (r == NULL || atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (size_t i = 0; i < r->n_files; i++)
        pr_patterns_free(r->files[i]);
    pr_free(r->files);
    pr_free(r);
}

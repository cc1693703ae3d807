/* reports.c - checks the settings for bounces and notices, and reads their templates. */
#include "common/conf/reports.h"
#include "common/base/alloc.h"
#include "common/charset/charset.h"
#include "common/conf/validate/check.h"
#include "common/mail/address.h"
#include "common/mail/dsn/dsn_template.h"
#include "common/sys/file.h"

enum { TEMPLATE_FILE_MAX = 256 * 1024, TEXT_LINE_MAX = 900 };

static bool add_time(struct pr_slice name, const char *prefix, uint64_t ms, struct pr_buf *out)
{
    static const struct {
        const char *name;
        uint64_t seconds;
    } units[] = {{"seconds", 1}, {"minutes", 60}, {"hours", 3600}, {"days", 86400}, {"weeks", 604800}};
    for (size_t i = 0; i < PR_ARRAY_LEN(units) && pr_slice_starts(name, pr_slice_str(prefix)); i++)
        if (pr_slice_eq_str(pr_slice_from(name, strlen(prefix)), units[i].name)) {
            pr_buf_u64(out, ms / 1000 / units[i].seconds);
            return true;
        }
    return false;
}

static bool add_value(void *data, struct pr_slice name, struct pr_buf *out)
{
    const struct pr_config *c = *(const struct pr_config **)data;
    const char *dot = strchr(c->hostname, '.');
    const char *const values[][2] = {{"myhostname", c->hostname},
                                     {"mydomain", dot != NULL && strchr(dot + 1, '.') != NULL ? dot + 1 : c->hostname},
                                     {"myorigin", c->rewrite.origin != NULL ? c->rewrite.origin : c->hostname},
                                     {"mail_name", "Postrider"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(values); i++)
        if (pr_slice_eq_str(name, values[i][0])) {
            pr_buf_str(out, values[i][1]);
            return true;
        }
    return add_time(name, "delay_warning_time_", c->queue.delay_warning_ms, out) ||
           add_time(name, "maximal_queue_lifetime_", c->queue.lifetime_ms, out);
}

static bool to_utf8(struct pr_slice charset, struct pr_slice text, struct pr_buf *out)
{
    if (pr_is_ascii(text) || charset.len == 0 || pr_slice_ieq_str(charset, "us-ascii") ||
        pr_slice_ieq_str(charset, "utf-8")) {
        pr_buf_add(out, text);
        return pr_utf8_valid(text);
    }
    return pr_charset_decode(charset, text, out) && pr_utf8_valid(pr_buf_slice(out));
}

static bool keep_utf8(const struct pr_config *c, struct pr_slice charset, struct pr_slice text, struct pr_slice *ret)
{
    struct pr_buf b = {0};
    bool ok = to_utf8(charset, text, &b);
    *ret = pr_arena_take(&conf_impl(c)->arena, &b);
    return ok;
}

static bool fits_a_report(struct pr_slice text)
{
    size_t size = 0;
    while (text.len > 0) {
        size_t n = pr_slice_cut(text, '\n', &text).len;
        size += n > TEXT_LINE_MAX ? MAIL_DSN_TEXT_MAX + 1 : n + 2;
    }
    return size <= MAIL_DSN_TEXT_MAX;
}

/* Appends to `why` if the template cannot be used. */
static void make_text(const struct pr_config *c, const struct mail_template *t, struct mail_dsn_text *ret,
                      struct pr_buf *why)
{
    struct pr_buf text = {0}, from = {0};
    struct pr_slice name = {NULL, 0}, written = {NULL, 0};
    if (!keep_utf8(c, t->charset, t->text, &written) || !keep_utf8(c, t->charset, t->subject, &ret->subject) ||
        !keep_utf8(c, t->charset, t->postmaster_subject, &ret->postmaster_subject))
        pr_buf_str(why, "the text is not in its Charset, or this machine does not know that one: write it in UTF-8");
    else if (!pr_mail_template_expand(written, add_value, &c, &text, &name))
        pr_buf_printf(why, "$%.*s has no value here: write the value itself, or $$ for a dollar sign",
                      PR_SLICE_ARG(pr_slice_head(name, 60)));
    else if (!fits_a_report(pr_buf_slice(&text)))
        pr_buf_printf(why, "a text has at most %d octets, in lines of at most %d", MAIL_DSN_TEXT_MAX, TEXT_LINE_MAX);
    else if (!pr_is_ascii(t->from))
        pr_buf_str(why, "From is ASCII: write a name in encoded words (RFC 2047)");
    pr_mail_template_from(t->from, pr_slice_str(c->hostname), &from);
    ret->from = pr_arena_dup(&conf_impl(c)->arena, pr_buf_slice(&from));
    ret->text = pr_arena_dup(&conf_impl(c)->arena, pr_buf_slice(&text));
    pr_buf_fini(&from);
    pr_buf_fini(&text);
}

static void take_file(const struct conf_check *k, struct pr_conf_template *t, struct pr_slice file)
{
    struct mail_template written[MAIL_DSN_KIND_NR];
    struct mail_dsn_text *texts = pr_arena_zalloc(&conf_impl(k->c)->arena, MAIL_DSN_KIND_NR * sizeof *texts);
    struct conf_mark at = place(k, "reports.templates[].file", t);
    struct pr_buf why = {0};
    unsigned line = 0, lines = 0;
    pr_buf_add(&why, pr_slice_str(pr_mail_templates_parse(file, written, &line)));
    for (size_t kind = 0; kind < MAIL_DSN_KIND_NR && why.len == 0; kind++) {
        line = written[kind].line;
        lines += line;
        make_text(k->c, &written[kind], &texts[kind], &why);
        texts[kind].language = pr_slice_str(t->language);
    }
    if (why.len > 0)
        conf_fault_at(k->report, at, "DSNs are written without this file", "%s:%u: %s", t->file, line,
                      pr_buf_cstr(&why));
    else if (lines == 0)
        warn_at(k, at, "failure_template = <<EOF", "%s has no template", t->file);
    else
        t->texts = texts;
    pr_buf_fini(&why);
}

static void load_template(const struct conf_check *k, struct pr_conf_template *t)
{
    struct pr_buf file = {0};
    if (t->language != NULL && !pr_mail_language_valid(pr_slice_str(t->language)))
        error_at(k, place(k, "reports.templates[].language", t), "like de or pt-BR", "\"%s\" is not a language tag",
                 t->language);
    if (!conf_is_path(t->file) || pr_config_lacks(k->c, t))
        return;
    pr_conf_report_file(k->report, NULL, pr_slice_str(t->file));
    int err = pr_file_read(t->file, TEMPLATE_FILE_MAX, &file);
    if (err != 0)
        pr_conf_report(k->report, pr_conf_missing_file(k->c, t->file), place(k, "reports.templates[].file", t), NULL,
                       "%s cannot be read: %s", t->file, strerrordesc_np(err));
    else
        take_file(k, t, pr_buf_slice(&file));
    pr_buf_fini(&file);
}

/* Does pr_config_report_text prefer the earlier entry for all that the later one could serve? */
static bool hides(const struct pr_conf_template *earlier, const struct pr_conf_template *t, enum mail_dsn_kind kind,
                  const char *sender)
{
    struct pr_slice language = pr_slice_str(t->language);
    bool rivals = pr_slice_ieq(pr_slice_str(earlier->language), language) || (language.len == 0 && sender != NULL);
    if (!rivals || (earlier->n_senders > 0) != (t->n_senders > 0))
        return false;
    struct pr_buf domain = {0};
    struct pr_slice name = pr_slice_str(sender);
    pr_buf_str(&domain, pr_slice_starts(name, PR_SLICE_LIT(".")) ? "*" : "");
    pr_buf_add(&domain, name);
    bool found = pr_conf_template_is_for(earlier, kind, pr_buf_slice(&domain));
    pr_buf_fini(&domain);
    return found;
}

static void check_hidden(const struct conf_check *k, const struct pr_conf_template *t)
{
    const struct pr_conf_template *all = k->c->queue.reports.templates, *by = NULL;
    struct pr_conf_template for_all = *t;
    for_all.n_senders = 0;
    for (unsigned kind = 0; kind < MAIL_DSN_KIND_NR; kind++)
        for (size_t i = 0; pr_conf_template_is_for(&for_all, (enum mail_dsn_kind)kind, PR_SLICE_LIT("")) &&
                           i < PR_MAX(t->n_senders, (size_t)1);
             i++) {
            for (by = all; by < t && !hides(by, t, (enum mail_dsn_kind)kind, t->n_senders > 0 ? t->senders[i] : NULL);)
                by++;
            if (by == t)
                return;
        }
    if (by != NULL)
        warn_at(k, place(k, "reports.templates[].file", t), "put the narrower entry first, or give it another language",
                "%s is never used: %s has the same templates, and goes first", t->file, by->file);
}

static void check_recipient(const struct conf_check *k, const char *path, const char *who, bool used)
{
    struct pr_buf text = {0}, ascii = {0};
    struct mail_address a;
    struct pr_slice rest;
    if (who == NULL)
        return;
    pr_buf_printf(&text, "%s%s", who, strchr(who, '@') == NULL ? "@example.com" : "");
    if (pr_mail_mailbox_ascii(pr_buf_slice(&text), &ascii) != 0 ||
        pr_mail_address_parse(pr_buf_slice(&ascii), MAIL_ADDRESS_BARE, &a, &rest) != 0)
        error_at(k, place(k, path, NULL), "like postmaster@example.com",
                 "\"%s\" is not one address with ASCII before the @", who);
    else if (!used)
        warn_at(k, place(k, path, NULL), "add the class to reports.notify", "nothing is sent to %s", who);
    pr_buf_fini(&text);
    pr_buf_fini(&ascii);
}

void pr_conf_reports_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    const struct pr_conf_reports *r = &c->queue.reports;
    check_recipient(k, "reports.postmaster", r->postmaster, r->n_notify > 0);
    check_recipient(k, "reports.bounce_recipient", r->bounce_recipient, pr_config_notifies(c, PR_NOTICE_BOUNCE));
    check_recipient(k, "reports.double_bounce_recipient", r->double_bounce_recipient,
                    pr_config_notifies(c, PR_NOTICE_DOUBLE_BOUNCE));
    check_recipient(k, "reports.delay_recipient", r->delay_recipient, pr_config_notifies(c, PR_NOTICE_DELAY));
    if (pr_config_notifies(c, PR_NOTICE_DELAY) && c->queue.delay_warning_ms == 0)
        warn_at(k, place(k, "reports.notify", NULL), "set queue.delay_warning",
                "there are no warnings of delays to copy");
    for (size_t i = 0; i < r->n_templates; i++) {
        load_template(k, &r->templates[i]);
        check_hidden(k, &r->templates[i]);
    }
}

#include "common/conf/reports.h"

#include <iconv.h>

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/mail/address.h"
#include "common/mail/dsn/dsn_template.h"
#include "common/sys/file.h"

enum { TEMPLATE_FILE_MAX = 256 * 1024, TEXT_LINE_MAX = 900 };

/* ---- the postmaster ---- */

bool pr_config_notifies(const struct pr_config *c, enum pr_notice notice)
{
    static const char *const names[] = {"bounce", "2bounce", "delay"};
    for (size_t i = 0; i < c->queue.reports.n_notify; i++)
        if (c->queue.reports.notify[i] != NULL && strcmp(c->queue.reports.notify[i], names[notice]) == 0)
            return true;
    return false;
}

static const char *own_domain(const struct pr_config *c)
{
    const char *first = c->ingress.n_own_domains > 0 ? c->ingress.own_domains[0] : NULL;
    return first != NULL && strchr(".*[", first[0]) == NULL ? first : c->hostname;
}

void pr_config_notice_recipient(const struct pr_config *c, enum pr_notice notice, struct pr_buf *out)
{
    const struct pr_conf_reports *r = &c->queue.reports;
    const char *const named[] = {r->bounce_recipient, r->double_bounce_recipient, r->delay_recipient};
    const char *who = named[notice] != NULL ? named[notice] : r->postmaster != NULL ? r->postmaster : "postmaster";
    struct pr_buf address = {0};
    pr_buf_str(&address, who);
    if (strchr(who, '@') == NULL)
        pr_buf_printf(&address, "@%s", own_domain(c));
    if (pr_mail_mailbox_ascii(pr_buf_slice(&address), out) != 0)
        pr_buf_printf(out, "postmaster@%s", c->hostname);
    pr_buf_fini(&address);
}

/* ---- which words ---- */

static bool is_for(const struct pr_conf_template *t, enum mail_dsn_kind kind, struct pr_slice domain)
{
    const struct mail_dsn_text *x = t->texts == NULL ? NULL : &t->texts[kind];
    if (x == NULL || x->text.len + x->from.len + x->subject.len + x->postmaster_subject.len == 0)
        return false;
    for (size_t i = 0; i < t->n_senders; i++)
        if (pr_mail_domain_match(domain, pr_slice_str(t->senders[i])))
            return true;
    return t->n_senders == 0;
}

static struct pr_slice primary(struct pr_slice tag) { return pr_slice_head(tag, pr_slice_find(tag, '-')); }

/* The best entry in this language, or without a wish (empty). One for the sender's domain goes first, then one for the same region. */
static const struct pr_conf_template *best(const struct pr_conf_reports *r, enum mail_dsn_kind kind, struct pr_slice domain,
                                           struct pr_slice wish)
{
    const struct pr_conf_template *found = NULL;
    unsigned most = 0;
    for (size_t i = 0; i < r->n_templates; i++) {
        const struct pr_conf_template *t = &r->templates[i];
        struct pr_slice language = pr_slice_str(t->language);
        bool fits = wish.len > 0 ? pr_slice_ieq(primary(language), primary(wish)) : t->n_senders > 0 || language.len == 0;
        unsigned score = 1u + (t->n_senders > 0 ? 2u : 0) + (wish.len > 0 && pr_slice_ieq(language, wish));
        if (fits && score > most && is_for(t, kind, domain)) {
            found = t;
            most = score;
        }
    }
    return found;
}

const struct mail_dsn_text *pr_config_report_text(const struct pr_config *c, enum mail_dsn_kind kind, struct pr_slice sender,
                                                  struct pr_slice header)
{
    const struct pr_conf_reports *r = &c->queue.reports;
    const struct pr_conf_template *t = NULL;
    struct pr_slice wishes[MAIL_LANGUAGES_MAX];
    struct pr_buf domain = {0};
    size_t at = pr_slice_rfind(sender, '@');
    bool english = false;
    if (r->n_templates == 0)
        return NULL;
    if (at != SIZE_MAX)
        pr_mail_domain_normalize(pr_slice_from(sender, at + 1), &domain);
    size_t n = pr_mail_languages(header, wishes);
    for (size_t i = 0; i < n && t == NULL && !english; i++) {
        t = best(r, kind, pr_buf_slice(&domain), wishes[i]);
        english = pr_slice_ieq_str(primary(wishes[i]), "en");
    }
    if (t == NULL) {
        t = best(r, kind, pr_buf_slice(&domain), pr_slice(NULL, 0));
        if (t != NULL && english && t->language != NULL)
            t = NULL; /* our own words are in the language that was asked for */
    }
    pr_buf_fini(&domain);
    return t == NULL ? NULL : &t->texts[kind];
}

/* ---- reading a file ---- */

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
    if (pr_is_ascii(text) || charset.len == 0 || pr_slice_ieq_str(charset, "us-ascii") || pr_slice_ieq_str(charset, "utf-8")) {
        pr_buf_add(out, text);
        return pr_utf8_valid(text);
    }
    char *name = pr_strndup(charset.ptr, charset.len), *from = (char *)(uintptr_t)text.ptr;
    iconv_t converter = iconv_open("UTF-8", name);
    size_t left = text.len, room = text.len * 4;
    pr_free(name);
    if (converter == (iconv_t)-1)
        return false;
    char *to = pr_buf_reserve(out, room);
    bool ok = iconv(converter, &from, &left, &to, &room) != (size_t)-1;
    out->len += text.len * 4 - room;
    (void)iconv_close(converter);
    return ok;
}

static bool keep_utf8(const struct pr_config *c, struct pr_slice charset, struct pr_slice text, struct pr_slice *ret)
{
    struct pr_buf b = {0};
    bool ok = to_utf8(charset, text, &b);
    *ret = pr_arena_dup(&conf_impl(c)->arena, pr_buf_slice(&b));
    pr_buf_fini(&b);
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
static void make_text(const struct pr_config *c, const struct mail_template *t, struct mail_dsn_text *ret, struct pr_buf *why)
{
    struct pr_buf text = {0}, from = {0};
    struct pr_slice name = {NULL, 0}, written = {NULL, 0};
    if (!keep_utf8(c, t->charset, t->text, &written) || !keep_utf8(c, t->charset, t->subject, &ret->subject) ||
        !keep_utf8(c, t->charset, t->postmaster_subject, &ret->postmaster_subject))
        pr_buf_str(why, "the text is not in its Charset, or this machine does not know that one: write it in UTF-8");
    else if (!pr_mail_template_expand(written, add_value, &c, &text, &name))
        pr_buf_printf(why, "$%.*s has no value here: write the value itself, or $$ for a dollar sign", PR_SLICE_ARG(pr_slice_head(name, 60)));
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

static struct conf_mark place(const struct pr_config *c, const char *path, const void *element)
{
    const struct conf_origin *o = pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, path), element);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

static void take_file(const struct pr_config *c, struct pr_conf_template *t, struct pr_slice file, struct pr_conf_report *report)
{
    struct mail_template written[MAIL_DSN_KIND_NR];
    struct mail_dsn_text *texts = pr_arena_zalloc(&conf_impl(c)->arena, MAIL_DSN_KIND_NR * sizeof *texts);
    struct conf_mark at = place(c, "reports.templates[].file", t);
    struct pr_buf why = {0};
    unsigned line = 0, lines = 0;
    pr_buf_add(&why, pr_slice_str(pr_mail_templates_parse(file, written, &line)));
    for (size_t kind = 0; kind < MAIL_DSN_KIND_NR && why.len == 0; kind++) {
        line = written[kind].line;
        lines += line;
        make_text(c, &written[kind], &texts[kind], &why);
        texts[kind].language = pr_slice_str(t->language);
    }
    if (why.len > 0)
        conf_fault_at(report, at, "reports do without this file", "%s:%u: %s", t->file, line, pr_buf_cstr(&why));
    else if (lines == 0)
        conf_warning(report, at, "failure_template = <<EOF", "%s has no template", t->file);
    else
        t->texts = texts;
    pr_buf_fini(&why);
}

static void load_template(const struct pr_config *c, struct pr_conf_template *t, struct pr_conf_report *report)
{
    struct pr_buf file = {0};
    if (t->language != NULL && !pr_mail_language_valid(pr_slice_str(t->language)))
        conf_error(report, place(c, "reports.templates[].language", t), "like de or pt-BR", "\"%s\" is no language tag", t->language);
    if (!conf_is_path(t->file) || pr_config_lacks(c, t))
        return;
    pr_conf_report_file(report, NULL, pr_slice_str(t->file));
    int err = pr_file_read(t->file, TEMPLATE_FILE_MAX, &file);
    if (err != 0)
        pr_conf_report(report, pr_conf_missing_file(c, t->file), place(c, "reports.templates[].file", t), NULL, "%s cannot be read: %s",
                       t->file, strerrordesc_np(err));
    else
        take_file(c, t, pr_buf_slice(&file), report);
    pr_buf_fini(&file);
}

/* Does `best` prefer the earlier entry for all that the later one could serve? */
static bool hides(const struct pr_conf_template *earlier, const struct pr_conf_template *t, enum mail_dsn_kind kind, const char *sender)
{
    struct pr_slice language = pr_slice_str(t->language);
    bool rivals = pr_slice_ieq(pr_slice_str(earlier->language), language) || (language.len == 0 && sender != NULL);
    if (!rivals || (earlier->n_senders > 0) != (t->n_senders > 0))
        return false;
    struct pr_buf domain = {0};
    struct pr_slice name = pr_slice_str(sender);
    pr_buf_str(&domain, pr_slice_starts(name, PR_SLICE_LIT(".")) ? "*" : "");
    pr_buf_add(&domain, name);
    bool found = is_for(earlier, kind, pr_buf_slice(&domain));
    pr_buf_fini(&domain);
    return found;
}

static void check_hidden(const struct pr_config *c, const struct pr_conf_template *t, struct pr_conf_report *report)
{
    const struct pr_conf_template *all = c->queue.reports.templates, *by = NULL;
    struct pr_conf_template for_all = *t;
    for_all.n_senders = 0;
    for (unsigned kind = 0; kind < MAIL_DSN_KIND_NR; kind++)
        for (size_t i = 0; is_for(&for_all, (enum mail_dsn_kind)kind, PR_SLICE_LIT("")) && i < PR_MAX(t->n_senders, (size_t)1); i++) {
            for (by = all; by < t && !hides(by, t, (enum mail_dsn_kind)kind, t->n_senders > 0 ? t->senders[i] : NULL);)
                by++;
            if (by == t)
                return;
        }
    if (by != NULL)
        conf_warning(report, place(c, "reports.templates[].file", t), "put the narrower entry first, or give it another language",
                     "%s is never used: %s has the same templates, and goes first", t->file, by->file);
}

static void check_recipient(const struct pr_config *c, const char *path, const char *who, bool used, struct pr_conf_report *report)
{
    struct pr_buf text = {0}, ascii = {0};
    struct mail_address a;
    struct pr_slice rest;
    if (who == NULL)
        return;
    pr_buf_printf(&text, "%s%s", who, strchr(who, '@') == NULL ? "@example.com" : "");
    if (pr_mail_mailbox_ascii(pr_buf_slice(&text), &ascii) != 0 || pr_mail_address_parse(pr_buf_slice(&ascii), MAIL_ADDRESS_BARE, &a, &rest) != 0)
        conf_error(report, place(c, path, NULL), "like postmaster@example.com", "\"%s\" is not one address with ASCII before the @", who);
    else if (!used)
        conf_warning(report, place(c, path, NULL), "add the class to reports.notify", "nothing is sent to %s", who);
    pr_buf_fini(&text);
    pr_buf_fini(&ascii);
}

void pr_conf_reports_load(const struct pr_config *c, struct pr_conf_report *report)
{
    const struct pr_conf_reports *r = &c->queue.reports;
    check_recipient(c, "reports.postmaster", r->postmaster, r->n_notify > 0, report);
    check_recipient(c, "reports.bounce_recipient", r->bounce_recipient, pr_config_notifies(c, PR_NOTICE_BOUNCE), report);
    check_recipient(c, "reports.double_bounce_recipient", r->double_bounce_recipient, pr_config_notifies(c, PR_NOTICE_DOUBLE_BOUNCE), report);
    check_recipient(c, "reports.delay_recipient", r->delay_recipient, pr_config_notifies(c, PR_NOTICE_DELAY), report);
    if (pr_config_notifies(c, PR_NOTICE_DELAY) && c->queue.delay_warning_ms == 0)
        conf_warning(report, place(c, "reports.notify", NULL), "set queue.delay_warning", "there are no warnings of delays to copy");
    for (size_t i = 0; i < r->n_templates; i++) {
        load_template(c, &r->templates[i], report);
        check_hidden(c, &r->templates[i], report);
    }
}

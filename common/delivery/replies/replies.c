#include "common/delivery/replies/replies.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdatomic.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/conf/delivery/site.h"
#include "common/conf/parse/lost.h"
#include "common/mail/address.h"
#include "common/mail/reply.h"

/* Hosts choose the text, so matching has a limit; a rule that reaches it does not match. Each reply passes all rules, and other
 * mail waits meanwhile, so only the beginning of a long one is looked at. */
enum { MATCH_LIMIT = 100000, MATCHED_MAX = 2048 };

const char *const pr_reply_abouts[] = {"recipient", "message", "sender", "source", "site", "tenant", "dkim", "domain", "campaign"};
const char *const pr_reply_thens[] = {"retry", "wait", "bounce", "hold", "slow", "alert", "other_source"};

#define DOMAIN_GROUP "domain" /* the domain that a reply names: (?<domain>...) */
static const char own_rules[] = "replies";

struct rule {
    const struct pr_conf_reply *conf;
    const char *where; /* own_rules, a file, or NULL: shipped */
    pcre2_code *code;
};

struct pr_replies {
    atomic_uint refs;
    struct pr_config *own, *file; /* what the rules borrow from */
    struct pr_config *providers;
    pcre2_match_context *limits;
    struct rule *rules;
    size_t n;
    uint64_t mark;
};

bool pr_reply_parse(struct pr_slice reply, uint16_t *ret_code, struct pr_slice *ret_text)
{
    if (reply.len < 3 || !pr_is_digit(reply.ptr[0]) || !pr_is_digit(reply.ptr[1]) || !pr_is_digit(reply.ptr[2]))
        return false;
    if (reply.len > 3 && reply.ptr[3] != ' ' && reply.ptr[3] != '-')
        return false;
    *ret_code = (uint16_t)((reply.ptr[0] - '0') * 100 + (reply.ptr[1] - '0') * 10 + reply.ptr[2] - '0');
    *ret_text = pr_slice_trim(pr_slice_from(reply, PR_MIN(reply.len, (size_t)4)));
    return true;
}

/* Writes a reply as one line, as rules see it: the status that begins each line is written once, white space is one space. */
static void pr_reply_line(uint16_t code, struct pr_slice text, struct pr_buf *out)
{
    struct pr_slice status = pr_slice_head(text, pr_mail_enhanced_status(code, text)), line;
    bool first = true;
    pr_buf_printf(out, "%03u", code);
    while (text.len > 0) {
        line = pr_slice_cut(text, '\n', &text);
        if (!first && status.len > 0 && pr_slice_starts(line, status))
            line = pr_slice_from(line, status.len);
        first = false;
        for (size_t i = 0; i < line.len; i++) {
            if (pr_is_space(line.ptr[i]))
                continue;
            if (i == 0 || pr_is_space(line.ptr[i - 1]))
                pr_buf_char(out, ' ');
            pr_buf_char(out, line.ptr[i]);
        }
    }
}

static bool matches(const struct pr_replies *r, const struct rule *rule, struct pr_slice line)
{
    pcre2_match_data *m = pcre2_match_data_create(1, NULL);
    pr_assert(m != NULL);
    int rc = pcre2_match(rule->code, (PCRE2_SPTR)line.ptr, line.len, 0, 0, m, r->limits);
    pcre2_match_data_free(m);
    return rc >= 0;
}

static bool shows_itself(const struct pr_replies *r, const struct rule *rule)
{
    struct pr_buf line = {0};
    struct pr_slice text;
    uint16_t code;
    bool ok = pr_reply_parse(pr_slice_str(rule->conf->sample), &code, &text);
    if (ok) {
        pr_reply_line(code, text, &line);
        ok = matches(r, rule, pr_buf_slice(&line));
    }
    pr_buf_fini(&line);
    return ok;
}

static bool is_named(const struct pr_replies *r, const char *name)
{
    for (size_t i = 0; i < r->n; i++)
        if (strcmp(r->rules[i].conf->name, name) == 0)
            return true;
    return false;
}

/* What is wrong with the rule, or NULL. */
static const char *fault_of(const struct pr_replies *r, const struct rule *rule)
{
    const struct pr_conf_reply *c = rule->conf;
    if (c->then == PR_REPLY_WAIT && c->about == PR_ABOUT_MESSAGE)
        return "`then: wait` is not for rules about one message: use retry or hold";
    if (c->then == PR_REPLY_SLOW && (c->about < PR_ABOUT_SENDER || c->rate.count == 0))
        return "`then: slow` is for rules about sender, dkim, tenant, source, site, domain or campaign, and needs a rate, such as `rate: 10/min`";
    if (c->then == PR_REPLY_OTHER_SOURCE && c->about != PR_ABOUT_SOURCE)
        return "`then: other_source` is for rules about source";
    return shows_itself(r, rule) ? NULL : "`match` does not match its own `sample`: correct one of them";
}

static uint64_t mark_with(uint64_t h, const struct pr_conf_reply *c)
{
    const uint64_t numbers[] = {c->about, c->then, c->for_ms, c->rate.count, c->rate.per_ms, c->threshold, c->domains,
                                c->adaptive};
    h = pr_hash(pr_slice_str(c->name), pr_hash(pr_slice_str(c->host), pr_hash(pr_slice_str(c->match), h)));
    return pr_hash(pr_slice(numbers, sizeof numbers), h);
}

static void add_rules(struct pr_replies *r, const struct pr_config *c, const char *where, pr_replies_fault_fn fn, void *data)
{
    int code;
    PCRE2_SIZE offset;
    r->rules = pr_realloc(r->rules, (r->n + c->n_replies + 1) * sizeof *r->rules);
    for (size_t i = 0; i < c->n_replies; i++) {
        struct rule rule = {.conf = &c->replies[i], .where = where};
        if (pr_config_lacks(c, rule.conf) || is_named(r, rule.conf->name))
            continue; /* reported, or replaced */
        rule.code = pcre2_compile((PCRE2_SPTR)rule.conf->match, PCRE2_ZERO_TERMINATED,
                                  PCRE2_CASELESS | PCRE2_UTF | PCRE2_MATCH_INVALID_UTF, &code, &offset, NULL);
        pr_assert(rule.code != NULL); /* the load has compiled it */
        (void)pcre2_jit_compile(rule.code, PCRE2_JIT_COMPLETE);
        const char *fault = fault_of(r, &rule);
        if (fault == NULL) {
            r->rules[r->n++] = rule;
            r->mark = mark_with(r->mark, rule.conf);
            continue;
        }
        struct pr_buf text = {0};
        pr_buf_printf(&text, "the rule %s for replies is left out: %s", rule.conf->name, fault);
        fn(data, rule.conf, where == own_rules ? NULL : where, pr_buf_cstr(&text));
        pr_buf_fini(&text);
        pcre2_code_free(rule.code);
    }
}

static struct pr_config *read_shipped(void)
{
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    int rc = pr_config_parse(pr_config_shipped_providers(), "providers.yaml", &c, &e);
    pr_conf_errors_free(e);
    pr_assert(rc == 0); /* a unit test reads it too */
    return c;
}

static struct pr_config *read_file(const char *path, pr_replies_fault_fn fn, void *data)
{
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    if (pr_config_load(path, &c, &e) != 0) {
        struct pr_buf text = {0};
        pr_buf_printf(&text, "reply_file is ignored, and the built-in rules are used: %s",
                      e != NULL && e->n > 0 ? e->items[0].message : "it cannot be read");
        fn(data, NULL, path, pr_buf_cstr(&text));
        pr_buf_fini(&text);
        c = NULL;
    }
    pr_conf_errors_free(e);
    return c;
}

static void ignore_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text) { (void)data, (void)rule, (void)file, (void)text; }

struct pr_replies *pr_replies_new(struct pr_config *c, pr_replies_fault_fn fn, void *data)
{
    struct pr_replies *r = pr_new(struct pr_replies);
    fn = fn == NULL ? ignore_fault : fn;
    atomic_init(&r->refs, 1);
    r->own = pr_config_ref(c);
    r->limits = pcre2_match_context_create(NULL);
    pr_assert(r->limits != NULL);
    (void)pcre2_set_match_limit(r->limits, MATCH_LIMIT);
    add_rules(r, c, own_rules, fn, data);
    r->file = c->reply_file == NULL ? NULL : read_file(c->reply_file, fn, data);
    const char *where = r->file == NULL ? NULL : c->reply_file;
    if (c->reply_file == NULL && (r->file = pr_config_provider_rules(c)) != NULL)
        where = c->provider_file;
    if (r->file == NULL)
        r->file = read_shipped();
    if (c->provider_file == NULL || strcmp(c->provider_file, "none") == 0)
        r->providers = where == NULL ? pr_config_ref(r->file) : read_shipped();
    add_rules(r, r->file, where, fn, data);
    return r;
}

struct pr_replies *pr_replies_ref(struct pr_replies *r)
{
    atomic_fetch_add(&r->refs, 1);
    return r;
}

void pr_replies_free(struct pr_replies *r)
{
    if (r == NULL || atomic_fetch_sub(&r->refs, 1) > 1)
        return;
    for (size_t i = 0; i < r->n; i++)
        pcre2_code_free(r->rules[i].code);
    pcre2_match_context_free(r->limits);
    pr_config_unref(r->own);
    pr_config_unref(r->file);
    pr_config_unref(r->providers);
    pr_free(r->rules);
    pr_free(r);
}

static bool is_of(const struct pr_conf_reply *rule, struct pr_slice host)
{
    struct pr_slice pattern = pr_slice_str(rule->host);
    if (pr_slice_eq_str(pattern, "*"))
        return true;
    if (pattern.ptr[0] == '.')
        return host.len > pattern.len && pr_slice_ieq(pr_slice_from(host, host.len - pattern.len), pattern);
    return pr_slice_ieq(host, pattern);
}

const struct pr_conf_reply *pr_replies_find(const struct pr_replies *r, struct pr_slice host, uint16_t code, struct pr_slice text,
                                            const char **ret_where)
{
    const struct rule *found = NULL;
    struct pr_buf line = {0};
    pr_reply_line(code, text, &line);
    struct pr_slice seen = pr_slice_head(pr_buf_slice(&line), MATCHED_MAX);
    for (size_t i = 0; i < r->n && found == NULL; i++)
        if (is_of(r->rules[i].conf, host) && matches(r, &r->rules[i], seen))
            found = &r->rules[i];
    pr_buf_fini(&line);
    if (ret_where != NULL)
        *ret_where = found == NULL ? NULL : found->where;
    return found == NULL ? NULL : found->conf;
}

void pr_replies_domain(const struct pr_replies *r, const struct pr_conf_reply *conf, uint16_t code, struct pr_slice text, struct pr_buf *out)
{
    struct pr_buf line = {0};
    pr_reply_line(code, text, &line);
    struct pr_slice seen = pr_slice_head(pr_buf_slice(&line), MATCHED_MAX);
    for (size_t i = 0; i < r->n; i++) {
        const struct rule *rule = &r->rules[i];
        PCRE2_UCHAR *name = NULL;
        PCRE2_SIZE len = 0;
        if (rule->conf != conf || pcre2_substring_number_from_name(rule->code, (PCRE2_SPTR)DOMAIN_GROUP) < 0)
            continue;
        pcre2_match_data *m = pcre2_match_data_create_from_pattern(rule->code, NULL);
        pr_assert(m != NULL);
        if (pcre2_match(rule->code, (PCRE2_SPTR)seen.ptr, seen.len, 0, 0, m, r->limits) > 0 &&
            pcre2_substring_get_byname(m, (PCRE2_SPTR)DOMAIN_GROUP, &name, &len) == 0)
            pr_mail_domain_normalize(pr_slice(name, len), out);
        pcre2_substring_free(name);
        pcre2_match_data_free(m);
    }
    pr_buf_fini(&line);
}

uint64_t pr_replies_mark(const struct pr_replies *r) { return r->mark; }

const struct pr_config *pr_replies_config(const struct pr_replies *r) { return r->own; }

const struct pr_config *pr_replies_shipped_providers(const struct pr_replies *r) { return r->providers; }

size_t pr_replies_count(const struct pr_replies *r) { return r->n; }

const struct pr_conf_reply *pr_replies_at(const struct pr_replies *r, size_t i, const char **ret_where)
{
    *ret_where = r->rules[i].where;
    return r->rules[i].conf;
}

const struct pr_conf_reply *pr_replies_named(const struct pr_replies *r, struct pr_slice name, const char **ret_where)
{
    for (size_t i = 0; i < r->n; i++)
        if (pr_slice_eq_str(name, r->rules[i].conf->name))
            return pr_replies_at(r, i, ret_where);
    return NULL;
}

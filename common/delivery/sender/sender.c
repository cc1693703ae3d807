/* The domain, its way back for replies, and the names of the sources. SPF, DKIM and DMARC are in sender_records.c. */
#include "common/delivery/sender/sender.h"

#include "common/base/array.h"
#include "common/delivery/sender/sender_internal.h"

const char *const pr_sender_check_names[SENDER_CHECK_NR] = {
    "domain", "replies", "source", "spf", "spf source", "dkim", "dmarc", "alignment", "name",
};

/* --- the report --- */

static const char *keep(struct sender_run *r, const char *text)
{
    return text == NULL ? NULL : pr_arena_cstr(&r->out->arena, pr_slice_str(text));
}

void pr_sender_find(struct sender_run *r, enum sender_check check, enum sender_verdict v, const char *advice, const char *publish,
                    const char *fmt, ...)
{
    struct sender_report *out = r->out;
    struct pr_buf text = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&text, fmt, ap);
    va_end(ap);
    PR_ARRAY_GROW(out->findings, out->n, out->cap, 16);
    out->findings[out->n++] = (struct sender_finding){
        .check = check, .verdict = v, .text = keep(r, pr_buf_cstr(&text)), .advice = keep(r, advice), .publish = keep(r, publish)};
    out->bad += v == SENDER_BAD;
    pr_buf_fini(&text);
}

void pr_sender_silent(struct sender_run *r, enum sender_check check, struct pr_slice about)
{
    r->out->silent++;
    pr_sender_find(r, check, SENDER_WARNING, "try again, or ask other name servers with --dns", NULL, "no answer for %.*s%s%s",
                   PR_SLICE_ARG(about), r->why == NULL ? "" : ": ", r->why == NULL ? "" : r->why);
    r->out->findings[r->out->n - 1].unanswered = true;
}

bool pr_sender_is_from_hosts_file(const struct policy_answer *a)
{
    static const uint8_t own_name[] = {127, 0, 1, 1};
    return a->n > 0 && memcmp(a->addrs->s6_addr + 12, own_name, sizeof own_name) == 0;
}

const struct policy_answer *pr_sender_ask(void *run, enum policy_type type, struct pr_slice name)
{
    static const struct policy_answer none = {.status = POLICY_FAILED};
    static const struct policy_answer hidden = {.status = POLICY_FAILED, .why = "the resolver repeats /etc/hosts"};
    struct sender_run *r = run;
    const struct policy_answer *a = r->f->ask(r->f->data, type, name);
    if (a != NULL && type == POLICY_A && pr_sender_is_from_hosts_file(a))
        a = &hidden;
    r->out->pending = r->out->pending || a == NULL;
    r->own_txt += type == POLICY_TXT && pr_slice_ieq(name, r->f->domain);
    if (a != NULL && a->status == POLICY_FAILED)
        r->why = a->why;
    return a == NULL ? &none : a;
}

void pr_sender_txt_line(const char *name, struct pr_slice text, struct pr_buf *out)
{
    enum { STRING_MAX = 255 };
    pr_buf_printf(out, "%s. IN TXT", name);
    while (text.len > 0) {
        struct pr_slice part = pr_slice_head(text, STRING_MAX);
        pr_buf_str(out, " \"");
        for (size_t i = 0; i < part.len; i++) {
            unsigned char c = (unsigned char)part.ptr[i];
            if (c < ' ' || c > '~')
                pr_buf_printf(out, "\\%03u", c);
            else
                pr_buf_printf(out, "%s%c", c == '"' || c == '\\' ? "\\" : "", c);
        }
        pr_buf_char(out, '"');
        text = pr_slice_from(text, part.len);
    }
}

/* --- the domain itself --- */

/* False: there is nothing else to check. */
static bool check_zone(struct sender_run *r)
{
    struct pr_slice d = r->f->domain;
    struct pr_buf line = {0};
    for (struct pr_slice at = d; pr_slice_find(at, '.') != SIZE_MAX; (void)pr_slice_cut(at, '.', &at)) {
        const struct policy_answer *a = pr_sender_ask(r, POLICY_SOA, at);
        if (a->status == POLICY_FAILED) {
            pr_sender_silent(r, SENDER_DOMAIN, at);
            return at.len < d.len || r->out->pending; /* nothing else about the domain would have an answer */
        }
        if (a->status == POLICY_NO_NAME && at.len == d.len) {
            pr_sender_find(r, SENDER_DOMAIN, SENDER_BAD,
                           "check the spelling; if it is right, register the domain or add the name to its zone", NULL,
                           "%.*s does not exist", PR_SLICE_ARG(d));
            return false;
        }
        if (a->n > 0) {
            pr_sender_find(r, SENDER_DOMAIN, SENDER_GOOD, NULL, NULL, "its zone %.*s has an SOA record", PR_SLICE_ARG(at));
            return true;
        }
    }
    pr_buf_printf(&line, "%.*s. IN SOA ns1.%.*s. hostmaster.%.*s. 1 7200 3600 1209600 3600", PR_SLICE_ARG(d), PR_SLICE_ARG(d),
                  PR_SLICE_ARG(d));
    pr_sender_find(r, SENDER_DOMAIN, SENDER_BAD, "publish one, with the name of your name server: Yahoo wants it",
                   pr_buf_cstr(&line), "no SOA record");
    pr_buf_fini(&line);
    return true;
}

/* Has the name an address? -1: no answer. */
static int has_address(struct sender_run *r, struct pr_slice name)
{
    const struct policy_answer *a = pr_sender_ask(r, POLICY_A, name);
    if (a->n > 0)
        return 1;
    bool failed = a->status == POLICY_FAILED;
    const struct policy_answer *b = pr_sender_ask(r, POLICY_AAAA, name);
    return b->n > 0 ? 1 : failed || b->status == POLICY_FAILED ? -1 : 0;
}

/* Replies and bounces must have a way back. */
static void check_way_back(struct sender_run *r)
{
    static const char advice[] = "publish the host that takes replies and bounces";
    struct pr_slice d = r->f->domain;
    const struct policy_answer *mx = pr_sender_ask(r, POLICY_MX, d);
    struct pr_buf line = {0};
    int found = mx->status == POLICY_FAILED ? -1 : mx->n == 0 ? has_address(r, d) : 0;
    bool null_mx = mx->n == 1 && (mx->texts[0].len == 0 || pr_slice_eq_str(mx->texts[0], "."));
    for (size_t i = 0; i < mx->n && found <= 0 && !null_mx; i++) {
        int one = has_address(r, mx->texts[i]);
        found = one != 0 ? one : found;
    }
    pr_buf_printf(&line, "%.*s. IN MX 10 %s.", PR_SLICE_ARG(d), r->f->hostname);
    if (found < 0)
        pr_sender_silent(r, SENDER_REPLIES, d);
    else if (null_mx)
        pr_sender_find(r, SENDER_REPLIES, SENDER_BAD, advice, pr_buf_cstr(&line),
                       "its MX record says that it takes no mail (RFC 7505)");
    else if (found == 0)
        pr_sender_find(r, SENDER_REPLIES, SENDER_BAD, advice, pr_buf_cstr(&line), "%s",
                       mx->n > 0 ? "none of its mail exchangers has an address" : "neither an MX record nor an address");
    else
        pr_sender_find(r, SENDER_REPLIES, SENDER_GOOD, NULL, NULL, "%s",
                       mx->n > 0 ? "its MX records lead to a host" : "it has an address");
    pr_buf_fini(&line);
}

static void check_return_path(struct sender_run *r)
{
    const struct policy_answer *mx = pr_sender_ask(r, POLICY_MX, r->f->domain);
    const char *ours = r->f->hostname;
    const char *line = pr_arena_printf(&r->out->arena, "%.*s. IN MX 10 %s.", PR_SLICE_ARG(r->f->domain), ours);
    bool named = false;
    for (size_t i = 0; i < mx->n; i++)
        named = named || pr_slice_ieq_str(mx->texts[i], ours);
    if (mx->status == POLICY_FAILED)
        pr_sender_silent(r, SENDER_REPLIES, r->f->domain);
    else if (named)
        pr_sender_find(r, SENDER_REPLIES, SENDER_GOOD, NULL, NULL, "bounces come to %s", ours);
    else if (mx->n == 0)
        pr_sender_find(r, SENDER_REPLIES, SENDER_BAD, "publish it", line, "no MX record");
    else
        pr_sender_find(r, SENDER_REPLIES, SENDER_BAD,
                       "publish this one instead, or name the host in customers.domains.mx if it is this server", line,
                       "no MX record names %s", ours);
    r->out->findings->absent = mx->n == 0;
    r->out->findings->mild = !named && mx->n > 0 && mx->texts[0].len > 1 && has_address(r, mx->texts[0]) != 0;
}

/* --- sources --- */

static void check_sources(struct sender_run *r)
{
    const struct sender_facts *f = r->f;
    size_t known = 0;
    if (f->relay != NULL) {
        pr_sender_find(r, SENDER_SOURCE, SENDER_WARNING, "ask its operator what the SPF record must include", NULL,
                       "mail leaves through %s, whose addresses are not known here and not checked", f->relay);
        return;
    }
    for (size_t i = 0; i < f->n_sources; i++) {
        known += !f->sources[i].private;
        if (f->sources[i].private)
            pr_sender_find(r, SENDER_SOURCE, SENDER_WARNING, "move it to bind_ipv4, and set ipv4 to the public address", NULL,
                           "%s of source %s is a private address: receivers see another one, which is not checked",
                           f->sources[i].address, f->sources[i].name);
    }
    if (known == 0)
        pr_sender_find(r, SENDER_SOURCE, SENDER_WARNING, "name the address in sources, and the source in a pool", NULL,
                       "the configuration does not say which address this mail leaves from, so no address is checked");
}

int pr_sender_leads_back(struct sender_run *r, struct pr_slice name, const struct in6_addr *addr)
{
    const struct policy_answer *a = pr_sender_ask(r, IN6_IS_ADDR_V4MAPPED(addr) ? POLICY_A : POLICY_AAAA, name);
    for (size_t i = 0; i < a->n; i++)
        if (memcmp(&a->addrs[i], addr, sizeof *addr) == 0)
            return 1;
    return a->status == POLICY_FAILED ? -1 : 0;
}

static void report_name(struct sender_run *r, const struct sender_source *s, struct pr_slice reverse,
                        const struct policy_answer *names)
{
    struct pr_buf line = {0};
    struct pr_slice good = {0};
    bool silent = false, same = false, listed = false;
    for (size_t i = 0; i < names->n && !same; i++) {
        int back = pr_sender_leads_back(r, names->texts[i], &s->addr);
        silent = silent || back < 0;
        good = back > 0 ? names->texts[i] : good;
        listed = listed || pr_slice_ieq_str(names->texts[i], s->ehlo);
        same = back > 0 && pr_slice_ieq_str(names->texts[i], s->ehlo);
    }
    if (same) {
        pr_sender_find(r, SENDER_NAME, SENDER_GOOD, NULL, NULL, "%s is %s, as we say in EHLO", s->address, s->ehlo);
    } else if (silent) {
        pr_sender_silent(r, SENDER_NAME, names->texts[0]);
    } else if (names->n == 0) {
        pr_buf_printf(&line, "%.*s. IN PTR %s.", PR_SLICE_ARG(reverse), s->ehlo);
        pr_sender_find(r, SENDER_NAME, SENDER_BAD,
                       IN6_IS_ADDR_V4MAPPED(&s->addr)
                           ? "ask whoever gave you the address for a PTR record"
                           : "ask whoever gave you the address for a PTR record, or set delivery.ipv6: false",
                       pr_buf_cstr(&line), "%s has no name (PTR)", s->address);
    } else if (good.len == 0 && !listed) { /* that name is usually the hosting provider's, and not ours to publish */
        pr_buf_printf(&line, "%.*s. IN PTR %s.", PR_SLICE_ARG(reverse), s->ehlo);
        pr_sender_find(r, SENDER_NAME, SENDER_BAD, "ask whoever gave you the address for another PTR record",
                       pr_buf_cstr(&line), "%s is called %.*s, which does not resolve back to it", s->address,
                       PR_SLICE_ARG(names->texts[0]));
    } else if (listed) {
        struct pr_slice name = pr_slice_str(s->ehlo);
        pr_buf_printf(&line, "%.*s. IN %s %s", PR_SLICE_ARG(name), IN6_IS_ADDR_V4MAPPED(&s->addr) ? "A" : "AAAA", s->address);
        pr_sender_find(r, SENDER_NAME, SENDER_BAD, "publish the matching address record", pr_buf_cstr(&line),
                       "%s is called %.*s, which does not resolve back to it", s->address, PR_SLICE_ARG(name));
    } else {
        pr_buf_printf(&line, "%.*s. IN PTR %s.", PR_SLICE_ARG(reverse), s->ehlo);
        pr_sender_find(r, SENDER_NAME, SENDER_BAD,
                       "set ehlo of the source to that name, or ask whoever gave you the address for another PTR record",
                       pr_buf_cstr(&line), "%s is called %.*s, but we say %s in EHLO", s->address, PR_SLICE_ARG(good), s->ehlo);
        r->out->findings[r->out->n - 1].mild = true;
    }
    pr_buf_fini(&line);
}

/* Receivers also look up what we say in EHLO. */
static void check_ehlo(struct sender_run *r)
{
    const char *ehlo = r->f->ehlo;
    int found = has_address(r, pr_slice_str(ehlo));
    if (found < 0)
        pr_sender_silent(r, SENDER_NAME, pr_slice_str(ehlo));
    else if (found == 0)
        pr_sender_find(r, SENDER_NAME, SENDER_BAD, "publish an address for it, or set another name (hostname, delivery.ehlo)", NULL,
                       "we say %s in EHLO, which has no address", ehlo);
    else
        pr_sender_find(r, SENDER_NAME, SENDER_GOOD, NULL, NULL, "%s, as we say in EHLO, has an address", ehlo);
}

static void check_names(struct sender_run *r)
{
    const struct sender_facts *f = r->f;
    size_t checked = 0;
    for (size_t i = 0; i < f->n_sources && f->relay == NULL; i++) {
        struct pr_buf reverse = {0};
        if (f->sources[i].private)
            continue;
        pr_policy_reverse(&f->sources[i].addr, &reverse);
        const struct policy_answer *names = pr_sender_ask(r, POLICY_PTR, pr_buf_slice(&reverse));
        if (names->status == POLICY_FAILED)
            pr_sender_silent(r, SENDER_NAME, pr_buf_slice(&reverse));
        else
            report_name(r, &f->sources[i], pr_buf_slice(&reverse), names);
        pr_buf_fini(&reverse);
        checked++;
    }
    if (checked == 0 && f->relay == NULL)
        check_ehlo(r);
}

/* --- everything --- */

void pr_sender_check(const struct sender_facts *f, struct sender_report *ret)
{
    struct sender_run r = {.f = f, .out = ret};
    *ret = (struct sender_report){.n = 0};
    if (!check_zone(&r))
        return;
    check_way_back(&r);
    check_sources(&r);
    pr_sender_check_spf(&r);
    pr_sender_check_dkim_dmarc(&r);
    check_names(&r);
}

void pr_sender_check_record(const struct sender_facts *f, enum sender_check check, struct sender_report *ret)
{
    static void (*const checks[SENDER_CHECK_NR])(struct sender_run * r) = {[SENDER_REPLIES] = check_return_path,
                                                                           [SENDER_SPF] = pr_sender_check_spf,
                                                                           [SENDER_DMARC] = pr_sender_check_dmarc,
                                                                           [SENDER_NAME] = check_names};
    *ret = (struct sender_report){.n = 0};
    checks[check](&(struct sender_run){.f = f, .out = ret});
}

void pr_sender_report_fini(struct sender_report *r)
{
    pr_arena_fini(&r->arena);
    pr_free(r->findings);
    *r = (struct sender_report){.n = 0};
}

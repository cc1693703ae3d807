/* The record, and counts as notes. */
#include "common/delivery/tls_policy/tls_report.h"

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "common/delivery/tls_policy/sts.h"
#include "common/mail/mime/word_decode.h"

enum { DAY_LEN = 8, REASON_MAX = 100 };

const char *const pr_tlsrpt_result_names[PR_TLSRPT_RESULT_NR] = {
    "success", "starttls-not-supported", "certificate-host-mismatch", "certificate-expired", "certificate-not-trusted", "validation-failure",
    "tlsa-invalid", "dnssec-invalid", "dane-required", "sts-policy-fetch-error", "sts-policy-invalid", "sts-webpki-invalid"};

static bool add_mailbox(struct pr_slice text, struct pr_buf *out)
{
    struct pr_buf plain = {0};
    struct mail_address a;
    struct pr_slice rest;
    text = pr_slice_cut(text, '?', &rest);
    pr_mail_unescape(text, '%', ' ', &plain);
    bool ok = pr_mail_address_parse(pr_buf_slice(&plain), MAIL_ADDRESS_BARE, &a, &rest) == 0 && a.kind == MAIL_ADDRESS_DOMAIN && !a.utf8;
    if (ok)
        pr_buf_add(out, a.text);
    pr_buf_fini(&plain);
    return ok;
}

bool pr_tlsrpt_uri(struct pr_slice uri, bool *ret_https, struct pr_buf *out)
{
    struct pr_slice port, ignored;
    uint32_t number;
    for (size_t i = 0; i < uri.len; i++)
        if (uri.ptr[i] <= ' ' || uri.ptr[i] > '~' || uri.ptr[i] == '|')
            return false;
    *ret_https = pr_slice_istarts(uri, PR_SLICE_LIT("https://"));
    if (uri.len > PR_TLSRPT_URI_MAX)
        return false;
    if (!*ret_https)
        return pr_slice_istarts(uri, PR_SLICE_LIT("mailto:")) && add_mailbox(pr_slice_from(uri, 7), out);
    struct pr_slice host = pr_slice_cut(pr_slice_cut(pr_slice_cut(pr_slice_from(uri, 8), '/', &ignored), '?', &ignored), ':', &port);
    if (!pr_mail_domain_valid(host, false) || (port.ptr != NULL && (pr_parse_u32(port, UINT16_MAX, &number) != 0 || number == 0)))
        return false;
    pr_mail_domain_normalize(host, out);
    return true;
}

bool pr_tlsrpt_record(const struct pr_slice *texts, size_t n, struct pr_buf *out)
{
    struct pr_slice fields = {NULL, 0}, list = {NULL, 0}, taken[PR_TLSRPT_URIS_MAX];
    struct pr_buf target = {0};
    size_t found = 0;
    bool https;
    if (!pr_policy_only_record(texts, n, "v=TLSRPTv1", &fields))
        return false;
    while (fields.ptr != NULL && list.ptr == NULL) {
        struct pr_slice value, name = pr_slice_cut(pr_slice_trim(pr_slice_cut(fields, ';', &fields)), '=', &value);
        if (pr_slice_eq_str(name, "rua"))
            list = value;
    }
    while (list.ptr != NULL && found < PR_TLSRPT_URIS_MAX) {
        struct pr_slice uri = pr_slice_trim(pr_slice_cut(list, ',', &list));
        bool ok = pr_tlsrpt_uri(uri, &https, &target);
        for (size_t i = 0; i < found; i++)
            ok = ok && !pr_slice_eq(taken[i], uri);
        if (!ok)
            continue;
        taken[found++] = uri;
        pr_buf_printf(out, "|%.*s", PR_SLICE_ARG(uri));
    }
    pr_buf_fini(&target);
    return found > 0;
}

static void add_field(struct pr_slice text, struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++)
        pr_buf_char(out, text.ptr[i] < ' ' || text.ptr[i] > '~' || text.ptr[i] == '|' ? '?' : text.ptr[i]);
    pr_buf_char(out, '|');
}

/* POLICY|RESULT|HOST|SENDING IP|RECEIVING IP|REASON|LINE|LINE... Successes differ only by their policy, which for DANE is a host's. */
void pr_tlsrpt_session_text(const struct pr_tlsrpt_session *s, struct pr_buf *out)
{
    static const char *const policies[PR_TLSRPT_POLICY_NR] = {"no-policy-found", "tlsa", "sts"};
    enum { LINES_MAX = PR_TLSRPT_VALUE_MAX - 40 - 253 - 2 * 46 - REASON_MAX - 6 }; /* the same for every result */
    const struct pr_slice none = {NULL, 0};
    bool failed = s->result != PR_TLSRPT_SUCCESS;
    struct pr_slice lines = s->lines;
    pr_buf_printf(out, "%s|%s|", policies[s->policy], pr_tlsrpt_result_names[s->result]);
    add_field(failed || s->policy == PR_TLSRPT_TLSA ? pr_slice_head(s->host, 253) : none, out);
    add_field(failed ? pr_slice_head(s->sending_ip, 46) : none, out);
    add_field(failed ? pr_slice_head(s->receiving_ip, 46) : none, out);
    add_field(failed ? pr_slice_head(s->reason, REASON_MAX) : none, out);
    if (lines.len > LINES_MAX) {
        size_t end = pr_slice_rfind(pr_slice_head(lines, LINES_MAX + 1), '|');
        lines.len = end == SIZE_MAX ? 0 : end;
    }
    pr_buf_add(out, lines);
}

static void add_day(pr_wall when, struct pr_buf *out)
{
    struct pr_civil c = pr_civil_utc(when);
    pr_buf_printf(out, PR_TLSRPT_PREFIX "%04d%02d%02d/", c.year, c.month, c.day);
}

void pr_tlsrpt_key(pr_wall when, struct pr_slice domain, struct pr_buf *out)
{
    add_day(when, out);
    pr_policy_note_domain(domain, out);
    pr_buf_char(out, '/');
}

/* That part of a key; empty: it has none. */
static struct pr_slice pr_tlsrpt_key_group(struct pr_slice key)
{
    size_t head = sizeof PR_TLSRPT_PREFIX + DAY_LEN;
    size_t end = key.len > head && pr_slice_starts(key, PR_SLICE_LIT(PR_TLSRPT_PREFIX)) ? pr_slice_find(pr_slice_from(key, head), '/') : SIZE_MAX;
    return pr_slice_head(key, end == SIZE_MAX ? 0 : head + end + 1);
}

struct pr_slice pr_tlsrpt_key_day(struct pr_slice group) { return pr_slice_head(group, sizeof PR_TLSRPT_PREFIX + DAY_LEN); }

bool pr_tlsrpt_due(struct pr_slice group, pr_wall now, uint64_t spread_ms, pr_wall *ret_day, pr_wall *ret_due)
{
    struct pr_buf head = {0};
    bool found = false;
    uint64_t day = now.ms / PR_TLSRPT_DAY_MS + 1; /* a deliverer's clock may be ahead */
    for (unsigned back = 0; !found && back <= PR_TLSRPT_DAYS + 1 && back <= day; back++) {
        *ret_day = (pr_wall){(day - back) * PR_TLSRPT_DAY_MS};
        pr_buf_clear(&head);
        add_day(*ret_day, &head);
        found = pr_slice_starts(group, pr_buf_slice(&head));
    }
    pr_buf_fini(&head);
    /* The first tenth is left for counts that are still on their way. */
    *ret_due = pr_wall_add(*ret_day, PR_TLSRPT_DAY_MS + spread_ms / 10 + pr_policy_note_hash(group) % (spread_ms - spread_ms / 10 + 1));
    return found;
}

/* --- tallies --- */

static void close_row(struct pr_tlsrpt_tally *t)
{
    struct pr_tlsrpt_row r = t->open;
    struct pr_slice rest;
    (void)pr_slice_cut(pr_buf_slice(&t->open_text), '|', &rest);
    *(pr_slice_starts(rest, PR_SLICE_LIT("success|")) ? &t->successes : &t->failures) += r.count;
    t->reported += r.sent;
    if (r.count > r.sent && t->n_rows == PR_TLSRPT_ROWS_MAX) {
        t->more = true;
    } else if (r.count > r.sent) {
        r.id = pr_arena_dup(&t->arena, pr_buf_slice(&t->open_id));
        r.text = pr_arena_dup(&t->arena, pr_buf_slice(&t->open_text));
        t->rows[t->n_rows++] = r;
    }
    t->open = (struct pr_tlsrpt_row){.count = 0};
    pr_buf_clear(&t->open_id);
    pr_buf_clear(&t->open_text);
}

bool pr_tlsrpt_tally_add(struct pr_tlsrpt_tally *t, struct pr_slice key, struct pr_slice value)
{
    struct pr_slice group = pr_tlsrpt_key_group(key), writer, text;
    uint32_t count;
    if (group.len == 0)
        return true;
    if (t->group.len == 0)
        t->group = pr_arena_dup(&t->arena, group);
    if (!pr_slice_eq(group, t->group))
        return false;
    struct pr_slice row = pr_slice_cut(pr_slice_from(key, group.len), '/', &writer);
    if (pr_slice_eq_str(row, "to")) {
        struct pr_slice domain = pr_slice_cut(pr_arena_dup(&t->arena, value), '|', &text);
        if (pr_mail_domain_valid(domain, false)) {
            t->domain = domain;
            t->uris = text;
        }
        return true;
    }
    if (pr_parse_u32(pr_slice_cut(value, '|', &text), UINT32_MAX, &count) != 0)
        return true;
    if (!pr_slice_eq(row, pr_buf_slice(&t->open_id))) {
        close_row(t);
        pr_buf_add(&t->open_id, row);
    }
    if (pr_slice_eq_str(writer, "sent")) {
        t->open.sent = count;
        return true;
    }
    t->open.count += count;
    pr_buf_clear(&t->open_text);
    pr_buf_add(&t->open_text, text);
    return true;
}

void pr_tlsrpt_tally_end(struct pr_tlsrpt_tally *t)
{
    size_t head = sizeof PR_TLSRPT_PREFIX + DAY_LEN;
    close_row(t);
    if (t->domain.len == 0 && t->group.len > head)
        t->domain = pr_slice(t->group.ptr + head, t->group.len - head - 1);
}

void pr_tlsrpt_tally_fini(struct pr_tlsrpt_tally *t)
{
    pr_arena_fini(&t->arena);
    pr_buf_fini(&t->open_id);
    pr_buf_fini(&t->open_text);
    memset(t, 0, sizeof *t);
}

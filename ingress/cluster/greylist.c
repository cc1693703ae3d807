#include "ingress/cluster/greylist.h"

#include "common/base/alloc.h"
#include "ingress/cluster/rate_rules.h"

enum { RENEW_MS = 24 * 60 * 60 * 1000 }; /* what is in use is written again after this time, not with each message */

const char *const ing_greylist_why_names[ING_GREYLIST_WHY_NR + 1] = {
    [ING_GREYLIST_NEW] = "new",     [ING_GREYLIST_EARLY] = "early",   [ING_GREYLIST_PASSED] = "passed",
    [ING_GREYLIST_KNOWN] = "known", [ING_GREYLIST_CLIENT] = "client", [ING_GREYLIST_UNKNOWN] = "unknown",
};

/* ---- keys ---- */

void ing_greylist_client_key(const struct ing_greylist_rules *r, const uint8_t address[16], struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_str(out, "greylist/");
    ing_rate_client_text(address, r->prefix_v4, r->prefix_v6, out);
}

static bool has_digit(struct pr_slice word)
{
    for (size_t i = 0; i < word.len; i++)
        if (pr_is_digit(word.ptr[i]))
            return true;
    return false;
}

/* A group of a hexadecimal number may have no digit by chance. Short ones count only beside digits: "face" is a word. */
static bool is_number(struct pr_slice word, struct pr_slice local)
{
    size_t n = 0;
    while (n < word.len && pr_lower(word.ptr[n]) >= 'a' && pr_lower(word.ptr[n]) <= 'f')
        n++;
    return has_digit(word) || (n == word.len && n >= (has_digit(local) ? 4u : 8u));
}

/* Lists and bulk senders use another local part for each message or recipient: a number becomes #, and what follows a + is
 * left out. */
static void add_sender(struct pr_buf *out, struct pr_slice local)
{
    local = pr_slice_head(local, PR_MIN(pr_slice_find(local, '+'), local.len));
    for (size_t at = 0, end; at < local.len; at = end) {
        for (end = at; end < local.len && pr_is_alnum(local.ptr[end]); end++)
            ;
        struct pr_slice word = pr_slice(local.ptr + at, end - at);
        if (is_number(word, local))
            pr_buf_char(out, '#');
        else
            for (size_t i = 0; i < word.len; i++)
                pr_buf_char(out, pr_lower(word.ptr[i]));
        if (end < local.len)
            pr_buf_char(out, local.ptr[end++]);
    }
}

void ing_greylist_key(const struct ing_greylist_rules *r, const uint8_t address[16], const struct mail_address *sender,
                      const struct mail_address *recipient, struct pr_buf *out)
{
    ing_greylist_client_key(r, address, out);
    pr_buf_char(out, ' ');
    size_t begin = out->len;
    if (sender != NULL && sender->kind != MAIL_ADDRESS_NULL) {
        add_sender(out, sender->local);
        pr_buf_char(out, '@');
        pr_mail_domain_normalize(sender->domain, out);
    } else {
        pr_buf_str(out, "<>");
    }
    pr_buf_char(out, ' ');
    pr_mail_mailbox_normalize(recipient->text, out);
    if (out->len <= PR_NOTE_KEY_MAX)
        return;
    /* Too long to be shown: a hash stands for both addresses. */
    struct pr_slice both = pr_slice_from(pr_buf_slice(out), begin);
    uint64_t a = pr_hash(both, 1), b = pr_hash(both, 2);
    out->len = begin;
    pr_buf_printf(out, "%016llx%016llx", (unsigned long long)a, (unsigned long long)b);
}

/* ---- verdict ---- */

static unsigned passed_of(const struct ing_greylist_seen *client)
{
    uint64_t n;
    return client->state == PR_NOTE_FOUND && pr_parse_u64(client->value, 1000000, &n) == 0 ? (unsigned)n : 0;
}

static struct ing_greylist_verdict client_passes(const struct ing_greylist_rules *r, const struct ing_greylist_seen *client)
{
    struct ing_greylist_verdict v = {.why = ING_GREYLIST_CLIENT, .passed = passed_of(client)};
    v.passed_ms = client->age_ms > RENEW_MS ? r->max_age_ms : 0;
    return v;
}

struct ing_greylist_verdict ing_greylist_judge(const struct ing_greylist_rules *r, const struct ing_greylist_seen *client,
                                               const struct ing_greylist_seen *seen)
{
    if (r->auto_pass > 0 && passed_of(client) >= r->auto_pass)
        return client_passes(r, client);
    if (seen->state == PR_NOTE_UNKNOWN)
        return (struct ing_greylist_verdict){.why = ING_GREYLIST_UNKNOWN};
    if (seen->state != PR_NOTE_FOUND)
        return (struct ing_greylist_verdict){
            .why = ING_GREYLIST_NEW, .wait_ms = r->delay_ms, .value = "waits", .value_ms = r->retry_window_ms};
    if (pr_slice_eq_str(seen->value, "passed"))
        return (struct ing_greylist_verdict){
            .why = ING_GREYLIST_KNOWN, .value = "passed", .value_ms = seen->age_ms > RENEW_MS ? r->max_age_ms : 0};
    if (seen->age_ms < r->delay_ms)
        return (struct ing_greylist_verdict){.why = ING_GREYLIST_EARLY, .wait_ms = r->delay_ms - seen->age_ms};
    return (struct ing_greylist_verdict){.why = ING_GREYLIST_PASSED,
                                         .value = "passed",
                                         .value_ms = r->max_age_ms,
                                         .passed = passed_of(client) + 1,
                                         .passed_ms = client->state == PR_NOTE_UNKNOWN ? 0 : r->max_age_ms};
}

/* known.c - looks up whether a recipient exists.
 *
 * Tables list the recipients (Postfix: local_recipient_maps, relay_recipient_maps); only the keys count, not the
 * values. Keys are those of aliases: user+ext@domain, user@domain, in own domains user+ext and user, and @domain, which
 * accepts every name. postmaster is always there (RFC 5321 4.5.1). */
#include "ingress/shell/checks/known.h"

#include <string.h>

static void add_key(struct known *k, struct pr_slice user, struct pr_slice domain)
{
    pr_buf_add(&k->text, user);
    if (domain.len > 0)
        pr_buf_char(&k->text, '@');
    pr_buf_add(&k->text, domain);
    k->ends[k->n_keys++] = k->text.len;
}

static void make_keys(struct known *k, const struct mail_address *a, bool own, const char *delimiters)
{
    char plain[MAIL_LOCAL_MAX];
    struct pr_slice local = pr_mail_local_plain(a->local, plain), user = local, nothing = pr_slice("", 0);
    struct pr_buf domain = {NULL, 0, 0};
    pr_mail_domain_normalize(a->domain, &domain);
    for (size_t i = 1; i < local.len && user.len == local.len && local.ptr[0] != '"' && delimiters != NULL; i++)
        if (strchr(delimiters, local.ptr[i]) != NULL)
            user.len = i;
    pr_buf_clear(&k->text);
    k->n_keys = k->key = k->table = 0;
    add_key(k, local, pr_buf_slice(&domain));
    if (user.len < local.len)
        add_key(k, user, pr_buf_slice(&domain));
    if (own && user.len < local.len)
        add_key(k, local, nothing);
    if (own)
        add_key(k, user, nothing);
    add_key(k, nothing, pr_buf_slice(&domain));
    pr_buf_fini(&domain);
}

static struct pr_slice key_now(const struct known *k)
{
    size_t start = k->key == 0 ? 0 : k->ends[k->key - 1];
    return pr_slice(k->text.ptr + start, k->ends[k->key] - start);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* Until the search has ended, or a table answers later. */
static enum known_state advance(struct known *k)
{
    while (k->state == KNOWN_SOUGHT) {
        k->asking = true;
        k->lookup = pr_table_find(k->tables, pr_slice_str(k->names[k->table]), key_now(k), on_found, k);
        k->asking = false;
        if (k->lookup != 0)
            break;
    }
    return k->state;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct known *k = data;
    (void)value;
    if (status == PR_TABLE_FOUND) {
        k->state = KNOWN_YES;
    } else if (status == PR_TABLE_FAILED) {
        k->state = KNOWN_FAILED;
    } else if (++k->table == k->n_names) {
        k->table = 0;
        if (++k->key == k->n_keys)
            k->state = KNOWN_NO;
    }
    if (k->asking)
        return; /* the loop in advance continues */
    k->lookup = 0;
    if (advance(k) != KNOWN_SOUGHT)
        k->done(k->data);
}

enum known_state ing_known_find(struct known *k, const struct pr_config *config, const struct ing_relay *relay, struct pr_tables *tables,
                            const struct mail_address *a, bool hosted, void (*done)(void *data), void *data)
{
    enum ing_relay_kind kind = ing_relay_decide(relay, false, a);
    bool own = kind == ING_RELAY_OWN; /* a name without a domain is a user there */
    k->names = own || hosted ? config->ingress.own_recipients : config->ingress.relay_recipients;
    k->n_names = own || hosted ? config->ingress.n_own_recipients : config->ingress.n_relay_recipients;
    k->tables = tables;
    k->done = done;
    k->data = data;
    k->state = KNOWN_YES;
    if ((!own && !hosted && kind != ING_RELAY_PARTNER) || k->n_names == 0 || a->kind != MAIL_ADDRESS_DOMAIN || pr_slice_ieq_str(a->local, "postmaster"))
        return k->state;
    k->state = KNOWN_SOUGHT;
    make_keys(k, a, own, config->rewrite.recipient_delimiter);
    return advance(k);
}

void ing_known_abort(struct known *k)
{
    if (k->lookup != 0)
        pr_table_cancel(k->tables, k->lookup);
    k->lookup = 0;
}

void ing_known_fini(struct known *k)
{
    ing_known_abort(k);
    pr_buf_fini(&k->text);
}

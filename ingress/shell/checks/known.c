/* known.c - looks up whether a recipient exists.
 *
 * Tables list the recipients (Postfix: local_recipient_maps, relay_recipient_maps); only the keys count, not the
 * values. Keys are those of aliases: user+ext@domain, user@domain, in own domains user+ext and user, and @domain, which
 * accepts every name. postmaster is always there (RFC 5321 4.5.1). */
#include "ingress/shell/checks/known.h"

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* Until the search has ended, or a table answers later. */
static enum known_state advance(struct known *k)
{
    while (k->state == KNOWN_SOUGHT) {
        k->asking = true;
        k->lookup = pr_table_find(k->tables, pr_slice_str(k->names[k->table]), pr_access_key(&k->keys, k->key), on_found, k);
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
        if (++k->key == k->keys.n)
            k->state = KNOWN_NO;
    }
    if (k->asking)
        return; /* the loop in advance continues */
    k->lookup = 0;
    if (advance(k) != KNOWN_SOUGHT)
        k->done(k->data);
}

enum known_state ing_known_find(struct known *k, const struct pr_config *config, const struct ing_relay *relay, struct pr_tables *tables,
                            const struct mail_address *a, enum pr_domain_class listed, void (*done)(void *data), void *data)
{
    enum ing_relay_kind kind = listed == PR_DOMAIN_RELAY ? ING_RELAY_PARTNER : ing_relay_decide(relay, false, a);
    bool hosted = listed == PR_DOMAIN_HOSTED;
    bool own = kind == ING_RELAY_OWN; /* a name without a domain is a user there */
    k->names = own || hosted ? config->ingress.own_recipients : config->ingress.relay_recipients;
    k->n_names = own || hosted ? config->ingress.n_own_recipients : config->ingress.n_relay_recipients;
    k->tables = tables;
    k->done = done;
    k->data = data;
    k->state = listed == PR_DOMAIN_ALIAS ? KNOWN_NO : KNOWN_YES; /* addresses with an alias are not asked about */
    if ((!own && !hosted && kind != ING_RELAY_PARTNER) || k->n_names == 0 || a->kind != MAIL_ADDRESS_DOMAIN || pr_slice_ieq_str(a->local, "postmaster"))
        return k->state;
    k->state = KNOWN_SOUGHT;
    k->key = k->table = 0;
    pr_access_keys_clear(&k->keys);
    pr_access_keys_user(&k->keys, a, config->rewrite.recipient_delimiter, own);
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
    pr_access_keys_fini(&k->keys);
}

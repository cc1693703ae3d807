/* general.c - the small validators: host name, admin API, queue, delivery, routes and DKIM. */
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "common/conf/validate/check.h"
#include "common/mailauth/dkim/key.h"

void pr_conf_hostname_check(const struct conf_check *k)
{
    struct conf_mark at = place(k, "hostname", NULL);
    /* After an error in the file the name may only be a placeholder. */
    if (strchr(k->c->hostname, '.') == NULL && (at.line != 0 || k->report->errors->n_errors == 0))
        warn_at(k, at, "hostname: mail.example.com",
                "the host name \"%s\" is not fully qualified: other servers may refuse our mail", k->c->hostname);
}

/* The databases of the queue write at most this much before they free any space
 * (scheduler/storage/store/kv_rocks_open.c: max_compaction_bytes). */
enum { CLEAN_UP_BYTES = 64 * 1024 * 1024 };

static void check_retry(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    if (c->queue.n_retry == 0)
        error_at(k, place(k, "queue.retry", NULL), "like [5m, 10m, 20m, 40m, 1h, 1h, 2h, 4h]",
                 "no pause between attempts");
    for (size_t i = 1; i < c->queue.n_retry; i++)
        if (c->queue.retry_ms[i] < c->queue.retry_ms[i - 1])
            warn_at(k, member_place(k, "queue.retry", NULL, i), "pauses usually grow",
                    "this pause is shorter than the one before");
    if (c->queue.n_retry > 0 && c->queue.retry_ms[0] >= c->queue.lifetime_ms)
        warn_at(k, place(k, "queue.retry", NULL), NULL,
                "the first pause is not shorter than lifetime: one attempt only");
}

void pr_conf_queue_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_retry(k);
    if (c->queue.copies != 0 && c->queue.copies != 3 && c->queue.copies != 5)
        error_at(k, place(k, "queue.copies", NULL),
                 "an even number tolerates no more failures than the odd one below it", "copies is 3 or 5");
    if (c->queue.delay_warning_ms >= c->queue.lifetime_ms && c->queue.delay_warning_ms != 0)
        warn_at(k, place(k, "queue.delay_warning", NULL), "0 turns it off",
                "no warning is sent: lifetime ends earlier");
    if (c->queue.free_space_floor >= c->queue.free_space_low)
        error_at(k, place(k, "queue.free_space.floor", NULL), "mail is refused below low, we stop below floor",
                 "floor is not below low");
    else if (c->queue.free_space_low - c->queue.free_space_floor < CLEAN_UP_BYTES)
        conf_fault_at(k->report, place(k, "queue.free_space.low", NULL),
                      "the space between them is needed to clean up the databases",
                      "low is less than 64MiB above floor");
    if (c->memory_bytes > 0 && c->memory_bytes < 64 * 1024 * 1024)
        error_at(k, place(k, "memory", NULL), "like 2GiB, or 0 for the limit of the cgroup",
                 "memory is less than 64MiB");
    if (c->queue.trailing_bytes > c->queue.snapshot_bytes)
        warn_at(k, place(k, "queue.trailing", NULL), "half of snapshot is usual",
                "more log is kept after a cut than is written between two cuts");
    if (c->queue.hold_time_ms < c->delivery.dot_timeout_ms)
        warn_at(k, place(k, "queue.hold_time", NULL), "longer than delivery.timeouts.dot",
                "hold_time is shorter than a transaction may take: mail may be sent twice");
}

void pr_conf_delivery_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    if (!c->delivery.ipv4 && !c->delivery.ipv6)
        error_at(k, place(k, "delivery.ipv6", NULL), NULL, "neither IPv4 nor IPv6: nothing can be delivered");
    if (c->delivery.dns_ttl_min_ms > c->delivery.dns_ttl_max_ms)
        error_at(k, place(k, "delivery.dns.ttl_min", NULL), NULL, "ttl_min is above ttl_max");
    pr_conf_check_readable(k, "delivery.tls_ca_file", NULL, c->delivery.tls_ca_file);
}

void pr_conf_routes_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->n_routes; i++) {
        const struct pr_conf_route *r = &c->routes[i];
        if (r->text == NULL)
            continue;
        bool reports =
            r->domain != NULL && strcmp(r->domain, PR_FILTER_PREFIX "reports") == 0; /* they are meant to come back */
        for (size_t j = 0; r->kind == PR_ROUTE_HOST && !reports && j < c->ingress.n_listeners; j++)
            if (pr_conf_same_hostport(&r->next_hop, &c->ingress.listeners[j].address))
                warn_at(k, place(k, "routes[].via", r), NULL, "mail loop: this is our own listener %s",
                        c->ingress.listeners[j].name == NULL ? "" : c->ingress.listeners[j].name);
        /* Only programs that use the pod's search domains can resolve such a name. */
        if (!c->delivery.native_hosts && r->next_hop.host != NULL &&
            pr_slice_iends(pr_slice_str(r->next_hop.host), PR_SLICE_LIT(".svc")))
            warn_at(k, place(k, "routes[].via", r),
                    "write the whole name of the Service, like dovecot.mail.svc.cluster.local",
                    "%s is looked up without search domains, and will not be found", r->next_hop.host);
    }
}

/* What was found in the file of a key; several entries may name it. */
struct key_finding {
    int rc;
    const char *why;
    enum dkim_algorithm algorithm;
};

static void read_key(const char *path, struct key_finding *ret)
{
    struct dkim_key *loaded = NULL;
    ret->rc = pr_dkim_key_load(path, &loaded, &ret->why);
    if (ret->rc == 0)
        ret->algorithm = pr_dkim_key_algorithm(loaded);
    pr_dkim_key_free(loaded);
}

/* Only checks read the keys here. A deliverer reads them when it makes its ring, and nobody else needs them. */
static void check_dkim_file(const struct conf_check *k, const struct pr_conf_dkim_key *key, struct pr_map *files,
                            struct pr_arena *arena)
{
    unsigned readers = k->report->readers;
    if (!conf_is_path(key->key_file) || !(readers & (PR_CONF_BY_DELIVERER | PR_CONF_WITH_KEYS)))
        return;
    struct key_finding *f = pr_map_get_str(files, pr_slice_str(key->key_file));
    if (f == NULL) {
        f = pr_arena_zalloc(arena, sizeof *f);
        (void)pr_map_put_str(files, pr_slice_str(key->key_file), f);
        pr_conf_report_file(k->report, NULL, pr_slice_str(key->key_file));
        if (readers & PR_CONF_WITH_KEYS)
            read_key(key->key_file, f);
    }
    if (!(readers & PR_CONF_WITH_KEYS))
        return;
    if (f->rc == PR_ENOTFOUND || f->rc == PR_EIO)
        pr_conf_report(k->report, pr_conf_missing_file(k->c, key->key_file), place(k, "dkim.keys[].key_file", key),
                       "postrider dkim new makes a key", "%s cannot be read: %s", key->key_file, f->why);
    else if (f->rc != 0)
        pr_conf_report(k->report, PR_CONF_FAULT, place(k, "dkim.keys[].key_file", key),
                       "postrider dkim new makes a key", "%s: %s", key->key_file, f->why);
    else if ((key->algorithm == PR_DKIM_RSA && f->algorithm != DKIM_RSA_SHA256) ||
             (key->algorithm == PR_DKIM_ED25519 && f->algorithm != DKIM_ED25519_SHA256))
        pr_conf_report(k->report, PR_CONF_FAULT, place(k, "dkim.keys[].algorithm", key), NULL, "the key is of type %s",
                       pr_dkim_key_types[f->algorithm]);
}

static void check_field_names(const struct conf_check *k, const char *item, char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (const char *c = names[i]; *c != '\0'; c++)
            if (*c <= ' ' || *c > '~' || *c == ':' || *c == ';') {
                error_at(k, member_place(k, item, NULL, i), "a name alone, like List-Unsubscribe",
                         "\"%s\" is not a field name", names[i]);
                break;
            }
}

static void check_service(const struct conf_check *k)
{
    const struct pr_conf_dkim *d = &k->c->dkim;
    bool has_key = d->also_sign_as == NULL;
    for (size_t i = 0; i < d->n_keys && !has_key; i++)
        has_key =
            d->keys[i].domain != NULL && d->also_sign_as[0] != '.' && strcmp(d->keys[i].domain, d->also_sign_as) == 0;
    if (!has_key)
        error_at(k, place(k, "dkim.also_sign_as", NULL), "postrider dkim new makes a key",
                 "dkim.keys has no key for exactly the domain %s", d->also_sign_as);
    if (d->feedback_id == NULL)
        return;
    struct conf_mark at = place(k, "dkim.feedback_id", NULL);
    if (strlen(d->feedback_id) < 5 || !pr_all_alnum(pr_slice_str(d->feedback_id), "-_"))
        error_at(k, at, "like examplemail", "Gmail wants 5 to 15 letters, digits, - and _");
    else if (d->n_keys == 0)
        warn_at(k, at, "add dkim.also_sign_as",
                "Gmail counts Feedback-ID only under the signature of a domain that you have registered there");
}

void pr_conf_dkim_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct pr_arena arena = {0};
    struct pr_map files;
    pr_map_init(&files, 0);
    check_service(k);
    check_field_names(k, "dkim.headers", c->dkim.headers, c->dkim.n_headers);
    check_field_names(k, "dkim.oversign", c->dkim.oversign, c->dkim.n_oversign);
    if (c->dkim.expire_ms != 0 && c->dkim.expire_ms < c->queue.lifetime_ms)
        warn_at(k, place(k, "dkim.expire", NULL), "7d, or 0",
                "signatures expire while mail may still wait at the next host");
    for (size_t i = 0; i < c->dkim.n_keys; i++) {
        const struct pr_conf_dkim_key *key = &c->dkim.keys[i];
        if (key->domain == NULL || key->selector == NULL || key->key_file == NULL)
            continue; /* reported already */
        if (!pr_is_ascii(pr_slice_str(key->domain)))
            error_at(k, place(k, "dkim.keys[].domain", key), "like xn--bcher-kva.example",
                     "write the domain in its xn-- form");
        if (key->signing_domain != NULL && !pr_is_ascii(pr_slice_str(key->signing_domain)))
            error_at(k, place(k, "dkim.keys[].signing_domain", key), "like xn--bcher-kva.example",
                     "write the domain in its xn-- form");
        if (!pr_conf_selector_valid(pr_slice_str(key->selector)))
            error_at(k, place(k, "dkim.keys[].selector", key), "like 2026-11 or mail", "\"%s\" is not a selector",
                     key->selector);
        if (key->signing_domain != NULL && key->signing_domain[0] == '.')
            error_at(k, place(k, "dkim.keys[].signing_domain", key), "like example.com", "d= is one domain");
        check_dkim_file(k, key, &files, &arena);
    }
    pr_map_fini(&files);
    pr_arena_fini(&arena);
}

/* Looks up a client's address in the DNS.
 *
 * Name: whoever holds the address controls its reverse zone, so a name counts only if it resolves back to the address.
 * Score: all lists are asked at once; a list that fails, or answers that it refuses our queries, adds nothing. */
#include "common/filter/access/access_internal.h"

#include "common/base/alloc.h"

/* ---- name ---- */

static void look_at_name(struct pr_access_run *r);

static void name_known(struct pr_access_run *r, enum name_state state)
{
    r->name_state = state;
    pr_access_heard(r);
}

static void on_addresses(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct pr_access_run *r = data;
    (void)id;
    r->name_id = 0;
    r->name_failed = r->name_failed || answer->status == PR_DNS_TEMP;
    for (size_t i = 0; i < answer->n; i++)
        if (memcmp(&answer->addrs[i], r->facts.address, sizeof *answer->addrs) == 0) {
            name_known(r, NAME_TRUE);
            return;
        }
    r->name++;
    look_at_name(r);
}

static void look_at_name(struct pr_access_run *r)
{
    if (r->name == r->n_names) {
        name_known(r, r->name_failed ? NAME_FAILED : NAME_FALSE);
        return;
    }
    int family = IN6_IS_ADDR_V4MAPPED(r->facts.address) ? AF_INET : AF_INET6;
    r->name_state = NAME_CHECKED;
    r->name_id = pr_resolver_addr(r->access->resolver, pr_slice_str(r->names[r->name]), family, on_addresses, r);
}

static void on_names(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct pr_access_run *r = data;
    (void)id;
    r->name_id = 0;
    for (size_t i = 0; i < answer->n && r->n_names < NAMES_MAX; i++)
        if (answer->mx[i].host[0] != '\0')
            r->names[r->n_names++] = pr_arena_cstr(&r->arena, pr_slice_str(answer->mx[i].host));
    if (r->n_names > 0)
        look_at_name(r);
    else
        name_known(r, answer->status == PR_DNS_TEMP ? NAME_FAILED : NAME_NONE);
}

enum answer pr_access_client_name(struct pr_access_run *r)
{
    if (r->name_state == NAME_UNKNOWN && r->facts.name.len > 0) {
        r->names[r->n_names++] = pr_arena_cstr(&r->arena, r->facts.name);
        r->name_state = NAME_TRUE;
    } else if (r->name_state == NAME_UNKNOWN && r->facts.address == NULL) {
        r->name_state = NAME_NONE;
    } else if (r->name_state == NAME_UNKNOWN && r->access->resolver == NULL) {
        r->name_state = NAME_FAILED;
    } else if (r->name_state == NAME_UNKNOWN) {
        r->name_state = NAME_ASKED;
        r->name_id = pr_resolver_ptr(r->access->resolver, r->facts.address, on_names, r);
    }
    return r->name_state <= NAME_CHECKED ? ANSWER_WAIT : ANSWER_YES;
}

static const struct pr_conf_rules no_rules;

struct pr_access_run *pr_access_client_new(struct pr_access *a, const struct in6_addr *address, const struct pr_access_ops *ops,
                                           void *data)
{
    const struct pr_access_facts facts = {.address = address};
    struct pr_access_run *r = pr_access_run_new(a, &facts, ops, data);
    r->list = &no_rules;
    return r;
}

bool pr_access_client_start(struct pr_access_run *r)
{
    return pr_access_client_name(r) != ANSWER_WAIT;
}

struct pr_access_client pr_access_client_found(const struct pr_access_run *r)
{
    static const char *const resolve[] = {[NAME_NONE] = "FAIL", [NAME_FALSE] = "FORGED", [NAME_FAILED] = "TEMP", [NAME_TRUE] = "OK"};
    return (struct pr_access_client){.name = r->name_state == NAME_TRUE ? r->names[r->name] : "",
                                     .pointer = r->n_names > 0 ? r->names[0] : "",
                                     .resolve = resolve[r->name_state]};
}

/* ---- score ---- */

static bool counts(char *const *replies, size_t n, const struct in6_addr *reply)
{
    if (n == 0)
        return pr_conf_reply_matches(PR_SLICE_LIT("127.[0..255].[0..255].[0..255]"), reply) &&
               !pr_conf_reply_matches(PR_SLICE_LIT("127.255.255.[0..255]"), reply);
    for (size_t i = 0; i < n; i++)
        if (pr_conf_reply_matches(pr_slice_str(replies[i]), reply))
            return true;
    return false;
}

bool pr_access_listed(char *const *replies, size_t n, const struct pr_dns_answer *answer)
{
    for (size_t i = 0; i < answer->n; i++)
        if (counts(replies, n, &answer->addrs[i]))
            return true;
    return false;
}

/* Lists for paying customers have the customer's key in a label of the zone. Replies and logs get what follows it. */
const char *pr_access_zone_shown(const char *zone)
{
    enum { KEY_MIN = 12, KEY_WITH_DIGITS_MIN = 8 };
    const char *shown = zone;
    for (const char *label = zone, *dot; (dot = strchr(label, '.')) != NULL && strchr(dot + 1, '.') != NULL; label = dot + 1) {
        size_t len = (size_t)(dot - label);
        if (len >= (strcspn(label, "0123456789") < len ? KEY_WITH_DIGITS_MIN : KEY_MIN))
            shown = dot + 1;
    }
    return shown;
}

static void name_once(struct pr_buf *listed, const char *zone)
{
    for (struct pr_slice rest = pr_buf_slice(listed); rest.len > 0;)
        if (pr_slice_eq_str(pr_slice_trim(pr_slice_cut(rest, ',', &rest)), zone))
            return;
    pr_buf_printf(listed, "%s%s", listed->len > 0 ? ", " : "", zone);
}

static void on_listing(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct zone_query *q = data;
    struct pr_access_run *r = q->run;
    const struct pr_conf_dnsbl *list = &r->access->config->ingress.dnsbl[q->zone];
    (void)id;
    q->id = 0;
    if (pr_access_listed(list->replies, list->n_replies, answer)) {
        r->score += list->allows ? -(int64_t)list->weight : (int64_t)list->weight;
        name_once(&r->listed, pr_access_zone_shown(list->zone));
    }
    if (--r->zones_waiting == 0)
        pr_access_heard(r);
}

enum answer pr_access_client_score(struct pr_access_run *r)
{
    const struct pr_config *c = r->access->config;
    if (!r->scored && r->facts.address != NULL && r->access->resolver != NULL) {
        struct pr_buf name = {NULL, 0, 0};
        r->zones_waiting = PR_MIN(c->ingress.n_dnsbl, (size_t)ZONES_MAX);
        for (size_t i = 0; i < r->zones_waiting; i++) {
            pr_buf_clear(&name);
            pr_dns_reverse(r->facts.address, pr_slice_str(c->ingress.dnsbl[i].zone), &name);
            r->zones[i] = (struct zone_query){.run = r, .zone = i};
            r->zones[i].id = pr_resolver_addr(r->access->resolver, pr_buf_slice(&name), AF_INET, on_listing, &r->zones[i]);
        }
        pr_buf_fini(&name);
    }
    r->scored = true;
    return r->zones_waiting > 0 ? ANSWER_WAIT : ANSWER_YES;
}

bool pr_access_score_start(struct pr_access_run *r) { return pr_access_client_score(r) != ANSWER_WAIT; }

struct pr_access_score pr_access_score_found(struct pr_access_run *r)
{
    return (struct pr_access_score){r->score, pr_buf_cstr(&r->listed)};
}

void pr_access_client_fini(struct pr_access_run *r)
{
    if (r->name_id != 0)
        pr_resolver_cancel(r->access->resolver, r->name_id);
    for (size_t i = 0; i < ZONES_MAX; i++)
        if (r->zones[i].id != 0)
            pr_resolver_cancel(r->access->resolver, r->zones[i].id);
    pr_buf_fini(&r->listed);
}

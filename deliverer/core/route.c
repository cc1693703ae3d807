/* From DNS answers to targets. Failure modes and what they cost:
 *   no such domain              5.1.2  for good
 *   null MX (RFC 7505)          5.1.10 (556) for good
 *   no address anywhere         5.1.2 without MX, 5.4.4 with (RFC 5321 5.1), for good
 *   only refused addresses      5.4.4  for good: an exchange on loopback or the like cannot be reached by anybody
 *   only the other family       4.4.4  later: the mail's source has no address of that family, another might; or our configuration
 *                                      does without the family, which says nothing about the domain
 *   we are the best exchange    5.4.6  for good: delivering to ourselves would loop
 *   no answer                   4.4.3  later */
#include "deliverer/core/route.h"

#include "common/base/alloc.h"
#include "common/mail/address.h"

static enum dlv_route_need route_fail(struct dlv_route *r, enum mail_outcome outcome, const char *enhanced, const char *text)
{
    r->failed = true;
    r->verdict = dlv_verdict_own(outcome, outcome == MAIL_OUTCOME_TEMP ? MAIL_SCOPE_SITE : MAIL_SCOPE_RCPT, MAIL_STAGE_DNS,
                                 enhanced, text);
    return DLV_NEED_NOTHING;
}

/* Settings of ours keep this message back; that says nothing of the host, and must not slow down mail that may go. */
static void route_excluded(struct dlv_route *r, const char *text)
{
    (void)route_fail(r, MAIL_OUTCOME_TEMP, "4.4.4", text);
    r->verdict.scope = MAIL_SCOPE_MESSAGE;
}

static bool is_ours(const struct dlv_route_options *o, const struct in6_addr *addr, uint16_t port)
{
    for (size_t i = 0; i < o->n_own; i++)
        if (o->own[i].port == port && memcmp(&o->own[i].addr, addr, sizeof *addr) == 0)
            return true;
    return false;
}

static void add_target(struct dlv_route *r, const struct in6_addr *addr, size_t host)
{
    for (size_t i = 0; i < r->n_targets; i++)
        if (memcmp(&r->targets[i].addr, addr, sizeof *addr) == 0)
            return;
    if (r->n_targets < DLV_TARGETS_MAX)
        r->targets[r->n_targets++] = (struct dlv_target){*addr, r->port, (uint8_t)host};
}

static void add_host(struct dlv_route *r, struct pr_slice name, uint16_t preference)
{
    struct dlv_host *h = &r->hosts[r->n_hosts++];
    *h = (struct dlv_host){.preference = preference};
    memcpy(h->name, name.ptr, name.len);
}

static bool name_fits(struct pr_slice name)
{
    return name.len > 0 && name.len <= MAIL_DOMAIN_MAX;
}

enum dlv_route_need dlv_route_begin(struct dlv_route *r, struct pr_slice domain, bool mx, uint16_t port,
                                    const struct dlv_route_options *o)
{
    struct in6_addr addr;
    memset(r, 0, sizeof *r);
    r->port = port == 0 ? o->port : port;
    if (dlv_addr_parse(domain, &addr) == 0) {
        r->by_mx = mx;
        add_host(r, PR_SLICE_LIT("literal"), 0);
        dlv_route_addr(r, 0, DLV_DNS_OK, &addr, 1);
        return DLV_NEED_NOTHING;
    }
    if (!name_fits(domain))
        return route_fail(r, MAIL_OUTCOME_PERM, "5.1.2", "malformed domain name");
    if (mx) {
        r->by_mx = true;
        return DLV_NEED_MX;
    }
    add_host(r, domain, 0);
    return DLV_NEED_ADDRS;
}

/* Sorts by preference, with equal ones in random order (RFC 5321 5.1): shuffles first, then sorts stably. */
static void order_mx(const struct dlv_mx **list, size_t n, struct pr_rng *rng)
{
    for (size_t i = n; i > 1; i--) {
        size_t j = (size_t)pr_rng_below(rng, i);
        const struct dlv_mx *swap = list[i - 1];
        list[i - 1] = list[j];
        list[j] = swap;
    }
    for (size_t i = 1; i < n; i++) {
        const struct dlv_mx *mx = list[i];
        size_t at = i;
        for (; at > 0 && list[at - 1]->preference > mx->preference; at--)
            list[at] = list[at - 1];
        list[at] = mx;
    }
}

static bool host_known(const struct dlv_route *r, struct pr_slice name)
{
    for (size_t i = 0; i < r->n_passed; i++)
        if (r->passed[i] == (uint32_t)pr_hash(name, 0))
            return true;
    for (size_t i = 0; i < r->n_hosts; i++)
        if (pr_mail_domain_eq(pr_slice_str(r->hosts[i].name), name))
            return true;
    return false;
}

/* Names that cannot be a mail exchange: the local host, and invalid names. */
static bool unusable(struct pr_slice name)
{
    return !name_fits(name) || pr_mail_domain_eq(name, PR_SLICE_LIT("localhost")) ||
           pr_mail_domain_match(name, PR_SLICE_LIT(".localhost"));
}

/* RFC 5321 5.1 requires a name here, but an address is also accepted, because its meaning is clear. */
static void add_exchange(struct dlv_route *r, const struct dlv_mx *mx)
{
    struct in6_addr addr;
    add_host(r, pr_slice_str(mx->host), mx->preference);
    if (dlv_addr_parse(pr_slice_str(mx->host), &addr) != 0)
        return;
    dlv_route_addr(r, r->n_hosts - 1, DLV_DNS_OK, &addr, 1);
    r->mx_is_address = true;
}

static enum dlv_route_need hosts_from_mx(struct dlv_route *r, const struct dlv_mx *const *list, size_t n,
                                         const struct dlv_route_options *o)
{
    uint32_t own_rank = UINT32_MAX;
    for (size_t i = 0; i < n && own_rank == UINT32_MAX; i++)
        if (pr_mail_domain_eq(pr_slice_str(list[i]->host), o->hostname))
            own_rank = list[i]->preference;
    if (n > 0 && list[0]->preference >= own_rank)
        return route_fail(r, MAIL_OUTCOME_PERM, "5.4.6", "mail for this domain loops back to this host");
    for (size_t i = 0; i < n && !r->more; i++) {
        struct pr_slice name = pr_slice_str(list[i]->host);
        if (list[i]->preference >= own_rank || unusable(name) || host_known(r, name))
            continue;
        r->more = r->n_hosts == DLV_HOSTS_MAX;
        if (!r->more)
            add_exchange(r, list[i]);
    }
    if (r->n_hosts == 0)
        return route_fail(r, MAIL_OUTCOME_PERM, "5.4.4", "no usable mail exchange for this domain");
    return DLV_NEED_ADDRS;
}

enum dlv_route_need dlv_route_mx(struct dlv_route *r, struct pr_slice domain, enum dlv_dns status, const struct dlv_mx *mx,
                                 size_t n, struct pr_rng *rng, const struct dlv_route_options *o)
{
    const struct dlv_mx *list[DLV_MX_MAX];
    switch (status) {
    case DLV_DNS_NXDOMAIN:
        return route_fail(r, MAIL_OUTCOME_PERM, "5.1.2", "the domain does not exist");
    case DLV_DNS_TEMP:
        return route_fail(r, MAIL_OUTCOME_TEMP, "4.4.3", "the name servers gave no answer on the mail exchanges of this domain");
    case DLV_DNS_NODATA:
        n = 0;
        break;
    case DLV_DNS_OK:
        break;
    }
    if (n == 0) {
        r->implicit = true;
        add_host(r, domain, 0);
        return DLV_NEED_ADDRS;
    }
    if (n == 1 && mx[0].host[0] == '\0') {
        (void)route_fail(r, MAIL_OUTCOME_PERM, "5.1.10", "the domain takes no mail (null MX)");
        r->verdict.code = 556;
        return DLV_NEED_NOTHING;
    }
    n = PR_MIN(n, (size_t)DLV_MX_MAX);
    for (size_t i = 0; i < n; i++)
        list[i] = &mx[i];
    order_mx(list, n, rng);
    return hosts_from_mx(r, list, n, o);
}

void dlv_route_addr(struct dlv_route *r, size_t host, enum dlv_dns status, const struct in6_addr *addrs, size_t n)
{
    struct dlv_host *h = &r->hosts[host];
    h->answered = true;
    h->status = status;
    r->unsure = r->unsure || status == DLV_DNS_TEMP;
    h->n_addrs = 0;
    /* If there are too many, keep both ends of the list: IPv6 comes first, IPv4 last. */
    for (size_t i = 0; status == DLV_DNS_OK && i < n; i++)
        if (i < DLV_ADDRS_MAX / 2 || n - i <= DLV_ADDRS_MAX / 2)
            h->addrs[h->n_addrs++] = addrs[i];
}

const char *dlv_host_name(const struct dlv_host *h)
{
    struct in6_addr address;
    struct pr_slice name = pr_slice_str(h->name);
    return pr_slice_eq_str(name, "literal") || dlv_addr_parse(name, &address) == 0 ? NULL : h->name;
}

bool dlv_route_addrs_done(const struct dlv_route *r)
{
    for (size_t i = 0; i < r->n_hosts; i++)
        if (!r->hosts[i].answered)
            return false;
    return true;
}

bool dlv_route_other_family(struct dlv_route *r, const struct dlv_route_options *o)
{
    bool ask = false;
    if (r->other_family || (o->ipv4 && o->ipv6))
        return false;
    for (size_t i = 0; i < r->n_hosts; i++)
        if (r->hosts[i].n_addrs > 0 || r->hosts[i].status == DLV_DNS_TEMP)
            return false;
    for (size_t i = 0; i < r->n_hosts; i++) {
        bool other = r->hosts[i].status == DLV_DNS_NODATA;
        r->hosts[i].answered = !other;
        ask = ask || other;
    }
    r->other_family = ask;
    return ask;
}

/* If one of an exchange's addresses is our own, this exchange and all of equal or worse preference are left out (RFC
 * 5321 5.1). */
static uint32_t own_rank(const struct dlv_route *r, const struct dlv_route_options *o)
{
    for (size_t i = 0; i < r->n_hosts && r->by_mx; i++)
        for (size_t a = 0; a < r->hosts[i].n_addrs; a++)
            if (is_ours(o, &r->hosts[i].addrs[a], r->port))
                return r->hosts[i].preference;
    return UINT32_MAX;
}

static bool refused(const struct dlv_route *r, const struct in6_addr *a, const struct dlv_route_options *o)
{
    for (size_t i = 0; i < o->n_refused && r->by_mx; i++)
        if (dlv_net_contains(&o->refused[i], a))
            return true;
    return false;
}

/* Some source can reach the address. */
static bool reachable(const struct dlv_route *r, const struct in6_addr *a, const struct dlv_route_options *o)
{
    return (dlv_addr_is_v4(a) ? o->ipv4 : o->ipv6) && !refused(r, a, o);
}

static bool wanted(const struct dlv_route *r, const struct in6_addr *a, const struct dlv_route_options *o)
{
    return !(dlv_addr_is_v4(a) ? o->source_lacks_ipv4 : o->source_lacks_ipv6) && reachable(r, a, o);
}

bool dlv_route_pass_over(struct dlv_route *r, const struct dlv_route_options *o)
{
    size_t before = r->n_passed;
    if (!r->more || own_rank(r, o) != UINT32_MAX)
        return false;
    for (size_t i = 0; i < r->n_hosts && r->n_passed < DLV_MX_MAX; i++) {
        const struct dlv_host *h = &r->hosts[i];
        bool usable = false, allowed = false;
        for (size_t k = 0; k < h->n_addrs; k++) {
            usable = usable || wanted(r, &h->addrs[k], o);
            allowed = allowed || !refused(r, &h->addrs[k], o);
        }
        if (usable)
            continue;
        r->unsure = r->unsure || allowed;
        r->passed[r->n_passed++] = (uint32_t)pr_hash(pr_slice_str(h->name), 0);
    }
    if (r->n_passed == before)
        return false;
    r->n_hosts = 0;
    r->more = r->other_family = false;
    return true;
}

/* The next address of the family among hosts [first, end), taking one from each host's list in turn; cursors hold the
 * positions. */
static bool next_of(const struct dlv_route *r, bool v4, size_t first, size_t end, size_t cursors[DLV_HOSTS_MAX],
                    const struct dlv_route_options *o, size_t *ret_host, struct in6_addr *ret)
{
    for (size_t i = first; i < end; i++) {
        const struct dlv_host *h = &r->hosts[i];
        while (cursors[i] < h->n_addrs) {
            const struct in6_addr *a = &h->addrs[cursors[i]++];
            if (dlv_addr_is_v4(a) == v4 && wanted(r, a, o)) {
                *ret_host = i;
                *ret = *a;
                return true;
            }
        }
    }
    return false;
}

/* Within one preference IPv6 and IPv4 alternate, so that a broken family costs one attempt and not all. */
static void add_rank(struct dlv_route *r, size_t first, size_t end, const struct dlv_route_options *o)
{
    size_t v6[DLV_HOSTS_MAX] = {0}, v4[DLV_HOSTS_MAX] = {0}, host;
    struct in6_addr a;
    bool more6 = true, more4 = true;
    while (more6 || more4) {
        more6 = more6 && next_of(r, false, first, end, v6, o, &host, &a);
        if (more6)
            add_target(r, &a, host);
        more4 = more4 && next_of(r, true, first, end, v4, o, &host, &a);
        if (more4)
            add_target(r, &a, host);
    }
}

static void dead_last(struct dlv_route *r, const struct dlv_deadlist *dead, pr_mono now)
{
    struct dlv_target late[DLV_TARGETS_MAX];
    size_t n = 0, n_late = 0;
    for (size_t i = 0; i < r->n_targets; i++) {
        struct dlv_target t = r->targets[i];
        if (dlv_dead_has(dead, &t.addr, t.port, now))
            late[n_late++] = t;
        else
            r->targets[n++] = t;
    }
    memcpy(r->targets + n, late, n_late * sizeof late[0]);
}

static void no_targets(struct dlv_route *r, const struct dlv_route_options *o)
{
    bool temp = false, any = false, source = false, family = false;
    for (size_t i = 0; i < r->n_hosts; i++) {
        const struct dlv_host *h = &r->hosts[i];
        temp = temp || h->status == DLV_DNS_TEMP;
        any = any || h->n_addrs > 0;
        for (size_t k = 0; k < h->n_addrs; k++) {
            source = source || reachable(r, &h->addrs[k], o);
            family = family || !refused(r, &h->addrs[k], o);
        }
    }
    if (temp)
        (void)route_fail(r, MAIL_OUTCOME_TEMP, "4.4.3", "the name servers gave no answer on the addresses of the remote host");
    else if (source)
        route_excluded(r, o->source_lacks_ipv6 ? "the remote host has IPv6 addresses only, and the source of this message has none"
                                               : "the remote host has IPv4 addresses only, and the source of this message has none");
    else if (family)
        route_excluded(r, o->ipv6 ? "the remote host has IPv4 addresses only, and delivery.ipv4 is off"
                                  : "the remote host has IPv6 addresses only, and delivery.ipv6 is off");
    else if (r->unsure)
        route_excluded(r, "none of the domain's hosts has a usable address at present");
    else if (any)
        (void)route_fail(r, MAIL_OUTCOME_PERM, "5.4.4", "the domain's hosts have no address that mail may be sent to");
    else if (r->implicit)
        (void)route_fail(r, MAIL_OUTCOME_PERM, "5.1.2", "the domain has neither a mail exchange nor an address");
    else
        (void)route_fail(r, MAIL_OUTCOME_PERM, "5.4.4", "the remote host has no address");
}

void dlv_route_finish(struct dlv_route *r, const struct dlv_route_options *o, const struct dlv_deadlist *dead, pr_mono now)
{
    if (r->failed)
        return;
    uint32_t cut = own_rank(r, o);
    if (r->n_hosts > 0 && r->hosts[0].preference >= cut) {
        if (r->n_passed > 0 && r->unsure)
            route_excluded(r, "no better mail exchange than this host has a usable address at present");
        else
            (void)route_fail(r, MAIL_OUTCOME_PERM, "5.4.6", "mail for this domain loops back to this host");
        return;
    }
    for (size_t first = 0; first < r->n_hosts && r->hosts[first].preference < cut;) {
        size_t end = first + 1;
        while (end < r->n_hosts && r->hosts[end].preference == r->hosts[first].preference)
            end++;
        add_rank(r, first, end, o);
        first = end;
    }
    if (r->n_targets == 0)
        no_targets(r, o);
    else if (dead != NULL)
        dead_last(r, dead, now);
}

/* Groups recipients by domain in one pass with two tables: the open group of each domain, and the recipients seen so
 * far. Then allocates one array per group. */
#include "common/mail/envelope.h"

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/map.h"
#include "common/base/scan.h"
#include "common/mail/address.h"

const char *const pr_mail_class_names[MAIL_CLASS_NR + 1] = {
    [MAIL_CLASS_TRANSACTIONAL] = "transactional",
    [MAIL_CLASS_NORMAL] = "normal",
    [MAIL_CLASS_BULK] = "bulk",
};

enum mail_class pr_mail_class_named(struct pr_slice name)
{
    return (enum mail_class)pr_name_iindex(name, pr_mail_class_names, MAIL_CLASS_NR);
}

/* The seed is fixed, because the result must be the same on every replica. The ingress limits the number of recipients. */
enum { SEED = 0x6d61696c };

/* A recipient without duplicates, in the order of first appearance. */
struct kept {
    struct mail_rcpt rcpt;
    size_t group;
};

struct grouping {
    struct pr_arena *arena;
    struct pr_slice default_domain;
    struct pr_map open;      /* normalised domain -> index + 1 of the group that still has room */
    struct pr_map addresses; /* local-part, domain, ORCPT -> struct kept */
    struct pr_buf key, owned;
    struct kept *kept;
    size_t n_kept;
    struct mail_group *groups; /* n_rcpts first counts up to the final number */
    size_t n_groups;
};

/* Splits an address that the ingress has accepted. If it cannot be parsed, it is split at the last '@', so that no
 * recipient is lost. */
static void split(struct pr_slice text, struct pr_slice *ret_local, struct pr_slice *ret_domain)
{
    struct mail_address a;
    struct pr_slice rest;
    if (pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0) {
        *ret_local = a.local;
        *ret_domain = a.domain;
        return;
    }
    size_t at = pr_slice_rfind(text, '@');
    *ret_local = pr_slice_head(text, at);
    *ret_domain = at == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(text, at + 1);
}

static uintptr_t index_of(void *value) { return (uintptr_t)value; }

/* Index of the group for the next recipient of the domain; opens a new one if there is none or the last one is full. */
static size_t group_for(struct grouping *g, struct pr_slice domain, const struct mail_rcpt *rcpt)
{
    struct pr_slice key = domain, owner = rcpt->owner;
    if (owner.len > 0) {
        pr_buf_clear(&g->owned);
        pr_buf_printf(&g->owned, "%.*s\n%.*s", PR_SLICE_ARG(domain), PR_SLICE_ARG(owner));
        key = pr_buf_slice(&g->owned);
    }
    uintptr_t at = index_of(pr_map_get_str(&g->open, key));
    if (at != 0 && !rcpt->alone && g->groups[at - 1].n_rcpts < MAIL_GROUP_RCPTS_MAX)
        return at - 1;
    struct mail_group *group = &g->groups[g->n_groups++];
    group->domain = at != 0 ? g->groups[at - 1].domain : pr_arena_dup(g->arena, domain);
    group->n_rcpts = 0;
    (void)pr_map_put_str(&g->open, key, (void *)(uintptr_t)g->n_groups);
    return g->n_groups - 1;
}

/* A recipient given twice gets one copy, and the reports that either asked for. 0 stands for the default. */
static unsigned merge_notify(unsigned a, unsigned b)
{
    const unsigned absent = MAIL_NOTIFY_FAILURE | MAIL_NOTIFY_DELAY;
    if (a == b)
        return a;
    unsigned both = (a == 0 ? absent : a) | (b == 0 ? absent : b);
    return both & ~(unsigned)MAIL_NOTIFY_NEVER;
}

static void add(struct grouping *g, const struct mail_rcpt *rcpt)
{
    struct pr_slice local, domain;
    split(rcpt->address, &local, &domain);
    pr_buf_clear(&g->key);
    pr_mail_domain_normalize(domain.len == 0 ? g->default_domain : domain, &g->key);
    size_t domain_len = g->key.len;
    /* NUL occurs in none of the three, so it can separate them. */
    pr_buf_char(&g->key, '\0');
    pr_buf_add(&g->key, local);
    pr_buf_char(&g->key, '\0');
    pr_buf_add(&g->key, rcpt->orcpt);
    struct kept *same = pr_map_get_str(&g->addresses, pr_buf_slice(&g->key));
    if (same != NULL) {
        same->rcpt.notify = merge_notify(same->rcpt.notify, rcpt->notify);
        return;
    }
    struct kept *k = &g->kept[g->n_kept++];
    k->rcpt = *rcpt;
    k->group = group_for(g, rcpt->way.len > 0 ? rcpt->way : pr_slice_head(pr_buf_slice(&g->key), domain_len), rcpt);
    g->groups[k->group].n_rcpts++;
    (void)pr_map_put_str(&g->addresses, pr_buf_slice(&g->key), k);
}

/* Copies the recipients into one array per group. */
static void distribute(struct grouping *g)
{
    for (size_t i = 0; i < g->n_groups; i++) {
        struct mail_group *group = &g->groups[i];
        group->rcpts = pr_arena_alloc(g->arena, group->n_rcpts * sizeof *group->rcpts);
        group->n_rcpts = 0;
    }
    for (size_t i = 0; i < g->n_kept; i++) {
        struct mail_group *group = &g->groups[g->kept[i].group];
        group->rcpts[group->n_rcpts++] = g->kept[i].rcpt;
    }
}

void pr_mail_envelope_group(struct mail_envelope *e, const struct mail_rcpt *rcpts, size_t n,
                            struct pr_slice default_domain, struct pr_arena *arena)
{
    struct grouping g = {.arena = arena, .default_domain = default_domain};
    e->groups = NULL;
    e->n_groups = 0;
    if (n == 0)
        return;
    pr_map_init(&g.open, SEED);
    pr_map_init(&g.addresses, SEED);
    g.kept = pr_calloc(n, sizeof *g.kept);
    g.groups = pr_calloc(n, sizeof *g.groups);
    for (size_t i = 0; i < n; i++)
        add(&g, &rcpts[i]);
    distribute(&g);
    e->n_groups = g.n_groups;
    e->groups = pr_arena_alloc(arena, g.n_groups * sizeof *e->groups);
    memcpy(e->groups, g.groups, g.n_groups * sizeof *e->groups);
    pr_free(g.groups);
    pr_free(g.kept);
    pr_buf_fini(&g.key);
    pr_buf_fini(&g.owned);
    pr_map_fini(&g.addresses);
    pr_map_fini(&g.open);
}

enum { CAMPAIGN_MARK = 0x1e, SHARE_MARK = 0x1f, FLOW_TENANT_MAX = 255, SHARER_MAX = 140, SENDER_SHARES = 32 };

void pr_mail_flow_tenant(const struct mail_envelope *e, struct pr_buf *out)
{
    pr_buf_add(out, e->tenant);
    if (e->sharer.len == 0 || !pr_slice_eq_str(e->tenant, "default"))
        return;
    pr_buf_char(out, SHARE_MARK);
    if (e->sharer.ptr[0] != '@') {
        pr_buf_add(out, pr_slice_head(e->sharer, SHARER_MAX));
        return;
    }
    pr_buf_char(out, '@');
    pr_buf_u64(out, pr_hash(e->sharer, 0) % SENDER_SHARES);
}

void pr_mail_flow_campaign(struct pr_slice flow_tenant, struct pr_slice campaign, struct pr_buf *out)
{
    campaign = pr_slice_head(campaign, MAIL_CAMPAIGN_MAX);
    pr_buf_add(out, flow_tenant);
    if (campaign.len == 0 || flow_tenant.len + 1 + campaign.len > FLOW_TENANT_MAX)
        return;
    pr_buf_char(out, CAMPAIGN_MARK);
    pr_buf_add(out, campaign);
}

static struct pr_slice before(struct pr_slice text, char mark)
{
    size_t at = pr_slice_find(text, mark);
    return at == SIZE_MAX ? text : pr_slice_head(text, at);
}

struct pr_slice pr_mail_turns_of(struct pr_slice flow_tenant) { return before(flow_tenant, CAMPAIGN_MARK); }
struct pr_slice pr_mail_tenant_of(struct pr_slice flow_tenant) { return before(pr_mail_turns_of(flow_tenant), SHARE_MARK); }

struct pr_slice pr_mail_campaign_of(struct pr_slice flow_tenant)
{
    size_t at = pr_slice_find(flow_tenant, CAMPAIGN_MARK);
    return at == SIZE_MAX ? pr_slice_from(flow_tenant, flow_tenant.len) : pr_slice_from(flow_tenant, at + 1);
}

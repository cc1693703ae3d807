/* One table of rules. Its key combines what is limited, the side it is counted from, and the name that is matched. A
 * look-up tries the keys from the most specific one to "*". Of networks it tries only the prefix lengths that occur in
 * rules, so its cost does not depend on the number of rules. */
#include "ingress/cluster/rate_rules.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/mail/address.h"

const char *const ing_rate_of_names[ING_RATE_OF_NR + 1] = {
    [ING_RATE_MESSAGES] = "messages",
    [ING_RATE_RECIPIENTS] = "recipients",
    [ING_RATE_CONNECTIONS] = "connections",
    [ING_RATE_BYTES] = "bytes",
};
const char *const ing_rate_by_names[ING_RATE_BY_NR + 1] = {
    [ING_RATE_CLIENT] = "client", [ING_RATE_SENDER] = "sender", [ING_RATE_SENDER_DOMAIN] = "sender_domain",
    [ING_RATE_LOGIN] = "login",   [ING_RATE_TENANT] = "tenant",
};

enum { V4_BITS = 96, ALL_BITS = 128 };

struct ing_rate_rules {
    struct pr_map table; /* owns struct ing_rate_rule */
    size_t n[ING_RATE_OF_NR];
    bool prefixes[ING_RATE_OF_NR][ALL_BITS + 1]; /* that occur in networks */
};

struct ing_rate_rules *ing_rate_rules_new(uint64_t seed)
{
    struct ing_rate_rules *r = pr_new(struct ing_rate_rules);
    pr_map_init(&r->table, seed);
    return r;
}

static void rule_free(struct ing_rate_rule *rule)
{
    pr_free((void *)(uintptr_t)rule->match.ptr);
    pr_free((void *)(uintptr_t)rule->refusal.text);
    pr_free(rule->label);
    pr_free(rule);
}

void ing_rate_rules_free(struct ing_rate_rules *r)
{
    size_t it = 0;
    if (r == NULL)
        return;
    for (struct ing_rate_rule *rule; (rule = pr_map_next(&r->table, &it, NULL)) != NULL;)
        rule_free(rule);
    pr_map_fini(&r->table);
    pr_free(r);
}

/* ---- keys of the table ---- */

enum { KEY_MAX = 4 + 320 };

struct key {
    char bytes[KEY_MAX];
    size_t len;
};

static struct key make_key(enum ing_rate_of of, enum ing_rate_by by, unsigned kind, struct pr_slice value)
{
    struct key k = {.bytes = {(char)of, (char)by, (char)kind}, .len = 3};
    value = pr_slice_head(value, KEY_MAX - 3);
    size_t folded = by == ING_RATE_CLIENT || by == ING_RATE_TENANT ? value.len : 0; /* from there on letter case does not matter */
    if (by == ING_RATE_LOGIN)
        folded = PR_MIN(pr_slice_rfind(value, '@'), value.len);
    for (size_t i = 0; i < value.len; i++)
        k.bytes[k.len++] = i < folded ? value.ptr[i] : pr_lower(value.ptr[i]);
    return k;
}

static void mask(uint8_t address[16], unsigned prefix)
{
    for (unsigned i = 0; i < 16; i++) {
        unsigned keep = prefix > i * 8 ? PR_MIN(prefix - i * 8, 8U) : 0;
        address[i] = (uint8_t)(address[i] & (0xff00U >> keep));
    }
}

/* An address or a domain (also .example.com) with its domain in A-labels, so that both spellings count together. */
static struct pr_slice plain_name(struct pr_slice name, struct pr_buf *room)
{
    size_t begin = pr_slice_rfind(name, '@') + 1; /* 0: no local part */
    begin += begin < name.len && name.ptr[begin] == '.';
    if (pr_is_ascii(pr_slice_from(name, begin)))
        return name;
    pr_buf_add(room, pr_slice_head(name, begin));
    pr_mail_domain_normalize(pr_slice_from(name, begin), room);
    return pr_buf_slice(room);
}

/* kind: the prefix length of a network, otherwise 0. "*" is stored like a name; no real name equals it. */
static struct key key_of_rule(const struct ing_rate_rule *rule)
{
    uint8_t network[16];
    if (rule->by == ING_RATE_SENDER || rule->by == ING_RATE_SENDER_DOMAIN || rule->by == ING_RATE_LOGIN) {
        struct pr_buf room = {0};
        struct key k = make_key(rule->of, rule->by, 0, plain_name(rule->match, &room));
        pr_buf_fini(&room);
        return k;
    }
    if (rule->by != ING_RATE_CLIENT || pr_slice_eq_str(rule->match, "*"))
        return make_key(rule->of, rule->by, 0, rule->match);
    memcpy(network, rule->network, sizeof network);
    mask(network, rule->prefix);
    return make_key(rule->of, rule->by, rule->prefix + 1, pr_slice(network, sizeof network));
}

static char *label_of(const struct ing_rate_rule *rule)
{
    return pr_strdup_printf("%s %s %.*s", ing_rate_of_names[rule->of], ing_rate_by_names[rule->by], PR_SLICE_ARG(rule->match));
}

static char *standard_text(const struct ing_rate_rule *rule)
{
    static const char *const whose[ING_RATE_BY_NR] = {
        [ING_RATE_CLIENT] = "your network", [ING_RATE_SENDER] = "this sender", [ING_RATE_SENDER_DOMAIN] = "this sender domain",
        [ING_RATE_LOGIN] = "this login",    [ING_RATE_TENANT] = "this account",
    };
    return pr_strdup_printf("Too %s %s from %s, try again later", rule->of == ING_RATE_BYTES ? "much" : "many",
                            rule->of == ING_RATE_BYTES ? "data" : ing_rate_of_names[rule->of], whose[rule->by]);
}

void ing_rate_rules_add(struct ing_rate_rules *r, const struct ing_rate_rule *rule)
{
    struct key k = key_of_rule(rule);
    pr_assert(rule->of < ING_RATE_OF_NR && rule->by < ING_RATE_BY_NR && rule->prefix <= ALL_BITS);
    if (pr_map_get_str(&r->table, pr_slice(k.bytes, k.len)) != NULL)
        return;
    struct ing_rate_rule *copy = pr_memdup(rule, sizeof *rule);
    copy->match = pr_slice(pr_strndup(rule->match.ptr, rule->match.len), rule->match.len);
    copy->label = label_of(rule);
    bool connect = rule->of == ING_RATE_CONNECTIONS;
    copy->refusal = (struct mail_reply){connect ? 421 : 450, connect ? "4.7.0" : "4.7.1",
                                        rule->refusal.text == NULL ? standard_text(rule) : pr_strdup(rule->refusal.text)};
    (void)pr_map_put_str(&r->table, pr_slice(k.bytes, k.len), copy);
    r->n[rule->of]++;
    if (k.bytes[2] != 0)
        r->prefixes[rule->of][rule->prefix] = true;
}

bool ing_rate_rules_empty(const struct ing_rate_rules *r, enum ing_rate_of of)
{
    return r == NULL || r->n[of] == 0;
}

/* ---- look-up ---- */

static const struct ing_rate_rule *get(const struct ing_rate_rules *r, enum ing_rate_of of, enum ing_rate_by by, unsigned kind,
                                       struct pr_slice value)
{
    struct key k = make_key(of, by, kind, value);
    return pr_map_get_str(&r->table, pr_slice(k.bytes, k.len));
}

static const struct ing_rate_rule *any(const struct ing_rate_rules *r, enum ing_rate_of of, enum ing_rate_by by)
{
    return get(r, of, by, 0, PR_SLICE_LIT("*"));
}

static const struct ing_rate_rule *by_client(const struct ing_rate_rules *r, enum ing_rate_of of,
                                             const struct ing_rate_subject *s)
{
    if (s->client == NULL)
        return NULL;
    for (unsigned prefix = ALL_BITS + 1; prefix-- > 0;) {
        uint8_t network[16];
        if (!r->prefixes[of][prefix])
            continue;
        memcpy(network, s->client, sizeof network);
        mask(network, prefix);
        const struct ing_rate_rule *rule = get(r, of, ING_RATE_CLIENT, prefix + 1, pr_slice(network, sizeof network));
        if (rule != NULL)
            return rule;
    }
    return s->trusted ? NULL : any(r, of, ING_RATE_CLIENT);
}

static const struct ing_rate_rule *by_name(const struct ing_rate_rules *r, enum ing_rate_of of, enum ing_rate_by by,
                                           struct pr_slice name)
{
    if (name.len == 0)
        return NULL;
    const struct ing_rate_rule *rule = get(r, of, by, 0, name);
    /* .example.com for a.b.example.com, and not for example.com */
    for (struct pr_slice rest = name; by == ING_RATE_SENDER_DOMAIN && rule == NULL;) {
        size_t dot = pr_slice_find(pr_slice_from(rest, PR_MIN(rest.len, (size_t)1)), '.');
        if (dot == SIZE_MAX)
            break;
        rest = pr_slice_from(rest, dot + 1);
        rule = get(r, of, by, 0, rest);
    }
    return rule != NULL ? rule : any(r, of, by);
}

/* ---- names ---- */

static void add_address(struct pr_buf *out, const uint8_t a[16], unsigned prefix)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (memcmp(a, mapped, sizeof mapped) == 0) {
        pr_buf_printf(out, "%u.%u.%u.%u", a[12], a[13], a[14], a[15]);
        if (prefix < ALL_BITS)
            pr_buf_printf(out, "/%u", prefix - V4_BITS);
        return;
    }
    unsigned groups = PR_MIN((prefix + 15) / 16, 8U);
    for (unsigned i = 0; i < groups; i++)
        pr_buf_printf(out, "%s%x", i == 0 ? "" : ":", (unsigned)a[i * 2] << 8 | a[i * 2 + 1]);
    if (groups < 8)
        pr_buf_str(out, "::");
    if (prefix < ALL_BITS)
        pr_buf_printf(out, "/%u", prefix);
}

void ing_rate_client_text(const uint8_t client[16], unsigned prefix_v4, unsigned prefix_v6, struct pr_buf *out)
{
    uint8_t a[16];
    memcpy(a, client, sizeof a);
    bool v4 = true;
    for (unsigned i = 0; i < 12; i++)
        v4 = v4 && a[i] == (i < 10 ? 0 : 0xff);
    unsigned prefix = v4 ? V4_BITS + prefix_v4 : prefix_v6;
    mask(a, prefix);
    add_address(out, a, prefix);
}

static void add_name(struct pr_buf *out, const struct ing_rate_rule *rule, const struct ing_rate_subject *s,
                     struct pr_slice name)
{
    bool together = !rule->each && !pr_slice_eq_str(rule->match, "*");
    pr_buf_printf(out, "%s %s ", ing_rate_of_names[rule->of], ing_rate_by_names[rule->by]);
    if (together) {
        pr_buf_add(out, rule->match);
    } else if (rule->by == ING_RATE_CLIENT) {
        ing_rate_client_text(s->client, rule->prefix_v4, rule->prefix_v6, out);
    } else {
        /* Fold the case: a sender could write its own name in many ways. */
        bool fold = rule->by == ING_RATE_SENDER || rule->by == ING_RATE_SENDER_DOMAIN;
        for (size_t i = 0; i < name.len; i++)
            pr_buf_char(out, fold ? pr_lower(name.ptr[i]) : name.ptr[i]);
    }
}

static struct pr_slice domain_of(struct pr_slice mailbox)
{
    size_t at = pr_slice_rfind(mailbox, '@');
    struct pr_slice domain = at == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(mailbox, at + 1);
    if (domain.len > 0 && domain.ptr[domain.len - 1] == '.')
        domain.len--;
    return domain;
}

size_t ing_rate_rules_find(const struct ing_rate_rules *r, enum ing_rate_of of, const struct ing_rate_subject *s,
                           struct pr_buf *text, struct ing_rate_match out[ING_RATE_BY_NR])
{
    struct pr_buf room = {0}, more = {0};
    const struct pr_slice sender = plain_name(s->sender, &room);
    const struct pr_slice names[ING_RATE_BY_NR] = {
        [ING_RATE_SENDER] = sender,
        [ING_RATE_SENDER_DOMAIN] = domain_of(sender),
        [ING_RATE_LOGIN] = plain_name(s->login, &more),
        [ING_RATE_TENANT] = s->tenant.len > 0 || s->login.len == 0 ? s->tenant : PR_SLICE_LIT("default"),
    };
    size_t at[ING_RATE_BY_NR + 1] = {0}, n = 0;
    pr_buf_clear(text);
    if (ing_rate_rules_empty(r, of)) {
        pr_buf_fini(&room);
        pr_buf_fini(&more);
        return 0;
    }
    for (unsigned by = 0; by < ING_RATE_BY_NR; by++) {
        const struct ing_rate_rule *rule = by == ING_RATE_CLIENT ? by_client(r, of, s) : by_name(r, of, by, names[by]);
        if (rule == NULL || rule->limit.count == 0)
            continue;
        add_name(text, rule, s, names[by]);
        out[n].rule = rule;
        at[++n] = text->len;
    }
    for (size_t i = 0; i < n; i++)
        out[i].name = pr_slice(text->ptr + at[i], at[i + 1] - at[i]);
    pr_buf_fini(&room);
    pr_buf_fini(&more);
    return n;
}

/* The keys to look up in tables, in Postfix's order (access(5)), and the meaning of the values. */
#include "common/base/scan.h"
#include "common/filter/access/access_internal.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

void pr_access_keys_clear(struct access_keys *k)
{
    pr_buf_clear(&k->text);
    k->n = 0;
}

void pr_access_keys_fini(struct access_keys *k) { pr_buf_fini(&k->text); }

struct pr_slice pr_access_key(const struct access_keys *k, size_t i)
{
    return pr_slice(k->text.ptr + k->keys[i].at, k->keys[i].len);
}

/* Adds a key made of two parts. */
static void add(struct access_keys *k, struct pr_slice a, struct pr_slice b)
{
    pr_assert(k->n < ACCESS_KEYS_MAX);
    if (a.len + b.len == 0)
        return;
    k->keys[k->n].at = k->text.len;
    k->keys[k->n++].len = a.len + b.len;
    pr_buf_add(&k->text, a);
    pr_buf_add(&k->text, b);
}

static const struct pr_slice nothing = {"", 0};

/* Adds the name, then the domains above it. */
void pr_access_keys_domain(struct access_keys *k, struct pr_slice domain, bool whole)
{
    if (domain.len > 0 && domain.ptr[domain.len - 1] == '.')
        domain.len--;
    add(k, domain, nothing);
    if (whole || (domain.len > 0 && domain.ptr[0] == '['))
        return;
    for (size_t labels = pr_domain_labels(domain); labels-- > 1;) {
        domain = pr_slice_from(domain, pr_slice_find(domain, '.') + 1);
        if (labels <= ACCESS_PARENTS_MAX)
            add(k, k->dotted ? PR_SLICE_LIT(".") : nothing, domain);
    }
}

/* 192.0.2.7, 192.0.2, 192.0, 192; the same with the groups of IPv6. */
void pr_access_keys_address(struct access_keys *k, struct pr_slice address, bool whole)
{
    char separator = pr_slice_find(address, ':') == SIZE_MAX ? '.' : ':';
    add(k, address, nothing);
    while (!whole) {
        size_t at = pr_slice_rfind(address, separator);
        if (at == SIZE_MAX)
            return;
        address = pr_slice_head(address, at);
        if (address.len > 0 && address.ptr[address.len - 1] != separator)
            add(k, address, nothing);
    }
}

/* user+ext@domain, user@domain, domain and those above it, user+ext@, user@; the null sender is "<>". */
void pr_access_keys_mailbox(struct access_keys *k, const struct mail_address *a, const char *delimiter, bool whole)
{
    if (a->kind == MAIL_ADDRESS_NULL) {
        add(k, PR_SLICE_LIT("<>"), nothing);
        return;
    }
    char plain[MAIL_LOCAL_MAX];
    struct pr_slice local = pr_mail_local_plain(a->local, plain), user = local,
                    behind = pr_slice_from(a->text, a->local.len);
    add(k, local, behind);
    if (whole)
        return;
    for (const char *d = delimiter == NULL ? "" : delimiter; *d != '\0' && user.len == local.len; d++) {
        size_t at = pr_slice_find(local, *d);
        if (at != SIZE_MAX && at > 0 && local.ptr[0] != '"')
            user.len = at;
    }
    if (a->kind != MAIL_ADDRESS_LOCAL) {
        if (user.len < local.len)
            add(k, user, behind);
        pr_access_keys_domain(k, a->domain, false);
    }
    add(k, local, PR_SLICE_LIT("@"));
    if (user.len < local.len)
        add(k, user, PR_SLICE_LIT("@"));
}

void pr_access_keys_text(struct access_keys *k, struct pr_slice text) { add(k, text, nothing); }

void pr_access_keys_user(struct access_keys *k, const struct mail_address *a, const char *delimiters, bool bare)
{
    char plain[MAIL_LOCAL_MAX];
    struct pr_slice local = pr_mail_local_plain(a->local, plain), user = local;
    struct pr_buf domain = {NULL, 0, 0};
    pr_buf_char(&domain, '@');
    pr_mail_domain_normalize(access_domain(a), &domain);
    for (size_t i = 1; i < local.len && user.len == local.len && local.ptr[0] != '"' && delimiters != NULL; i++)
        if (strchr(delimiters, local.ptr[i]) != NULL)
            user.len = i;
    add(k, local, pr_buf_slice(&domain));
    if (user.len < local.len)
        add(k, user, pr_buf_slice(&domain));
    if (bare && user.len < local.len)
        add(k, local, nothing);
    if (bare)
        add(k, user, nothing);
    add(k, nothing, pr_buf_slice(&domain));
    pr_buf_fini(&domain);
}

static bool has_argument(const struct access_action *a)
{
    struct mail_address address;
    struct pr_slice rest;
    if (a->extra != ACCESS_REDIRECT && a->extra != ACCESS_BCC)
        return true;
    return pr_mail_address_parse(a->text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &address, &rest) == 0 && rest.len == 0 &&
           address.domain.len > 0;
}

bool pr_access_action_parse(struct pr_slice value, struct access_action *ret)
{
    static const struct {
        const char *word;
        enum pr_access_then then;
        enum access_extra extra;
    } words[] = {
        {"OK", PR_THEN_PERMIT, ACCESS_NOTHING},
        {"PERMIT", PR_THEN_PERMIT, ACCESS_NOTHING},
        {"RELAY", PR_THEN_PERMIT, ACCESS_NOTHING}, /* Sendmail's word, which Postfix reads as OK */
        {"DUNNO", PR_THEN_AUTO, ACCESS_NOTHING},
        {"REJECT", PR_THEN_REJECT, ACCESS_NOTHING},
        {"DEFER", PR_THEN_DEFER, ACCESS_NOTHING},
        {"WARN", PR_THEN_WARN, ACCESS_NOTHING},
        {"INFO", PR_THEN_WARN, ACCESS_NOTHING},
        {"DEFER_IF_PERMIT", PR_THEN_AUTO, ACCESS_DEFER_IF_PERMIT},
        {"HOLD", PR_THEN_AUTO, ACCESS_HOLD},
        {"PREPEND", PR_THEN_AUTO, ACCESS_PREPEND},
        {"DEFER_IF_REJECT", PR_THEN_AUTO, ACCESS_DEFER_IF_REJECT},
        {"DISCARD", PR_THEN_PERMIT, ACCESS_DISCARD},
        {"REDIRECT", PR_THEN_AUTO, ACCESS_REDIRECT},
        {"BCC", PR_THEN_AUTO, ACCESS_BCC},
        {"FILTER", PR_THEN_AUTO, ACCESS_FILTER},
    };
    size_t end = 0;
    value = pr_slice_trim(value);
    while (end < value.len && value.ptr[end] != ' ' && value.ptr[end] != '\t')
        end++;
    struct pr_slice word = pr_slice_head(value, end);
    *ret = (struct access_action){.text = pr_slice_trim(pr_slice_from(value, end))};
    for (size_t i = 0; i < PR_ARRAY_LEN(words); i++)
        if (pr_slice_ieq_str(word, words[i].word)) {
            ret->then = words[i].then;
            ret->extra = words[i].extra;
            return has_argument(ret);
        }
    uint64_t code;
    if (word.len == 3 && pr_parse_u64(word, 599, &code) == 0 && code >= 400) {
        ret->code = (uint16_t)code;
        ret->then = code < 500 ? PR_THEN_DEFER : PR_THEN_REJECT;
        return true;
    }
    /* As in Postfix, a number means OK, for tables generated by other programs. A number with a text is an impossible
     * reply code. */
    bool number = pr_is_number(word) && ret->text.len == 0;
    ret->text = nothing;
    ret->then = PR_THEN_PERMIT;
    return number;
}

bool pr_access_action_read(const struct pr_config *config, struct pr_slice value, struct access_action *ret)
{
    return pr_access_action_parse(value, ret) && (ret->extra != ACCESS_FILTER || pr_config_filter(config, ret->text) != NULL);
}

bool pr_access_value_known(const struct pr_config *config, struct pr_slice value)
{
    struct access_action a;
    struct pr_arena arena = {0};
    bool known = pr_access_action_read(config, value, &a) || pr_access_value_rules(config, value, &arena) != NULL;
    pr_arena_fini(&arena);
    return known;
}

/* One table may serve the screen and a restriction list, so OK counts too. */
enum pr_access_screen pr_access_screen_value(struct pr_slice value)
{
    struct access_action a;
    if (!pr_access_action_parse(value, &a) || a.extra != ACCESS_NOTHING || pr_is_digit(pr_slice_trim(value).ptr[0]))
        return PR_ACCESS_SCREEN_UNKNOWN;
    if (a.then == PR_THEN_PERMIT || a.then == PR_THEN_REJECT)
        return a.then == PR_THEN_PERMIT ? PR_ACCESS_SCREEN_PERMIT : PR_ACCESS_SCREEN_REJECT;
    return a.then == PR_THEN_AUTO ? PR_ACCESS_SCREEN_DUNNO : PR_ACCESS_SCREEN_UNKNOWN;
}

#include "common/customers/domain/keys.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/customers/claim.h"
#include "common/customers/domain/domain.h"
#include "common/mailauth/dkim/key.h"

const char *const pr_domain_delegated_selectors[2] = {"pr1", "pr2"};

int pr_domain_key_read(struct pr_slice pem, struct pr_arena *arena, struct cust_key *ret, const char **reterr_text)
{
    struct dkim_key *key = NULL;
    struct pr_buf record = {0};
    PR_TRY(pr_dkim_key_parse_published(pem, &key, reterr_text));
    int rc = pr_dkim_key_is_pair(key) ? pr_dkim_key_record(key, &record) : PR_EPARSE;
    *reterr_text = "cannot derive a matching public key from it";
    if (rc == 0)
        *ret = (struct cust_key){.record = pr_arena_format(arena, "%s", pr_buf_cstr(&record)),
                                 .private_key = {.bytes = pr_arena_dup(arena, pem)}};
    pr_dkim_key_free(key);
    pr_buf_fini(&record);
    return rc;
}

int pr_domain_key_make(unsigned bits, struct pr_arena *arena, struct cust_key *ret)
{
    struct pr_buf pem = {0};
    const char *why;
    int rc = pr_dkim_key_generate(DKIM_RSA_SHA256, bits, &pem);
    if (rc == 0)
        rc = pr_domain_key_read(pr_buf_slice(&pem), arena, ret, &why);
    pr_dkim_key_wipe(&pem);
    return rc == 0 ? 0 : PR_EIO;
}

bool pr_domain_is_delegated(const struct cust_domain *d, struct pr_slice selector)
{
    return d->delegation.len > 0 && (pr_slice_eq_str(selector, pr_domain_delegated_selectors[0]) ||
                                     pr_slice_eq_str(selector, pr_domain_delegated_selectors[1]));
}

static bool is_in_use(const struct cust_domain *d, struct pr_slice selector)
{
    for (size_t i = 0; i < d->n_keys; i++)
        if (pr_slice_eq(d->keys[i].selector, selector))
            return true;
    return false;
}

/* Empty: both are in use. */
static struct pr_slice free_delegated_selector(const struct cust_domain *d)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(pr_domain_delegated_selectors); i++)
        if (!is_in_use(d, pr_slice_str(pr_domain_delegated_selectors[i])))
            return pr_slice_str(pr_domain_delegated_selectors[i]);
    return pr_slice(NULL, 0);
}

/* It depends on the key, so that no resolver has an earlier key under that name. */
static struct pr_slice new_selector(const struct cust_domain *d, const struct cust_key *key, pr_wall now,
                                    struct pr_arena *arena)
{
    struct pr_civil day = pr_civil_utc(now);
    for (uint64_t seed = 0;; seed++) {
        struct pr_slice selector = pr_arena_format(arena, "pr%04d%02d-%04x", day.year, day.month,
                                                   (unsigned)(pr_hash(key->record, seed) & 0xffff));
        if (!is_in_use(d, selector))
            return selector;
    }
}

bool pr_domain_has_room(const struct cust_domain *d)
{
    return pr_domain_key(d, CUST_KEY_NEXT) == NULL && d->n_keys < CUST_KEYS_MAX &&
           (d->delegation.len == 0 || free_delegated_selector(d).len > 0);
}

void pr_domain_key_add(struct cust_domain *d, struct cust_key key, pr_wall now, struct pr_arena *arena)
{
    pr_assert(pr_domain_has_room(d));
    if (key.selector.len == 0)
        key.selector = d->delegation.len > 0 ? free_delegated_selector(d) : new_selector(d, &key, now, arena);
    key.state = d->n_keys == 0 ? CUST_KEY_SIGNING : CUST_KEY_NEXT;
    key.created = key.since = now;
    d->keys[d->n_keys++] = key;
}

struct pr_slice pr_domain_key_name(const struct cust_object *domain, struct pr_slice selector, struct pr_arena *arena)
{
    return pr_arena_format(arena, "%.*s._domainkey.%.*s", PR_SLICE_ARG(selector),
                           PR_SLICE_ARG(pr_cust_plain_name(domain)));
}

struct pr_slice pr_domain_key_target(const struct cust_domain *d, struct pr_slice selector, struct pr_arena *arena)
{
    return pr_arena_format(arena, "%.*s.%.*s", PR_SLICE_ARG(selector), PR_SLICE_ARG(d->delegation));
}

#include "common/customers/domain/domain.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "common/customers/domain/keys.h"
#include "common/mail/address.h"

/* The names of its records must fit into the DNS too. */
enum { DNS_NAME_LEN = 253, NAME_LEN = 200, PEM_LEN = 8192, DELEGATION_OCTETS = 12 };

const char *const pr_domain_state_names[3] = {"pending", "verified", "broken"};
const char *const pr_domain_key_state_names[3] = {"next", "signing", "retired"};
const char *const pr_domain_finding_names[4] = {"unchecked", "good", "missing", "wrong"};
const char *const pr_domain_record_names[CUST_RECORD_NR] = {"dkim", "return_path", "spf", "dmarc"};

static int refuse(struct domain_fault *fault, const char *field, const char *text)
{
    *fault = (struct domain_fault){field, text};
    return PR_EPARSE;
}

static int take_names(const struct pr_config *c, const struct domain_wish *wish, struct pr_arena *arena,
                      struct cust_object *o, struct domain_fault *fault)
{
    struct pr_slice given =
        wish->return_path.len > 0 ? wish->return_path : pr_slice_str(c->customers.domains.return_path);
    struct pr_slice rest, label = pr_slice_cut(pr_slice(pr_arena_lower(arena, given), given.len), '.', &rest);
    size_t dot = pr_slice_rfind(wish->name, '.');
    if (dot == SIZE_MAX || dot + 1 == wish->name.len || pr_is_digit(wish->name.ptr[dot + 1]) ||
        !pr_mail_domain_valid(wish->name, false))
        return refuse(fault, "name", "it must be a domain name, like example.com");
    if (wish->name.len > NAME_LEN)
        return refuse(fault, "name", "it may have 200 characters at most");
    if (!pr_conf_selector_valid(label) || !pr_all_alnum(label, "-") ||
        (rest.ptr != NULL && !pr_slice_eq(rest, wish->name)) || label.len + 1 + wish->name.len > DNS_NAME_LEN)
        return refuse(fault, "return_path", "it must be one label in front of the domain, like bounces");
    o->name = pr_arena_dup(arena, wish->name);
    o->tenant = pr_arena_dup(arena, wish->tenant);
    o->as_domain.return_path = pr_arena_format(arena, "%.*s.%.*s", PR_SLICE_ARG(label), PR_SLICE_ARG(wish->name));
    return 0;
}

static int take_key(const struct domain_wish *wish, struct pr_arena *arena, struct cust_key *key,
                    struct domain_fault *fault)
{
    const char *why = "too large for a key";
    if (wish->selector.len == 0)
        return refuse(fault, "selector", "an imported key needs the selector under which it is published");
    if (wish->private_key.len == 0)
        return refuse(fault, "private_key", "a selector requires its private key");
    if (!pr_conf_selector_valid(wish->selector) ||
        wish->selector.len + strlen("._domainkey.") + wish->name.len > DNS_NAME_LEN)
        return refuse(fault, "selector", "it must consist of letters, digits and hyphens, like 2026-11");
    if (wish->private_key.len > PEM_LEN || pr_domain_key_read(wish->private_key, arena, key, &why) != 0)
        return refuse(fault, "private_key", why);
    key->selector = pr_slice(pr_arena_lower(arena, wish->selector), wish->selector.len);
    return 0;
}

/* It depends on the tenant: aliases that an earlier owner has left in the DNS must prove nothing for another. */
static int delegate(const char *zone, bool at_random, struct cust_object *o, struct pr_arena *arena)
{
    unsigned char digest[EVP_MAX_MD_SIZE];
    char label[2 * DELEGATION_OCTETS + 1];
    struct pr_slice both = pr_arena_format(arena, "%.*s %.*s", PR_SLICE_ARG(o->name), PR_SLICE_ARG(o->tenant));
    if ((at_random ? RAND_bytes(digest, DELEGATION_OCTETS)
                   : EVP_Digest(both.ptr, both.len, digest, NULL, EVP_sha256(), NULL)) != 1)
        return PR_EIO;
    pr_hex_write(digest, DELEGATION_OCTETS, label);
    o->as_domain.delegation = pr_arena_format(arena, "%.*s.%s", 2 * DELEGATION_OCTETS, label, zone);
    return 0;
}

int pr_domain_check(const struct pr_config *c, const struct domain_wish *wish, struct pr_arena *arena,
                    struct cust_object *ret, struct domain_fault *reterr)
{
    struct cust_key unused;
    *ret = (struct cust_object){.kind = CUST_DOMAIN};
    PR_TRY(take_names(c, wish, arena, ret, reterr));
    return wish->private_key.len > 0 || wish->selector.len > 0 ? take_key(wish, arena, &unused, reterr) : 0;
}

int pr_domain_new(const struct pr_config *c, const struct domain_wish *wish, struct pr_arena *arena,
                  struct cust_object *ret, struct domain_fault *reterr)
{
    const struct pr_conf_sending_domains *how = &c->customers.domains;
    struct cust_key key;
    *ret = (struct cust_object){.kind = CUST_DOMAIN, .as_domain = {.state = CUST_DOMAIN_PENDING}};
    *reterr = (struct domain_fault){"private_key", "key generation failed"};
    PR_TRY(take_names(c, wish, arena, ret, reterr));
    if (wish->private_key.len > 0 || wish->selector.len > 0)
        PR_TRY(take_key(wish, arena, &key, reterr));
    else if (wish->made != NULL)
        key = *wish->made;
    else
        PR_TRY(pr_domain_key_make(how->key_bits, arena, &key));
    if (how->delegation_zone != NULL)
        PR_TRY(delegate(how->delegation_zone, wish->new_targets, ret, arena));
    pr_domain_key_add(&ret->as_domain, key, wish->now, arena);
    return 0;
}

/* zone.h - a small DNS for tests: lines "NAME TYPE VALUE". Several lines of a name and type are several records. A name
 * with the type FAILED gets no answer, one with LATER gets it at the second question. */
#ifndef PR_TESTS_ZONE_H
#define PR_TESTS_ZONE_H

#include <arpa/inet.h>
#include <stdio.h>

#include "common/base/buf.h"
#include "common/mailauth/policy/ask.h"

enum { ZONE_RECORDS = 64, ZONE_ANSWERS = 256 };

struct zone {
    const char *const *lines; /* ends with NULL */
    struct {
        struct policy_answer a;
        struct pr_slice texts[ZONE_RECORDS];
        struct in6_addr addrs[ZONE_RECORDS];
    } answers[ZONE_ANSWERS];
    size_t n;
    uint64_t seen; /* names with LATER that were asked for, as bits of their lines */
};

static inline struct in6_addr zone_address(const char *text)
{
    struct in6_addr a = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    if (inet_pton(AF_INET, text, &a.s6_addr[12]) != 1 && inet_pton(AF_INET6, text, &a) != 1)
        return in6addr_any;
    return a;
}

static inline const struct policy_answer *zone_ask(void *data, enum policy_type type, struct pr_slice name)
{
    static const char *const types[POLICY_TYPE_NR] = {"TXT", "A", "AAAA", "MX", "PTR", "SOA"};
    struct zone *z = data;
    size_t at = z->n++ % ZONE_ANSWERS, n = 0;
    bool known = false, failed = false;
    for (size_t i = 0; z->lines[i] != NULL; i++) {
        struct pr_slice value, rest, owner = pr_slice_cut(pr_slice_str(z->lines[i]), ' ', &rest);
        struct pr_slice kind = pr_slice_cut(rest, ' ', &value);
        if (!pr_slice_ieq(owner, name))
            continue;
        known = true;
        failed = failed || pr_slice_eq_str(kind, "FAILED");
        if (pr_slice_eq_str(kind, "LATER") && (z->seen & (1ULL << i)) == 0) {
            z->seen |= 1ULL << i;
            return NULL;
        }
        if (!pr_slice_eq_str(kind, types[type]) || n == ZONE_RECORDS)
            continue;
        z->answers[at].texts[n] = value;
        if (type == POLICY_A || type == POLICY_AAAA)
            z->answers[at].addrs[n] = zone_address(value.ptr);
        n++;
    }
    z->answers[at].a = (struct policy_answer){failed  ? POLICY_FAILED
                                              : known ? POLICY_ANSWERED
                                                      : POLICY_NO_NAME,
                                              failed ? 0 : n, z->answers[at].texts, z->answers[at].addrs, NULL};
    return &z->answers[at].a;
}

#endif

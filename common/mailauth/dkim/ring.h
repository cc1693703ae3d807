/* ring.h - which keys sign for a domain: loaded once, shared by threads, replaced as a whole by a reload.
 *
 * Owns: its keys. Thread: look-ups and references on any; nothing changes after pr_dkim_ring_new. Errors: a key that
 * cannot be loaded stays in the ring without `key`, so that its mail is not sent unsigned by mistake. */
#ifndef PR_DKIM_RING_H
#define PR_DKIM_RING_H

#include <stdbool.h>

#include "common/mailauth/dkim/key.h"

struct dkim_ring_spec {
    const char *pattern; /* example.com, .example.com (below it), or "*"; lower case */
    const char *selector, *key_file;
    const char *domain; /* d=; NULL: the pattern without its dot, or for "*" the domain being looked up */
    bool typed;         /* the key must be of this algorithm */
    enum dkim_algorithm algorithm;
};

struct dkim_ring_key {
    char *pattern, *selector, *key_file;
    char *domain;               /* d=, or NULL: the domain being looked up */
    struct dkim_key *key;       /* NULL: it could not be loaded */
    const char *why;            /* then the reason: static text */
    struct dkim_ring_key *next; /* next key with the same pattern */
};

struct dkim_ring;
/* before: a ring whose keys are shared where their files have not changed; or NULL. */
struct dkim_ring *pr_dkim_ring_new(const struct dkim_ring_spec *specs, size_t n, const struct dkim_ring *before);
void pr_dkim_ring_free(struct dkim_ring *r);
size_t pr_dkim_ring_count(const struct dkim_ring *r);
const struct dkim_ring_key *pr_dkim_ring_at(const struct dkim_ring *r, size_t i);
/* Returns the first key of the most specific pattern (exact, then the longest suffix, then "*"); `next` has the others.
 * NULL: none. domain must be lower case and ASCII. */
const struct dkim_ring_key *pr_dkim_ring_find(const struct dkim_ring *r, struct pr_slice domain);

#endif

/* record.h - the recent results of attempts, each with the traits of its mail and of its path.
 *
 * A failure makes all its traits suspect, and a later success clears those that it shares. Back-offs (charge.h),
 * bounces (streak.h), pauses (pause.h), rates (group_rates.h) and our own faults (reach.h) are judged by it.
 *
 * Owns: its entries. Thread: one at a time. Errors: none. */
#ifndef PR_DELIVERER_CORE_RECORD_H
#define PR_DELIVERER_CORE_RECORD_H

#include "common/base/clock.h"
#include "common/base/lru.h"

/* From narrow to wide. */
enum dlv_trait {
    TRAIT_RECIPIENT,
    TRAIT_MESSAGE,
    TRAIT_CONTENT, /* the same for the messages of one mailing, whether or not it names a campaign */
    TRAIT_DOMAIN,  /* of the recipient */
    TRAIT_CAMPAIGN,
    TRAIT_SENDER, /* the address in the envelope, with the class */
    TRAIT_AUTHOR, /* the domain in From */
    TRAIT_SENDER_DOMAIN,
    TRAIT_TENANT,
    TRAIT_HOST, /* the MX host or relay */
    TRAIT_SOURCE,
    TRAIT_DELIVERER,
    TRAIT_DESTINATION,
    TRAIT_NR
};
#define TRAIT_BIT(trait) (1U << (trait))
#define TRAITS_OF_MAIL (TRAIT_BIT(TRAIT_HOST) - 1)
#define TRAITS_OF_ONE_MESSAGE (TRAIT_BIT(TRAIT_RECIPIENT) | TRAIT_BIT(TRAIT_MESSAGE))
#define TRAITS_OF_GROUPS (TRAITS_OF_MAIL & ~TRAITS_OF_ONE_MESSAGE & ~TRAIT_BIT(TRAIT_CONTENT))

struct dlv_trait_names {
    struct pr_slice of[TRAIT_NR];
};
struct dlv_traits {
    uint64_t of[TRAIT_NR]; /* hashes; 0: the mail has no such trait, which explains nothing */
};
/* Letter case does not matter. */
uint64_t dlv_trait_hash(struct pr_slice name);
struct dlv_traits dlv_traits_hash(const struct dlv_trait_names *names);

enum dlv_entry_kind {
    ENTRY_DELIVERED,
    ENTRY_THROTTLED, /* a deferral that counts towards a rate */
    ENTRY_FAILED,    /* the host may be out of order; any ordinary reply clears it */
    ENTRY_REFUSED,   /* only a delivery clears it */
    ENTRY_KIND_NR
};
struct dlv_entry {
    struct dlv_traits traits;
    uint64_t reply; /* the same for refusals that are alike */
    pr_mono first, last, probed;
    unsigned attempts;
    unsigned suspects;   /* its traits that no success has cleared */
    bool isolated;       /* other mail has succeeded since */
    bool perhaps_chance; /* it was charged for one earlier failure, and no later attempt has succeeded */
};
enum { DLV_ENTRIES_MAX = 32, DLV_PAUSE_AFTER = 8 /* failures with a common trait */ };
struct dlv_entries {
    struct dlv_entry *items; /* sorted by `last` */
    unsigned n;
};
#define DLV_ENTRIES_EACH(e, list)                                                                                      \
    for (struct dlv_entry *e = (list).items; (list).n > 0 && (e) < (list).items + (list).n; (e)++)

/* All zero is empty. */
struct dlv_record {
    struct dlv_entries of[ENTRY_KIND_NR];
    pr_mono backed_off, resumes, gives_way; /* the last back-off of the whole path */
    uint64_t reported_reply;                /* the refusal that the operator has been told of; 0: none */
    unsigned reported_groups;               /* as in its streak */
};
void dlv_record_fini(struct dlv_record *r);

/* Keeps a record for each destination, source and deliverer, and forgets those that are least in use. */
void dlv_records_init(struct pr_lru *records);
/* The result is valid until the next call. */
struct dlv_record *dlv_records_open(struct pr_lru *records, const struct dlv_traits *t, pr_mono now);

/* Mail that is being judged, and the record of its path. */
struct dlv_subject {
    struct dlv_record *record;
    struct dlv_trait_names names;
    struct dlv_traits traits;
};

/* NULL: this mail has not had that result. */
struct dlv_entry *dlv_record_find(const struct dlv_record *r, enum dlv_entry_kind kind, const struct dlv_traits *t,
                                  uint64_t reply);
/* A repeated failure renews its entry. */
struct dlv_entry *dlv_record_add(struct dlv_record *r, enum dlv_entry_kind kind, const struct dlv_traits *t,
                                 uint64_t reply, pr_mono now);
void dlv_record_clear(struct dlv_record *r, enum dlv_entry_kind kind, const struct dlv_traits *success);
struct dlv_entries dlv_record_recent(const struct dlv_record *r, enum dlv_entry_kind kind, uint64_t within_ms,
                                     pr_mono now);

/* The traits of t that the entry makes suspect. */
unsigned dlv_entry_suspects(const struct dlv_entry *e, const struct dlv_traits *t);
unsigned dlv_entries_sharing(struct dlv_entries list, const struct dlv_traits *t, enum dlv_trait trait);

/* Failures that are unrelated to each other. Set only `apart` at the start. */
struct dlv_witnesses {
    unsigned apart, n; /* the traits that no two of them share */
    const struct dlv_traits *traits[DLV_ENTRIES_MAX + 1];
};
/* Does nothing if the entry is related to a witness. */
void dlv_witnesses_add(struct dlv_witnesses *w, const struct dlv_entry *e);

#endif

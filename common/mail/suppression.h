/* suppression.h - an entry of the suppression list, which mail it stops, and the question that an ingress asks about a recipient.
 *
 * Owns: nothing. Thread: any. Pure. */
#ifndef PR_MAIL_SUPPRESSION_H
#define PR_MAIL_SUPPRESSION_H

#include "common/mail/heard.h"
#include "common/mail/own_tenants.h"

enum { MAIL_SUPPRESS_NAME_MAX = 255 /* address, tenant, list */, MAIL_SUPPRESS_REASON_MAX = 200 };

/* An entry for the list "tag:a,b" stops mail with either tag. */
#define MAIL_TAG_LIST "tag:"
/* An unsubscribe link makes such an entry if it has this query. Mailgun's placeholder stands for such a link. */
#define MAIL_TAG_QUERY "?tags"
#define MAIL_TAG_PLACEHOLDER "%tag_unsubscribe_url%"
/* With these a link leaves all mail, or shows all lists. */
#define MAIL_ALL_QUERY "?all"
#define MAIL_LISTS_QUERY "?lists"
/* With its number, the list of one of SendGrid's groups. */
#define MAIL_GROUP_LIST "asm-"
/* 0: it is no such list. */
uint32_t pr_mail_list_group(struct pr_slice list);

/* Follows the name of a deleted tenant in the entries that go on protecting the recipients of its domains. */
#define MAIL_DELETED_TENANT " (deleted)"

static inline bool pr_mail_cause_is_opt_out(enum mail_cause cause)
{
    return cause == MAIL_CAUSE_COMPLAINT || cause == MAIL_CAUSE_UNSUBSCRIBE;
}

/* MAIL_CAUSE_NR: there is none of this name. */
enum mail_cause pr_mail_cause_named(struct pr_slice name);
/* The enhanced status, and a sentence for the sender. */
const char *pr_mail_cause_status(enum mail_cause cause);
const char *pr_mail_cause_text(enum mail_cause cause);
/* MAIL_CAUSE_NR: it is none of those. */
enum mail_cause pr_mail_cause_of_text(struct pr_slice text);

struct mail_suppression {
    struct pr_slice address;
    struct pr_slice tenant; /* empty: all tenants */
    struct pr_slice list;   /* empty: all mail of the tenant */
    enum mail_cause cause;
    struct pr_slice reason;   /* the remote host's or the operator's words */
    uint64_t at_ms, until_ms; /* until_ms 0: for ever */
    bool removed;             /* no entry, but the mark of a removal: it keeps out older entries that arrive late */
    enum mail_authority authority;
};

/* May a change with this authority replace or remove the entry? */
bool pr_mail_suppression_yields(const struct mail_suppression *e, enum mail_authority to);

/* The change of the list that an item stands for; false: none. One without a recipient only asks the list to drop what has ended. */
bool pr_mail_suppression_heard(const struct mail_heard *h, struct mail_suppression *ret);
/* The item for an entry or a removal; the second appends it. */
struct mail_heard pr_mail_suppression_item(const struct mail_suppression *e);
void pr_mail_suppression_encode(const struct mail_suppression *e, struct pr_buf *out);

#define MAIL_UNDONE "undone by the reader" /* the reason of that removal */
/* A reader's wish to take back her unsubscribe. The leader of shard 0 turns it into changes; as it is, it changes nothing. */
static inline bool pr_mail_heard_is_undo(const struct mail_heard *h)
{
    return h->kind == MAIL_EVENT_UNSUPPRESSED && h->recipient.len == 0 && h->orcpt.len > 0;
}

/* The mail that a recipient is about to get. */
struct mail_suppress_query {
    struct pr_slice address, tenant, list;
    enum mail_class class_;
    struct pr_slice tags; /* with commas between them */
    bool tenant_open; /* the message may still name another tenant: of this tenant's entries only dead addresses count */
    struct pr_slice domain; /* the stored sending domain; empty: none, or not known yet */
    uint64_t former_until_ms; /* not 0: a former tenant of the domain; only opt-outs up to then count */
    uint64_t reused_ms; /* not 0: another tenant has had the name since then, and its entries do not count */
    bool individual;    /* MAIL_AUDIENCE_INDIVIDUAL */
    struct own_tenants own;
};

/* All but the address. */
struct mail_suppress_query pr_mail_suppress_query_of(const struct mail_envelope *e);

/* For each cause the most urgent class that it stops; MAIL_CLASS_NR: none. */
struct mail_suppress_rules {
    enum mail_class stops[MAIL_CAUSE_NR];
};

/* e has the address of q, and its tenant or none. */
bool pr_mail_suppression_stops(const struct mail_suppression *e, const struct mail_suppress_query *q,
                               const struct mail_suppress_rules *rules, uint64_t now_ms);
/* Only mail that we send for our own clients: not what passes through, not reports, not callouts. */
bool pr_mail_is_suppressible(const struct mail_envelope *e);

/* Appends the one spelling of a mailbox: lower case, A-labels, no needless quotes. */
void pr_mail_suppression_address(struct pr_slice mailbox, struct pr_buf *out);
/* Is it local@domain, as a sender could give it? */
bool pr_mail_suppression_address_valid(struct pr_slice mailbox);

/* The question as the key of a note of at most `max` octets; the answer is the name of a cause. The list is left out if it does not
 * fit. False: it does not fit even so. Clears `out` first. */
bool pr_mail_suppress_query_format(const struct mail_suppress_query *q, size_t max, struct pr_buf *out);
/* False: the key is of another note. *ret borrows from it. */
bool pr_mail_suppress_query_parse(struct pr_slice key, struct mail_suppress_query *ret);

#endif

/* signing.h - DKIM for outgoing mail: chooses the keys and makes the signature fields (RFC 6376).
 *
 * It signs messages submitted by clients who may relay, and messages that Postrider wrote; other mail that passes
 * through is never signed, but may be sealed (RFC 8617).
 * Built once from a configuration, shared by all lanes, replaced as a whole by a reload.
 *
 * Owns: the parsed keys. Thread: any; nothing changes after dlv_signing_new. Errors: reported in the outcome. */
#ifndef PR_DELIVERER_SHELL_SIGNING_H
#define PR_DELIVERER_SHELL_SIGNING_H

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/conf/config.h"
#include "common/mailauth/dkim/canon.h"
#include "common/mail/envelope.h"
#include "deliverer/shell/metrics.h"

struct dlv_domain;
struct dlv_signing;

/* Keys that cannot be loaded are logged; mail that needs them fails. */
struct dlv_signing *dlv_signing_new(const struct pr_config *c, const struct dlv_signing *before, struct pr_log *log);
/* True if a key file exists but cannot be used, for example because other users may read it. A reload should then keep the
 * present keys. */
bool dlv_signing_is_bad(const struct dlv_signing *s);
/* True if a key of `before` is unusable in `now`. Both were made from the same configuration. */
bool dlv_signing_loses_a_key(const struct dlv_signing *now, const struct dlv_signing *before);
struct dlv_signing *dlv_signing_ref(struct dlv_signing *s);
void dlv_signing_unref(struct dlv_signing *s);

/* False: there is no key at all. domain: as in struct dlv_unsigned. */
bool dlv_signing_may_sign(const struct dlv_signing *s, const struct dlv_domain *domain);
/* Has the configuration keys for exactly this domain? They take the place of a sending domain's. */
bool dlv_signing_has_keys_for(const struct dlv_signing *s, struct pr_slice domain);
/* The body canonicalization; also valid without keys. */
enum dkim_canon dlv_signing_canon(const struct dlv_signing *s);

struct dlv_signing_outcome {
    enum dm_dkim result; /* DM_DKIM_SIGNED, or the reason why not */
    bool failed;         /* the message must not be sent as it is */
    bool lasting;        /* failed, and a later attempt would fail too */
    char text[200];      /* failed: the reason, for people */
};
/* Signatures from one attempt to the next (kept_signatures.h). */
struct dlv_kept {
    struct pr_slice before; /* used if they are still right */
    struct pr_buf after;    /* gets those that are used; the caller frees it */
};
struct dlv_unsigned {
    const struct mail_envelope *envelope;
    const struct dlv_domain *domain; /* the sending domain that must sign it (domain_keys.h); NULL: none */
    struct pr_slice added;           /* header fields that will stand in front of the content */
    struct pr_slice content;         /* begins with the whole header */
    bool complete;                   /* it is the whole message; otherwise the envelope has the hash of the body */
    bool only_one;                   /* it gets at most one signature */
};
/* Appends one field per key to out. Updates the metrics. */
struct dlv_signing_outcome dlv_sign(const struct dlv_signing *s, const struct dlv_unsigned *m, pr_wall now, struct pr_metrics *metrics,
                                    struct dlv_kept *kept, struct pr_buf *out);

/* Likewise appends an ARC set with e->verified, if forwarding.seal_as asks for one. Returns NULL, or why that has failed (static);
 * the message may be sent all the same. */
const char *dlv_arc_seal(const struct dlv_signing *s, const struct mail_envelope *e, struct pr_slice content, bool complete, pr_wall now,
                         struct pr_metrics *metrics, struct pr_buf *out);

/* Would mail that is aligned with its From domain, `author`, lose that with a return path in the domain `path`? It
 * would unless that, or a signature by the configuration's keys, is aligned too. An empty author is the sender's. */
bool dlv_signing_needs_sender(const struct dlv_signing *s, const struct mail_envelope *e, struct pr_slice author,
                              struct pr_slice path);
/* Is one domain the other, or below it? Both are in ASCII. */
bool dlv_domains_are_nested(struct pr_slice a, struct pr_slice b);

#endif

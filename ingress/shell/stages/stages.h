/* stages.h - gives an upload the stages that its origin and the configuration ask for. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_STAGES_H
#define PR_INGRESS_SHELL_STAGES_H

#include "common/conf/config.h"

struct principal;
struct upload;

/* Who sends much mail with a List-Unsubscribe of his own, for all workers. Thread: any. */
struct list_senders *ing_list_senders_new(uint64_t seed);
void ing_list_senders_free(struct list_senders *s);

struct stage_origin {
    struct list_senders *list_senders;
    const struct policy *policy;
    struct lookups *lookups;
    const char *listener;
    const char *proxy_filter;       /* a domain of routes[], borrowed until the upload has ended; NULL: none */
    const char *content_filter;     /* likewise */
    struct pr_checks_rules *checks; /* NULL: none */
    struct pr_slice client;         /* its address, for the log */
    const struct principal *holder; /* of the client's credential; NULL: it has shown none */
    bool submitted;                 /* the client may relay */
    bool permitted;                 /* it may not, but a restriction rule about the client has let it */
    bool utf8;                      /* addresses may hold UTF-8 */
    bool filtered;                  /* the message returns from a content filter */
    bool imported;                  /* from another MTA; with `filtered`, that has rewritten it and made the copies */
    bool composed;                  /* we composed it from an HTTP request */
    bool own_report;                /* we wrote it */
    bool unchecked;                 /* such a report passes no filter, because it quotes what one may have refused */
};

/* Call before the first byte. What the envelope of the commit points to is then borrowed until the upload has ended.
 * False: no memory for a message of the announced size. */
PR_MUST_USE bool ing_stages_open(struct upload *u, const struct stage_origin *origin);

/* Who gets a copy of a message, or gets it instead of its recipients. Part of an upload; call these before
 * its content is complete. What the envelope of the commit points to is then borrowed until the upload has ended. */
void ing_upload_copy_to(struct upload *u, struct lookups *lookups, struct pr_slice address);
/* One that a milter adds. notify: as in mail_rcpt. */
void ing_upload_add_rcpt(struct upload *u, struct lookups *lookups, struct pr_slice address, unsigned notify);
/* Instead of all recipients. */
void ing_upload_redirect(struct upload *u, struct lookups *lookups, struct pr_slice address);

/* Mail to our return paths and complaint addresses. Thread: that of the loop.
 * Call before the first byte of a message that may have such a recipient. What the envelope of upload_commit points to
 * is then borrowed until the upload has ended. False: no memory for a message of the announced size. */
PR_MUST_USE bool ing_upload_hear(struct upload *u, struct lookups *lookups);

/* Gives a message the transports that its sender and the tables of `routing` ask for. Part of an upload; call it before
 * the content is complete. What the envelope of the commit points to is then borrowed until the upload has ended. */
void ing_upload_route(struct upload *u, struct lookups *lookups, const char *listener);

/* A message that a content filter judges before the client is answered, as the last part of its upload.
 * How much longer a client of the listener may have to wait for that at the end of a message. */
uint64_t ing_proxy_filter_ms(const struct pr_config *c, const struct pr_conf_listener *l);

#endif

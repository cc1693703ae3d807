/* objects.h - what the cluster stores about customers: tenants and their sending domains, credentials, webhooks,
 * templates and lists.
 *
 * An object is known by its kind and name. Names are unique in the cluster, so one look-up finds a domain or a
 * credential together with its tenant. Zero and empty members mean "as the configuration says".
 *
 * Owns: nothing; texts and arrays live in the arena of whoever made the object. Thread: any. Errors: none. */
#ifndef PR_CUSTOMERS_OBJECTS_H
#define PR_CUSTOMERS_OBJECTS_H

#include "common/customers/formats.h"
#include "common/mail/envelope.h"

enum cust_kind { CUST_TENANT, CUST_DOMAIN, CUST_CREDENTIAL, CUST_WEBHOOK, CUST_TEMPLATE, CUST_LIST, CUST_KIND_NR };
enum { CUST_NAME_MAX = 255, CUST_KEYS_MAX = 4, CUST_HASH_LEN = 32, CUST_OBJECT_MAX = 32 << 10 };
enum { CUST_TEMPLATE_MAX = 256 << 10 }; /* of its texts, in addition to CUST_OBJECT_MAX */

extern const char *const pr_cust_kind_names[CUST_KIND_NR];

/* Whether people name it TENANT/LABEL. */
static inline bool cust_has_label(enum cust_kind kind) { return kind != CUST_TENANT && kind != CUST_DOMAIN; }

struct cust_rate {
    uint64_t count, per_ms;
};

struct cust_tenant {
    uint32_t connections;
    struct cust_rate rate, quota;
    bool has_reserve;
    uint32_t reserve_percent;
    struct cust_rate intake_rate; /* these two count recipients */
    uint64_t monthly_quota;
    uint64_t queue_messages, queue_bytes;
    uint64_t lifetime_ms[MAIL_CLASS_NR];
    struct pr_slice pool[MAIL_CLASS_NR];
    bool track;
    struct pr_slice link_host;
};

/* A private key or a webhook's secret. Stored objects have it encrypted. Only a deliverer gets a key in clear. */
struct cust_secret {
    uint64_t master; /* the id of the master key that has encrypted it; 0: it is in clear */
    struct pr_slice bytes;
};

enum cust_key_state {
    CUST_KEY_NEXT, /* waits for its record in the DNS */
    CUST_KEY_SIGNING,
    CUST_KEY_RETIRED, /* its record is still needed for mail that has left; it has no private key */
};

struct cust_key {
    struct pr_slice selector;
    struct pr_slice record;         /* the text of its TXT record */
    struct cust_secret private_key; /* PEM */
    enum cust_key_state state;
    pr_wall created, since; /* since: in this state */
    pr_wall published;      /* its record has been in the DNS since then; 0: it is not there */
    bool in_zone;           /* with delegation: we have put the record into our zone */
};

enum cust_record { CUST_RECORD_DKIM, CUST_RECORD_RETURN_PATH, CUST_RECORD_SPF, CUST_RECORD_DMARC, CUST_RECORD_NR };
enum cust_finding { CUST_UNCHECKED, CUST_GOOD, CUST_MISSING, CUST_WRONG };

enum cust_domain_state {
    CUST_DOMAIN_PENDING, /* its owner has not proved it yet */
    CUST_DOMAIN_VERIFIED,
    CUST_DOMAIN_BROKEN, /* it was verified, and a record has gone or changed */
};

struct cust_domain {
    enum cust_domain_state state;
    struct pr_slice return_path; /* the domain of its envelope senders, below it */
    struct pr_slice
        delegation; /* its keys are published at SELECTOR.DELEGATION, in a zone of ours; empty: by its owner */
    struct cust_key keys[CUST_KEYS_MAX];
    size_t n_keys;
    struct cust_check {
        enum cust_finding finding;
        struct pr_slice text; /* what is wrong */
        pr_wall since;
    } checks[CUST_RECORD_NR];
    bool taken_over; /* by a proved claim, so the operator's programs may still have it under its former tenant */
};

/* What the operator has taken from a credential (rights.h). */
struct cust_limits {
    unsigned denied_marks;   /* enum cust_mark */
    unsigned denied_classes; /* 1 << enum mail_class */
    unsigned protections;    /* enum mail_protection */
};
enum cust_mark { CUST_MARK_CLASS = 1, CUST_MARK_CAMPAIGN = 2 };

/* Its name is an ID, which is a part of the secret (credential.h). */
struct cust_credential {
    struct pr_slice label; /* the operator's name for it, unique in its tenant */
    unsigned char hash[CUST_HASH_LEN];
    bool may_send, may_manage;
    uint64_t generation; /* tells it from a credential of a former tenant of the same name; 0: there was none */
    bool has_class;
    enum mail_class class_;
    struct cust_limits limits;
};

/* Its name is TENANT/LABEL. */
struct cust_webhook {
    struct pr_slice url;
    struct cust_secret secret, previous_secret;
    struct pr_slice *kinds; /* of events; none: all */
    size_t n_kinds;
    bool paused;
    enum cust_format format;
    struct cust_secret authorization; /* the value of that header field; empty: none */
    uint32_t batch_events;            /* 0: as many as the format has */
    uint64_t resend;                  /* events that were set aside up to this revision are sent again */
};

/* Its name is TENANT/LABEL, and its texts are Handlebars. */
struct cust_template {
    struct pr_slice subject, text, html;
};

/* Its name is TENANT/LABEL, where the label is what mail names as its list. That of CUST_ALL_LISTS stands for all mail
 * of the tenant, and has the look of the reader's page. */
#define CUST_ALL_LISTS "all"
enum { CUST_LOGO_MAX = 128 << 10 };
struct cust_list {
    struct pr_slice title, description;
    bool is_public;
    struct pr_slice logo /* a data: URL */, colour, done_url;
    /* An ingress asks for "TENANT/", and gets CUST_ALL_LISTS with a line for each other list: label, "+" if it is
     * public, title and description, with tabs between them. */
    struct pr_slice others;
};

struct cust_object {
    enum cust_kind kind;
    struct pr_slice name;
    struct pr_slice tenant; /* its owner; of a tenant, its own name */
    uint64_t revision;      /* of its last change; they grow over all objects */
    pr_wall created, changed;
    struct pr_slice applied_by; /* the set of `postrider apply` that it belongs to; empty: none */
    union {
        struct cust_tenant as_tenant;
        struct cust_domain as_domain;
        struct cust_credential as_credential;
        struct cust_webhook as_webhook;
        struct cust_template as_template;
        struct cust_list as_list;
    };
};

/* A stored tenant's permanent ID. It follows from what every release has stored, so the form has to stay. */
struct cust_id {
    char text[28];
};
struct cust_id pr_tenant_id(struct pr_slice name, pr_wall created);

#endif

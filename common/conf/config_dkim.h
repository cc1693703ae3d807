/* config_dkim.h - settings for signing. A part of config.h. */
#ifndef PR_CONF_CONFIG_DKIM_H
#define PR_CONF_CONFIG_DKIM_H

#include "common/conf/config_values.h"

enum pr_dkim_by { PR_DKIM_BY_FROM, PR_DKIM_BY_SENDER, PR_DKIM_BY_FROM_OR_SENDER };
enum pr_dkim_algorithm { PR_DKIM_ANY, PR_DKIM_RSA, PR_DKIM_ED25519 };

/* A key that signs for a domain. Several keys for one domain make several signatures. */
struct pr_conf_dkim_key {
    char *domain; /* exact, ".example.com" (below), or "*"; only the most specific entries sign */
    char *selector;
    char *key_file;
    char *signing_domain; /* d=; NULL: the domain of the entry, or for "*" that of the message */
    enum pr_dkim_algorithm algorithm;
};

/* For `postrider dkim rotate`. */
struct pr_conf_rotation {
    char **program; /* with its arguments; none: the operator changes the DNS */
    size_t n_program;
    char **preamble;
    size_t n_preamble;
    uint64_t ttl_ms, settle_ms, keep_ms;
};

/* Mail of others that we send on. */
struct pr_conf_forwarding {
    char *seal_as; /* NULL: no ARC seals */
    struct {
        char *domain; /* NULL: senders stay as they are */
        char *secret, *old_secret;
        unsigned hash_length;
        uint64_t max_age_ms;
        bool submitted;
        char **exempt;
        size_t n_exempt;
    } srs;
};

struct pr_conf_dkim {
    enum pr_dkim_by by;
    bool send_unsigned;                /* after an error; otherwise the message is deferred */
    unsigned header_canon, body_canon; /* enum dkim_canon */
    uint64_t expire_ms;                /* 0: no x= */
    char **headers;
    size_t n_headers;
    char **oversign;
    size_t n_oversign;
    struct pr_conf_dkim_key *keys;
    size_t n_keys;
    char *also_sign_as; /* NULL: no second signature */
    bool one_via_relay;
    char *feedback_id;  /* Gmail's SenderId; NULL: no Feedback-ID */
    struct pr_conf_rotation rotation;
    struct pr_conf_forwarding forwarding;
};

#endif

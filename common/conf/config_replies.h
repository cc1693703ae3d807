/* config_replies.h - rules for what other hosts say. A part of config.h. */
#ifndef PR_CONF_CONFIG_REPLIES_H
#define PR_CONF_CONFIG_REPLIES_H

#include "common/conf/config_values.h"
#include "common/mail/reply_rule.h"

/* What a refusal by another host means; see common/delivery/replies. */
struct pr_conf_reply {
    char *name;
    char *host;  /* pattern of the host's name */
    char *match; /* regular expression */
    enum pr_reply_about about;
    enum pr_reply_then then;
    uint64_t for_ms; /* if pr_conf_reply_lasts */
    struct pr_rate rate; /* for PR_REPLY_SLOW */
    uint32_t threshold;  /* refused messages before a back-off begins */
    uint32_t domains;    /* refused recipient domains before it applies to a destination that has many */
    bool adaptive;
    char *sample, *seen; /* seen: NULL or text for people */
};

static inline bool pr_conf_reply_lasts(const struct pr_conf_reply *r) { return pr_reply_lasts(r->then); }

#endif

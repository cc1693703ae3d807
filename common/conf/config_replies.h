/* config_replies.h - rules for what other hosts say. A part of config.h. */
#ifndef PR_CONF_CONFIG_REPLIES_H
#define PR_CONF_CONFIG_REPLIES_H

#include "common/conf/config_values.h"

/* What a refusal by another host means; see common/delivery/replies. */
enum pr_reply_about { PR_ABOUT_RECIPIENT, PR_ABOUT_MESSAGE, PR_ABOUT_SENDER, PR_ABOUT_SOURCE, PR_ABOUT_SITE, PR_ABOUT_TENANT, PR_ABOUT_DKIM,
                      PR_ABOUT_DOMAIN, PR_ABOUT_CAMPAIGN };
enum pr_reply_then { PR_REPLY_RETRY, PR_REPLY_WAIT, PR_REPLY_BOUNCE, PR_REPLY_HOLD, PR_REPLY_SLOW, PR_REPLY_ALERT, PR_REPLY_OTHER_SOURCE };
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
    char *sample, *seen; /* seen: NULL or text for people */
};

static inline bool pr_conf_reply_lasts(const struct pr_conf_reply *r)
{
    return r->then != PR_REPLY_RETRY && r->then != PR_REPLY_BOUNCE && r->then != PR_REPLY_HOLD;
}

#endif

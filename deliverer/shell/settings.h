/* settings.h - what a lane builds from one configuration. Connections keep the settings that they began with. */
#ifndef PR_DELIVERER_SHELL_SETTINGS_H
#define PR_DELIVERER_SHELL_SETTINGS_H

#include "common/base/map.h"
#include "common/conf/shares.h"
#include "common/mail/client/client.h"
#include "common/wire/messages.h"
#include "deliverer/core/lane.h"
#include "deliverer/core/route.h"
#include "deliverer/shell/process.h"

struct settings {
    struct pr_replies *replies; /* rules for refusals */
    unsigned refs;
    struct pr_config *config;
    struct dlv_signing *signing;
    struct dlv_rules *rules;
    struct source *sources;                /* [config->n_sources] */
    size_t n_usable;                       /* of them */
    uint64_t usable_digest;                /* of their names */
    size_t next_source;                    /* the next check begins here */
    pr_mono next_sources;                  /* when that is due */
    struct pr_map tls;                     /* parameters of a context -> struct pr_tls_ctx */
    struct pr_map logins;                  /* next hop -> struct pr_login */
    struct pr_conf_credentials from_table; /* for logins from a table */
    struct dlv_route_options route;
    struct pr_arena arena; /* holds what the fields above point to */
    struct dlv_lane_options lane;
    struct pr_lane_shares shares;
};

/* References config and signing. */
PR_MUST_USE int dlv_settings_new(struct pr_config *c, struct dlv_signing *signing, struct dlv_rules *rules,
                                 unsigned lanes, struct pr_log *log, struct settings **ret);
struct settings *dlv_settings_ref(struct settings *s);
void dlv_settings_unref(struct settings *s);
struct dlv_client_options dlv_settings_client(const struct settings *s, const struct pr_conf_timeouts *t);

#endif

/* applications.h - counts the requests of known applications, and reports one whose requests mostly fail.
 *
 * An application is known by a valid credential, token or login, or by a trusted network. A secret that has stopped
 * working still names it for a day. Nobody can guess that, so untrusted clients cannot cause a problem.
 *
 * Owns: a bounded table. Borrows: log and metrics. Thread: any. */
#ifndef PR_INGRESS_SHELL_APPLICATIONS_APPLICATIONS_H
#define PR_INGRESS_SHELL_APPLICATIONS_APPLICATIONS_H

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/mail/mime/principal.h"

enum application_protocol { APPLICATION_HTTP, APPLICATION_SMTP };
enum application_result {
    APPLICATION_ACCEPTED,
    APPLICATION_CREDENTIAL,
    APPLICATION_FORBIDDEN,
    APPLICATION_INVALID,
    APPLICATION_TOO_LARGE,
    APPLICATION_LIMIT,
    APPLICATION_UNAVAILABLE,
    APPLICATION_RESULT_NR
};

struct application {
    char name[128]; /* such as "token shop"; empty: the client is not known */
    enum {
        APPLICATION_OWN,
        APPLICATION_TENANT, /* nothing in the configuration says whether stored tenants are customers */
        APPLICATION_CUSTOMER,
    } owner;
};
struct pr_config;
/* A principal of the kind PRINCIPAL_LISTENER stands for a trusted client, whose address is its name. */
struct application ing_application_of(const struct pr_config *c, const struct principal *p);

struct applications;
struct applications *ing_applications_new(struct pr_log *log, struct pr_metrics *metrics, uint64_t seed);
void ing_applications_free(struct applications *all);

/* secret: its hash, with this seed. */
uint64_t ing_applications_seed(const struct applications *all);
void ing_applications_remember(struct applications *all, uint64_t secret, const struct application *app);
struct application ing_applications_recall(struct applications *all, uint64_t secret);

struct application_request {
    enum application_protocol protocol;
    enum application_result result;
    struct pr_slice text; /* of a refusal */
};
/* Does nothing for a client that is not known. */
void ing_applications_count(struct applications *all, const struct application *app,
                            struct application_request request);

#endif

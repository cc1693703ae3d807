/* check.h - validators: the checks that involve several settings, or facts outside the file. Inside common/conf only.
 */
#ifndef PR_CONF_CHECK_H
#define PR_CONF_CHECK_H

#include "common/conf/impl.h"

struct conf_check {
    const struct pr_config *c;
    struct pr_conf_report *report;
};

/* CONF_INDEXED: the maps for look-ups exist, and entries have the values that they inherit. */
enum conf_phase { CONF_DECODED, CONF_INDEXED };

/* In the order in which they run. Some keep quiet after an earlier error; repeated values come last because the others
 * may say more. */
#define CONF_VALIDATORS(ROW)                                                                                           \
    ROW(pr_conf_hostname_check, CONF_DECODED)                                                                          \
    ROW(pr_conf_addresses_check, CONF_DECODED)                                                                         \
    ROW(pr_conf_reputation_check, CONF_DECODED)                                                                        \
    ROW(pr_conf_statistics_check, CONF_DECODED)                                                                        \
    ROW(pr_conf_cluster_check, CONF_DECODED)                                                                           \
    ROW(pr_conf_backup_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_tables_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_rates_check, CONF_DECODED)                                                                             \
    ROW(pr_conf_milters_check, CONF_DECODED)                                                                           \
    ROW(pr_conf_content_check, CONF_DECODED)                                                                           \
    ROW(pr_conf_import_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_consumers_check, CONF_DECODED)                                                                         \
    ROW(pr_conf_access_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_listeners_check, CONF_DECODED)                                                                         \
    ROW(pr_conf_published_check, CONF_DECODED)                                                                         \
    ROW(pr_conf_marks_check, CONF_DECODED)                                                                             \
    ROW(pr_conf_screen_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_ingress_check, CONF_DECODED)                                                                           \
    ROW(pr_conf_queue_check, CONF_DECODED)                                                                             \
    ROW(pr_conf_delivery_check, CONF_DECODED)                                                                          \
    ROW(pr_conf_dkim_check, CONF_DECODED)                                                                              \
    ROW(pr_conf_forwarding_check, CONF_DECODED)                                                                        \
    ROW(pr_conf_feedback_check, CONF_DECODED)                                                                          \
    ROW(pr_conf_sending_domains_check, CONF_DECODED)                                                                   \
    ROW(pr_conf_reports_check, CONF_DECODED)                                                                           \
    ROW(pr_conf_routes_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_warmup_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_sending_check, CONF_DECODED)                                                                           \
    ROW(pr_conf_transports_check, CONF_DECODED)                                                                        \
    ROW(pr_conf_client_options_check, CONF_DECODED)                                                                    \
    ROW(pr_conf_local_check, CONF_DECODED)                                                                             \
    ROW(pr_conf_idle_check, CONF_DECODED)                                                                              \
    ROW(pr_conf_providers_check, CONF_DECODED)                                                                         \
    ROW(pr_conf_tenants_check, CONF_DECODED)                                                                           \
    ROW(pr_conf_admin_tls_check, CONF_INDEXED)                                                                         \
    ROW(pr_conf_oidc_check, CONF_DECODED)                                                                              \
    ROW(pr_conf_notify_check, CONF_DECODED)                                                                            \
    ROW(pr_conf_repeated_check, CONF_DECODED)                                                                          \
    ROW(pr_conf_pool_relays_check, CONF_INDEXED)                                                                       \
    ROW(pr_conf_overruled_check, CONF_INDEXED)

#define CONF_DECLARE(function, phase) void function(const struct conf_check *k);
CONF_VALIDATORS(CONF_DECLARE)

void pr_conf_validate(const struct conf_check *k, enum conf_phase phase);
/* Gives tables on other servers their place for what threads share. */
void pr_conf_tables_share(struct pr_config *c);

/* ---- for validators ---- */

#define error_at(k, mark, hint, ...) conf_error((k)->report, mark, hint, __VA_ARGS__)
#define warn_at(k, mark, hint, ...) conf_warning((k)->report, mark, hint, __VA_ARGS__)

/* NULL: the file does not set it. element: the entry of a list of maps, or NULL. */
static inline const struct conf_origin *origin(const struct conf_check *k, const char *path, const void *element)
{
    return pr_conf_origin_find(&conf_impl(k->c)->origins, pr_conf_report_item(k->report, path), element);
}

/* Does the file set it, even if to a value that cannot be used? */
static inline bool is_written(const struct conf_check *k, const char *path, const void *element)
{
    return origin(k, path, element) != NULL ||
           pr_conf_was_refused(&conf_impl(k->c)->origins, pr_conf_report_item(k->report, path), element);
}

static inline struct conf_mark place(const struct conf_check *k, const char *path, const void *element)
{
    const struct conf_origin *o = origin(k, path, element);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

static inline struct conf_mark member_place(const struct conf_check *k, const char *path, const void *element, size_t i)
{
    const struct conf_origin *o = origin(k, path, element);
    return o == NULL || o->member_marks == NULL ? CONF_NO_MARK : o->member_marks[i];
}

/* Falls back to the place of the whole setting; i may be SIZE_MAX. */
static inline struct conf_mark member_or_place(const struct conf_check *k, const char *path, const void *element,
                                               size_t i)
{
    const struct conf_origin *o = origin(k, path, element);
    return o != NULL && o->member_marks != NULL && i != SIZE_MAX ? o->member_marks[i] : place(k, path, element);
}

void pr_conf_check_readable(const struct conf_check *k, const char *item, const void *element, const char *path);
bool pr_conf_same_hostport(const struct pr_hostport *a, const struct pr_hostport *b);
void pr_conf_idle_sending_check(const struct conf_check *k);
/* Is there a table of that name? For settings that refer to one. */
bool pr_conf_table_named(const struct pr_config *c, const char *name);
/* The severity of a file that cannot be read. One configuration may serve several machines, which need not all have the
 * file. And only the daemons' user can tell which files the daemons can read. */
enum pr_conf_severity pr_conf_missing_file(const struct pr_config *c, const char *path);
/* Does the text of a refusal begin with a code of its own, or (if `status` is set) with an enhanced status? Returns how
 * sure that is: "450 messages are enough" does not. */
enum pr_conf_severity pr_conf_text_status(struct pr_slice text, bool status, bool *ret_has);
/* Letters, digits, hyphens, dots and underscores. */
bool pr_conf_is_name(const char *s);

#endif

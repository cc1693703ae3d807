/* sasl.c - logins of clients, by Dovecot or saslauthd. */
#include "deploy/cli/migrate/postfix/convert.h"

json_t *cli_pf_mechanisms(struct pf_view v, const char *name, const char *ours)
{
    const char **filter = cli_pf_members(v, name);
    if (!pf_given(v, name) || filter[0] == NULL)
        return NULL;
    json_t *list = json_array();
    for (const char **mechanism = pf_words(v, ours); *mechanism != NULL; mechanism++) {
        const char **w = filter;
        while (*w != NULL && !pf_eq(*w + (**w == '!'), *mechanism) && !cli_pf_among(*w, "static:* !static:*"))
            w++;
        if (*w != NULL && **w != '!')
            json_array_append_new(list, json_string(*mechanism));
    }
    if (json_array_size(list) == 0) /* our empty list allows all */
        (pf_after(name, "smtpd_") != NULL ? cli_pf_close : cli_pf_hold)(
            v, name, PF_FORMAT(v, "Allow one of Postrider's mechanisms: %s.", ours));
    return list;
}

/* A setting of Cyrus SASL's smtpd.conf, or NULL. */
static const char *cyrus_setting(struct pf_view v, const char *key)
{
    const char *folders = PF_FORMAT(v, "%s:%s/sasl:/etc/sasl2:/usr/lib/sasl2", cli_pf_peek(v, "cyrus_sasl_config_path"),
                                    v.x->cf.directory),
               *value;
    const char **lines = NULL;
    for (const char **w = cli_pf_split(&v.x->cf, folders, ":"); *w != NULL && lines == NULL; w++)
        lines = cli_pf_lines(v, PF_FORMAT(v, "%s/%s.conf", *w, cli_pf_peek(v, "smtpd_sasl_path")));
    for (; lines != NULL && *lines != NULL; lines++)
        if (pf_eq(cli_pf_cut(v, *lines, ':', &value), key))
            return value;
    return NULL;
}

/* The settings of ingress.auth that say who checks passwords; NULL: we cannot. */
static json_t *backend(struct pf_view v)
{
    const char *path = cli_pf_take(v, "smtpd_sasl_path", "ingress.auth");
    if (pf_eq(cli_pf_take(v, "smtpd_sasl_type", "ingress.auth"), "dovecot")) {
        cli_pf_not_needed(v, "smtpd_sasl_local_domain cyrus_sasl_config_path", "It has no effect with Dovecot.");
        return json_pack("{ss}", "dovecot",
                         pf_after(path, "inet:") != NULL ? pf_after(path, "inet:") : cli_pf_socket(v, path));
    }
    if (!pf_eq(cyrus_setting(v, "pwcheck_method"), "saslauthd"))
        return NULL;
    if (cli_pf_peek(v, "smtpd_sasl_local_domain")[0] != '\0')
        PF_STEP(v, "Logins do not get smtpd_sasl_local_domain. If saslauthd runs with -r, or tables list logins with "
                   "it, clients must send it.");
    cli_pf_not_needed(v, "smtpd_sasl_local_domain", "saslauthd gets logins as clients send them.");
    path = cyrus_setting(v, "saslauthd_path");
    cli_pf_set(v, "cyrus_sasl_config_path", "ingress.auth.tables", NULL);
    json_t *table = json_pack("{sss[o]so}", "type", "saslauthd", "servers",
                              cli_migration_string(cli_pf_socket(v, path == NULL ? "/var/run/saslauthd/mux" : path)),
                              "query", cli_migration_string(cli_pf_take(v, "smtpd_sasl_service", "tables[].query")));
    return json_pack("{s[s]}", "tables", cli_pf_add_named(v, "tables", "saslauthd", table, "smtpd_sasl_type"));
}

/* All listeners share it. */
static bool set_backend(struct pf_view top)
{
    json_t *settings = backend(top), *value;
    const char *key;
    bool is_new, usable = settings != NULL && pf_eq(cli_pf_name(top, "auth", "first", settings, &is_new), "first");
    if (usable) {
        json_object_foreach (settings, key, value) {
            cli_pf_set(top, "smtpd_sasl_path", PF_FORMAT(top, "ingress.auth.%s", key), json_incref(value));
        }
        cli_pf_set(pf_as(top, NULL), "smtpd_sasl_mechanism_filter", "ingress.auth.mechanisms",
                   cli_pf_mechanisms(pf_as(top, NULL), "smtpd_sasl_mechanism_filter",
                                     "PLAIN LOGIN SCRAM-SHA-256 OAUTHBEARER XOAUTH2"));
    } else if (settings != NULL) {
        cli_pf_not_possible(
            top, "smtpd_sasl_path",
            "All listeners share ingress.auth, so this one offers no AUTH: set its auth if they may share users.");
    } else if (cli_pf_peek(top, "smtpd_authorized_xclient_hosts")[0] != '\0' &&
               cyrus_setting(top, "pwcheck_method") == NULL) {
        PF_STEP(top,
                "Cyrus SASL is not configured, so logins are taken from XCLIENT only. For AUTH, set ingress.auth.");
    } else {
        cli_pf_not_possible(top, "smtpd_sasl_auth_enable",
                            "Of Cyrus SASL only saslauthd can be used, so AUTH is off. Add the users with "
                            "`postrider passwd` or ingress.auth.tables, and set auth in the listener.");
    }
    json_decref(settings);
    return usable;
}

void cli_pf_auth(struct pf_view v)
{
    const char *tls = pf_text(v.map, "tls.mode");
    if (!cli_pf_yes(v, "smtpd_sasl_auth_enable", "auth")) {
        cli_pf_not_needed(v, "smtpd_sasl_* cyrus_sasl_* smtpd_tls_auth_only smtpd_sender_login_maps",
                          "It has no effect without smtpd_sasl_auth_enable.");
        return;
    }
    cli_pf_row(v, (struct pf_row){"smtpd_sender_login_maps", "sender_owners", PF_TABLES, PF_IF_GIVEN});
    cli_pf_row(v, (struct pf_row){"smtpd_sasl_authenticated_header", "received.login", PF_BOOL, PF_IF_GIVEN});
    bool plain = !cli_pf_among("noplaintext", cli_pf_take(v, "smtpd_sasl_security_options", "auth_in_clear"));
    bool closed = json_object_get(v.x->closed, pf_text(v.map, "name")) != NULL; /* perhaps for lack of TLS */
    bool in_clear =
        !cli_pf_yes(v, "smtpd_tls_auth_only", "auth_in_clear") && plain && !closed && cli_pf_among(tls, "none offered");
    bool plain_in_tls = !cli_pf_among(
        "noplaintext", cli_pf_take(pf_top(v), "smtpd_sasl_tls_security_options", "ingress.auth.mechanisms"));
    if (cli_pf_only_trusted(v) &&
        cli_pf_among("no_unknown_recipient_checks", cli_pf_peek(v, "receive_override_options")) &&
        !pf_overridden(v, "smtpd_sasl_auth_enable") && pf_overridden(v, "content_filter")) {
        cli_pf_not_needed(v, "smtpd_sasl_*", "A filter that returns mail does not log in.");
        return;
    }
    if (!set_backend(pf_top(v)) || (pf_eq(tls, "none") && !in_clear))
        return;
    if (!plain_in_tls)
        cli_pf_set(pf_top(v), "smtpd_sasl_tls_security_options", "ingress.auth.mechanisms",
                   json_pack("[s]", "SCRAM-SHA-256"));
    cli_pf_set(v, "smtpd_sasl_auth_enable", "auth", json_string("optional"));
    if (in_clear)
        cli_pf_set(v, "smtpd_tls_auth_only", "auth_in_clear", json_true());
}

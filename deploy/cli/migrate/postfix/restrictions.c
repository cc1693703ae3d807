/* restrictions.c - each of Postfix's restriction lists becomes a class, which the listeners call in Postfix's order. */
#include "common/conf/conditions.h"
#include "deploy/cli/migrate/postfix/convert.h"

static const struct {
    const char *restrictions, *parameter;
} codes[] = {
    {"reject", "reject_code"},
    {"defer", "defer_code"},
    {"reject_unauth_destination", "relay_domains_reject_code"},
    {"reject_unknown_*client*", "unknown_client_reject_code"},
    {"reject_unknown_helo_hostname reject_unknown_hostname", "unknown_hostname_reject_code"},
    {"reject_unknown_*_domain", "unknown_address_reject_code"},
    {"reject_invalid_*", "invalid_hostname_reject_code"},
    {"reject_non_fqdn_*", "non_fqdn_reject_code"},
    {"reject_rbl* reject_rhsbl_*", "maps_rbl_reject_code"},
    {"reject_plaintext_session", "plaintext_reject_code"},
    {"reject_multi_recipient_bounce", "multi_recipient_bounce_reject_code"},
    {"reject_unverified_sender", "unverified_sender_reject_code"},
    {"reject_unverified_recipient", "unverified_recipient_reject_code"},
    {"check_*_access", "access_map_reject_code"},
};

/* In Postfix's order. Exactly one of the two places of the relay list is used. */
static const struct {
    const char *name, *stage;
    bool delayed; /* by smtpd_delay_reject */
} lists[] = {{"client", "connect", true},  {"helo", "helo", true},
             {"sender", "mail", true},     {"relay", "rcpt", false},
             {"recipient", "rcpt", false}, {"relay", "rcpt", false},
             {"data", "data", false},      {"end_of_data", "end_of_data", false}};
enum { SENDER = 2, RELAY_BEFORE = 3, RELAY_AFTER = 5 };

/* ---- policy servers ---- */

static const struct pf_service *spawned(struct pf_view v, const char *address)
{
    for (size_t i = 0; i < v.x->cf.n_services; i++) {
        const struct pf_service *s = v.x->cf.services[i];
        if (pf_eq(s->command, "spawn") &&
            cli_pf_among(address, PF_FORMAT(v, "unix:*private/%s inet:%s inet:*:%s", s->name, s->name, s->name)))
            return s;
    }
    return NULL;
}

static void policy_program(struct pf_view v, const struct pf_service *s)
{
    const char **w = s->args;
    while (*w != NULL && pf_after(*w, "argv=") == NULL)
        w++;
    for (const char **first = w; *w != NULL; w++)
        cli_migration_append(v.map, "command", cli_migration_string(w == first ? pf_after(*w, "argv=") : *w), NULL);
    cli_pf_mark(s->entry, PF_CARRIED, "ingress.policy_services[].command, which runs as the daemons' user");
    cli_pf_not_needed(pf_as(v, s), PF_FORMAT(v, "%s_time_limit", s->name), "The program runs as long as it is used.");
}

/* ADDRESS, or { ADDRESS, timeout=10s, default_action=DUNNO } */
static const char *policy_service(struct pf_view listener, const char *name, const char *argument)
{
    struct pf_view v = pf_in(listener, json_object(), "ingress.policy_services[].");
    const char **w = pf_words(v, cli_pf_unbrace(&v.x->cf, argument)), *address = *w == NULL ? "" : *w++;
    const char *action = cli_pf_take(v, "smtpd_policy_service_default_action", "default_action");
    const struct pf_service *program = spawned(v, address);
    if (program != NULL)
        policy_program(v, program);
    else
        pf_put(v.map, "address", cli_pf_socket(v, address));
    cli_pf_row(v, (struct pf_row){"smtpd_policy_service_timeout", "timeout", PF_SECONDS, PF_IF_GIVEN});
    for (; *w != NULL; w++) {
        const char *value, *key = cli_pf_cut(v, cli_pf_unbrace(&v.x->cf, *w), '=', &value);
        if (pf_eq(key, "default_action"))
            action = value;
        else if (pf_eq(key, "timeout"))
            pf_put(v.map, key, PF_FORMAT(v, "%s%s", value, cli_pf_among(value, "*[0-9]") ? "s" : ""));
        else if (!cli_pf_among(key, "max_idle max_ttl try_limit retry_delay"))
            cli_pf_close(
                listener, name,
                PF_FORMAT(v, "Policy servers have no option %s: check that the server works without it.", key));
    }
    if (cli_pf_among(action, "dunno ok permit reject* 5*"))
        pf_put(v.map, "default_action", cli_pf_among(action, "reject* 5*") ? "reject" : "accept");
    return cli_pf_add_named(v, "ingress.policy_services", program != NULL ? program->name : "policy", v.map,
                            "check_policy_service");
}

/* ---- rules ---- */

static void set_reply(struct pf_view v, const char *restriction, struct pr_conf_rule *r, json_t *rule)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(codes); i++)
        if (cli_pf_among(restriction, codes[i].restrictions) && pf_given(v, codes[i].parameter) &&
            json_object_get(rule, "text") == NULL)
            r->code = (unsigned)cli_pf_number(v, codes[i].parameter, "ingress.restrictions.classes[].code", 0);
    if (r->code != 0 && r->code < 400) /* 250 accepts */
        r->then = PR_THEN_WARN;
    else if (r->code != 0 && (r->then == PR_THEN_REJECT || r->then == PR_THEN_DEFER))
        r->then = r->code < 500 ? PR_THEN_DEFER : PR_THEN_REJECT;
    if (r->then != PR_THEN_AUTO)
        pf_put(rule, "then", pr_access_then_names[r->then]);
    if (r->then == PR_THEN_WARN)
        return;
    if (r->code != 0)
        json_object_set_new(rule, "code", json_integer(r->code));
    if (pf_after(restriction, "reject_unverified_") != NULL)
        cli_pf_row(pf_in(v, rule, "ingress.restrictions.classes[]."),
                   (struct pf_row){PF_FORMAT(v, "%s_reject_reason", pf_after(restriction, "reject_")), "text", PF_TEXT,
                                   PF_IF_GIVEN});
}

/* The list's entry in rbl_reply_maps, or else default_rbl_reply if that is set; or NULL. */
static const char *rbl_template(struct pf_view v, const char *list)
{
    static const char name[] = "rbl_reply_maps";
    const char *rest, *zone = cli_pf_cut(v, list, '=', &rest), *found = NULL;
    for (const char **w = pf_words(v, cli_pf_take(v, name, "ingress.restrictions.classes[].text")); *w != NULL; w++) {
        const char **lines = cli_pf_among(*w, "*pcre:* *regexp:*") ? NULL : cli_pf_lines(v, *w);
        if (lines == NULL)
            cli_pf_not_possible(v, name, "Its entries cannot be listed: set text and code in the rules with a zone.");
        for (; lines != NULL && *lines != NULL; lines++) {
            const char *key = PF_FORMAT(v, "%.*s", (int)strcspn(*lines, " \t"), *lines);
            if (pf_eq(key, list))
                return *lines + strlen(key);
            found = found == NULL && pf_eq(key, zone) ? *lines + strlen(key) : found;
        }
    }
    if (found != NULL || !pf_given(v, "default_rbl_reply"))
        return found;
    cli_pf_set(v, "default_rbl_reply", "ingress.restrictions.classes[].text", NULL);
    return cli_pf_raw(&v.x->cf, v.service, "default_rbl_reply");
}

static void rbl_reply(struct pf_view v, const char *restriction, const char *list, struct pr_conf_rule *r, json_t *rule)
{
    const char *template = rbl_template(v, list), *rest, *zone = cli_pf_cut(v, list, '=', &rest);
    size_t kind = cli_pf_among(restriction, "*_helo")        ? 1
                  : cli_pf_among(restriction, "*_sender")    ? 2
                  : cli_pf_among(restriction, "*_recipient") ? 3
                  : cli_pf_among(restriction, "*_rhsbl_*")   ? 4
                                                             : 0;
    static const char *const classes[] = {"Client host", "Helo command", "Sender address", "Recipient address",
                                          "Client host"};
    static const char *const whats[] = {"client_address", "client_helo", "sender", "recipient", "client_address"};
    struct pf_config macros = {0};
    uint32_t code;
    if (template == NULL)
        return;
    cli_pf_parse_main(
        &macros,
        pr_slice_str(PF_FORMAT(v,
                               "text = %s\nrbl_code = %s\nrbl_domain = %s\nrbl_class = %s\nrbl_what = $$(%s)\n"
                               "client = $$(client_address)\nclient_address = $client\nhelo_name = "
                               "$$(client_helo)\nsender = $$(sender)\nrecipient = $$(recipient)\n",
                               template, cli_pf_peek(v, "maps_rbl_reject_code"), zone, classes[kind], whats[kind])));
    const char *reply = cli_pf_expand(&macros, NULL, "text", false);
    if (reply != NULL && pr_parse_u32(pr_slice_str(cli_pf_cut(v, reply, ' ', &rest)), 599, &code) == 0 && code >= 400) {
        r->code = code;
        pf_put(rule, "text", rest);
    }
    cli_pf_config_fini(&macros);
}

static bool has_argument(const struct pr_conf_rule *r)
{
    return pr_conditions[r->if_].table || pr_conditions[r->if_].zone || r->if_ == PR_IF_POLICY_SERVICE;
}

static json_t *make_rule(struct pf_view v, const char *name, const char *restriction, struct pr_conf_rule r,
                         const char *argument)
{
    json_t *rule = json_pack("{ss}", "if", pr_access_if_names[r.if_]);
    const char *replies = "";
    if (pr_conditions[r.if_].table)
        pf_put(rule, "table", cli_pf_table(v, name, argument));
    else if (pr_conditions[r.if_].zone)
        pf_put(rule, "zone", cli_pf_cut(v, argument, '=', &replies));
    else if (r.if_ == PR_IF_POLICY_SERVICE)
        pf_put(rule, "service", policy_service(v, name, argument));
    if (replies[0] != '\0')
        cli_migration_append(rule, "replies", cli_migration_string(replies), NULL);
    if (r.lookup != 0)
        pf_put(rule, "lookup", pr_access_lookup_names[r.lookup]);
    if (cli_pf_among(restriction, "reject_rbl* reject_rhsbl_*"))
        rbl_reply(pf_top(v), restriction, argument, &r, rule);
    set_reply(pf_top(v), restriction, &r, rule);
    return rule;
}

static json_t *unknown_rule(struct pf_view v, const char *name, const char *word)
{
    bool permits = pf_after(word, "permit_") != NULL;
    cli_pf_not_possible(
        v, name,
        PF_FORMAT(v, "%s is not supported in this form, so %s: edit ingress.restrictions.classes.", word,
                  permits ? "it permits nothing" : "a rule in its place defers all mail that reaches it"));
    return permits ? NULL : json_pack("{ssss}", "if", "any", "then", "defer");
}

static void note_unlisted_sender(struct pf_view v)
{
    if (cli_pf_peek(pf_top(v), "transport_maps")[0] != '\0')
        PF_STEP(v, "If transport_maps has entries with error:, refuse those addresses as senders in an access table: "
                   "reject_unlisted_sender no longer does.");
}

/* Takes a restriction and its argument from *words. NULL: it needs no rule. */
static json_t *take_rule(struct pf_view v, const char *name, const char *list, const char ***words)
{
    struct pr_conf_rule r;
    bool warn = pf_eq(**words, "warn_if_reject") && (*words)[1] != NULL;
    *words += warn;
    bool bare_table = strchr(**words, ':') != NULL && cli_pf_among(list, "client helo sender recipient");
    const char *word = bare_table ? PF_FORMAT(v, "check_%s_access", list) : *(*words)++;
    if (cli_pf_among(word, "reject_unauth_pipelining sleep")) {
        if (pf_eq(word, "sleep"))
            PF_STEP(v, "The sleep in %s is left out. To catch clients that talk early, set screen in the listener.",
                    name);
        *words += pf_eq(word, "sleep") && **words != NULL;
        return NULL;
    }
    if (!warn && cli_pf_among(word, cli_pf_peek(pf_as(v, NULL), "smtpd_restriction_classes")))
        return json_pack("{ssso}", "if", "class", "class", cli_migration_string(word));
    if (!pr_conf_rule_of_postfix(pr_slice_str(word), &r) || (has_argument(&r) && **words == NULL))
        return unknown_rule(v, name, word);
    if (pf_eq(word, "reject_unlisted_sender"))
        note_unlisted_sender(v);
    if (warn && pf_after(word, "permit") == NULL)
        r.then = PR_THEN_WARN;
    return make_rule(v, name, word, r, has_argument(&r) ? *(*words)++ : NULL);
}

static json_t *rules_of(struct pf_view v, const char *name, const char *list)
{
    json_t *rules = json_array();
    for (const char **w = pf_words(v, cli_pf_take(pf_top(v), name, "ingress.restrictions.classes")); *w != NULL;) {
        const char *word = *w;
        json_t *rule = take_rule(v, name, list, &w);
        if (rule == NULL)
            continue;
        pf_put(rule, "#", word);
        json_array_append_new(rules, rule);
    }
    return rules;
}

static void add_class(struct pf_view v, const char *name, json_t *rules)
{
    for (size_t i = 0; i < json_array_size(rules); i++)
        json_object_update(
            cli_migration_append(v.x->m.config, "ingress.restrictions.classes", json_pack("{ss}", "name", name), NULL),
            json_array_get(rules, i));
}

void cli_pf_restriction_classes(struct pf_view v)
{
    for (const char **w = pf_words(v, cli_pf_take(v, "smtpd_restriction_classes", "ingress.restrictions.classes"));
         *w != NULL; w++) {
        json_t *rules = rules_of(v, *w, "");
        add_class(v, *w, rules);
        json_object_set_new(v.x->named, PF_FORMAT(v, "class %s", *w), rules);
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(codes); i++)
        cli_pf_not_needed(v, codes[i].parameter, "No restriction list has a rule that uses it.");
    cli_pf_not_needed(v, "rbl_reply_maps default_rbl_reply", "No restriction list has a rule that uses it.");
}

/* ---- lists ---- */

/* Who passes a list with mail for other domains. Trusted networks and logins may relay without a rule. */
enum guard { UNGUARDED, ONLY_TRUSTED, OTHERS_TOO };

static enum guard guard_of(json_t *rules)
{
    bool others = false;
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const char *condition = pf_text(json_array_get(rules, i), "if"),
                   *then = pf_text(json_array_get(rules, i), "then");
        if (pf_eq(then, "warn"))
            continue;
        if (cli_pf_among(condition, "any foreign_destination"))
            return pf_eq(then, "permit") ? UNGUARDED : others ? OTHERS_TOO : ONLY_TRUSTED;
        if (cli_pf_among(condition, "dnswl rhswl_client")) /* Postfix ignores their permit for other domains */
            return ONLY_TRUSTED;
        others = others || cli_pf_among(condition, "*_table *_certificate policy_service class");
    }
    return UNGUARDED;
}

static bool grants_relay(struct pf_view v, const char *list, json_t *rules)
{
    if (!cli_pf_among(list, "relay recipient") || guard_of(rules) != OTHERS_TOO)
        return false;
    const char *other = pf_eq(list, "relay") ? "recipient" : "relay";
    json_t *other_rules = rules_of(v, PF_FORMAT(v, "smtpd_%s_restrictions", other), other);
    bool grants = guard_of(other_rules) != ONLY_TRUSTED;
    json_decref(other_rules);
    return grants;
}

static void call(struct pf_view v, const char *stage, json_t *rule, const char *comment)
{
    cli_pf_share(v, PF_FORMAT(v, "ingress.restrictions.%s", stage), rule, pf_text(v.map, "name"), comment);
}

static void add_list(struct pf_view v, const char *list, const char *stage)
{
    const char *name = PF_FORMAT(v, "smtpd_%s_restrictions", list);
    json_t *rules = rules_of(v, name, list);
    if (json_array_size(rules) > 0) {
        bool is_new, relay = grants_relay(v, list, rules);
        const char *class = cli_pf_name(v, "class", PF_FORMAT(v, "smtpd_%s", list), rules, &is_new);
        if (is_new)
            add_class(v, class, rules);
        call(v, stage, json_pack("{ssssss*}", "if", "list", "class", class, "then", relay ? "relay" : NULL), name);
    }
    json_decref(rules);
}

void cli_pf_restrictions(struct pf_view v)
{
    bool delay = cli_pf_yes(pf_top(v), "smtpd_delay_reject", "the stages in ingress.restrictions");
    bool relay_first =
        cli_pf_yes(pf_top(v), "smtpd_relay_before_recipient_restrictions", "the order of ingress.restrictions.rcpt");
    for (size_t i = 0; i < PR_ARRAY_LEN(lists); i++) {
        const char *stage = delay && lists[i].delayed ? "rcpt" : lists[i].stage;
        if (i != (relay_first ? RELAY_AFTER : RELAY_BEFORE))
            add_list(v, lists[i].name, stage);
        if (i == SENDER && cli_pf_yes(pf_top(v), "smtpd_reject_unlisted_sender", "ingress.restrictions")) {
            call(v, stage, json_pack("{ss}", "if", "unlisted_sender"), "smtpd_reject_unlisted_sender");
            note_unlisted_sender(v);
        }
    }
}

bool cli_pf_only_trusted(struct pf_view v)
{
    bool closed = cli_pf_among(pf_text(v.map, "address"), "127.* ?::1]:*");
    for (size_t i = 0; i < PR_ARRAY_LEN(lists); i++) {
        const char **w = pf_words(v, cli_pf_peek(v, PF_FORMAT(v, "smtpd_%s_restrictions", lists[i].name)));
        while (*w != NULL && cli_pf_among(*w, "reject_unauth_pipelining permit_sasl_authenticated"))
            w++;
        if (*w != NULL && !cli_pf_among(*w, "permit permit_mynetworks"))
            return false;
        closed = closed || (pf_eq(*w, "permit_mynetworks") && pf_eq(w[1], "reject"));
    }
    return closed;
}

/* screen.c - postscreen. */
#include "deploy/cli/migrate/postfix/convert.h"

static const struct pf_row rows[] = {
    {"postscreen_denylist_action", "ingress.screen.denied", PF_TEXT, PF_ALWAYS},
    {"postscreen_greet_action", "ingress.screen.early_talkers", PF_TEXT, PF_ALWAYS},
    {"postscreen_greet_wait", "ingress.screen.greet_wait", PF_SECONDS, PF_IF_GIVEN},
    {"postscreen_dnsbl_action", "ingress.screen.dnsbl", PF_TEXT, PF_ALWAYS},
    {"postscreen_dnsbl_threshold", "ingress.screen.dnsbl_score", PF_COUNT, PF_IF_GIVEN},
    {"postscreen_client_connection_count_limit", "ingress.screen.connections_per_client", PF_COUNT, PF_ALWAYS},
    {"postscreen_greet_ttl", "ingress.screen.remember.greet", PF_DAYS, PF_IF_GIVEN},
    {"postscreen_dnsbl_ttl", "ingress.screen.remember.dnsbl", PF_HOURS, PF_IF_GIVEN},
    {"postscreen_dnsbl_max_ttl", "ingress.screen.remember.dnsbl", PF_HOURS, PF_IF_GIVEN},
};

static void deep_test(struct pf_view v, const char *test, const char *path)
{
    if (cli_pf_yes(v, PF_FORMAT(v, "postscreen_%s_enable", test), path)) {
        cli_pf_row(v, (struct pf_row){PF_FORMAT(v, "postscreen_%s_action", test), path, PF_TEXT, PF_ALWAYS});
        cli_pf_row(v, (struct pf_row){PF_FORMAT(v, "postscreen_%s_ttl", test), "ingress.screen.remember.dialogue",
                                      PF_DAYS, PF_IF_GIVEN});
    }
    cli_pf_not_needed(v, PF_FORMAT(v, "postscreen_%s_*", test), "The test is turned off.");
}

/* zone=replies*weight */
static void dns_lists(struct pf_view v)
{
    static const char threshold[] = "postscreen_dnsbl_allowlist_threshold";
    for (const char **w = pf_words(v, cli_pf_take(v, "postscreen_dnsbl_sites", "ingress.dnsbl")); *w != NULL; w++) {
        const char *factor, *replies, *zone = cli_pf_cut(v, cli_pf_cut(v, *w, '*', &factor), '=', &replies);
        uint32_t weight = 1;
        if (factor[0] != '\0' && pr_parse_u32(pr_slice_str(factor + (factor[0] == '-')), UINT32_MAX, &weight) != 0)
            cli_pf_not_possible(v, "postscreen_dnsbl_sites", "A weight is not a number: correct it in ingress.dnsbl.");
        if (weight == 0)
            continue;
        json_t *list = cli_migration_append(v.map, "ingress.dnsbl", json_object(), "postscreen_dnsbl_sites");
        pf_put(list, "zone", zone);
        if (replies[0] != '\0')
            cli_migration_append(list, "replies", cli_migration_string(replies), NULL);
        json_object_set_new(list, "weight", json_integer(weight));
        if (factor[0] == '-')
            pf_put(list, "lists", "good");
    }
    uint32_t score;
    bool allows = pr_parse_u32(pr_slice_str(pf_after(cli_pf_peek(v, threshold), "-")), UINT32_MAX, &score) == 0;
    cli_pf_set(v, threshold, "ingress.screen.dnswl_score", json_integer(allows ? score : 0));
}

static void access_list(struct pf_view v)
{
    static const char name[] = "postscreen_access_list";
    for (const char **w = pf_words(v, cli_pf_take(v, name, "ingress.screen.tables")); *w != NULL && !pf_eq(*w, "dunno");
         w++) {
        const char *table =
            cli_pf_among(*w, "permit reject") ? PF_FORMAT(v, "cidr:{{0.0.0.0/0 %s}, {::/0 %s}}", *w, *w) : *w;
        if (cli_pf_among(table, "cidr:* tcp:*"))
            cli_migration_append(v.map, "ingress.screen.tables", json_string(cli_pf_table(v, name, table)), name);
        else if (!pf_eq(*w, "permit_mynetworks"))
            cli_pf_close(
                v, name,
                PF_FORMAT(v, "%s is left out: write its networks into a cidr table of ingress.screen.tables.", *w));
    }
}

void cli_pf_screen(struct pf_view listener)
{
    struct pf_view v = pf_as(pf_top(listener), NULL);
    json_object_set_new(listener.map, "screen", json_true());
    if (cli_migration_get(v.map, "ingress.screen") != NULL)
        return;
    cli_pf_rows(v, rows, PR_ARRAY_LEN(rows));
    if (cli_pf_take(v, "postscreen_greet_banner",
                    "ingress.screen.early_talkers, which sends the listener's banner")[0] == '\0')
        cli_pf_set(v, "postscreen_greet_banner", "ingress.screen.early_talkers", json_string("off"));
    deep_test(v, "non_smtp_command", "ingress.screen.commands");
    deep_test(v, "bare_newline", "ingress.screen.bare_newlines");
    deep_test(v, "pipelining", "ingress.screen.pipelining");
    dns_lists(v);
    access_list(v);
}

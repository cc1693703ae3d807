/* Conditions that ask an access table. */
#include "common/filter/access/access_internal.h"
#include "common/sys/ip_text.h"

static void on_value(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct pr_access_run *r = data;
    r->table_id = 0;
    r->heard = true;
    r->found = status;
    pr_buf_clear(&r->value);
    pr_buf_add(&r->value, value);
    pr_access_heard(r);
}

enum answer pr_access_find(struct pr_access_run *r, struct pr_slice table, struct pr_slice key)
{
    if (!r->heard && r->table_id == 0)
        r->table_id = pr_table_find(r->access->tables, table, key, on_value, r);
    if (!r->heard)
        return ANSWER_WAIT;
    r->heard = false;
    if (r->found == PR_TABLE_NOT_FOUND)
        return ANSWER_NO;
    pr_buf_printf(&r->detail, "%.*s: %.*s", PR_SLICE_ARG(key), PR_SLICE_ARG(pr_buf_slice(&r->value)));
    return r->found == PR_TABLE_FOUND ? ANSWER_YES : ANSWER_UNSURE;
}

enum answer pr_access_search(struct pr_access_run *r, char *const *tables, size_t n, size_t whole)
{
    for (; n > 0 && r->step < r->keys.n * n; r->step++) {
        const char *table = tables[r->step % n];
        if (r->step / n >= whole && !pr_conf_table_takes_parts(r->access->config, table))
            continue;
        enum answer answer = pr_access_find(r, pr_slice_str(table), pr_access_key(&r->keys, r->step / n));
        if (answer != ANSWER_NO)
            return answer;
    }
    r->step = 0;
    return ANSWER_NO;
}

static enum answer ask_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return pr_access_search(r, &rule->table, 1, r->keys.n);
}

static bool wants_whole(const struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return !pr_conf_table_takes_parts(r->access->config, rule->table);
}

static enum answer client_table(struct pr_access_run *r, const struct pr_conf_rule *rule, bool confirmed)
{
    bool by_name =
        rule->lookup != PR_LOOKUP_NAME || pr_conf_table_type(r->access->config, rule->table) != PR_TABLE_CIDR;
    struct pr_slice name = pr_slice("", 0);
    if (r->facts.address == NULL)
        return ANSWER_NO;
    if (by_name && pr_access_client_name(r) == ANSWER_WAIT)
        return ANSWER_WAIT;
    if (by_name)
        name = pr_slice_str(confirmed ? pr_access_client_found(r).name : pr_access_client_found(r).pointer);
    if (rule->lookup != PR_LOOKUP_NAME)
        return pr_access_servers(r, rule, name);
    bool nameless = by_name && name.len == 0, failed = nameless && r->name_state == NAME_FAILED;
    if (r->keys.n == 0) {
        char text[INET6_ADDRSTRLEN] = "";
        (void)pr_ip_text(r->facts.address, text);
        pr_access_keys_domain(&r->keys, name, wants_whole(r, rule));
        pr_access_keys_address(&r->keys, pr_slice_str(text), wants_whole(r, rule));
        if (nameless && !failed)
            pr_access_keys_text(&r->keys, PR_SLICE_LIT("unknown"));
    }
    enum answer answer = ask_table(r, rule);
    return answer == ANSWER_NO && failed ? ANSWER_UNSURE : answer; /* the table may have the name */
}

enum answer pr_condition_client_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return client_table(r, rule, true);
}

enum answer pr_condition_reverse_client_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return client_table(r, rule, false);
}

enum answer pr_condition_helo_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    if (rule->lookup != PR_LOOKUP_NAME)
        return pr_access_servers(r, rule, r->facts.helo);
    if (r->keys.n == 0)
        pr_access_keys_domain(&r->keys, r->facts.helo, wants_whole(r, rule));
    return ask_table(r, rule);
}

static enum answer mailbox_table(struct pr_access_run *r, const struct pr_conf_rule *rule, const struct mail_address *a)
{
    if (a == NULL)
        return ANSWER_NO;
    if (rule->lookup != PR_LOOKUP_NAME)
        return pr_access_servers(r, rule, access_domain(a));
    if (r->keys.n == 0)
        pr_access_keys_mailbox(&r->keys, a, r->access->config->rewrite.recipient_delimiter, wants_whole(r, rule));
    return ask_table(r, rule);
}

enum answer pr_condition_sender_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return mailbox_table(r, rule, r->facts.sender);
}

enum answer pr_condition_recipient_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    struct mail_address only;
    struct pr_slice rest, text = r->facts.only_recipient;
    if (text.len > 0 && pr_access_in_list(r) &&
        pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &only, &rest) == 0)
        return mailbox_table(r, rule, &only);
    return mailbox_table(r, rule, r->facts.recipient);
}

enum answer pr_condition_login_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return r->facts.login.len == 0 ? ANSWER_NO : pr_access_find(r, pr_slice_str(rule->table), r->facts.login);
}

static enum answer by_fingerprint(struct pr_access_run *r, char *const *tables, size_t n)
{
    pr_access_keys_clear(&r->keys);
    for (struct pr_slice rest = r->facts.fingerprints; rest.len > 0;)
        pr_access_keys_text(&r->keys, pr_slice_cut(rest, ' ', &rest));
    return pr_access_search(r, tables, n, r->keys.n);
}

enum answer pr_condition_certificate_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return by_fingerprint(r, &rule->table, 1);
}

enum answer pr_condition_trusted_certificate(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    const struct pr_conf_names *tables = &r->access->config->ingress.trusted_certificates;
    return by_fingerprint(r, tables->names, tables->n);
}

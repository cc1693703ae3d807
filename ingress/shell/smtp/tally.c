#include "ingress/shell/smtp/tally.h"

void ing_tally_reply(struct tally *t, enum mail_verb verb, unsigned code)
{
    /* The greeting and the notice that we close answer no command. */
    if (t->last == NULL || code == 421 || (verb == MAIL_VERB_UNKNOWN && code != 500))
        return;
    bool ends_content = verb == MAIL_VERB_DATA && t->last == pr_mail_verb_names[MAIL_VERB_DATA];
    t->last = ends_content ? "END-OF-MESSAGE" : verb == MAIL_VERB_UNKNOWN ? "UNKNOWN" : pr_mail_verb_names[verb];
    t->all[verb] += code / 100 != 3;
    t->accepted[verb] += code / 100 == 2;
}

static void add_count(struct pr_buf *out, const char *name, uint64_t accepted, uint64_t all)
{
    for (; *name != '\0'; name++)
        pr_buf_char(out, (char)(*name | 0x20));
    pr_buf_char(out, '=');
    pr_buf_u64(out, accepted);
    if (accepted != all || all == 0) {
        pr_buf_char(out, '/');
        pr_buf_u64(out, all);
    }
}

void ing_tally_format(const struct tally *t, struct pr_buf *out)
{
    /* Postfix's order. fail2ban finds auth=0/1 only if no refused command is listed before it. */
    static const enum mail_verb order[] = {MAIL_VERB_HELO,     MAIL_VERB_EHLO, MAIL_VERB_XCLIENT, MAIL_VERB_XFORWARD,
                                           MAIL_VERB_STARTTLS, MAIL_VERB_AUTH, MAIL_VERB_MAIL,    MAIL_VERB_RCPT,
                                           MAIL_VERB_DATA,     MAIL_VERB_BDAT, MAIL_VERB_RSET,    MAIL_VERB_NOOP,
                                           MAIL_VERB_VRFY,     MAIL_VERB_QUIT, MAIL_VERB_UNKNOWN};
    uint64_t accepted = 0, all = 0;
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
        enum mail_verb v = order[i];
        if (t->all[v] == 0)
            continue;
        add_count(out, v == MAIL_VERB_UNKNOWN ? "unknown" : pr_mail_verb_names[v], t->accepted[v], t->all[v]);
        pr_buf_char(out, ' ');
    }
    for (size_t v = 0; v < MAIL_VERB_NR; v++) {
        accepted += t->accepted[v];
        all += t->all[v];
    }
    add_count(out, "commands", accepted, all);
}

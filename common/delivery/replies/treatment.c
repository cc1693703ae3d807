#include "common/delivery/replies/treatment.h"

#include "common/base/map.h"
#include "common/conf/parse/value.h"
#include "common/delivery/replies/cues.h"
#include "common/delivery/replies/pattern.h"
#include "common/delivery/replies/replies.h"
#include "common/mail/evidence.h"

enum pr_failure pr_refusal_class(const struct pr_replies *rules, const struct pr_refusal *r)
{
    enum pr_failure failure = pr_failure_at(rules, r->stage, r->remote, r->code, r->enhanced, r->reply);
    bool dead = pr_failure_is_dead_address(failure) && r->recipient.len > 0;
    return dead && !pr_mail_refusal_is_about(r->reply, r->recipient) ? PR_FAILURE_OTHER : failure;
}

static const struct pr_conf_reply *rule_of(const struct pr_replies *rules, const struct pr_refusal *r,
                                           struct pr_slice *ret_text, const char **ret_where)
{
    struct pr_slice address, host = pr_slice_trim(pr_slice_cut(r->remote, '[', &address));
    uint16_t quoted;
    *ret_text = r->reply;
    (void)pr_reply_parse(r->reply, &quoted, ret_text);
    return pr_replies_find(rules, host, r->code, *ret_text, ret_where);
}

enum refusal_cause pr_refusal_cause(const struct pr_replies *rules, const struct pr_refusal *r)
{
    struct pr_slice text;
    struct pr_cues cues;
    const char *where;
    if (r->code < 400)
        return REFUSAL_MESSAGE;
    const struct pr_conf_reply *rule = rule_of(rules, r, &text, &where);
    enum pr_failure f = pr_failure_at(NULL, r->stage, r->remote, r->code, PR_SLICE_LIT(""), text);
    pr_cues_find(pr_slice_head(text, PR_CUES_TEXT_MAX), &cues);
    bool blocks = (cues.at[CUE_LIST] | cues.at[CUE_BARRED] | cues.at[CUE_SPAM]) != 0;
    bool binds = rule != NULL && !rule->adaptive;
    if (pr_cues_near(&cues, CUE_CONCURRENCY, CUE_EXCESS, 0) && !blocks && !(binds && where != NULL))
        return REFUSAL_CONNECTIONS;
    if (binds) {
        bool defers = rule->then == PR_REPLY_RETRY || rule->then == PR_REPLY_WAIT;
        return defers && rule->about == PR_ABOUT_SOURCE ? REFUSAL_ADDRESS : REFUSAL_RULE;
    }
    if (rule != NULL)
        return REFUSAL_VOLUME;
    if (f == PR_FAILURE_BLOCKED && r->code >= 500 && r->stage >= MAIL_STAGE_MAIL)
        return REFUSAL_ADDRESS;
    bool of_mailbox = pr_slice_starts(text, PR_SLICE_LIT("4.2.1")) || pr_slice_starts(text, PR_SLICE_LIT("4.1."));
    if (of_mailbox || f == PR_FAILURE_FULL || f == PR_FAILURE_GREYLISTED ||
        pr_mail_fault(r->stage, r->code, text) == MAIL_FAULT_CONNECTION)
        return REFUSAL_MESSAGE;
    return f == PR_FAILURE_RATE ? REFUSAL_VOLUME : REFUSAL_UNKNOWN;
}

static bool is_about_recipient(const struct pr_refusal *r, enum pr_failure f)
{
    bool by_status =
        pr_slice_starts(r->enhanced, PR_SLICE_LIT("5.1.")) || pr_slice_starts(r->enhanced, PR_SLICE_LIT("5.2."));
    if (r->stage < MAIL_STAGE_RCPT) /* before MAIL, the domain takes no mail (RFC 7504) */
        return r->stage < MAIL_STAGE_MAIL;
    if (pr_failure_is_dead_address(f) || f == PR_FAILURE_FULL || f == PR_FAILURE_ROUTING)
        return true;
    if (r->stage > MAIL_STAGE_RCPT || f == PR_FAILURE_SENDER || f == PR_FAILURE_AUTHENTICATION)
        return false;
    return f == PR_FAILURE_RELAY || (f == PR_FAILURE_OTHER && by_status) ||
           pr_slice_find_slice(r->reply, r->recipient) != SIZE_MAX;
}

static uint64_t pattern_hash(struct pr_slice reply)
{
    enum { COMPARED = 40 }; /* replies often end with an identifier that the pattern does not recognise */
    struct pr_buf pattern = {0};
    pr_reply_pattern(reply, &pattern);
    uint64_t hash = pr_hash(pr_slice_head(pr_buf_slice(&pattern), COMPARED), 0) | 1;
    pr_buf_fini(&pattern);
    return hash;
}

struct refusal_facts pr_refusal_read(const struct pr_replies *rules, const struct pr_refusal *r)
{
    enum pr_failure f = pr_failure_at(NULL, r->stage, r->remote, r->code, PR_SLICE_LIT(""), r->reply);
    bool of_content = f == PR_FAILURE_VIRUS || f == PR_FAILURE_TOO_LARGE;
    /* An account that a relay calls closed after the content is ours. */
    bool of_address = r->stage == MAIL_STAGE_RCPT ||
                      (r->stage > MAIL_STAGE_RCPT && pr_slice_starts(r->enhanced, PR_SLICE_LIT("5.1.")));
    return (struct refusal_facts){
        .cause = pr_refusal_cause(rules, r),
        .pattern = pattern_hash(r->reply),
        .dead_address = r->code >= 500 && pr_failure_is_dead_address(pr_refusal_class(rules, r)),
        .greylisted = f == PR_FAILURE_GREYLISTED,
        .about_mail = of_content || f == PR_FAILURE_GREYLISTED || is_about_recipient(r, f),
        .usual_at_relay = of_content || (of_address && pr_failure_is_dead_address(f)),
    };
}

static void describe(const struct pr_conf_reply *rule, struct pr_buf *out)
{
    bool lasts = pr_conf_reply_lasts(rule), all_mail = rule->about == PR_ABOUT_SOURCE || rule->about == PR_ABOUT_SITE;
    pr_buf_printf(out, "%s%s", rule->adaptive ? "adaptive, or " : "", pr_reply_thens[rule->then]);
    if (rule->then == PR_REPLY_SLOW) {
        pr_buf_str(out, " to ");
        pr_conf_rate_text(&rule->rate, out);
        pr_buf_str(out, " for");
    }
    if (lasts) {
        pr_buf_char(out, ' ');
        pr_conf_duration_text(rule->for_ms * 1000, out);
    }
    if (!lasts && !all_mail)
        return;
    pr_buf_printf(out, " (%s", pr_reply_abouts[rule->about]);
    if (lasts && rule->threshold > 1)
        pr_buf_printf(out, ", after %u messages", rule->threshold);
    if (lasts && all_mail && rule->domains > 1)
        pr_buf_printf(out, ", %u domains", rule->domains);
    pr_buf_char(out, ')');
}

const char *pr_refusal_action(const struct pr_replies *rules, const struct pr_refusal *r, struct pr_buf *out)
{
    struct pr_slice text;
    const struct pr_conf_reply *rule = rule_of(rules, r, &text, NULL);
    if (rule != NULL) {
        describe(rule, out);
        return rule->name;
    }
    bool final = pr_mail_classify(r->stage, r->code, text).outcome == MAIL_OUTCOME_PERM &&
                 !pr_failure_defers(pr_failure_at(rules, r->stage, r->remote, r->code, PR_SLICE_LIT(""), text));
    pr_buf_str(out, pr_reply_thens[final ? PR_REPLY_BOUNCE : PR_REPLY_RETRY]);
    return "";
}

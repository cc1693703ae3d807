#include "common/delivery/formats/formats.h"

#include "common/base/alloc.h"
#include "common/base/controls/controls.h"
#include "common/base/scan.h"
#include "common/delivery/replies/failure.h"
#include "common/json/tree.h"
#include "common/mail/heard.h"
#include "common/mail/suppression.h"
#include "common/mail/timing.h"

enum fate {
    NOTHING,
    ACCEPTED,
    DEFERRED,
    DELIVERED,
    DEAD,
    FAILED,
    SUPPRESSED,
    COMPLAINED,
    UNSUBSCRIBED,
    RETURNED,
    OPENED,
    CLICKED,
    FATE_NR
};

struct facts {
    const json_t *event;
    enum fate fate;
    enum pr_failure failure;
    enum mail_cause cause;
    const char *recipient;
    uint64_t ms;
};

static struct pr_slice text(const json_t *event, const char *key) { return pr_slice_str(pr_tree_text(event, key)); }

static enum fate fate_of(const struct facts *f)
{
    static const enum fate fates[MAIL_EVENT_NR + 1] = {[MAIL_EVENT_ACCEPTED] = ACCEPTED,
                                                       [MAIL_EVENT_DEFERRED] = DEFERRED,
                                                       [MAIL_EVENT_DELIVERED] = DELIVERED,
                                                       [MAIL_EVENT_EXPIRED] = FAILED,
                                                       [MAIL_EVENT_DELETED] = SUPPRESSED,
                                                       [MAIL_EVENT_COMPLAINED] = COMPLAINED,
                                                       [MAIL_EVENT_UNSUBSCRIBED] = UNSUBSCRIBED,
                                                       [MAIL_EVENT_OPENED] = OPENED,
                                                       [MAIL_EVENT_CLICKED] = CLICKED};
    struct pr_slice reason = text(f->event, "reason");
    const json_t *sender = json_object_get(f->event, "sender");
    bool filtered = json_object_get(f->event, "filter") != NULL; /* it has these events again when it is back */
    if (f->recipient[0] == '\0' || (sender != NULL && json_string_length(sender) == 0))
        return NOTHING;
    enum mail_event kind = pr_mail_event_named(text(f->event, "event"));
    if (kind == MAIL_EVENT_BOUNCED || kind == MAIL_EVENT_BOUNCED_LATER)
        return pr_failure_is_dead_address(f->failure) ? DEAD : FAILED;
    if (kind == MAIL_EVENT_UNSUPPRESSED && pr_slice_eq_str(reason, MAIL_UNDONE) && text(f->event, "list").len > 0)
        return RETURNED;
    if ((filtered && (kind == MAIL_EVENT_ACCEPTED || kind == MAIL_EVENT_DELIVERED)) ||
        (kind == MAIL_EVENT_DELETED && f->cause == MAIL_CAUSE_NR) ||
        (kind == MAIL_EVENT_COMPLAINED && !pr_mail_report_is_complaint(reason)))
        return NOTHING;
    return fates[kind];
}

static struct facts facts_of(const json_t *event)
{
    struct facts f = {.event = event, .recipient = pr_tree_text(event, "recipient")};
    pr_wall time = {0};
    size_t failure = pr_name_index(text(event, "failure"), pr_failure_names, PR_FAILURE_NR);
    f.failure = failure < PR_FAILURE_NR ? (enum pr_failure)failure : PR_FAILURE_OTHER;
    f.cause = pr_mail_cause_of_text(text(event, "reason"));
    f.ms = pr_mail_time_parse(text(event, "time"), &time) ? time.ms : 0;
    f.fate = fate_of(&f);
    return f;
}

static json_t *id_of(const json_t *event)
{
    return json_sprintf("%lld.%lld", pr_tree_number(event, "shard"), pr_tree_number(event, "number"));
}

/* A copy of the member, or else `empty`, which is taken. */
static json_t *copy_or(const json_t *event, const char *key, json_t *empty)
{
    const json_t *value = json_object_get(event, key);
    if (value == NULL || json_typeof(value) != json_typeof(empty))
        return empty;
    json_decref(empty);
    return json_deep_copy(value);
}

/* ---- Mailgun ---- */

static void add_client(const struct facts *f, json_t *o)
{
    const struct pr_slice machine = text(f->event, "machine");
    const char *bot = pr_slice_eq_str(machine, "prefetch") ? "apple" : machine.len > 0 ? "generic" : "";
    pr_tree_put(o, "client-info", json_pack("{s:s}", "bot", bot));
    if (f->fate == CLICKED)
        pr_tree_put(o, "url", json_string(pr_tree_text(f->event, "url")));
}

static json_t *mailgun(const struct facts *f)
{
    static const char *const names[FATE_NR] = {
        [ACCEPTED] = "accepted",         [DELIVERED] = "delivered", [COMPLAINED] = "complained",
        [UNSUBSCRIBED] = "unsubscribed", [OPENED] = "opened",       [CLICKED] = "clicked"};
    static const struct {
        int code;
        const char *reason;
    } listed[MAIL_CAUSE_NR] = {[MAIL_CAUSE_BOUNCE] = {605, "suppress-bounce"},
                               [MAIL_CAUSE_COMPLAINT] = {607, "suppress-complaint"},
                               [MAIL_CAUSE_UNSUBSCRIBE] = {606, "suppress-unsubscribe"},
                               [MAIL_CAUSE_MANUAL] = {606, "suppress-unsubscribe"}};
    const json_t *e = f->event;
    bool failed = names[f->fate] == NULL, suppressed = f->fate == SUPPRESSED, permanent = suppressed || f->fate == DEAD;
    json_t *o = json_pack("{s:o,s:s,s:f,s:s,s:s,s:o,s:o,s:{s:{s:s}}}", "id", id_of(e), "event",
                          failed ? "failed" : names[f->fate], "timestamp", (double)f->ms / 1000, "log-level",
                          permanent ? "error"
                          : failed  ? "warn"
                                    : "info",
                          "recipient", f->recipient, "tags", copy_or(e, "tags", json_array()), "user-variables",
                          copy_or(e, "metadata", json_object()), "message", "headers", "message-id",
                          pr_tree_text(e, "message_id"));
    if (failed) {
        pr_tree_put(o, "severity", json_string(permanent ? "permanent" : "temporary"));
        pr_tree_put(o, "reason",
                    json_string(suppressed                         ? listed[f->cause].reason
                                : f->fate == DEAD                  ? "bounce"
                                : f->failure == PR_FAILURE_EXPIRED ? "old"
                                : f->failure == PR_FAILURE_BLOCKED ? "espblock"
                                                                   : "generic"));
    }
    if (f->fate == OPENED || f->fate == CLICKED)
        add_client(f, o);
    struct pr_slice list = text(e, "list");
    if (pr_slice_starts(list, PR_SLICE_LIT(MAIL_TAG_LIST)))
        pr_tree_put(o, "tag", json_string(list.ptr + strlen(MAIL_TAG_LIST)));
    else if (list.len > 0)
        pr_tree_put(o, "mailing-list",
                    json_pack("{s:s,s:o}", "address", list.ptr, "list-id", json_sprintf("<%s>", list.ptr)));
    /* A receiver's own reply must not pass for one of the codes above. */
    json_int_t code = suppressed ? listed[f->cause].code : PR_MIN(pr_tree_number(e, "code"), (json_int_t)599);
    if (failed || f->fate == DELIVERED)
        pr_tree_put(o, "delivery-status",
                    json_pack("{s:I,s:s,s:s,s:s,s:I}", "code",
                              code != 0   ? code
                              : permanent ? 550
                              : failed    ? 450
                                          : 250,
                              "enhanced-code", pr_tree_text(e, "enhanced"), "message", pr_tree_text(e, "reply"),
                              "description", pr_tree_text(e, "reason"), "attempt-no", pr_tree_number(e, "attempt")));
    return o;
}

/* ---- SendGrid ---- */

/* Discourse takes a bounce for hard unless its status has "4.", listmonk unless it is classified as one of these two.
 */
static void add_bounce(const struct facts *f, json_t *o)
{
    const char *status = pr_tree_text(f->event, "enhanced");
    bool dead = f->fate == DEAD, content = f->failure == PR_FAILURE_CONTENT || f->failure == PR_FAILURE_VIRUS;
    pr_tree_put(o, "type", json_string(dead ? "bounce" : f->failure == PR_FAILURE_EXPIRED ? "expired" : "blocked"));
    pr_tree_put(o, "status", json_sprintf("%c%s", dead ? '5' : '4', status[0] == '\0' ? ".0.0" : status + 1));
    pr_tree_put(o, "bounce_classification", json_string(dead ? "Invalid Address" : content ? "content" : "technical"));
    pr_tree_put(o, "reason", json_string(pr_tree_text(f->event, "reply")));
}

static json_t *sendgrid(const struct facts *f)
{
    static const char *const names[FATE_NR] = {[ACCEPTED] = "processed",
                                               [DEFERRED] = "deferred",
                                               [DELIVERED] = "delivered",
                                               [DEAD] = "bounce",
                                               [FAILED] = "bounce",
                                               [SUPPRESSED] = "dropped",
                                               [COMPLAINED] = "spamreport",
                                               [UNSUBSCRIBED] = "unsubscribe",
                                               [RETURNED] = "group_resubscribe",
                                               [OPENED] = "open",
                                               [CLICKED] = "click"};
    static const char *const listed[MAIL_CAUSE_NR] = {[MAIL_CAUSE_BOUNCE] = "Bounced Address",
                                                      [MAIL_CAUSE_COMPLAINT] = "Spam Reporting Address",
                                                      [MAIL_CAUSE_UNSUBSCRIBE] = "Unsubscribed Address",
                                                      [MAIL_CAUSE_MANUAL] = "Unsubscribed Address"};
    const json_t *e = f->event;
    json_t *o = copy_or(e, "metadata", json_object()); /* custom arguments stand beside the other members */
    const char *request = pr_tree_text(o, "sg_message_id");
    pr_tree_put(o, "sg_message_id",
                json_sprintf("%s%s%s", request, request[0] != '\0' ? "." : "", pr_tree_text(e, "id")));
    pr_tree_put(o, "sg_event_id", id_of(e));
    pr_tree_put(o, "email", json_string(f->recipient));
    pr_tree_put(o, "event", json_string(names[f->fate]));
    pr_tree_put(o, "timestamp", json_integer((json_int_t)(f->ms / 1000)));
    pr_tree_put(o, "smtp-id", json_sprintf("<%s>", pr_tree_text(e, "message_id")));
    pr_tree_put(o, "category", copy_or(e, "tags", json_array()));
    struct pr_slice list = text(e, "list");
    if (pr_mail_list_group(list) != 0)
        pr_tree_put(o, "asm_group_id", json_integer(pr_mail_list_group(list)));
    if (list.len > 0 && (f->fate == UNSUBSCRIBED || f->fate == RETURNED))
        pr_tree_put(o, "list", json_string(list.ptr));
    if (list.len > 0 && f->fate == UNSUBSCRIBED)
        pr_tree_put(o, "event", json_string("group_unsubscribe"));
    if (f->fate == DEAD || f->fate == FAILED)
        add_bounce(f, o);
    if (f->fate == SUPPRESSED)
        pr_tree_put(o, "reason", json_string(listed[f->cause]));
    if (f->fate == DELIVERED || f->fate == DEFERRED)
        pr_tree_put(o, "response", json_string(pr_tree_text(e, "reply")));
    if (f->fate == OPENED || f->fate == CLICKED)
        pr_tree_put(o, f->fate == OPENED ? "sg_machine_open" : "sg_machine_click",
                    json_boolean(text(e, "machine").len > 0));
    if (f->fate == CLICKED)
        pr_tree_put(o, "url", json_string(pr_tree_text(e, "url")));
    if (f->fate == DEFERRED)
        pr_tree_put(o, "attempt", json_sprintf("%lld", pr_tree_number(e, "attempt")));
    return o;
}

/* ---- listmonk ---- */

/* It counts even soft bounces against the subscriber, so of the other failures it hears only of a full mailbox. */
static json_t *listmonk(const struct facts *f)
{
    const char *type = f->fate == DEAD                                      ? "hard"
                       : f->fate == COMPLAINED                              ? "complaint"
                       : f->fate == FAILED && f->failure == PR_FAILURE_FULL ? "soft"
                                                                            : NULL;
    const char *key;
    json_t *value;
    if (type == NULL)
        return NULL;
    json_t *o = json_pack("{s:s,s:s,s:s,s:{s:o,s:s}}", "email", f->recipient, "source", "postrider", "type", type,
                          "meta", "id", id_of(f->event), "reply", pr_tree_text(f->event, "reply"));
    json_object_foreach (json_object_get(f->event, "metadata"), key, value)
        if (pr_slice_ieq_str(pr_slice_str(key), "X-Listmonk-Campaign"))
            pr_tree_put(o, "campaign_uuid", json_deep_copy(value));
    return o;
}

json_t *pr_format_event(enum cust_format format, const json_t *event)
{
    const struct facts f = facts_of(event);
    if (f.fate == NOTHING || (f.fate == RETURNED && format != CUST_FORMAT_SENDGRID))
        return NULL;
    return format == CUST_FORMAT_MAILGUN ? mailgun(&f) : format == CUST_FORMAT_SENDGRID ? sendgrid(&f) : listmonk(&f);
}

bool pr_format_line(enum cust_format format, struct pr_slice event, struct pr_buf *out)
{
    enum { DIGITS = 15 }; /* so that a time has three decimals */
    json_t *ours = pr_tree_parse(event), *theirs = pr_format_event(format, ours);
    char *line = theirs == NULL ? NULL : json_dumps(theirs, JSON_COMPACT | JSON_REAL_PRECISION(DIGITS));
    bool has = line != NULL;
    pr_controls_replace(pr_slice_str(line), PR_CONTROLS_JSON, out);
    pr_free(line);
    json_decref(theirs);
    json_decref(ours);
    return has;
}

/* Discourse counts each of Mailgun's temporary failures against the address. */
unsigned pr_format_usual_kinds(enum cust_format format)
{
    return MAIL_EVENTS_USUAL & (format == CUST_FORMAT_MAILGUN ? ~(1U << MAIL_EVENT_DEFERRED) : ~0U);
}

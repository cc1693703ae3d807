#include "ingress/dialects/mailgun/events.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/delivery/formats/formats.h"
#include "common/json/tree.h"
#include "common/mail/timing.h"

enum { LIMIT = 100, LIMIT_MAX = 300, CURSOR_MAX = 16 << 10 };

bool ing_mailgun_time(struct pr_slice text, pr_wall *ret)
{
    struct pr_slice fraction, whole = pr_slice_cut(pr_slice_strip(text), '.', &fraction);
    uint32_t seconds;
    if (pr_parse_u32(whole, UINT32_MAX - 1, &seconds) != 0 || (fraction.len > 0 && !pr_is_number(fraction)))
        return pr_mail_date_parse(text, false, ret) && ret->ms / 1000 < UINT32_MAX;
    ret->ms = seconds;
    for (size_t i = 0; i < 3; i++)
        ret->ms = ret->ms * 10 + (i < fraction.len ? (unsigned)(fraction.ptr[i] - '0') : 0);
    ret->ms += fraction.len > 3 && fraction.ptr[3] >= '5'; /* clients compute with floats */
    return true;
}

/* ---- the query ---- */

static struct pr_slice parameter(const struct ing_mailgun_poll *p, const char *name)
{
    return ing_dialect_text(json_object_get(p->t.request, name));
}

static void add_parameter(const char *name, struct pr_slice value, struct pr_buf *out)
{
    if (value.len == 0)
        return;
    pr_buf_printf(out, "&%s=", name);
    for (size_t i = 0; i < value.len; i++)
        pr_buf_printf(out, pr_is_alnum(value.ptr[i]) || value.ptr[i] == '.' ? "%c" : "%%%02X",
                      (unsigned char)value.ptr[i]);
}

/* The next operand of `a OR b` or `(a AND b)`. */
static struct pr_slice next_term(struct pr_slice *rest, const char *joint)
{
    size_t at = PR_MIN(pr_slice_find_slice(*rest, pr_slice_str(joint)), rest->len);
    struct pr_slice term = pr_slice_head(*rest, at);
    *rest = pr_slice_from(*rest, PR_MIN(at + strlen(joint), rest->len));
    while (term.len > 0 && strchr("( \"", term.ptr[0]) != NULL)
        term = pr_slice_from(term, 1);
    while (term.len > 0 && strchr(") \"", term.ptr[term.len - 1]) != NULL)
        term.len--;
    return term;
}

static bool read_kinds(struct ing_mailgun_poll *p)
{
    static const char *const theirs[] = {"accepted", "delivered", "failed", "complained", "unsubscribed",
                                         "opened",   "clicked",   "stored", "rejected"};
    static const char *const ours[] = {"accepted",   "delivered",    "deferred,bounced,bounced_later,expired,deleted",
                                       "complained", "unsubscribed", "opened",
                                       "clicked"};
    struct pr_slice rest = parameter(p, "event");
    unsigned wanted = rest.len == 0 ? ~0U : 0;
    while (rest.len > 0) {
        size_t i = pr_name_iindex(next_term(&rest, " OR "), theirs, PR_ARRAY_LEN(theirs));
        if (i == PR_ARRAY_LEN(theirs))
            return ing_dialect_fail(&p->t, "event must name events with OR between them, like delivered OR failed");
        wanted |= 1U << i;
    }
    p->done = true; /* until it asks for an event that we have */
    for (size_t i = 0; i < PR_ARRAY_LEN(ours); i++) {
        if ((wanted >> i & 1) == 0)
            continue;
        pr_buf_printf(&p->target, "%s%s", p->done ? "&event=" : ",", ours[i]);
        p->done = false;
    }
    return true;
}

static bool read_tags(struct ing_mailgun_poll *p)
{
    struct pr_buf tags = {0};
    struct pr_slice rest = parameter(p, "tags");
    if (pr_slice_find_slice(rest, PR_SLICE_LIT(" OR ")) != SIZE_MAX || pr_has_word(rest, PR_SLICE_LIT("NOT")))
        return ing_dialect_fail(&p->t, "tags can be combined only with AND");
    while (rest.len > 0) {
        pr_buf_str(&tags, tags.len > 0 ? "," : "");
        pr_buf_add(&tags, next_term(&rest, " AND "));
    }
    add_parameter("tags", pr_buf_slice(&tags), &p->target);
    pr_buf_fini(&tags);
    return true;
}

static bool read_range(struct ing_mailgun_poll *p)
{
    struct pr_slice begin = parameter(p, "begin"), end = parameter(p, "end"), order = parameter(p, "ascending");
    if ((begin.len > 0 && !ing_mailgun_time(begin, &p->begin)) || (end.len > 0 && !ing_mailgun_time(end, &p->end)))
        return ing_dialect_fail(&p->t, "begin and end must be Unix times, or like Mon, 4 Jan 2027 09:00:00 +0000");
    if (order.len > 0 ? !pr_slice_ieq_str(order, "yes") : begin.len == 0 || p->end.ms < p->begin.ms)
        return ing_dialect_fail(&p->t, "events are listed only with the oldest first: add ascending=yes");
    if (p->begin.ms >= 1000)
        pr_buf_printf(&p->target, "&from=%" PRIu64, p->begin.ms / 1000);
    if (p->end.ms != 0)
        pr_buf_printf(&p->target, "&to=%" PRIu64, p->end.ms / 1000 + 1);
    return true;
}

static bool read_parameters(struct ing_mailgun_poll *p)
{
    static const char *const known[] = {"begin",     "end",        "ascending", "limit",  "event",   "tags",
                                        "recipient", "message-id", "severity",  "pretty", "position"};
    uint32_t limit = LIMIT;
    const char *name;
    json_t *value;
    json_object_foreach (p->t.request, name, value)
        if (!PR_IS_ONE_OF(pr_slice_str(name), known))
            return ing_dialect_fail(
                &p->t, "events cannot be filtered by %.40s: use event, tags, recipient, message-id or severity", name);
    if (parameter(p, "limit").len > 0 && (pr_parse_u32(parameter(p, "limit"), LIMIT_MAX, &limit) != 0 || limit == 0))
        return ing_dialect_fail(&p->t, "limit must be a number from 1 to %d", LIMIT_MAX);
    pr_buf_printf(&p->target, "/api/v1/log?in_order=true&limit=%" PRIu32, limit);
    add_parameter("recipient", parameter(p, "recipient"), &p->target);
    add_parameter("message_id", parameter(p, "message-id"), &p->target);
    return read_range(p) && read_tags(p) && read_kinds(p);
}

static bool read_cursor(struct ing_mailgun_poll *p, struct pr_slice cursor)
{
    struct pr_buf text = {0};
    json_t *parameters =
        cursor.len <= CURSOR_MAX && pr_hex_decode(cursor, &text) ? pr_tree_parse(pr_buf_slice(&text)) : NULL;
    pr_buf_fini(&text);
    return json_object_update_new(p->t.request, parameters) == 0 ||
           ing_dialect_fail(&p->t, "this is not a URL from the paging of an earlier answer");
}

bool ing_mailgun_poll_init(struct ing_mailgun_poll *p, const struct ing_field *fields, size_t n, struct pr_slice cursor)
{
    *p = (struct ing_mailgun_poll){.items = json_array()};
    ing_translation_init(&p->t);
    for (size_t i = 0; i < n && cursor.len == 0; i++)
        if (!pr_slice_eq_str(fields[i].value, "undefined") /* mailgun.js 10 for a parameter that is not set */ &&
            !ing_dialect_put(&p->t, p->t.request, fields[i].name, fields[i].value))
            return false;
    return (cursor.len == 0 || read_cursor(p, cursor)) && read_parameters(p);
}

void ing_mailgun_poll_fini(struct ing_mailgun_poll *p)
{
    ing_translation_fini(&p->t);
    pr_buf_fini(&p->target);
    json_decref(p->items);
}

void ing_mailgun_poll_target(const struct ing_mailgun_poll *p, struct pr_buf *out)
{
    pr_buf_add(out, pr_buf_slice(&p->target));
    add_parameter("position", parameter(p, "position"), out);
}

/* ---- the page ---- */

/* The log is asked in whole seconds, and knows no severity. */
static bool is_wanted(const struct ing_mailgun_poll *p, const json_t *item)
{
    uint64_t ms = (uint64_t)(json_number_value(json_object_get(item, "timestamp")) * 1000 +
                             0.5); // NOLINT(bugprone-incorrect-roundings): never negative
    struct pr_slice severity = parameter(p, "severity");
    return ms >= p->begin.ms && (p->end.ms == 0 || ms <= p->end.ms) &&
           (severity.len == 0 || pr_slice_ieq_str(severity, pr_tree_text(item, "severity")));
}

/* A client takes an empty page for the end, and the time of the last event for its place. */
bool ing_mailgun_poll_take(struct ing_mailgun_poll *p, struct pr_slice answer)
{
    json_t *page = pr_tree_parse(answer), *event;
    bool whole =
        pr_tree_text(page, "position")[0] != '\0' && json_array_size(json_object_get(page, "missing_shards")) == 0;
    size_t i;
    json_array_foreach (json_object_get(page, "events"), i, event) {
        json_t *item = pr_format_event(CUST_FORMAT_MAILGUN, event);
        if (item != NULL && is_wanted(p, item))
            (void)json_array_append(p->items, item);
        json_decref(item);
    }
    (void)json_object_set(p->t.request, "position", json_object_get(page, "position"));
    p->done = json_array_size(p->items) > 0 || !pr_tree_flag(page, "more");
    json_decref(page);
    return whole || ing_dialect_fail(&p->t, "a part of the event log cannot be read now");
}

static void add_url(const struct ing_mailgun_poll *p, const char *name, struct pr_slice url, struct pr_buf *out)
{
    struct pr_buf parameters = {0}, text = {0};
    ing_dialect_add_value(p->t.request, &parameters);
    pr_buf_printf(&text, "%.*s/", PR_SLICE_ARG(url));
    pr_hex_encode(pr_buf_slice(&parameters), &text);
    pr_json(out, J_SLICE(name, pr_buf_slice(&text)));
    pr_buf_fini(&parameters);
    pr_buf_fini(&text);
}

/* Clients need all four URLs. The log is read forwards, so two lead on and two to the start. */
void ing_mailgun_poll_answer(struct ing_mailgun_poll *p, struct pr_slice url, struct pr_buf *out)
{
    struct pr_buf items = {0};
    ing_dialect_add_value(p->items, &items);
    pr_json(out, J_OPEN_OBJECT(NULL), J_RAW("items", pr_buf_slice(&items)), J_OPEN_OBJECT("paging"));
    pr_buf_fini(&items);
    add_url(p, "next", url, out);
    add_url(p, "last", url, out);
    (void)json_object_del(p->t.request, "position");
    add_url(p, "first", url, out);
    add_url(p, "previous", url, out);
    pr_json(out, J_CLOSE_OBJECT, J_CLOSE_OBJECT, J_END_LINE);
}

/* ---- suppressions ---- */

void ing_mailgun_removal(struct pr_slice list, struct pr_slice address, struct pr_buf *out)
{
    pr_json(out, J_OBJECT(NULL, J_STR("action", "remove"), J_SLICE("cause", pr_slice_head(list, list.len - 1)),
                          J_ARRAY("addresses", J_SLICE(NULL, address))));
}

unsigned ing_mailgun_removal_answer(struct pr_slice answer, struct pr_slice address, struct pr_buf *out)
{
    json_t *result = pr_tree_parse(answer);
    unsigned status = pr_tree_number(result, "changed") > 0 ? 200 : pr_tree_number(result, "left") > 0 ? 403 : 404;
    const char *text = status == 200   ? "Address has been removed"
                       : status == 403 ? "Only the operator can remove this address"
                                       : "Address not found";
    pr_json(out, J_OBJECT(NULL, J_STR("message", text), J_SLICE("address", address)), J_END_LINE);
    json_decref(result);
    return status;
}

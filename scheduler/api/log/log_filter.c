#include "scheduler/api/log/log_filter.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "scheduler/api/api.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/storage/queue/tombstone.h"

enum { NO_PROVIDER = 1, NO_SOURCE = 2, NO_CAMPAIGN = 4, NO_SENDING_DOMAIN = 8 };
static const char *const optional[] = {"provider", "source", "campaign", "sending_domain"};

static struct pr_slice bare(struct pr_slice s)
{
    return s.len > 2 && s.ptr[0] == '<' && s.ptr[s.len - 1] == '>' ? pr_slice(s.ptr + 1, s.len - 2) : s;
}

/* ---- the request ---- */

struct reading {
    const struct pr_http_request *req;
    const char *code;
    struct pr_http_response *out;
    bool any;
};

static struct pr_slice text_of(struct reading *r, const char *name)
{
    struct pr_slice text = pr_slice_str(pr_http_query(r->req, name));
    r->any = r->any || text.len > 0;
    return text;
}

static bool read_list(struct reading *r, const char *name, const char *plural, const char *const *words, unsigned n,
                      unsigned *ret)
{
    struct pr_buf all = {0};
    uint64_t bits = 0;
    for (struct pr_slice rest = text_of(r, name); rest.len > 0;)
        bits |= UINT64_C(1) << pr_name_iindex(pr_slice_trim(pr_slice_cut(rest, ',', &rest)), words, n);
    *ret |= (unsigned)bits;
    if (bits >> n == 0)
        return true;
    for (unsigned i = 0; i < n; i++)
        pr_buf_printf(&all, "%s%s", all.len == 0 ? "" : ", ", words[i]);
    pr_http_error(r->out, 400, r->code, "the %s are %s", plural, pr_buf_cstr(&all));
    pr_buf_fini(&all);
    return false;
}

/* 0: it is not given. */
static uint64_t time_ms_of(struct reading *r, const char *name)
{
    return text_of(r, name).len == 0 ? 0 : PR_MAX(sched_api_number(r->req, name, 0) * UINT64_C(1000), UINT64_C(1));
}

static bool read_provider(struct node *n, struct reading *r, struct log_filter *f)
{
    const struct pr_slice asked = text_of(r, "provider");
    struct pr_replies *rules = asked.len > 0 ? sched_api_rules(n) : NULL;
    struct pr_buf all = {0};
    if (rules == NULL) {
        f->provider = asked;
        return true;
    }
    f->provider = sched_term_copy(sched_term_provider(rules, asked), f->provider_name);
    if (f->provider.len == 0) {
        sched_term_providers(rules, &all);
        pr_http_error(r->out, 400, r->code, "there is no such provider: search by domain, or for one of %s",
                      pr_buf_cstr(&all));
    }
    pr_buf_fini(&all);
    pr_replies_free(rules);
    return f->provider.len > 0;
}

bool sched_log_filter_read(struct node *n, const struct pr_http_request *req, const char *code, struct log_filter *ret,
                           struct pr_http_response *out)
{
    struct replicas *shards = &n->replicas;
    *ret = (struct log_filter){.tenant = sched_tenant_asked(req)};
    struct reading r = {req, code, out, ret->tenant.len > 0};
    ret->recipient = sched_term_address(text_of(&r, "recipient"));
    ret->domain = sched_term_domain(text_of(&r, "domain"));
    if (ret->domain.len == 0 && sched_term_is_domain(ret->recipient)) {
        ret->domain = sched_term_domain(ret->recipient);
        ret->recipient.len = 0;
    }
    ret->sender = sched_term_address(text_of(&r, "sender"));
    ret->message_id = bare(sched_term_name(text_of(&r, "message_id")));
    ret->campaign = text_of(&r, "campaign");
    ret->source = text_of(&r, "source");
    ret->sending_domain = sched_term_domain(text_of(&r, "sending_domain"));
    ret->pattern = text_of(&r, "pattern");
    ret->tags = text_of(&r, "tags");
    bool good = read_provider(n, &r, ret) &&
                read_list(&r, "event", "kinds of events", pr_mail_event_names, MAIL_EVENT_NR, &ret->kinds) &&
                read_list(&r, "class", "classes", pr_mail_class_names, MAIL_CLASS_NR, &ret->classes) &&
                read_list(&r, "failure", "classes of failures", pr_failure_names, PR_FAILURE_NR, &ret->failures) &&
                read_list(&r, "without", "values of without", optional, PR_ARRAY_LEN(optional), &ret->without);
    ret->from_ms = time_ms_of(&r, "from");
    ret->to_ms = time_ms_of(&r, "to");
    if (ret->kinds == 0 && (ret->pattern.len > 0 || ret->failures != 0))
        ret->kinds = 1U << MAIL_EVENT_DEFERRED | 1U << MAIL_EVENT_BOUNCED | 1U << MAIL_EVENT_BOUNCED_LATER |
                     1U << MAIL_EVENT_EXPIRED;
    struct wire_tombstone former; /* earlier events are those of another tenant of this name */
    if (sched_api_tenant(req).len > 0 && sched_replicas_has(shards, 0) &&
        pr_tombstone_read(sched_shard_stage(shards->of[0]), ROW_FORMER, ret->tenant, &former))
        ret->from_ms = PR_MAX(ret->from_ms, former.step_ms + (uint64_t)sched_shard_ahead_ms(shards->of[0]));
    ret->since_ms = sched_tenure_start_ms(shards, sched_api_tenant(req));
    ret->counted = pr_slice_eq_str(text_of(&r, "counted"), "true");
    ret->by_tenant = sched_api_tenant(req).len > 0;
    ret->any = r.any;
    return good;
}

/* ---- what need not be decoded ---- */

int sched_log_filter_range(const struct log_filter *f, struct shard_log log, uint64_t *from, uint64_t *until)
{
    uint64_t first = *from, end = *until;
    if (f->from_ms != 0)
        PR_TRY(sched_position_resolve(log, POSITION_SINCE + f->from_ms, &first));
    if (f->to_ms != 0)
        PR_TRY(sched_position_resolve(log, POSITION_SINCE + f->to_ms, &end));
    *from = PR_MAX(*from, first);
    *until = PR_MIN(*until, end);
    return 0;
}

/* Empty for the null sender, and for a whole domain. */
static struct pr_slice address_of(struct pr_slice asked)
{
    return pr_slice_eq_str(asked, "<>") || sched_term_is_domain(asked) ? PR_SLICE_LIT("") : asked;
}

struct index_walk sched_log_filter_walk(const struct log_filter *f, struct shard *s)
{
    const struct pr_slice texts[] = {
        [INDEX_RECIPIENT] = address_of(f->recipient),
        [INDEX_SENDER] = address_of(f->sender),
        [INDEX_DOMAIN] = f->domain,
        [INDEX_MESSAGE_ID] = f->message_id,
        [INDEX_TENANT] = f->tenant,
        [INDEX_CAMPAIGN] = f->campaign,
        [INDEX_SOURCE] = f->source,
    };
    struct index_keys keys = {{pr_index_key_of_number(INDEX_QUEUE_ID, f->msg_id)}, f->msg_id != 0};
    struct pr_buf scratch = {0};
    for (enum index_field i = 0; i < PR_ARRAY_LEN(texts); i++)
        pr_index_keys_add(&keys, i, texts[i], &scratch);
    pr_buf_fini(&scratch);
    return (struct index_walk){.index = sched_shard_event_index(s), .query = {keys, f->kinds}};
}

/* The needle is the longest text that every match has as it is. Domains have many spellings, and the default tenant is
 * not stored. */
struct event_query sched_log_filter_query(const struct log_filter *f)
{
    struct pr_slice recipient = address_of(f->recipient), sender = address_of(f->sender), best = {0};
    const struct pr_slice texts[] = {
        pr_slice_head(recipient, pr_slice_rfind(recipient, '@')),
        pr_slice_head(sender, pr_slice_rfind(sender, '@')),
        pr_slice_head(f->tenant, pr_slice_eq_str(f->tenant, "default") ? 0 : SIZE_MAX),
        f->message_id,
        f->campaign,
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        best = texts[i].len > best.len ? texts[i] : best;
    return (struct event_query){.kinds = f->kinds, .msg_id = f->msg_id, .needle = best};
}

/* ---- events ---- */

static bool asks(const struct log_filter *f, struct pr_slice text, unsigned none)
{
    return text.len > 0 || (f->without & none) != 0;
}

static bool has_tags(struct pr_slice tags, struct pr_slice wanted)
{
    while (wanted.len > 0) {
        struct pr_slice tag = pr_slice_trim(pr_slice_cut(wanted, ',', &wanted)), rest = tags;
        bool found = tag.len == 0;
        while (!found && rest.len > 0)
            found = pr_slice_ieq(pr_slice_cut(rest, ',', &rest), tag);
        if (!found)
            return false;
    }
    return true;
}

static bool stored_matches(const struct log_filter *f, const struct event *e)
{
    const struct mail_envelope *v = e->envelope;
    struct pr_slice original;
    (void)pr_slice_cut(e->orcpt, ';', &original);
    return (f->tenant.len == 0 || pr_slice_eq(v->tenant, f->tenant)) && has_tags(v->data.tags, f->tags) &&
           (!asks(f, f->campaign, NO_CAMPAIGN) || pr_slice_eq(v->campaign, f->campaign)) &&
           (!asks(f, f->source, NO_SOURCE) || pr_slice_eq(e->source, f->source)) &&
           (f->classes == 0 ||
            ((e->msg_id != 0 || e->kind == MAIL_EVENT_REFUSED) && (f->classes >> v->class_ & 1) != 0)) &&
           (f->recipient.len == 0 || sched_api_same_address(e->recipient, f->recipient) ||
            sched_api_same_address(original, f->recipient)) &&
           (f->domain.len == 0 || pr_mail_domain_eq(pr_domain_of(e->recipient), f->domain)) &&
           (f->sender.len == 0 || sched_api_same_address(v->sender, f->sender)) &&
           (f->message_id.len == 0 || pr_slice_ieq(v->message_id, f->message_id));
}

bool sched_log_filter_matches(const struct log_filter *f, const struct pr_replies *rules, const struct event *e)
{
    struct pr_buf room = {0};
    bool matches =
        tenure_date_of_event(e) >= f->since_ms && stored_matches(f, e) &&
        (!f->counted || (e->kind == MAIL_EVENT_COMPLAINED ? pr_event_is_complaint(e) : sched_event_counts(e))) &&
        (!asks(f, f->provider, NO_PROVIDER) || pr_slice_ieq(sched_event_provider(rules, e), f->provider)) &&
        (!asks(f, f->sending_domain, NO_SENDING_DOMAIN) ||
         pr_mail_domain_eq(sched_event_sending_domain(e, &room), f->sending_domain)) &&
        (f->pattern.len == 0 || pr_slice_eq(sched_event_pattern(e, &room), f->pattern)) &&
        (f->failures == 0 || (f->failures >> sched_event_failure(rules, e) & 1) != 0);
    pr_buf_fini(&room);
    return matches;
}

/* GET messages/ID/content, messages/ID/letter and copies/ID.KEY. */
#include "scheduler/api/kept/api_kept.h"

#include <openssl/crypto.h>

#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/conf/delivery/keep.h"
#include "common/mail/options.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/kept/letter.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/queue/content_read.h"
#include "scheduler/storage/queue/event_read.h"

static struct stage *stage_of(struct node *n, uint32_t shard) { return sched_shard_stage(n->replicas.of[shard]); }

static int read_record(struct node *n, struct api_letter *l)
{
    PR_TRY(pr_kept_or_queued(stage_of(n, l->shard), l->id, &l->arena, &l->msg, &l->kept));
    return pr_wire_envelope_decode(l->msg.envelope, &l->arena, &l->envelope) == 0 ? 0 : PR_ECORRUPT;
}

static int read_content(struct node *n, struct api_letter *l)
{
    struct content_reader reader = {0};
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < l->msg.n_chunks; i++)
        rc = pr_content_read(&reader, stage_of(n, l->shard), &l->msg, i, &l->content);
    pr_content_reader_fini(&reader);
    return rc;
}

struct absence {
    const struct pr_config *config;
    struct pr_slice caller; /* a tenant */
    bool may_have_yielded;
    struct pr_buf why;
};

static bool explain(void *data, const struct event *e)
{
    struct absence *a = data;
    const struct mail_envelope *v = e->envelope;
    const char *class_ = pr_mail_class_names[v->class_];
    if (a->caller.len > 0 && !pr_slice_eq(a->caller, v->tenant))
        return false;
    if ((v->data.options & MAIL_NEVER_KEEP) != 0)
        pr_buf_str(&a->why, "its sender has asked never to keep it");
    else if (!v->submitted)
        pr_buf_str(&a->why, "only mail that is submitted here can be kept");
    else if (pr_config_keep_ms(a->config, v->tenant, v->class_) == 0)
        pr_buf_printf(&a->why,
                      "%s mail of %.*s is not kept. To keep it from now on, the operator adds {tenants: [%.*s], "
                      "classes: [%s], for: 7d} to keep.mail",
                      class_, PR_SLICE_ARG(v->tenant), PR_SLICE_ARG(v->tenant), class_);
    else if (a->may_have_yielded)
        pr_buf_str(&a->why, "mail of its age was dropped early, for lack of room. Raise keep.size, or free the disk");
    else
        pr_buf_str(&a->why, "its time in keep.mail has ended or began later, or it was deleted or erased");
    return false;
}

static void say_why_not(struct node *n, const struct pr_http_request *req, const struct api_letter *l,
                        struct pr_http_response *out)
{
    struct pr_config *c = sched_node_config(n);
    struct sched_shard_view view;
    sched_shard_view(n->replicas.of[l->shard], &view);
    struct absence a = {c, sched_api_tenant(req), .may_have_yielded = l->id <= view.counters.kept.last_dropped};
    if (tenure_date_of_message(l->id) >= sched_tenant_since_ms(n, req))
        (void)!pr_events_origin(stage_of(n, l->shard), l->id, 0, 0, explain, &a);
    if (a.why.len > 0)
        pr_http_error(out, 404, "not_kept", "the message has left the queue: %s", pr_buf_cstr(&a.why));
    else
        pr_http_error(out, 404, "not_found", "no such message is queued or kept%s",
                      c->keep.n_rules == 0 ? ". To keep mail after its delivery, set keep.mail" : "");
    pr_buf_fini(&a.why);
    pr_config_unref(c);
}

bool sched_api_letter_open(struct node *n, const struct pr_http_request *req, struct api_letter *ret,
                           struct pr_http_response *out)
{
    *ret = (struct api_letter){0};
    int rc = sched_api_find_message(n, req, out, &ret->shard, &ret->id);
    if (rc != 0 && rc != PR_ENOTFOUND)
        return false;
    if (rc == 0)
        rc = read_record(n, ret);
    if (rc == 0)
        rc = read_content(n, ret);
    if (rc == PR_ENOTFOUND)
        say_why_not(n, req, ret, out);
    else if (rc != 0)
        sched_api_error_reply(out, rc);
    return rc == 0;
}

void sched_api_letter_fini(struct api_letter *l)
{
    pr_buf_fini(&l->content);
    pr_arena_fini(&l->arena);
}

static bool open_audited(struct node *n, const struct pr_http_request *req, struct api_letter *ret,
                         struct pr_http_response *out)
{
    const bool found = sched_api_letter_open(n, req, ret, out);
    if (found || (out->status == 404 && sched_api_holds(n, ret->shard)))
        sched_api_audit(n, req, "read content", pr_http_tail(req), PR_SLICE_LIT(""), found ? 200 : 404);
    return found;
}

void sched_api_content(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct api_letter l;
    if (open_audited(data, req, &l, out)) {
        out->content_type = "message/rfc822";
        pr_buf_add(&out->body, pr_buf_slice(&l.content));
    }
    sched_api_letter_fini(&l);
}

static void write_letter(struct node *n, const struct api_letter *l, struct pr_buf *out)
{
    const uint64_t ahead_ms = (uint64_t)sched_shard_ahead_ms(n->replicas.of[l->shard]);
    pr_json(out, J_OPEN_OBJECT(NULL),
            J_OR_NULL(l->kept.until_ms != 0, J_UINT("kept_until_ms", l->kept.until_ms + ahead_ms)),
            J_SLICE("unsubscribe_placeholder", l->envelope.placeholder));
    sched_letter_json(pr_buf_slice(&l->content), out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

void sched_api_letter(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct api_letter l;
    if (open_audited(data, req, &l, out))
        write_letter(data, &l, &out->body);
    sched_api_letter_fini(&l);
}

/* The key is the credential. Only the message's own link has it. */
void sched_api_copy(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct api_letter l = {0};
    struct pr_slice digits, id = pr_slice_cut(pr_http_tail(req), '.', &digits);
    unsigned char key[MAIL_VIEW_KEY_LEN];
    if (n->replicas.end == 0) {
        pr_http_error(out, 503, "starting", "the scheduler is still reading its log");
        return;
    }
    if (sched_api_parse_id(n, id, &l.shard, &l.id, out) != 0)
        return;
    if (!sched_api_holds(n, l.shard)) {
        sched_forward_to_leader(n, l.shard, req, out);
        return;
    }
    int rc = digits.len == 2 * sizeof key && pr_hex_read(digits, sizeof key, key) ? read_record(n, &l) : PR_ENOTFOUND;
    if (rc == 0 &&
        (l.envelope.view_key.len != sizeof key || CRYPTO_memcmp(l.envelope.view_key.ptr, key, sizeof key) != 0))
        rc = PR_ENOTFOUND;
    if (rc == 0)
        rc = read_content(n, &l);
    if (rc == 0)
        write_letter(n, &l, &out->body);
    else
        sched_api_error_reply(out, rc);
    sched_api_letter_fini(&l);
}

void sched_api_write_resends(struct node *n, uint32_t shard, uint64_t msg_id, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct kept_mail kept = {0};
    char id[WIRE_QUEUE_ID_LEN + 1], new_id[WIRE_QUEUE_ID_LEN + 1];
    uint64_t next;
    if (sched_api_holds(n, shard))
        (void)!pr_kept_read(stage_of(n, shard), msg_id, &arena, &kept);
    pr_wire_queue_id_format(shard, msg_id, id);
    while (pr_get_le64(&kept.resends, &next) == 0) {
        const uint64_t at_ms = (next >> CMD_ID_TIME_SHIFT) + (uint64_t)sched_shard_ahead_ms(n->replicas.of[shard]);
        pr_wire_queue_id_format(shard, next, new_id);
        pr_json(out, J_OBJECT(NULL, J_UINT("at_ms", at_ms), J_STR("id", id), J_STR("event", "resent"),
                              J_STR("resent_as", new_id)));
    }
    pr_arena_fini(&arena);
}

/* The control fields of hosted services (options.inc), where only the route tells who they are for. A smarthost may be
 * that service, and gets them. In other mail they are honoured, removed or refused, because they can hold the data of
 * other recipients. Only a message that has such a field is kept until its end. */
#include "common/base/alloc.h"
#include "common/conf/receiving/domain_class.h"
#include "common/mail/mime/header.h"
#include "common/mail/routing_key.h"
#include "ingress/inject/marks.h"
#include "ingress/inject/metadata.h"
#include "ingress/shell/policy.h"
#include "ingress/shell/stages/pieces.h"

struct upload_hosted {
    struct pieces pieces; /* without content while none is kept */
    struct lookups *lookups;
    struct mail_mark_fields fields;
    struct pr_arena arena;
    bool looked;
    const char *fault;
};

static struct upload_hosted *of(struct stage *s) { return pr_container_of(s, struct upload_hosted, pieces.stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    if (!origin->submitted || origin->imported || origin->own_report || origin->policy->routed_fields.n == 0)
        return true;
    struct upload_hosted *h = pr_new(struct upload_hosted);
    h->lookups = ing_lookups_ref(origin->lookups);
    h->fields = origin->policy->routed_fields;
    ing_stage_join(&h->pieces.stage, u, &ing_stage_hosted);
    return true;
}

static bool keeps(struct upload_hosted *h, struct pr_slice piece, bool last)
{
    struct stage *s = &h->pieces.stage;
    struct pr_mail_header_scan scan;
    if (h->looked)
        return h->pieces.content != NULL;
    h->looked = true;
    pr_mail_header_scan_init(&scan);
    scan.marks = &h->fields;
    pr_mail_header_scan(&scan, piece);
    if ((scan.seen & MAIL_HEADER_MARK) == 0 && (scan.done || last))
        return false;
    ing_pieces_init(&h->pieces, s);
    if (!last && ing_upload_reserve(s->upload))
        h->pieces.ahead = s->context->size_hint;
    return true;
}

static bool on_take(struct stage *s, struct pr_buf *chunk)
{
    return keeps(of(s), pr_buf_slice(chunk), false) ? ing_pieces_keep(s, chunk) : ing_stage_pass(s, chunk);
}

/* The route of one of our own domains leads to its mailboxes, unless all mail takes it. */
static bool goes_to_smarthosts(const struct pr_config *c, const struct mail_envelope *e)
{
    for (size_t g = 0; g < e->n_groups; g++) {
        struct pr_slice key = e->groups[g].domain;
        const struct pr_conf_route *route = pr_config_route(c, key);
        bool ours = pr_conf_domain_class(c, NULL, pr_mail_key_domain(key)) != PR_DOMAIN_FOREIGN;
        if (!ing_is_smarthost(route) || (ours && route != pr_config_route(c, PR_SLICE_LIT("*"))))
            return false;
    }
    return true;
}

/* A pool that they name is ignored: the client's rights are no longer at hand. */
static void take_fields(struct upload_hosted *h)
{
    struct mail_marks_taker taker = {.fields = &h->fields, .arena = &h->arena};
    ing_pieces_join_header(&h->pieces);
    struct pr_buf first = ing_pieces_take(&h->pieces, 0);
    size_t before = first.len;
    first.len = pr_mail_marks_take(&taker, first.ptr, first.len);
    pr_mail_marks_end(&taker);
    h->pieces.stage.context->grown -= (int64_t)(before - first.len);
    ing_pieces_put_first(&h->pieces, &first);
    h->fault = taker.data.too_long
                   ? "The control fields for a hosted service are too long"
                   : ing_metadata_add_fields(taker.data.listed, &h->pieces.envelope.data, &taker.said, &h->arena);
}

static void tell_refusal(struct upload *u)
{
    const char *fault = of(ing_stage_find(u, STAGE_HOSTED))->fault;
    ing_upload_refuse_with(u, "control fields", 550, PR_SLICE_LIT("5.6.0"), pr_slice_str(fault));
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_hosted *h = of(s);
    if (!keeps(h, pr_buf_slice(last), true)) {
        ing_stage_pass_last(s, envelope, last);
        return;
    }
    ing_pieces_complete(&h->pieces, envelope, last);
    if (!goes_to_smarthosts(h->lookups->config, envelope))
        take_fields(h);
    if (h->fault != NULL)
        ing_upload_later(s->upload, tell_refusal);
    else
        ing_pieces_go_on(&h->pieces);
}

static void on_free(struct stage *s)
{
    struct upload_hosted *h = of(s);
    ing_pieces_fini(&h->pieces);
    pr_arena_fini(&h->arena);
    ing_lookups_unref(h->lookups);
    pr_free(h);
}

const struct stage_type ing_stage_hosted = {STAGE_HOSTED, on_open, on_take, on_finish, on_free};

#include "deliverer/core/outage.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"

/* Neither the recipient's fault, nor greylisting or throttling. */
static bool is_about_us(const struct outage_mail *m, const struct dlv_result *r)
{
    static const char *const unproven[] = {"4.7.23", "4.7.25", "4.7.26", "4.7.27"}; /* SPF, PTR, DMARC: RFC 7372 */
    if (r->stage == MAIL_STAGE_DNS || r->code == 0)
        return r->outcome == MAIL_OUTCOME_TEMP && r->stage < MAIL_STAGE_MAIL;
    if (r->code >= 500)
        return r->stage <= MAIL_STAGE_MAIL ||
               pr_slice_starts(pr_slice_from(r->enhanced, r->enhanced.len > 0), PR_SLICE_LIT(".7."));
    return PR_IS_ONE_OF(r->enhanced, unproven) ||
           (m->to == OUTAGE_OWN_HOP && (r->stage < MAIL_STAGE_MAIL || r->code == 454));
}

void dlv_outage_note(struct dlv_outage *o, const struct outage_mail *m, const struct dlv_result *r, pr_wall now)
{
    if (r->outcome == MAIL_OUTCOME_DELIVERED) {
        o->since = now;
        o->delivered = true;
        o->n = 0;
        return;
    }
    bool reliable = m->to != OUTAGE_ANY_DOMAIN;
    if (!is_about_us(m, r) || (!reliable && m->arrival.ms < o->since.ms))
        return;
    uint64_t witness = reliable || !o->delivered ? m->message : m->destination;
    size_t i = 0;
    while (i < o->n && o->witnesses[i] != witness)
        i++;
    if (reliable && r->stage < MAIL_STAGE_MAIL)
        o->n = OUTAGE_WITNESSES;
    else if (i == o->n && i < OUTAGE_WITNESSES)
        o->witnesses[o->n++] = witness;
    o->failed = now;
    struct pr_slice reply = pr_utf8_head(r->diagnostic, sizeof o->reply - 1);
    if (reply.len > 0)
        memcpy(o->reply, reply.ptr, reply.len);
    o->reply[reply.len] = '\0';
}

bool dlv_outage_lasts(const struct dlv_outage *o, pr_wall now)
{
    return o->n == OUTAGE_WITNESSES && (!o->delivered || now.ms >= o->since.ms + OUTAGE_QUIET_MS) &&
           now.ms < o->failed.ms + OUTAGE_KEPT_MS;
}

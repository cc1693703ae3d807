#include "ingress/core/import.h"

#include "common/base/alloc.h"
#include "ingress/core/session_internal.h"

const struct mail_import *ing_session_import(const struct ing_session *s)
{
    return s->tx == NULL ? NULL : s->tx->import;
}

bool ing_import_begin(struct ing_session *s, const struct mail_from *from)
{
    static const struct mail_reply malformed = {501, "5.5.4", "Malformed XIMPORT parameter"};
    struct ing_tx *tx = s->tx;
    struct mail_import *m = pr_arena_alloc(&tx->arena, sizeof *m);
    if (!pr_mail_import_parse(from->import, &tx->arena, m)) {
        ing_refuse_reply(s, ING_AT_MAIL, ING_WHY_SYNTAX, &malformed, from->path.text);
        return false;
    }
    m->is[MAIL_IMPORT_SUBMITTED] |= s->o->imports_submitted;
    tx->import = m;
    tx->hold = m->texts[MAIL_IMPORT_HOLD];
    return true;
}

/* The first Received field is the other MTA's own; a sender may have forged those below it. */
void ing_import_read_header(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    struct pr_slice header = pr_slice_from(pr_buf_slice(&tx->chunk), tx->trace_bytes);
    pr_wall arrival;
    if (tx->import->arrival.ms == 0 && pr_mail_received_time(pr_mail_header_value(header, "Received"), &arrival))
        tx->import->arrival = arrival;
}

static void replace(struct pr_slice *value, struct pr_slice stated)
{
    if (stated.len > 0)
        *value = stated;
}

void ing_import_marks(const struct mail_import *m, struct mail_marks *said)
{
    replace(&said->of[MAIL_MARK_TENANT], m->texts[MAIL_IMPORT_TENANT]);
    replace(&said->of[MAIL_MARK_CLASS], m->texts[MAIL_IMPORT_CLASS]);
    replace(&said->of[MAIL_MARK_CAMPAIGN], m->texts[MAIL_IMPORT_CAMPAIGN]);
    replace(&said->of[MAIL_MARK_POOL], m->texts[MAIL_IMPORT_POOL]);
}

void ing_import_describe(const struct mail_import *m, struct mail_envelope *e)
{
    e->imported =
        (struct mail_imported){.at = e->arrival, .retry = m->retry, .warned = m->is[MAIL_IMPORT_WARNED], .key = m->key};
    e->requiretls = e->requiretls || m->is[MAIL_IMPORT_REQUIRETLS];
    e->tls_optional = e->tls_optional && !e->requiretls;
    if (m->arrival.ms != 0)
        e->arrival.ms = PR_MIN(m->arrival.ms, e->arrival.ms);
    replace(&e->client_address, m->texts[MAIL_IMPORT_ADDRESS]);
    replace(&e->client_name, m->texts[MAIL_IMPORT_NAME]);
    replace(&e->helo, m->texts[MAIL_IMPORT_HELO]);
    replace(&e->protocol, m->texts[MAIL_IMPORT_PROTOCOL]);
}

/* Milters judge a message by HTTP as they do mail by SMTP: they are told the dialogue that it would have had. */
#include "common/conf/parse/value.h"
#include "ingress/shell/http/injection.h"
#include "ingress/shell/milter/milters.h"
#include "ingress/shell/worker_internal.h"

bool ing_injection_judge(struct injection *in)
{
    struct in6_addr client;
    const struct mail_envelope *e = &in->envelope;
    const struct mail_from from = {.path.text = e->sender, .has_size = true, .size_bytes = in->body.len, .smtputf8 = e->smtputf8};
    bool room = true;
    in->milters = ing_milters_new(in->names.lookups, "http", pr_conf_parse_address(e->client_address, &client) ? &client : NULL);
    if (in->milters == NULL)
        return true;
    struct ing_milter_facts *f = ing_milters_facts(in->milters);
    f->helo = f->login = e->helo; /* the name of the token */
    f->auth_type = f->protocol = PR_SLICE_LIT("HTTP");
    f->id = ing_upload_token(in->upload);
    ing_milters_mail(in->milters, &from);
    for (size_t i = 0; i < in->n_rcpts && room; i++)
        room = ing_milters_rcpt(in->milters, &(struct mail_to){.path.text = in->rcpts[i].address});
    return room && ing_upload_judge(in->upload, in->milters, in->names.lookups->config);
}

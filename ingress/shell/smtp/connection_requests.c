/* Counts the transactions of known applications (applications.h). One that has an accepted recipient is accepted, so a
 * refused recipient counts only when its transaction ends without a message. */
#include "ingress/shell/smtp/connection_internal.h"

static enum application_result result_of(const struct ing_note *n)
{
    static const enum application_result results[ING_REASON_NR] = {
        [ING_WHY_AUTH] = APPLICATION_CREDENTIAL,  [ING_WHY_SIZE] = APPLICATION_TOO_LARGE,
        [ING_WHY_HEADER] = APPLICATION_TOO_LARGE, [ING_WHY_RATE] = APPLICATION_LIMIT,
        [ING_WHY_RECIPIENTS] = APPLICATION_LIMIT, [ING_WHY_RELAY] = APPLICATION_FORBIDDEN,
        [ING_WHY_POLICY] = APPLICATION_FORBIDDEN, [ING_WHY_TLS] = APPLICATION_FORBIDDEN,
        [ING_WHY_CLIENT] = APPLICATION_FORBIDDEN, [ING_WHY_SUPPRESSED] = APPLICATION_FORBIDDEN,
        [ING_WHY_TIMEOUT] = APPLICATION_INVALID,  [ING_WHY_ERRORS] = APPLICATION_INVALID,
    };
    if (results[n->reason] != APPLICATION_ACCEPTED)
        return results[n->reason];
    return n->code < 500 ? APPLICATION_UNAVAILABLE : APPLICATION_INVALID;
}

static struct application application_of(const struct connection *c)
{
    const struct principal address = {.source = PRINCIPAL_LISTENER, .name = pr_slice_str(c->client.addr_text)};
    if (c->session != NULL && ing_session_login(c->session).len > 0)
        return c->requests.login;
    return c->client.trusted ? ing_application_of(c->policy->config, &address) : (struct application){0};
}

static void count(const struct connection *c, const struct application *app, enum application_result result,
                  struct pr_slice text)
{
    ing_applications_count(c->worker->shared->applications, app,
                           (struct application_request){APPLICATION_SMTP, result, text});
}

void ing_connection_end_request(struct connection *c)
{
    struct connection_requests *r = &c->requests;
    if (r->uncounted) {
        const struct application app = application_of(c);
        count(c, &app, r->result, pr_buf_slice(&r->text));
    }
    r->uncounted = false;
    pr_buf_fini(&r->text);
}

/* A refusal out of sequence only follows another one. Unknown recipients are normal behind a trusted gateway. */
static void note_refusal(struct connection *c, const struct ing_note *n)
{
    struct connection_requests *r = &c->requests;
    bool at_rcpt = n->verb == MAIL_VERB_RCPT && n->has_sender, has_content = n->stage >= ING_AT_DATA && n->n_rcpts > 0;
    if (n->reason == ING_WHY_SEQUENCE || n->reason == ING_WHY_USER || n->reason == ING_WHY_MESSAGES ||
        n->reason == ING_WHY_SHUTDOWN || !(n->verb == MAIL_VERB_MAIL || at_rcpt || has_content))
        return;
    if (n->verb == MAIL_VERB_MAIL)
        ing_connection_end_request(c);
    r->result = result_of(n);
    r->uncounted = true;
    pr_buf_clear(&r->text);
    pr_buf_str(&r->text, n->text);
    if (!at_rcpt)
        ing_connection_end_request(c);
}

void ing_connection_note_request(struct connection *c, const struct ing_note *n)
{
    if (n->kind == ING_NOTE_REJECTED) {
        note_refusal(c, n);
    } else if (n->kind == ING_NOTE_ACCEPTED) {
        c->requests.result = APPLICATION_ACCEPTED;
        c->requests.uncounted = true;
        ing_connection_end_request(c);
    } else if (n->kind == ING_NOTE_COMMAND && n->code < 300 &&
               (n->verb == MAIL_VERB_MAIL || n->verb == MAIL_VERB_RSET)) {
        ing_connection_end_request(c);
    }
}

void ing_connection_note_login(struct connection *c, const struct auth_answer *a)
{
    struct applications *all = c->worker->shared->applications;
    if (a->status == ING_AUTH_OK) {
        const struct principal user = {.source = PRINCIPAL_USER, .name = a->login};
        c->requests.login = ing_application_of(c->policy->config, a->holder != NULL ? a->holder : &user);
        if (a->said != 0)
            ing_applications_remember(all, a->said, &c->requests.login);
    } else if (a->status != ING_AUTH_CHALLENGE) {
        const struct application known = ing_applications_recall(all, a->said), trusted = application_of(c);
        const struct application *app = known.name[0] != '\0' ? &known : &trusted;
        if (a->status == ING_AUTH_UNAVAILABLE)
            count(c, app, APPLICATION_UNAVAILABLE, PR_SLICE_LIT("logins cannot be checked now"));
        else
            count(c, app, APPLICATION_CREDENTIAL, PR_SLICE_LIT("the login or password is not valid"));
    }
}

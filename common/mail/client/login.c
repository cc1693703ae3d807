/* AUTH (RFC 4954).
 *
 * 1. AUTH with the best mechanism that both sides know, and its initial response. If the server does not know it after
 *    all, the next one.
 * 2. Challenges are answered, a few at most.
 * 3. 235: ready, if the server has also proven its identity where the mechanism requires that.
 *
 * Any failure is a temporary failure of the site, because the mail is not at fault and an operator can correct the
 * login. A server that does not offer a usable mechanism gets no mail either: it would refuse it permanently, as from
 * an unknown client. */
#include "common/base/base64.h"
#include "common/mail/client/client_internal.h"

enum { STEPS_MAX = 4 };

const char *const dlv_mechanism_names[DLV_MECHANISM_NR] = {"SCRAM-SHA-256", "PLAIN", "LOGIN", "XOAUTH2"};

static void no_login(struct dlv_client *c, const char *text, struct pr_slice reply)
{
    struct pr_buf b = {0};
    pr_buf_str(&b, text);
    pr_buf_add(&b, reply);
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_EHLO, "4.7.8", "");
    v.text = pr_buf_slice(&b);
    dlv_client_fail(c, DLV_CLOSE_AUTH, &v);
    pr_buf_fini(&b);
}

/* Encodes the response to a challenge into auth_line, after `verb`. */
static bool respond(struct dlv_client *c, const char *verb, struct pr_slice challenge)
{
    struct pr_buf answer = {0};
    pr_buf_wipe(&c->auth_line);
    pr_buf_str(&c->auth_line, verb);
    if (!c->o.auth->respond(c->o.auth->data, c->mechanism, challenge, &answer)) {
        pr_buf_wipe(&answer);
        return false;
    }
    if (answer.len > 0 && verb[0] != '\0')
        pr_buf_char(&c->auth_line, ' ');
    pr_mail_base64_encode(pr_buf_slice(&answer), &c->auth_line);
    pr_buf_append(&c->auth_line, "\r\n", 2);
    pr_buf_wipe(&answer);
    return true;
}

void dlv_login_start(struct dlv_client *c)
{
    const struct dlv_auth *a = c->o.auth;
    struct pr_buf verb = {0};
    if (a == NULL) {
        dlv_client_ready(c);
        return;
    }
    if (!c->tls_up && !a->in_clear) {
        no_login(c, "there is no TLS, and the login is not sent in clear", PR_SLICE_LIT(""));
        return;
    }
    unsigned both = a->mechanisms & c->caps.auth;
    if (both == 0) {
        no_login(c, c->caps.auth == 0 ? "the remote host offers no login that we know" : "the remote host offers no login that we may use",
                 PR_SLICE_LIT(""));
        return;
    }
    for (c->mechanism = 0; (both >> c->mechanism & 1) == 0;)
        c->mechanism++;
    pr_buf_printf(&verb, "AUTH %s", dlv_mechanism_names[c->mechanism]);
    if (pr_sm_state(&c->sm) != ST_AUTH)
        pr_sm_move(&c->sm, ST_AUTH, "login");
    c->auth_steps = 0;
    if (respond(c, pr_buf_cstr(&verb), (struct pr_slice){NULL, 0}))
        dlv_pipeline_push(c, CMD_AUTH, NULL, 0);
    else
        no_login(c, "the login cannot be made", PR_SLICE_LIT(""));
    pr_buf_fini(&verb);
}

static void on_challenge(struct dlv_client *c, struct pr_slice text)
{
    struct pr_buf challenge = {0};
    bool good = ++c->auth_steps <= STEPS_MAX && pr_mail_base64_decode(pr_slice_trim(text), &challenge) == 0 &&
                respond(c, "", challenge.len == 0 ? PR_SLICE_LIT("") : pr_buf_slice(&challenge));
    pr_buf_wipe(&challenge);
    if (good)
        dlv_pipeline_push(c, CMD_AUTH, NULL, 0);
    else
        no_login(c, "the remote host does not follow the login's mechanism", PR_SLICE_LIT(""));
}

/* RFC 4954 4: 504 means that the server does not know the mechanism. Without TLS the operator has allowed the
 * password in clear, and whoever could forge this reply could as well shorten the list in EHLO. */
static bool other_mechanism(struct dlv_client *c, uint16_t code)
{
    if (code != 504)
        return false;
    c->caps.auth &= ~(1u << c->mechanism);
    return (c->o.auth->mechanisms & c->caps.auth) != 0;
}

void dlv_login_reply(struct dlv_client *c, uint16_t code, struct pr_slice text)
{
    if (other_mechanism(c, code)) {
        dlv_login_start(c);
    } else if (code == 334) {
        on_challenge(c, text);
    } else if (code == 235 && c->o.auth->accept(c->o.auth->data, c->mechanism)) {
        dlv_client_ready(c);
    } else if (code == 235) {
        no_login(c, "the remote host does not prove that it knows the password", PR_SLICE_LIT(""));
    } else {
        struct pr_buf reply = {0};
        pr_buf_printf(&reply, "%u ", code);
        pr_buf_add(&reply, text);
        no_login(c, "the login was refused: ", pr_buf_slice(&reply));
        pr_buf_fini(&reply);
    }
}

#include "ingress/shell/checks/checks.h"

#include "common/base/alloc.h"
#include "common/mail/suppression.h"
#include "ingress/shell/policy.h"

static const struct check *const checks[ING_CHECK_NR] = {
#define CHECK(name) &ing_check_##name,
#include "ingress/shell/checks/checks.inc"
#undef CHECK
};

unsigned ing_checks_stages(const struct pr_config *config, const struct pr_conf_listener *listener, unsigned ret_each[ING_CHECK_NR])
{
    unsigned all = 0;
    for (size_t i = 0; i < ING_CHECK_NR; i++) {
        bool new_recipients = listener == config->ingress.forward && checks[i] == &ing_check_rewriting;
        bool also = listener->kind == PR_LISTENER_IMPORT ? checks[i]->imported_too : new_recipients || checks[i]->filtered_too;
        ret_each[i] = listener->filtered && !also ? 0 : checks[i]->stages(config, listener);
        all |= ret_each[i];
    }
    return all;
}

enum mail_class ing_check_top_class(const struct check_context *x)
{
    struct mail_suppress_query mail;
    ing_session_foresee(x->session, &mail);
    return mail.class_;
}

bool ing_check_begins_message(const struct check_context *x)
{
    if (ing_session_login(x->session).len > 0)
        return x->question->stage == ING_AT_RCPT && x->question->n_rcpts == 0;
    return x->question->stage == ING_AT_MAIL;
}

static unsigned stages_of(const struct checks *all, size_t i) { return all->context.listener->check_stages[i]; }

/* The context for a call of check i. */
static struct check_context *enter(struct checks *all, size_t i)
{
    for (const struct check *owner = checks[i]->shares; owner != NULL && checks[i] != owner;)
        i--;
    if (all->states[i] == NULL && checks[i]->state_size > 0)
        all->states[i] = pr_calloc(1, checks[i]->state_size);
    all->context.state = all->states[i];
    return &all->context;
}

/* ---- a round ---- */

/* Asks the checks from all->at on; false: one of them will answer later. */
static bool run(struct checks *all)
{
    const struct check_context *x = &all->context;
    unsigned stage = x->question->command.len > 0 ? (unsigned)ING_ASKS_UNKNOWN : 1u << x->question->stage;
    for (; all->at < ING_CHECK_NR && x->verdict.reply == NULL; all->at++)
        if ((stages_of(all, all->at) & stage) != 0 && !checks[all->at]->ask(enter(all, all->at)))
            return false;
    return true;
}

static void resume(struct check_context *x)
{
    struct checks *all = pr_container_of(x, struct checks, context);
    all->at++;
    if (run(all))
        all->answered(all);
}

const struct ing_verdict *ing_checks_ask(struct checks *all, const struct ing_question *question)
{
    struct check_context *x = &all->context;
    x->question = question;
    x->verdict = (struct ing_verdict){.reply = NULL};
    x->found.listed = PR_DOMAIN_FOREIGN;
    x->found.mailauth = NULL;
    x->found.permitted = x->found.permitted && question->stage != ING_AT_MAIL;
    x->resume = resume;
    all->at = 0;
    return run(all) ? &x->verdict : NULL;
}

void ing_checks_abort(struct checks *all) { checks[all->at]->abort(&all->context); }

/* ---- the content ---- */

bool ing_checks_open(struct checks *all, bool own_report)
{
    for (size_t i = 0; i < ING_CHECK_NR; i++)
        if (checks[i]->open != NULL && stages_of(all, i) != 0 && !checks[i]->open(enter(all, i), own_report))
            return false;
    return true;
}

bool ing_checks_commit(struct checks *all, const struct mail_envelope *envelope)
{
    for (size_t i = 0; i < ING_CHECK_NR; i++)
        if (checks[i]->commit != NULL && stages_of(all, i) != 0 && !checks[i]->commit(enter(all, i), envelope))
            return false;
    return true;
}

/* ---- life ---- */

static void forget(struct checks *all, size_t i)
{
    if (all->states[i] != NULL && checks[i]->fini != NULL)
        checks[i]->fini(enter(all, i));
    pr_free(all->states[i]);
    all->states[i] = NULL;
}

void ing_checks_renew(struct checks *all)
{
    for (size_t i = 0; i < ING_CHECK_NR; i++) {
        if (all->states[i] != NULL && checks[i]->renew != NULL)
            checks[i]->renew(enter(all, i));
        else
            forget(all, i);
    }
}

void ing_checks_fini(struct checks *all)
{
    for (size_t i = 0; i < ING_CHECK_NR; i++)
        forget(all, i);
}

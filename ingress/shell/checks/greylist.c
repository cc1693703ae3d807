/* greylist.c - applies ingress.greylist for rules with `if: greylist`: asks what the cluster remembers, and remembers what follows
 * (ingress/cluster/greylist.h). If nobody remembers, the mail is accepted. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "ingress/cluster/greylist.h"
#include "ingress/shell/checks/restrict.h"
#include "ingress/shell/worker_internal.h"
#include "common/link/notes.h"

enum { VALUE_MAX = 16 };

/* One of the two notes. */
struct look {
    struct pr_note_ask ask;
    struct pr_buf key;
    struct ing_greylist_seen seen;
    char value[VALUE_MAX];
};

struct greylist {
    struct restrictions *r;
    struct look of_client, of_mail;
};

static struct ing_greylist_rules rules_of(const struct check_context *x)
{
    const struct pr_config *config = x->policy->config;
    return (struct ing_greylist_rules){.delay_ms = config->ingress.greylist.delay_ms,
                                       .retry_window_ms = config->ingress.greylist.retry_window_ms,
                                       .max_age_ms = config->ingress.greylist.max_age_ms,
                                       .auto_pass = config->ingress.greylist.auto_pass,
                                       .prefix_v4 = config->ingress.greylist.prefix_v4,
                                       .prefix_v6 = config->ingress.greylist.prefix_v6};
}

void ing_greylist_abort(struct restrictions *r)
{
    struct greylist *g = r->greylist;
    if (g == NULL)
        return;
    r->greylist = NULL;
    struct look *looks[] = {&g->of_client, &g->of_mail};
    for (size_t i = 0; i < PR_ARRAY_LEN(looks); i++) {
        if (looks[i]->seen.state == PR_NOTE_WAIT)
            pr_notes_cancel(r->x->worker->notes, &looks[i]->ask);
        pr_buf_fini(&looks[i]->key);
    }
    pr_free(g);
}

static void remember(struct greylist *g, const struct ing_greylist_verdict *v)
{
    struct pr_notes *notes = g->r->x->worker->notes;
    char count[VALUE_MAX];
    if (v->value_ms > 0)
        pr_notes_learn(notes, pr_buf_slice(&g->of_mail.key), pr_slice_str(v->value), v->value_ms);
    (void)snprintf(count, sizeof count, "%u", v->passed);
    if (v->passed_ms > 0)
        pr_notes_learn(notes, pr_buf_slice(&g->of_client.key), pr_slice_str(count), v->passed_ms);
}

/* The run may ask the next question at once. */
static void greylist_decide(struct greylist *g)
{
    struct restrictions *r = g->r;
    const struct check_context *x = r->x;
    const struct shared *sh = x->worker->shared;
    const struct ing_greylist_rules rules = rules_of(x);
    struct ing_greylist_verdict v = ing_greylist_judge(&rules, &g->of_client.seen, &g->of_mail.seen);
    char action[80] = "DUNNO";
    remember(g, &v);
    pr_metric_inc1(sh->metrics, IM_GREYLIST, v.why);
    if (v.why == ING_GREYLIST_PASSED)
        pr_info(sh->log, "greylist_passed", PR_U("session", x->client->id), PR_S("client", x->client->addr_text), PR_SL("from", r->sender.text),
                PR_SL("to", x->question->to->path.text), PR_U("after_s", g->of_mail.seen.age_ms / 1000));
    if (v.wait_ms > 0)
        (void)snprintf(action, sizeof action, "450 4.2.0 Greylisted, try again in %llu s", (unsigned long long)(v.wait_ms + 999) / 1000);
    ing_greylist_abort(r);
    pr_access_said(r->run, pr_slice_str(action));
}

static void take_answer(struct look *l)
{
    struct pr_slice value = pr_slice_head(l->ask.value, VALUE_MAX);
    l->seen = (struct ing_greylist_seen){.state = l->ask.state, .value = {l->value, value.len}, .age_ms = l->ask.age_ms};
    if (value.len > 0)
        memcpy(l->value, value.ptr, value.len);
}

static bool both_known(const struct greylist *g)
{
    return g->of_client.seen.state != PR_NOTE_WAIT && g->of_mail.seen.state != PR_NOTE_WAIT;
}

static void on_answered(struct pr_note_ask *ask)
{
    struct greylist *g = ask->owner;
    take_answer(pr_container_of(ask, struct look, ask));
    if (both_known(g))
        greylist_decide(g);
}

static void look_up(struct greylist *g, struct look *l)
{
    l->ask = (struct pr_note_ask){.answered = on_answered, .owner = g};
    if (pr_notes_ask(g->r->x->worker->notes, pr_buf_slice(&l->key), &l->ask) != PR_NOTE_WAIT)
        take_answer(l);
}

void ing_greylist_ask(void *data)
{
    struct restrictions *r = data;
    const struct check_context *x = r->x;
    const struct ing_greylist_rules rules = rules_of(x);
    struct greylist *g = pr_new(struct greylist);
    g->r = r;
    r->greylist = g;
    ing_greylist_client_key(&rules, x->client->addr.s6_addr, &g->of_client.key);
    ing_greylist_key(&rules, x->client->addr.s6_addr, &r->sender, &x->question->to->path, &g->of_mail.key);
    look_up(g, &g->of_client);
    look_up(g, &g->of_mail);
    if (both_known(g))
        greylist_decide(g);
}

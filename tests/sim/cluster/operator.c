/* An operator who draws from the API's own table, so a new operation is tried without a line here. Only the mail that
 * a request names is withdrawn in the ledger: all other mail must still arrive. */
#include "operator.h"

#include <glob.h>
#include <utime.h>

#include "scheduler/api/context.h"
#include "scheduler/api/operations/operation.h"
#include "scheduler/shard/shard_internal.h"
#include "system.h"

enum { BACKGROUND_S = 900 };

static struct {
    bool working;
    bool suspends, resume_in_doubt, release_in_doubt; /* a request without an answer may take effect later */
    bool deleted_tenant;
    const char *erasure;
} state;

/* Mostly a recent one, which is still in the queue. NULL: it has no ID. */
static struct mail *some_mail(struct world *w)
{
    struct mail *m = mail_of(w, w->ledger->n_mails - between(w, 0, PR_MIN(w->ledger->n_mails, (size_t)20)));
    return m != NULL && m->queue_id != NULL ? m : NULL;
}

static void withdraw(struct mail *m)
{
    for (size_t g = 0; g < m->n_groups; g++)
        for (size_t r = 0; r < m->groups[g].n; r++)
            m->groups[g].rcpts[r].withdrawn = true;
}

/* --- changes that concern mail --- */

static void act(struct world *w)
{
    enum { HOLD, DELETE, BOUNCE, RELEASE, RETRY };
    static const char *const actions[] = {"hold", "delete", "bounce", "release", "retry"};
    const uint64_t action = between(w, HOLD, RETRY);
    struct mail *m = some_mail(w);
    if (m == NULL)
        return;
    if (action == DELETE || action == BOUNCE)
        withdraw(m);
    if (action == RELEASE && m->stopped_by == actions[HOLD])
        m->stopped_by = NULL;
    const char *which = chance(w, 500000) ? format("'ids':['%s']", m->queue_id)
                                          : format("'filter':{'sender':'s.m%" PRIu64 "@bounce.test'}", m->id);
    struct answer a = api_ask_any(w, "POST actions", format("{'action':'%s',%s}", actions[action], which));
    state.release_in_doubt |= action == RELEASE && !a.confirmed;
    if (a.confirmed && pr_tree_number(a.json, "changed") > 0 && pr_tree_number(a.json, "busy") == 0 &&
        action <= BOUNCE && !(action == HOLD && state.release_in_doubt))
        m->stopped_by = actions[action];
}

/* A deliverer that has lost its connection is not named as unconfirmed, and sends what it has (docs/reference/api.md).
 */
static bool deliverers_are_connected(struct world *w)
{
    unsigned running = 0;
    for (unsigned i = 0; i < w->plan.lanes; i++)
        running += w->procs[PROC_LANE + i].up;
    for (uint32_t s = 0; s < shards_end(w); s++) {
        unsigned leader = shard_leader(w, s), connected = 0;
        size_t it = 0;
        for (const struct lane_facts *l;
             leader < NODES_MAX && (l = pr_map_next(&node_shard(w, leader, s)->lanes, &it, NULL)) != NULL;)
            connected += l->role == WIRE_ROLE_DELIVERER;
        if (connected < running)
            return false;
    }
    return true;
}

static void suspend_or_resume(struct world *w)
{
    state.suspends = !state.suspends;
    w->ledger->stopped_tenant = NULL;
    struct answer a = api_ask_any(w, "POST suspensions",
                                  format("{'action':'%s','tenant':'shop0'}", state.suspends ? "suspend" : "resume"));
    state.resume_in_doubt |= !state.suspends && !a.confirmed;
    if (state.suspends && a.confirmed && !state.resume_in_doubt && deliverers_are_connected(w))
        w->ledger->stopped_tenant = "shop0";
}

static void erase(struct world *w)
{
    struct mail *m = some_mail(w);
    if (m == NULL)
        return;
    m->groups[0].rcpts[0].withdrawn = true;
    struct answer a =
        api_ask_any(w, "POST erasures", format("{'address':'r0.g0.m%" PRIu64 "@%s'}", m->id, mail_domain(w, m, 0)));
    if (a.confirmed)
        state.erasure = pr_tree_text(a.json, "id");
}

static void delete_tenant(struct world *w)
{
    static const char *const fates[] = {"delete", "bounce", "deliver"};
    state.deleted_tenant = true;
    (void)api_ask_any(w, format("DELETE tenants/shop1?cascade=true&mail=%s", fates[between(w, 0, 2)]), NULL);
}

static void move_leaders(struct world *w)
{
    static const char *const ops[] = {"drain", "undrain", "prefer", "rebalance"};
    const char *op = ops[between(w, 0, 3)], *name = w->procs[between(w, 0, w->plan.nodes - 1)].name;
    (void)api_ask_any(
        w, "POST cluster",
        format("{'op':'%s','name':'%s','shard':%" PRIu64 "}", op, name, between(w, 0, w->plan.shards - 1)));
}

static const struct change {
    const char *id, *body;
    void (*run)(struct world *w);
} changes[] = {
    {"actOnMessages", NULL, act},
    {"changeSuspension", NULL, suspend_or_resume},
    {"changeCampaign", "{'action':'cancel','campaign':'unused','tenant':'blog','new_name':true}", NULL},
    {"createErasure", NULL, erase},
    {"deleteTenant", NULL, delete_tenant},
    {"changeCluster", NULL, move_leaders},
    {"clearBackoffs", "{'action':'forget','destination':'flapping.test'}", NULL},
    {"resetRate", "{'limit':'clients','name':'192.0.2.9'}", NULL},
    {"deleteCacheEntry", "{'key':'none'}", NULL},
    {"moveConsumer", "{'name':'archive','to':'oldest'}", NULL},
    {"createTenant", "{'name':'wiki','quota':'50000/d'}", NULL},
    {"updateTenant", "{'rate':'100/s'}", NULL},
    {"replaceDomain", "{'tenant':'blog'}", NULL},
    {"replaceWebhook", "{'url':'https://shop.example/events'}", NULL},
    {"replaceTemplate", "{'text':'Hi {{name}}'}", NULL},
    {"recoverShard", "{'shard':0,'dry_run':true}", NULL},
    {"changeJoinTokens", "{'op':'revoke_key','name':'nobody'}", NULL},
    {"changeMasterKeys", "{'action':'rotate'}", NULL},
};

/* --- any operation --- */

static const char *value_of(struct world *w, const struct api_param *p)
{
    static const char *const values[][2] = {{"tenant", "shop0"},        {"domain", "blog.example"},
                                            {"credential", "blog/app"}, {"label", "app"},
                                            {"name", "slow.test"},      {"destination", "slow.test"}};
    const struct mail *m = strcmp(p->name, "id") == 0 ? some_mail(w) : NULL;
    if (m != NULL)
        return m->queue_id;
    if (strcmp(p->name, "erasure") == 0 && state.erasure != NULL)
        return state.erasure;
    for (size_t i = 0; i < PR_ARRAY_LEN(values); i++)
        if (strcmp(p->name, values[i][0]) == 0)
            return values[i][1];
    if (p->words != NULL)
        return format("%.*s", (int)strcspn(p->words, " "), p->words);
    return p->type == API_BOOLEAN ? "true" : format("%" PRIu64, between(w, p->least, p->most));
}

static const char *request_for(struct world *w, const struct api_operation *op)
{
    const char *last_star = strrchr(op->path, '*'), *names = "", *query = "";
    API_PARAMS_EACH (p, op) {
        if (p->type == API_PATH)
            names = format("%s%s%s", names, names[0] != '\0' ? "/" : "", value_of(w, p));
        else if (p->type < API_PATH && (p->required || chance(w, 100000)))
            query = format("%s%c%s=%s", query, query[0] != '\0' ? '&' : '?', p->name, value_of(w, p));
    }
    return format("%s %.*s%s%s%s", op->method, (int)strcspn(op->path, "*"), op->path, names,
                  last_star != NULL ? last_star + 1 : "", query);
}

static void perform(struct world *w, const struct api_operation *op)
{
    struct change c = {.body = strcmp(op->method, "GET") == 0 ? NULL : "{}"};
    for (size_t i = 0; i < PR_ARRAY_LEN(changes); i++)
        c = strcmp(changes[i].id, op->id) == 0 ? changes[i] : c;
    if (facts_change(w, op->id) && c.run == NULL)
        return;
    if (c.run != NULL)
        c.run(w);
    else
        (void)api_ask_any(w, request_for(w, op), c.body);
}

static const struct api_operation *draw(struct world *w)
{
    if (chance(w, 150000))
        return sched_operation_find(PR_SLICE_LIT("POST"),
                                    pr_slice_str(chance(w, 700000) ? API_V2 "actions" : API_V2 "suspensions"));
    for (;;) {
        const struct api_operation *op = &sched_operations[between(w, 0, sched_node_n_routes - 1)];
        bool is_document = op->role == API_OPEN && strstr(op->path, ".json") != NULL;
        if (op->id != NULL && strstr(op->path, API_V1) == NULL && !is_document &&
            (op->method[0] != 'G' || chance(w, 400000)))
            return op;
    }
}

static void *work(void *data)
{
    static const char *const tenants[] = {"blog", "shop0", "shop1"};
    struct world *w = data;
    for (size_t i = 0; i < PR_ARRAY_LEN(tenants) && w->faults; pass_ms(300))
        i += api_ask_any(w, format("PUT tenants/%s", tenants[i]), "{}").status / 100 == 2;
    for (; w->faults; pass_ms(between(w, 0, 600))) {
        perform(w, draw(w));
        facts_check_one(w);
    }
    state.working = false;
    return NULL;
}

void operator_begin(struct world *w)
{
    state.working = true;
    (void)thread_start(&w->procs[PROC_OPERATOR], work, w);
}

/* --- after the faults --- */

void operator_flush(struct world *w)
{
    (void)api_ask_any(w, "POST actions", "{'action':'release','filter':{'state':'held'}}");
    (void)api_ask_any(w, "POST flush", "{}");
}

void operator_end(struct world *w)
{
    while (state.working)
        pass_ms(100);
    w->ledger->stopped_tenant = NULL;
    for (uint64_t id = 1; id <= w->ledger->n_mails; id++) {
        struct mail *m = mail_of(w, id);
        if (m->stopped_by != NULL && strcmp(m->stopped_by, "hold") == 0)
            m->stopped_by = NULL;
        if (state.deleted_tenant && strcmp(mail_tenant(w, m), "shop1") == 0)
            withdraw(m);
    }
    (void)api_insist(w, "POST suspensions", "{'action':'resume','tenant':'shop0'}");
    operator_flush(w);
}

static const char *unfinished(struct world *w)
{
    const struct mail *m = ledger_unannounced(w);
    if (m != NULL)
        return format("the webhook lacks a delivery of mail %" PRIu64, m->id);
    struct answer a = api_insist(w, "GET tenants?state=deleted", NULL);
    if (answer_has(&a, "'shop1'"))
        return a.body;
    a = api_insist(w, "GET erasures", NULL);
    bool patient = w->seed % 4 == 0; /* purges rest for a minute */
    return answer_has(&a, "'erasing'") || (patient && answer_has(&a, "'purging'")) ? a.body : NULL;
}

/* A checkpoint that nobody reads holds up a purge until it expires, and files have the real machine's times. */
static void age_checkpoints(void)
{
    glob_t found = {0};
    (void)glob("*/queue/shard-*/flush/backup-*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)utime(found.gl_pathv[i], &(struct utimbuf){0});
    globfree(&found);
}

void operator_check(struct world *w)
{
    age_checkpoints();
    const uint64_t limit_us = w->us + (uint64_t)BACKGROUND_S * SECOND_US;
    for (const char *what; (what = unfinished(w)) != NULL; pass_ms(2000))
        if (w->us > limit_us)
            broken("background work does not end: %s", what);
    facts_check_all(w);
}

/* A run applies the rules of a list in order.
 *
 *   1. conditions.c evaluates the rule's condition. If that has to wait, so does the run, and pr_access_heard continues
 *      it.
 *   2. The run works out what to do: the rule's own `then`, else the condition's default, else what the table says.
 *   3. For a refusal it makes the reply: it takes the code and text from the rule, the table or the condition, in this
 *      order.
 *   4. The first permit, relay, reject or defer ends the run.
 *
 * A rule, or the value of a table, may name a class. Then the rules of that class come next, and after them the rule behind
 * the one that named it. */
#include "common/filter/access/access.h"

#include <stdio.h>

#include "common/filter/access/access_internal.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/reply.h"

static enum answer (*const evaluate[PR_IF_NR])(struct pr_access_run *r, const struct pr_conf_rule *rule) = {
#define CONDITION(id, name, ...) pr_condition_##name,
#include "common/conf/conditions.inc"
#undef CONDITION
};

/* ---- life ---- */

static bool needs_dns(const struct pr_config *c)
{
    if (c->ingress.n_milters > 0)
        return true; /* they are told the client's name */
    if (c->ingress.mailauth.policy != PR_MAILAUTH_OFF)
        return true;
    if (c->ingress.n_dnsbl > 0 && pr_conf_screens(c))
        return true;
    for (size_t s = 0; s < PR_ACCESS_LIST_NR; s++)
        for (size_t i = 0; i < c->ingress.restrictions[s].n; i++)
            if (pr_conditions[c->ingress.restrictions[s].rules[i].if_].dns)
                return true;
    return false;
}

struct pr_access *pr_access_new(uv_loop_t *loop, struct pr_config *config, struct pr_tables *tables, char **reterr_text)
{
    struct pr_access *a = pr_new(struct pr_access);
    a->config = pr_config_ref(config);
    a->tables = tables;
    if (!needs_dns(config))
        return a;
    struct pr_resolver_options o = {
        .servers = (const char *const *)config->delivery.dns_servers,
        .n_servers = config->delivery.n_dns_servers,
        .ttl_min_ms = config->delivery.dns_ttl_min_ms,
        .ttl_max_ms = config->delivery.dns_ttl_max_ms,
        .negative_ttl_max_ms = config->delivery.dns_negative_ttl_max_ms,
    };
    if (pr_resolver_new(loop, &o, &a->resolver, reterr_text) != 0)
        a->resolver = NULL;
    return a;
}

struct pr_resolver *pr_access_resolver(const struct pr_access *a) { return a->resolver; }

static void on_closed(void *data)
{
    struct pr_access *a = data;
    if (a->on_closed != NULL)
        a->on_closed(a->on_closed_data);
    pr_config_unref(a->config);
    pr_free(a);
}

void pr_access_close(struct pr_access *a, void (*fn)(void *data), void *data)
{
    a->on_closed = fn;
    a->on_closed_data = data;
    if (a->resolver != NULL)
        pr_resolver_close(a->resolver, on_closed, a);
    else
        on_closed(a);
}

/* ---- replies ---- */

/* Texts may begin with their own enhanced status. Its class is always set to that of the code. */
static void set_reply(struct pr_access_result *res, uint16_t code, const char *enhanced, struct pr_slice text)
{
    size_t own = PR_MAX(pr_mail_enhanced_status(400, text), pr_mail_enhanced_status(500, text));
    res->code = code;
    if (own > 0 && own < sizeof res->enhanced) {
        (void)snprintf(res->enhanced, sizeof res->enhanced, "%u%.*s", code / 100U, (int)own - 1, text.ptr + 1);
        text = pr_slice_trim(pr_slice_from(text, own));
    } else {
        (void)snprintf(res->enhanced, sizeof res->enhanced, "%u%s", code / 100U, enhanced + 1);
    }
    pr_buf_clear(&res->text);
    pr_buf_add(&res->text, text);
}

/* RFC 7505 4.1, 4.2: the domain states that it takes no mail. */
static bool null_mx_reply(struct pr_access_run *r, enum pr_access_if condition)
{
    if (!r->null_mx || r->result.then != PR_THEN_REJECT)
        return false;
    if (condition == PR_IF_UNKNOWN_SENDER_DOMAIN)
        set_reply(&r->result, 550, "5.7.27", PR_SLICE_LIT("The sender's domain takes no mail (null MX)"));
    else if (condition == PR_IF_UNKNOWN_RECIPIENT_DOMAIN)
        set_reply(&r->result, 556, "5.1.10", PR_SLICE_LIT("The recipient's domain takes no mail (null MX)"));
    else
        return false;
    return true;
}

static void access_refuse(struct pr_access_run *r, const struct pr_conf_rule *rule, const struct access_action *said, bool unsure)
{
    const struct pr_condition *c = &pr_conditions[rule->if_];
    struct pr_access_result *res = &r->result;
    bool defer = res->then == PR_THEN_DEFER;
    uint16_t code = rule->code != 0 ? (uint16_t)rule->code : said->code != 0 ? said->code : c->code;
    if (unsure) {
        set_reply(res, 451, "4.4.3", PR_SLICE_LIT("Temporary failure of a look-up, try again later"));
        return;
    }
    if (rule->code == 0 && rule->text == NULL && null_mx_reply(r, rule->if_))
        return;
    if (defer != (code < 500))
        code = defer ? 450 : 554;
    if (rule->text != NULL)
        set_reply(res, code, c->enhanced, pr_slice_str(rule->text));
    else if (said->text.len > 0)
        set_reply(res, code, c->enhanced, said->text);
    else
        set_reply(res, code, c->enhanced, pr_slice_str(c->text));
    if (rule->if_ == PR_IF_DNSBL && rule->text == NULL)
        pr_buf_printf(&res->text, " %s", pr_buf_cstr(&r->listed));
}

/* ---- rules ---- */

/* *ret_unsure: a look-up failed, or the table's value is not a known action. */
static enum pr_access_then wanted(struct pr_access_run *r, const struct pr_conf_rule *rule, enum answer answer,
                                  struct access_action *said, bool *ret_unsure)
{
    enum pr_access_then then = rule->then;
    *ret_unsure = answer == ANSWER_UNSURE;
    if (answer == ANSWER_NO)
        return PR_THEN_AUTO;
    bool table = pr_conditions[rule->if_].then == PR_THEN_AUTO;
    if (answer == ANSWER_YES && table) {
        bool known = pr_access_action_read(r->access->config, pr_buf_slice(&r->value), said);
        if (known && said->then == PR_THEN_AUTO)
            return PR_THEN_AUTO; /* DUNNO */
        if (then == PR_THEN_AUTO)
            then = said->then;
        *ret_unsure = !known && rule->then == PR_THEN_AUTO;
    } else if (then == PR_THEN_AUTO) {
        then = pr_conditions[rule->if_].then;
    }
    return *ret_unsure && then != PR_THEN_WARN ? PR_THEN_DEFER : then;
}

static void tell(struct pr_access_run *r, const struct pr_conf_rule *rule, struct pr_access_step step)
{
    step.rule = rule;
    step.index = r->i;
    step.detail = pr_buf_cstr(&r->detail);
    if (r->ops->step != NULL && (r->ops->all || step.then == PR_THEN_WARN || step.orders))
        r->ops->step(r->data, &step);
}

/* What an action does beside deciding. */
static void access_extra(struct pr_access_run *r, const struct pr_conf_rule *rule, const struct access_action *said)
{
    bool unnamed = said->extra == ACCESS_HOLD && said->text.len == 0;
    pr_access_order(&r->result.orders, said->extra, unnamed ? pr_slice_str(pr_access_if_names[rule->if_]) : said->text);
    r->lenient = r->lenient || said->extra == ACCESS_DEFER_IF_REJECT;
    if (said->extra == ACCESS_DEFER_IF_PERMIT && r->later == NULL && !pr_conf_warns_only(r->access->config, r->facts.stage)) {
        r->later = rule;
        r->later_index = r->i;
        pr_buf_add(&r->later_text, said->text);
    }
}

/* At the end of the list: refuses what no rule has refused. */
static void access_defer_now(struct pr_access_run *r)
{
    struct pr_access_result *res = &r->result;
    const struct access_action said = {.then = PR_THEN_DEFER, .text = pr_buf_slice(&r->later_text)};
    if (r->later == NULL || res->then == PR_THEN_REJECT || res->then == PR_THEN_DEFER)
        return;
    r->decided = true;
    res->then = PR_THEN_DEFER;
    res->rule = r->later;
    res->index = r->later_index;
    access_refuse(r, r->later, &said, false);
}

static void access_take(struct pr_access_run *r, const struct pr_conf_rule *rule, enum answer answer)
{
    struct access_action said = {.then = PR_THEN_AUTO};
    bool unsure;
    enum pr_access_then then = wanted(r, rule, answer, &said, &unsure);
    bool refuses = then == PR_THEN_REJECT || then == PR_THEN_DEFER;
    bool discards = then == PR_THEN_PERMIT && rule->then == PR_THEN_AUTO && said.extra == ACCESS_DISCARD;
    if (then == PR_THEN_REJECT && r->lenient)
        then = PR_THEN_DEFER;
    if ((refuses || discards) && pr_conf_warns_only(r->access->config, r->facts.stage))
        then = PR_THEN_WARN;
    bool acts = !r->decided && (then == PR_THEN_AUTO || (discards && then == PR_THEN_PERMIT));
    bool decides = !r->decided && then != PR_THEN_AUTO && then != PR_THEN_WARN;
    if (decides) {
        r->decided = true;
        r->result.then = then;
        r->result.rule = rule;
        r->result.index = r->i;
        if (refuses)
            access_refuse(r, rule, &said, unsure);
    }
    if (acts)
        access_extra(r, rule, &said);
    tell(r, rule, (struct pr_access_step){.then = then, .decides = decides, .orders = acts && said.extra >= ACCESS_HOLD});
}

static void clear_condition(struct pr_access_run *r)
{
    r->step = 0;
    r->heard = false;
    r->null_mx = false;
    pr_access_keys_clear(&r->keys);
    pr_buf_clear(&r->detail);
}

static void next_rule(struct pr_access_run *r)
{
    r->i++;
    clear_condition(r);
}

static bool is_of_class(const struct pr_conf_rule *rule, struct pr_slice name)
{
    return rule->name != NULL && pr_slice_eq_str(name, rule->name);
}

/* The rule to evaluate; at the end of a class the one behind its caller. NULL: there are no more. */
static const struct pr_conf_rule *access_rule(struct pr_access_run *r)
{
    for (;; r->i++) {
        while (r->i == r->list->n) {
            if (r->n_callers == 0)
                return NULL;
            const struct access_frame *f = &r->callers[--r->n_callers];
            r->list = f->list;
            r->i = f->i + 1;
            r->class_ = f->class_;
        }
        const struct pr_conf_rule *rule = &r->list->rules[r->i];
        if (r->class_ == NULL || is_of_class(rule, pr_slice_str(r->class_)))
            return rule;
    }
}

/* The class that the condition leads to; empty: none. */
static struct pr_slice class_called(const struct pr_access_run *r, const struct pr_conf_rule *rule, enum answer answer)
{
    struct access_action a;
    struct pr_slice value = pr_slice_trim(pr_buf_slice(&r->value));
    if (answer == ANSWER_YES && rule->if_ == PR_IF_CLASS)
        return pr_slice_str(rule->class_);
    bool says = answer == ANSWER_YES && rule->then == PR_THEN_AUTO && pr_conditions[rule->if_].then == PR_THEN_AUTO;
    return says && !pr_access_action_parse(value, &a) && pr_conf_has_class(r->access->config, value) ? value : pr_slice("", 0);
}

static void enter_class(struct pr_access_run *r, struct pr_slice name)
{
    const struct pr_conf_rules *classes = &r->access->config->ingress.restrictions[PR_ACCESS_CLASSES];
    size_t first = 0;
    while (!is_of_class(&classes->rules[first], name))
        first++;
    r->callers[r->n_callers++] = (struct access_frame){r->list, r->i, r->class_};
    r->list = classes;
    r->class_ = classes->rules[first].name;
    r->i = first;
    clear_condition(r);
}

/* True when the run is over. */
static bool run(struct pr_access_run *r)
{
    const struct pr_conf_rule *rule;
    r->running = true;
    while ((!r->decided || r->ops->all) && (rule = access_rule(r)) != NULL) {
        if (!pr_conf_rule_applies(rule, r->facts.listener)) {
            tell(r, rule, (struct pr_access_step){.elsewhere = true});
            next_rule(r);
            continue;
        }
        enum answer answer = evaluate[rule->if_](r, rule);
        if (answer == ANSWER_WAIT) {
            r->running = false;
            return false;
        }
        struct pr_slice class_ = class_called(r, rule, answer);
        if (class_.len > 0 && r->n_callers < CLASS_DEPTH_MAX) {
            tell(r, rule, (struct pr_access_step){.calls = true});
            enter_class(r, class_);
            continue;
        }
        access_take(r, rule, class_.len > 0 ? ANSWER_UNSURE : answer);
        next_rule(r);
    }
    access_defer_now(r);
    r->running = false;
    return true;
}

void pr_access_heard(struct pr_access_run *r)
{
    if (!r->running && run(r))
        r->ops->done(r->data);
}

struct pr_access_run *pr_access_run_new(struct pr_access *a, const struct pr_access_facts *facts, const struct pr_access_ops *ops,
                                        void *data)
{
    struct pr_access_run *r = pr_new(struct pr_access_run);
    r->access = a;
    r->facts = *facts;
    r->ops = ops;
    r->data = data;
    r->list = &a->config->ingress.restrictions[facts->stage];
    return r;
}

bool pr_access_run_start(struct pr_access_run *r)
{
    return run(r);
}

void pr_access_said(struct pr_access_run *r, struct pr_slice action)
{
    r->heard = true;
    pr_buf_clear(&r->value);
    pr_buf_add(&r->value, action);
    pr_access_heard(r);
}

void pr_access_place(enum pr_access_stage stage, const struct pr_conf_rule *rule, size_t index, char ret[PR_ACCESS_PLACE_MAX])
{
    (void)snprintf(ret, PR_ACCESS_PLACE_MAX, "%s.%zu:%s", rule->name != NULL ? "classes" : pr_access_stage_names[stage], index + 1,
                   pr_access_if_names[rule->if_]);
}

const struct pr_access_result *pr_access_result(const struct pr_access_run *r)
{
    return &r->result;
}

void pr_access_run_free(struct pr_access_run *r)
{
    if (r == NULL)
        return;
    pr_assert(!r->running);
    if (r->dns_id != 0)
        pr_resolver_cancel(r->access->resolver, r->dns_id);
    if (r->table_id != 0)
        pr_table_cancel(r->access->tables, r->table_id);
    pr_access_client_fini(r);
    pr_access_sender_fini(r);
    pr_access_keys_fini(&r->keys);
    pr_buf_fini(&r->value);
    pr_buf_fini(&r->detail);
    pr_buf_fini(&r->later_text);
    pr_buf_fini(&r->result.text);
    pr_access_orders_fini(&r->result.orders);
    pr_free(r);
}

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
 * the one that named it. The condition `list` does the same, but a permit inside ends only that class. */
#include "common/conf/delivery/local.h"
#include "common/filter/access/access.h"

#include <stdio.h>

#include "common/filter/access/access_internal.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/reply.h"
#include "common/sys/ip_text.h"

static enum answer (*const evaluate[PR_IF_NR])(struct pr_access_run *r, const struct pr_conf_rule *rule) = {
#define CONDITION(id, name, ...) pr_condition_##name,
#include "common/conf/conditions.inc"
#undef CONDITION
};

/* ---- life ---- */

struct pr_access *pr_access_new(uv_loop_t *loop, struct pr_config *config, struct pr_tables *tables, char **reterr_text)
{
    struct pr_access *a = pr_new(struct pr_access);
    a->config = pr_config_ref(config);
    a->tables = tables;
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

/* The text of a rule about a DNS list can name what is listed. */
static void listed_reply(struct pr_access_run *r, uint16_t code, const char *enhanced, const char *text)
{
    char address[INET6_ADDRSTRLEN] = "";
    const struct pr_access_facts *f = &r->facts;
    struct pr_buf b = {0};
    if (f->address != NULL)
        (void)pr_ip_text(f->address, address);
    const struct pr_macros m = {.of = {[PR_MACRO_CLIENT_ADDRESS] = pr_slice_str(address),
                                       [PR_MACRO_CLIENT_HELO] = f->helo,
                                       [PR_MACRO_SENDER] = f->sender != NULL ? f->sender->text : PR_SLICE_LIT(""),
                                       [PR_MACRO_RECIPIENT] = f->recipient != NULL ? f->recipient->text : PR_SLICE_LIT("")}};
    bool filled = strstr(text, "$(") != NULL && pr_macros_expand(&m, pr_slice_str(text), &b) != PR_EPARSE;
    for (size_t i = 0; i < b.len; i++)
        b.ptr[i] = (char)(pr_is_ctl(b.ptr[i]) || (unsigned char)b.ptr[i] > 0x7f ? '?' : b.ptr[i]);
    set_reply(&r->result, code, enhanced, filled ? pr_slice_head(pr_buf_slice(&b), 480) : pr_slice_str(text));
    pr_buf_fini(&b);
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
    if (rule->code < 500 && rule->text == NULL && null_mx_reply(r, rule->if_))
        return;
    if (defer != (code < 500))
        code = defer ? 450 : 554;
    if (rule->text != NULL && c->zone)
        listed_reply(r, code, c->enhanced, rule->text);
    else if (rule->text != NULL)
        set_reply(res, code, c->enhanced, pr_slice_str(rule->text));
    else if (said->text.len > 0)
        set_reply(res, code, c->enhanced, said->text);
    else
        set_reply(res, code, c->enhanced, pr_slice_str(c->text));
    if (c->zone && c->then == PR_THEN_REJECT && rule->text == NULL)
        pr_buf_printf(&res->text, " %s", rule->zone != NULL ? pr_access_zone_shown(rule->zone) : pr_buf_cstr(&r->listed));
}

/* ---- rules ---- */

/* Without `then`, the rule's code says whether a refusal is temporary. A null MX is final in any case. */
static enum pr_access_then by_code(const struct pr_access_run *r, const struct pr_conf_rule *rule, enum pr_access_then then)
{
    if (rule->then != PR_THEN_AUTO || rule->code == 0 || (r->null_mx && rule->if_ != PR_IF_UNKNOWN_HELO))
        return then;
    if (rule->code < 500)
        return then == PR_THEN_REJECT ? PR_THEN_DEFER : then;
    return pr_conditions[rule->if_].then == PR_THEN_DEFER ? PR_THEN_REJECT : then;
}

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
        bool forgeable = rule->lookup != PR_LOOKUP_NAME && said->then == PR_THEN_PERMIT && said->extra != ACCESS_DISCARD;
        *ret_unsure = (!known || forgeable) && rule->then == PR_THEN_AUTO;
    } else if (then == PR_THEN_AUTO) {
        then = pr_conditions[rule->if_].then;
    }
    return *ret_unsure && then != PR_THEN_WARN ? PR_THEN_DEFER : by_code(r, rule, then);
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

bool pr_access_in_list(const struct pr_access_run *r)
{
    for (size_t n = 0; n < r->n_callers; n++)
        if (r->callers[n].list->rules[r->callers[n].i].if_ == PR_IF_LIST)
            return true;
    return false;
}

/* A permit ends the innermost `list`. False: there is none, so it ends the run. */
static bool end_list(struct pr_access_run *r, const struct pr_conf_rule *rule, enum pr_access_then then)
{
    for (size_t n = r->n_callers; n > 0; n--) {
        const struct access_frame *f = &r->callers[n - 1];
        const struct pr_conf_rule *caller = &f->list->rules[f->i];
        if (caller->if_ != PR_IF_LIST)
            continue;
        /* warn_only must not let a client past the rule that refuses relaying. */
        if (r->facts.relays && (then == PR_THEN_RELAY || (caller->then == PR_THEN_RELAY && !r->spared))) {
            then = PR_THEN_RELAY;
            r->relayed = rule;
            r->relayed_index = r->i;
            r->facts.relays = false;
        }
        tell(r, rule, (struct pr_access_step){.then = then});
        r->n_callers = n;
        r->i = r->list->n - 1; /* as if it were the last rule of the list's own class */
        return true;
    }
    return false;
}

static void access_relay_now(struct pr_access_run *r)
{
    struct pr_access_result *res = &r->result;
    if (r->relayed == NULL || res->then == PR_THEN_REJECT || res->then == PR_THEN_DEFER)
        return;
    res->then = PR_THEN_RELAY;
    res->rule = r->relayed;
    res->index = r->relayed_index;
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
    if ((refuses || discards) && pr_conf_warns_only(r->access->config, r->facts.stage)) {
        then = PR_THEN_WARN;
        r->spared = true;
    }
    if ((then == PR_THEN_PERMIT || then == PR_THEN_RELAY) && !discards && end_list(r, rule, then))
        return;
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
    r->phase = r->step = 0;
    r->classified = false;
    r->servers = NULL;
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
            if (f->list->rules[f->i].if_ == PR_IF_LIST)
                r->lenient = f->lenient;
        }
        const struct pr_conf_rule *rule = &r->list->rules[r->i];
        if (r->class_ == NULL || is_of_class(rule, pr_slice_str(r->class_)))
            return rule;
    }
}

static struct access_frame class_frame(const struct pr_access_run *r, const char *name)
{
    return (struct access_frame){.list = &r->access->config->ingress.restrictions[PR_ACCESS_CLASSES], .class_ = name};
}

/* The rules that the condition leads to; their list is NULL if there are none. */
static struct access_frame rules_called(struct pr_access_run *r, const struct pr_conf_rule *rule, enum answer answer)
{
    struct access_action a;
    if (answer == ANSWER_YES && rule->class_ != NULL)
        return class_frame(r, rule->class_);
    bool says = answer == ANSWER_YES && rule->then == PR_THEN_AUTO && pr_conditions[rule->if_].then == PR_THEN_AUTO;
    /* A class named relay goes before the action RELAY, which earlier releases did not know. */
    bool may_be_class = pr_slice_istarts(pr_slice_trim(pr_buf_slice(&r->value)), PR_SLICE_LIT("relay"));
    if (!says || (!may_be_class && pr_access_action_parse(pr_buf_slice(&r->value), &a)))
        return (struct access_frame){.list = NULL};
    const struct pr_conf_rules *list = pr_access_value_rules(r->access->config, pr_buf_slice(&r->value), &r->arena);
    bool one_class = list != NULL && list->n == 1 && list->rules[0].class_ != NULL;
    return one_class ? class_frame(r, list->rules[0].class_) : (struct access_frame){.list = list};
}

static void enter_rules(struct pr_access_run *r, struct access_frame called)
{
    r->callers[r->n_callers++] = (struct access_frame){r->list, r->i, r->class_, r->lenient};
    r->calls++;
    r->list = called.list;
    r->class_ = called.class_;
    r->i = 0;
    clear_condition(r);
}

static bool run_owner(struct pr_access_run *r)
{
    r->running = true;
    enum answer answer = pr_access_login_owns(r);
    r->running = false;
    r->result.then = answer == ANSWER_YES ? PR_THEN_PERMIT : answer == ANSWER_UNSURE ? PR_THEN_DEFER : PR_THEN_AUTO;
    return answer != ANSWER_WAIT;
}

/* True when the run is over. */
static bool run(struct pr_access_run *r)
{
    const struct pr_conf_rule *rule;
    if (r->only_owner)
        return run_owner(r);
    r->running = true;
    while ((!r->decided || r->ops->all) && (rule = access_rule(r)) != NULL) {
        if (!pr_conf_rule_applies(rule, r->facts.listener)) {
            tell(r, rule, (struct pr_access_step){.elsewhere = true});
            next_rule(r);
            continue;
        }
        r->rule = rule;
        enum answer answer = evaluate[rule->if_](r, rule);
        if (answer == ANSWER_WAIT) {
            r->running = false;
            return false;
        }
        struct access_frame called = rules_called(r, rule, answer);
        if (called.list != NULL && r->n_callers < CLASS_DEPTH_MAX && r->calls < CLASS_CALLS_MAX) {
            tell(r, rule, (struct pr_access_step){.calls = true});
            enter_rules(r, called);
            continue;
        }
        access_take(r, rule, called.list != NULL ? ANSWER_UNSURE : answer);
        next_rule(r);
    }
    access_defer_now(r);
    access_relay_now(r);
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
    r->keys.dotted = !pr_conf_matches_subdomains(a->config, "access_tables");
    return r;
}

void pr_access_run_owner(struct pr_access_run *r) { r->only_owner = true; }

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

const char *pr_access_list_name(enum pr_access_stage stage, const struct pr_conf_rule *rule)
{
    return rule->name == NULL ? pr_access_stage_names[stage] : rule->name[0] == '\0' ? "value" : "classes";
}

void pr_access_place(enum pr_access_stage stage, const struct pr_conf_rule *rule, size_t index, char ret[PR_ACCESS_PLACE_MAX])
{
    (void)snprintf(ret, PR_ACCESS_PLACE_MAX, "%s.%zu:%s", pr_access_list_name(stage, rule), index + 1,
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
    pr_arena_fini(&r->arena);
    pr_free(r);
}

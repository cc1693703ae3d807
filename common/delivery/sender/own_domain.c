#include "common/delivery/sender/own_domain.h"

#include "common/conf/feedback.h"
#include "common/delivery/sender/record_list.h"

struct tally {
    size_t bad, silent;
};

/* An MX record may have another name for our address. */
static const char *own_exchanger(const struct pr_config *c, const struct sender_facts *f, struct pr_arena *arena)
{
    const char *ours = pr_sender_mx(c);
    const struct policy_answer *mx = f->ask(f->data, POLICY_MX, f->domain);
    const struct policy_answer *own = f->ask(f->data, POLICY_A, pr_slice_str(ours));
    for (size_t i = 0; i < mx->n; i++) {
        const struct policy_answer *a = f->ask(f->data, POLICY_A, mx->texts[i]);
        for (size_t k = 0; a->n > 0 && k < own->n + f->n_sources; k++)
            if (memcmp(a->addrs, k < own->n ? &own->addrs[k] : &f->sources[k - own->n].addr, sizeof *a->addrs) == 0)
                return pr_arena_cstr(arena, mx->texts[i]);
    }
    return ours;
}

static void check_path_record(const struct sender_facts *facts, enum sender_check check, struct sender_listener to,
                              struct tally *tally)
{
    struct sender_report report;
    pr_sender_check_record(facts, check, &report);
    for (size_t i = 0; i < report.n; i++) {
        const struct sender_finding *f = &report.findings[i];
        tally->bad += f->verdict == SENDER_BAD && !f->mild;
        to.found(to.data, facts->domain.ptr, f);
    }
    tally->silent += report.silent;
    pr_sender_report_fini(&report);
}

static struct tally check_path(const struct pr_config *c, struct sender_facts facts, struct sender_listener to)
{
    const struct sender_plan plan = pr_sender_own_plan(c, "", facts.relay != NULL);
    struct sender_record list[SENDER_RECORD_NR];
    struct pr_arena arena = {0};
    struct tally tally = {0, 0};
    if (plan.return_path == NULL)
        return tally;
    pr_sender_records(c, &plan, &arena, list);
    facts.domain = pr_slice_str(plan.return_path);
    facts.first_spf = list[SENDER_PATH_SPF].name == NULL ? NULL : list[SENDER_PATH_SPF].value;
    check_path_record(&facts, SENDER_SPF, to, &tally);
    facts.hostname = own_exchanger(c, &facts, &arena);
    check_path_record(&facts, SENDER_REPLIES, to, &tally);
    pr_arena_fini(&arena);
    return tally;
}

size_t pr_sender_check_return_path(const struct pr_config *c, struct sender_facts facts, struct sender_listener to)
{
    return check_path(c, facts, to).silent;
}

/* Receivers check SPF for the envelope sender, so they ignore the record of a domain whose mail has return paths. */
static bool needs_spf(const struct pr_config *c, const struct sender_facts *f, const struct sender_plan *plan)
{
    bool needs = plan->return_path == NULL || f->spf_terms.len > 0 || f->n_keys == 0;
    for (enum mail_class k = 0; k < MAIL_CLASS_NR; k++)
        needs = needs || !pr_config_wants_verp(c, PR_SLICE_LIT(""), k);
    return needs;
}

size_t pr_sender_check_own_domain(const struct pr_config *c, struct sender_facts facts, struct sender_listener to)
{
    const struct sender_plan plan = pr_sender_own_plan(c, facts.domain.ptr, facts.relay != NULL);
    struct sender_record list[SENDER_RECORD_NR];
    struct sender_report report;
    struct pr_arena arena = {0};
    struct tally path = {0, 0};
    pr_sender_records(c, &plan, &arena, list);
    facts.first_spf = plan.relayed ? NULL : list[SENDER_DOMAIN_SPF].value;
    pr_sender_check(&facts, &report);
    if (plan.return_path != NULL && facts.spf_terms.len == 0 && report.n > 1)
        path = check_path(c, facts, to);
    for (size_t i = 0; i < report.n; i++) {
        const struct sender_finding *f = &report.findings[i];
        bool uncovered = f->check == SENDER_SPF ? f->absent : f->check == SENDER_COVERED && f->verdict == SENDER_BAD;
        /* Once the return path's record is corrected, so is a record that includes it. */
        bool follows = f->check == SENDER_SPF && path.bad > 0 && strstr(f->text, plan.return_path) != NULL;
        if (uncovered && !needs_spf(c, &facts, &plan)) {
            const char *text = pr_arena_printf(&arena, "receivers check the record of %s instead of %s",
                                               plan.return_path, plan.domain);
            to.found(to.data, NULL, &(struct sender_finding){SENDER_SPF, SENDER_GOOD, .text = text});
        } else if (!follows) {
            to.found(to.data, NULL, f);
        }
    }
    const size_t silent = path.silent + report.silent;
    pr_sender_report_fini(&report);
    pr_arena_fini(&arena);
    return silent;
}

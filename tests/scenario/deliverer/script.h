/* script.h - one run of a script of run_deliverer.c, its words, and the lines that set up or ask for routes. */
#ifndef SCENARIO_DELIVERER_SCRIPT_H
#define SCENARIO_DELIVERER_SCRIPT_H

#include "common/base/alloc.h"
#include "common/mail/client/client.h"
#include "deliverer/core/backoff.h"
#include "deliverer/core/results/judgement.h"
#include "deliverer/core/other_host.h"
#include "deliverer/core/refusal.h"
#include "deliverer/core/route.h"

enum { MAILS = 8, RCPTS = 100, LIST = 64 };

struct letter {
    bool used;
    struct mail_envelope envelope;
    struct mail_group group;
    struct mail_rcpt rcpts[RCPTS];
    struct pr_slice content, prefix;
    bool chunked, last;
    uint64_t size;
    struct dlv_mail mail;
    struct dlv_names names;
    struct dlv_judgement judged;
};

struct run {
    const char *path;
    unsigned line;
    struct pr_arena arena;
    struct dlv_client_options options;
    struct dlv_auth auth;
    unsigned auth_step;
    bool proven;
    struct dlv_client *client;
    struct letter mails[MAILS];
    struct letter *current;
    pr_mono now;
    struct pr_buf said;
    struct dlv_client_action actions[LIST];
    size_t n_actions, at_action;
    struct dlv_route_options route_options;
    struct dlv_endpoint own[8];
    struct dlv_net refused[8];
    struct dlv_route route;
    struct pr_slice domain;
    enum dlv_route_need need;
    struct pr_rng rng;
    struct dlv_deadlist dead;
    size_t at_target;
    struct dlv_rule rule;
    struct pr_slice class_;
    unsigned threshold, domains;
    struct dlv_record record;
    struct dlv_quiet quiet;
    struct dlv_habits habits;
    struct dlv_first_answer first;
};

/* Words; what is wrong ends the program. */
void fail(const struct run *r, const char *what, struct pr_slice detail);
struct pr_slice word(struct pr_slice *rest);
uint64_t number(const struct run *r, struct pr_slice s);
uint64_t duration(const struct run *r, struct pr_slice s);
/* Escapes undone, in the arena. */
struct pr_slice unescape(struct run *r, struct pr_slice s);
struct in6_addr address(const struct run *r, struct pr_slice s);
void match(const struct run *r, const char *what, struct pr_slice want, struct pr_slice have);

/* setup.c */
struct letter *letter(struct run *r, struct pr_slice id);
void on_option(struct run *r, struct pr_slice rest);
void on_mail_setup(struct run *r, struct pr_slice rest);
void on_rcpt_setup(struct run *r, struct pr_slice rest);

/* route.c: the way from DNS answers to targets. */
void on_route(struct run *r, struct pr_slice rest);
void on_mx(struct run *r, struct pr_slice rest);
void on_addr(struct run *r, struct pr_slice rest);
void on_need(struct run *r, struct pr_slice rest);
void on_target(struct run *r, struct pr_slice rest);
void on_one_of(struct run *r, struct pr_slice rest);
void on_dead(struct run *r, struct pr_slice rest);
void on_finish(struct run *r, struct pr_slice line);
void on_end(struct run *r, struct pr_slice line);

/* decisions.c; false: the line is not one of its own. */
bool on_decision(struct run *r, struct pr_slice line);

#endif

/* script.h - the script side of run_scheduler.c: its state, the words of a line, expected actions. */
#ifndef SCENARIO_SCHEDULER_SCRIPT_H
#define SCENARIO_SCHEDULER_SCRIPT_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "scheduler/gate/gate.h"
#include "scheduler/core/sched.h"

enum { ROWS_MAX = 4096, ATTEMPTS_MAX = 1024, ACTIONS_MAX = 4096, PATHS_MAX = 64, WORDS_MAX = 24 };

struct limit_line {
    char destination[64];
    struct gate_limit limit;
    char provider[GATE_PROVIDER_MAX + 1];
};

struct run {
    const char *file;
    int line;
    struct pr_now now;
    struct sched *sched;
    struct gate *gate;
    struct sched_config cfg;
    struct gate_config gate_cfg;
    struct sched_row rows[ROWS_MAX];
    size_t n_rows;
    struct sched_ref attempts[ATTEMPTS_MAX];
    size_t n_attempts;
    char *actions[ACTIONS_MAX];
    size_t first, n_actions;
    struct limit_line limits[PATHS_MAX];
    size_t n_limits;
    char grouped[64]; /* the destination of group 1 */
    uint64_t seqs[PATHS_MAX]; /* last granted, by holder * 8 + destination's first letter */
    uint64_t t_seq;
    bool show_scans, check_pending;
    struct pr_slice words[WORDS_MAX];
    size_t n_words;
};

/* Ends the program. */
void fail(const struct run *r, const char *what, struct pr_slice detail);

/* An action of a core, for `expect`. */
void say(struct run *r, const char *fmt, ...) PR_PRINTF(2, 3);

/* Words of the line: key=value, or a flag alone. What is missing ends the program, but for the _or ones. */
struct pr_slice word(const struct run *r, const char *key);
bool flag(const struct run *r, const char *key);
uint64_t num_or(const struct run *r, const char *key, uint64_t otherwise);
uint64_t num(const struct run *r, const char *key);
struct pr_slice text_or(const struct run *r, const char *key, const char *otherwise);

/* Times of the script, in ms from its start, and of the cores. */
uint64_t at(uint64_t ms);
uint64_t since(uint64_t wall);

/* Attempts by their numbers: the order in which they were issued. */
void remember(struct run *r, const struct sched_issue *i);
struct sched_ref attempt(const struct run *r);
unsigned long number_of(const struct run *r, const struct sched_ref *ref);

/* The last grant that a holder has had for a destination. */
uint64_t *last_seq(struct run *r, uint64_t holder, struct pr_slice destination);

/* The script. */
void split(struct run *r, struct pr_slice line);
void expect(struct run *r, struct pr_slice want);
void no_leftovers(const struct run *r);

/* "30s", "150ms" ... in milliseconds. */
uint64_t span_of(const struct run *r, struct pr_slice span);

/* actions.c; data: the run */
extern const struct sched_actions sched_says;
extern const struct gate_actions gate_says;

#endif

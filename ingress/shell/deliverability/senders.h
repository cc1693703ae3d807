/* senders.h - what large receivers would find wrong with the domains that our clients send as: asked in the background by
 * a thread of its own, and remembered for all threads.
 *
 * A domain is asked about when its first message comes, and again an hour later, or five minutes if it has faults. However
 * many messages come meanwhile, that is one question. What the DNS does not answer is no fault.
 *
 * Owns: the thread, and a limited number of domains; the one that was idle for longest is forgotten first. Thread: any, if
 * not said otherwise. */
#ifndef PR_INGRESS_SHELL_SENDERS_H
#define PR_INGRESS_SHELL_SENDERS_H

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/conf/config.h"

struct senders;
struct worker;

PR_MUST_USE int ing_senders_new(struct pr_log *log, struct pr_config *config, struct senders **ret);
/* Forgets all verdicts, because they depend on the configuration. */
void ing_senders_set_config(struct senders *s, struct pr_config *config);
/* Ends the thread, and lets those who wait go on. From now on no domain has faults. */
void ing_senders_stop(struct senders *s);
/* After ing_senders_stop, when no other thread uses it any more. NULL is a no-op. */
void ing_senders_free(struct senders *s);

/* Whose mail it is: sources depend on tenant and pool. */
struct sender_party {
    struct pr_slice domain; /* lower case, A-labels */
    struct pr_slice tenant, pool;
};

/* One who waits for the verdict on a domain. Only the worker's thread uses `done` and `data`. */
struct sender_wait {
    struct pr_list by_domain, by_time;
    struct worker *worker;
    void (*done)(void *data); /* NULL: nobody waits any more */
    void *data;
    uint64_t until_ms;
};

/* Bits (1 << enum pr_fault) of the faults that the DNS shows; 0 while nothing is known.
 * strict: faults have consequences, so they must not be old news. Then, if wait is not NULL and the verdict is still to come,
 * *wait is set, and its `done` is called on the worker's thread when the verdict is there, or after some seconds. */
unsigned ing_senders_faults(struct senders *s, const struct sender_party *p, bool strict, struct worker *worker,
                            struct sender_wait **wait);
/* The same for a thread that may block. */
unsigned ing_senders_faults_await(struct senders *s, const struct sender_party *p);

/* A message has this fault: counts it for the list, and logs it once an hour. text: for faults that the DNS does not show. */
void ing_senders_note(struct senders *s, const struct sender_party *p, enum pr_fault fault, enum pr_fault_then then, const char *text);
/* Appends what is wrong; and, for a reply, lines with what to publish. */
void ing_senders_explain(struct senders *s, const struct sender_party *p, enum pr_fault fault, bool publish, struct pr_buf *out);
/* Appends the faults of the last day as one line of JSON, at most WIRE_FAULTS_MAX octets; the latest domains first. */
void ing_senders_list(struct senders *s, struct pr_buf *out);

#endif

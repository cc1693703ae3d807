/* operator.h - requests to the admin API, and an operator who makes them among the faults. */
#ifndef SIM_CLUSTER_OPERATOR_H
#define SIM_CLUSTER_OPERATOR_H

#include "common/json/tree.h"
#include "world.h"

/* --- api.c --- */

/* It lasts as long as the world. */
struct answer {
    unsigned status; /* 0: none came */
    bool confirmed;  /* a success, and nobody is named as missing */
    const char *body;
    json_t *json;
};

/* request: "POST flush", of version 2. body: JSON with ' for ", or NULL. */
struct answer api_ask(struct world *w, unsigned node, const char *request, const char *body);
struct answer api_ask_any(struct world *w, const char *request, const char *body);
/* In a sound cluster, where it must be confirmed. It is repeated once if a shard has changed its leader meanwhile. */
json_t *api_confirmed(struct world *w, const char *request, const char *body);
/* After faults: repeats the request until it is confirmed. */
struct answer api_insist(struct world *w, const char *request, const char *body);
bool answer_has(const struct answer *a, const char *words);

/* --- operator.c --- */

/* Draws operations from their table until the faults end. */
void operator_begin(struct world *w);
/* Undoes what keeps mail from leaving. */
void operator_end(struct world *w);
/* All nodes must show what was confirmed, and the background jobs must finish. */
void operator_check(struct world *w);
void operator_flush(struct world *w);

/* --- facts.c --- */

/* False: no fact is changed by this operation. */
bool facts_change(struct world *w, const char *operation);
void facts_check_one(struct world *w);
void facts_check_all(struct world *w);

#endif

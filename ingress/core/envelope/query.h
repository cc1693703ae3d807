/* query.h - how the files of this folder ask for what only lookup tables know. Each has a `next` function that is
 * called until it returns DONE or FAILED; after ASK the host answers the query first.
 *
 * Owns: nothing. Thread: one at a time. */
#ifndef PR_INGRESS_CORE_ENVELOPE_QUERY_H
#define PR_INGRESS_CORE_ENVELOPE_QUERY_H

#include "common/mail/address.h"
#include "common/mail/rewrite/rewrite.h"

enum ing_progress {
    ING_PROGRESS_ASK,
    ING_PROGRESS_WARN, /* log `why` and continue */
    ING_PROGRESS_DONE,
    ING_PROGRESS_FAILED, /* temporary; log `why` unless it is empty */
};

enum ing_query_kind {
    ING_QUERY_TABLE,            /* `key` in `table`, for `machine`, which gets the answer */
    ING_QUERY_SENDER_TRANSPORT, /* of the address `key` in routing.sender_tables */
    ING_QUERY_TRANSPORT,        /* the same in routing.recipient_tables */
    ING_QUERY_HOSTED,           /* is the domain of `address` in the tables of ingress.hosted? */
};

enum ing_query_result { ING_QUERY_FOUND, ING_QUERY_NOT_FOUND, ING_QUERY_FAILED };

struct ing_query {
    enum ing_query_kind kind;
    struct pr_slice table, key;
    struct mail_rewrite *machine;
    struct mail_address address;
    bool answered;
    enum ing_query_result result;
    struct pr_slice value; /* the transport, or why the look-up failed; borrowed until the next query */
    struct pr_slice why;
};

static inline void ing_query_answer(struct ing_query *q, enum ing_query_result result, struct pr_slice value)
{
    if (q->kind != ING_QUERY_TABLE) {
        q->answered = true;
        q->result = result;
        q->value = value;
    } else if (result == ING_QUERY_FOUND) {
        pr_mail_rewrite_found(q->machine, value);
    } else if (result == ING_QUERY_NOT_FOUND) {
        pr_mail_rewrite_not_found(q->machine);
    } else {
        pr_mail_rewrite_failed(q->machine, value);
    }
}

/* True: this is the call after the answer, which is now used up. False: the query is posed; return ASK. */
static inline bool ing_query_get(struct ing_query *q, enum ing_query_kind kind, struct pr_slice key)
{
    bool answered = q->answered;
    q->answered = false;
    q->kind = kind;
    q->key = key;
    return answered;
}

/* As pr_mail_rewrite_next, and poses its question. */
static inline enum mail_rewrite_state ing_query_rewrite(struct ing_query *q, struct mail_rewrite *machine)
{
    struct mail_rewrite_question asked = {0};
    enum mail_rewrite_state state = pr_mail_rewrite_next(machine, &asked);
    if (state == MAIL_REWRITE_ASK)
        *q = (struct ing_query){.kind = ING_QUERY_TABLE, .table = asked.table, .key = asked.key, .machine = machine};
    return state;
}

/* Sets q->address. False: the text is not an address. */
static inline bool ing_query_address(struct ing_query *q, struct pr_slice text)
{
    struct pr_slice rest;
    return pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &q->address, &rest) == 0;
}

#endif

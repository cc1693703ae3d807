/* The client against a host that sends one surplus reply: after each of its replies in turn, in each kind of dialogue.
 * Nobody counts as delivered whom the host has refused, and nobody whom it takes is bounced. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/client/client.h"

enum { MAILS = 3, RCPTS = 2 };
enum manner { PIPELINED = 1, LMTP = 2, BINARY = 4, ONE_BY_ONE = 8, MANNERS = 16 };
enum fate { TAKEN, NO_RCPT, NO_CONTENT, FATES };

struct world {
    unsigned manner;
    enum fate fate; /* of the second mail; with NO_RCPT and with LMTP of one of its recipients */
    size_t victim;
    const char *surplus;
    unsigned after, replies;
    bool undetectable, in_envelope[MAILS];
    struct pr_buf said, wire;
    bool in_data, accepted[RCPTS], has[MAILS][RCPTS];
    size_t mail;
    struct mail_envelope envelopes[MAILS];
    struct mail_rcpt rcpts[RCPTS];
    struct mail_group group;
    struct dlv_mail mails[MAILS];
    struct pr_arena arena;
};

static void reply(struct world *w, const char *text)
{
    pr_buf_printf(&w->wire, "%s\r\n", text);
    if (++w->replies != w->after)
        return;
    pr_buf_printf(&w->wire, "%s\r\n", w->surplus);
    w->in_envelope[w->mail] = !w->in_data;
    /* It arrives after the final dot, like the true reply. */
    w->undetectable = text[0] == '3' && (w->manner & ONE_BY_ONE) != 0 && (w->manner & LMTP) == 0;
}

static void end_content(struct world *w)
{
    bool lmtp = (w->manner & LMTP) != 0, refused = false;
    for (size_t i = 0; i < RCPTS; i++) {
        refused = w->mail == 1 && w->fate == NO_CONTENT && (!lmtp || i == w->victim);
        w->has[w->mail][i] |= w->accepted[i] && !refused;
        if (lmtp && w->accepted[i])
            reply(w, refused ? "554 5.7.1 no" : "250 ok");
    }
    if (!lmtp)
        reply(w, refused ? "554 5.7.1 no" : "250 ok");
    w->in_data = false;
}

static void serve_line(struct world *w, const char *line)
{
    if (w->in_data) {
        if (line[0] == '.' || strncmp(line, "end of chunk", 12) == 0)
            end_content(w);
    } else if (strncmp(line + 2, "LO ", 3) == 0) {
        pr_buf_str(&w->wire, (w->manner & PIPELINED) != 0 ? "250-mx\r\n250-PIPELINING\r\n" : "250-mx\r\n");
        reply(w, "250-CHUNKING\r\n250 BINARYMIME");
    } else if (strncmp(line, "MAIL", 4) == 0) {
        memset(w->accepted, 0, sizeof w->accepted);
        w->mail = (size_t)(line[strlen("MAIL FROM:<")] - '0');
        reply(w, "250 ok");
    } else if (strncmp(line, "RCPT", 4) == 0) {
        size_t i = (size_t)(line[strlen("RCPT TO:<")] - '0');
        w->accepted[i] = w->mail != 1 || w->fate != NO_RCPT || i != w->victim;
        reply(w, w->accepted[i] ? "250 ok" : "550 5.1.1 unknown");
    } else if (strncmp(line, "DATA", 4) == 0) {
        w->in_data = true;
        reply(w, "354 go");
    } else if (strncmp(line, "BDAT", 4) == 0) {
        w->in_data = true;
    } else {
        reply(w, "250 ok");
    }
}

static void step(struct world *w, struct dlv_client *c, struct dlv_client_event ev)
{
    struct dlv_client_out out = {.send = &w->said};
    dlv_client_step(c, &ev, &out);
}

static void serve(struct world *w)
{
    while (w->said.len > 0) {
        serve_line(w, w->said.ptr);
        pr_buf_consume(&w->said, pr_slice_find(pr_buf_slice(&w->said), '\n') + 1);
    }
}

static void make_mails(struct world *w)
{
    static const char *const senders[MAILS] = {"0@src.example", "1@src.example", "2@src.example"};
    bool binary = (w->manner & BINARY) != 0;
    w->rcpts[0].address = PR_SLICE_LIT("0@dst.example");
    w->rcpts[1].address = PR_SLICE_LIT("1@dst.example");
    w->group = (struct mail_group){PR_SLICE_LIT("dst.example"), w->rcpts, RCPTS};
    for (size_t m = 0; m < MAILS; m++) {
        w->envelopes[m].sender = pr_slice_str(senders[m]);
        w->envelopes[m].body = binary ? MAIL_BODY_BINARYMIME : MAIL_BODY_7BIT;
        dlv_mail_init(&w->mails[m], &w->envelopes[m], &w->group, &w->arena);
        w->mails[m].complete = true;
        w->mails[m].content = pr_slice_str(binary ? "\r\nend of chunk\r\n" : "\r\nplain text\r\n");
    }
}

static void talk(struct world *w)
{
    struct dlv_client_options o = {.name = PR_SLICE_LIT("us.example"), .lmtp = (w->manner & LMTP) != 0};
    struct dlv_client *c = dlv_client_new(&o);
    size_t next = 0;
    step(w, c, (struct dlv_client_event){.type = DLV_EV_CONNECTED});
    reply(w, "220 mx");
    while (w->wire.len > 0 && !dlv_client_closed(c)) {
        struct pr_slice bytes = pr_buf_slice(&w->wire);
        if ((w->manner & ONE_BY_ONE) != 0)
            bytes.len = pr_slice_find(bytes, '\n') + 1;
        step(w, c, (struct dlv_client_event){.type = DLV_EV_BYTES, .bytes = bytes});
        pr_buf_consume(&w->wire, bytes.len);
        while (next < MAILS && dlv_client_can_take(c))
            step(w, c, (struct dlv_client_event){.type = DLV_EV_MAIL, .mail = &w->mails[next++]});
        serve(w);
    }
    step(w, c, (struct dlv_client_event){.type = DLV_EV_EOF});
    dlv_client_free(c);
}

static void judge(const struct world *w, size_t m, size_t i)
{
    const struct dlv_result *r = &w->mails[m].results[i];
    bool whole = w->fate == NO_CONTENT && (w->manner & LMTP) == 0;
    bool unwanted = m == 1 && w->fate != TAKEN && (whole || i == w->victim);
    bool delivered = r->decided && r->outcome == MAIL_OUTCOME_DELIVERED;
    bool bounced = r->decided && r->outcome == MAIL_OUTCOME_PERM;
    /* A surplus refusal within a mail's own envelope looks like a true one, if no content follows. */
    bool meant = w->surplus[0] != '2' && w->in_envelope[m] && !w->has[m][i];
    bool wrong = (delivered && !w->has[m][i]) || (bounced && !unwanted && !meant);
    if (w->after == 0)
        wrong = wrong || !(delivered || bounced);
    if (wrong && !w->undetectable)
        fail_msg("manner %u, fate %d of %zu, \"%s\" after reply %u: mail %zu, recipient %zu has outcome %d", w->manner,
                 (int)w->fate, w->victim, w->surplus, w->after, m, i, (int)r->outcome);
}

/* Returns the number of replies in the dialogue. */
static unsigned play(struct world w)
{
    make_mails(&w);
    talk(&w);
    for (size_t m = 0; m < MAILS; m++)
        for (size_t i = 0; i < RCPTS; i++)
            judge(&w, m, i);
    pr_buf_fini(&w.said);
    pr_buf_fini(&w.wire);
    pr_arena_fini(&w.arena);
    return w.replies;
}

static void try_everywhere(const char *surplus)
{
    for (unsigned manner = 0; manner < MANNERS; manner++)
        for (unsigned k = 0; k < FATES * RCPTS; k++) {
            struct world w = {
                .manner = manner, .fate = (enum fate)(k / RCPTS), .victim = k % RCPTS, .surplus = surplus};
            for (unsigned n = play(w); n > 0; n--) {
                w.after = n;
                (void)play(w);
            }
        }
}

static void surplus_acceptance(void **state)
{
    (void)state;
    try_everywhere("250 ok");
}

static void surplus_refusal(void **state)
{
    (void)state;
    try_everywhere("554 5.7.1 no");
    try_everywhere("451 4.3.0 later");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(surplus_acceptance), cmocka_unit_test(surplus_refusal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

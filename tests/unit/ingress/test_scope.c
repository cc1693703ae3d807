/* Whose messages may share a dictionary, as a session tells it with each piece of a message. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ingress/core/scope.h"
#include "tests/unit/ingress/dialogue.h"
#include "tests/unit/pack/letters.h"

enum { CHUNK = 8192, LEFT = 1000 };

struct sender {
    const char *address; /* of an outside client; NULL: a trusted one */
    const char *from, *header, *before;
    bool filtered;
    size_t filler; /* octets of other fields before `header` */
};

struct host {
    struct dialogue d; /* first: the callbacks of dialogue.h get the same pointer */
    struct pr_buf scope;
    unsigned without; /* pieces that had no scope */
};

static bool note_scope(struct host *h)
{
    struct pr_buf now = {0};
    ing_session_scope(h->d.s, &now);
    if (h->scope.len > 0) /* it never changes within a message */
        assert_true(pr_slice_eq(pr_buf_slice(&now), pr_buf_slice(&h->scope)));
    pr_buf_fini(&h->scope);
    h->scope = now;
    h->without += now.len == 0;
    return now.len > 0;
}

/* Leaves the end of the piece to the session, as the spool does when it cuts. */
static bool append(void *data, struct pr_buf *chunk)
{
    if (!note_scope(data))
        return dialogue_append(data, chunk);
    chunk->len -= LEFT;
    struct pr_buf rest = {pr_memdup(chunk->ptr + chunk->len, LEFT), LEFT, LEFT};
    (void)dialogue_append(data, chunk);
    *chunk = rest;
    return true;
}

static void commit(void *data, const struct mail_envelope *e, struct pr_buf *last)
{
    (void)note_scope(data);
    dialogue_commit(data, e, last);
}

static void send_message(struct host *h, struct sender s)
{
    struct pr_buf text = {0}, body = {0};
    if (s.before != NULL)
        assert_int_equal(dialogue_say(&h->d, pr_slice_str(s.before))[0], '2');
    pr_buf_printf(&text, "MAIL FROM:<%s>\r\nRCPT TO:<u@ours.test>\r\nDATA\r\n",
                  s.from != NULL ? s.from : "a@shop.test");
    assert_string_equal(dialogue_say(&h->d, pr_buf_slice(&text)), "250 250 354");
    pr_buf_clear(&text);
    while (text.len < s.filler)
        pr_buf_str(&text, "X-Filler: some text that makes the header long\r\n");
    letter_attach(&body, 1, (size_t)4 * CHUNK);
    pr_buf_printf(&text, "%sSubject: x\r\n\r\n%s.\r\n", s.header != NULL ? s.header : "", pr_buf_cstr(&body));
    assert_string_equal(dialogue_say(&h->d, pr_buf_slice(&text)), "250");
    assert_true(
        pr_slice_eq(pr_slice_from(pr_buf_slice(&h->d.content), h->d.content.len - body.len), pr_buf_slice(&body)));
    pr_buf_fini(&text);
    pr_buf_fini(&body);
}

static struct pr_buf scope_of(struct sender s, unsigned *ret_without)
{
    struct host h = {0};
    struct mail_mark_fields fields = {0};
    struct ing_ops ops = dialogue_ops;
    ops.spool_append = append;
    ops.spool_commit = commit;
    pr_mail_mark_fields_add(&fields, MAIL_MARK_TENANT, PR_SLICE_LIT("X-Tenant"));
    dialogue_init(&h.d);
    h.d.o.mark_fields = &fields;
    h.d.o.chunk_max = CHUNK;
    h.d.o.filtered = s.filtered;
    h.d.o.auth = ING_AUTH_OPTIONAL;
    h.d.o.auth_in_clear = true;
    h.d.peer.trusted = s.address == NULL;
    h.d.peer.may_forward = MAIL_XFORWARD;
    if (s.address != NULL)
        h.d.peer.address = pr_slice_str(s.address);
    h.d.s = ing_session_new(&h.d.o, &ops, &h, &h.d.peer);
    dialogue_step(&h.d, (struct ing_event){.kind = ING_EV_CONNECTED});
    (void)dialogue_say(&h.d, PR_SLICE_LIT("EHLO client.test\r\n"));
    send_message(&h, s);
    dialogue_fini(&h.d);
    *ret_without = h.without;
    return h.scope;
}

#define LOGIN "AUTH PLAIN AHVzZXIAeA==\r\n"
#define LOCAL "XFORWARD SOURCE=LOCAL\r\n"
#define RED "X-Tenant: red\r\n"

static void only_the_same_group_shares(void **state)
{
    static const struct {
        unsigned group;
        struct sender sender;
    } rows[] = {
        {1, {.from = "a@shop.test"}},
        {1, {.from = "b@shop.test"}},
        {2, {.from = "a@bank.test"}},
        {3, {.from = "a@user"}},
        {4, {.before = LOGIN}},
        {4, {.before = LOGIN, .address = "198.51.100.1", .from = "a@bank.test"}},
        {5, {.header = RED}},
        {5, {.header = RED, .from = ""}},
        {5, {.header = RED, .before = LOGIN}},
        {5, {.header = RED, .before = LOCAL, .filtered = true}},
        {6, {.header = "X-Tenant: blue\r\n"}},
        {7, {.address = "198.51.100.1"}},
        {7, {.address = "198.51.100.1", .header = RED}},
        {8, {.address = "198.51.100.2"}},
        {8, {.address = "198.51.100.2", .from = ""}},
    };
    struct pr_buf scopes[PR_ARRAY_LEN(rows)], token = {0};
    (void)state;
    ing_scope_write(PR_SLICE_LIT("default"), ING_SENDER_TOKEN, PR_SLICE_LIT("user"), &token);
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        unsigned without;
        scopes[i] = scope_of(rows[i].sender, &without);
        assert_int_equal(without, 0);
        assert_false(pr_slice_eq(pr_buf_slice(&scopes[i]), pr_buf_slice(&token)));
        for (size_t k = 0; k < i; k++)
            if (pr_slice_eq(pr_buf_slice(&scopes[i]), pr_buf_slice(&scopes[k])) != (rows[i].group == rows[k].group))
                fail_msg("rows %zu and %zu", k, i);
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        pr_buf_fini(&scopes[i]);
    pr_buf_fini(&token);
}

static void outsiders_stay_out_of_their_listeners_tenant(void **state)
{
    struct pr_buf ours = {0}, theirs = {0};
    (void)state;
    ing_scope_write(PR_SLICE_LIT("red"), ING_SENDER_TOKEN, PR_SLICE_LIT("app"), &ours);
    ing_scope_write(PR_SLICE_LIT("red"), ING_SENDER_OUTSIDE, PR_SLICE_LIT("198.51.100.1"), &theirs);
    assert_false(pr_slice_eq(pr_buf_slice(&ours), pr_buf_slice(&theirs)));
    pr_buf_fini(&ours);
    pr_buf_fini(&theirs);
}

static void an_unknown_sender_has_none(void **state)
{
    static const struct sender senders[] = {
        {.from = ""},
        {.before = "XFORWARD ADDR=198.51.100.1\r\n"},
        {.before = LOCAL, .header = RED},
        {.filtered = true, .header = RED},
        {.filtered = true, .before = LOCAL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(senders); i++) {
        unsigned without;
        assert_int_equal(scope_of(senders[i], &without).len, 0);
    }
}

static void a_header_may_name_the_tenant_until_it_ends(void **state)
{
    unsigned without;
    (void)state;
    struct pr_buf early = scope_of((struct sender){.header = RED}, &without);
    struct pr_buf late = scope_of((struct sender){.header = RED, .filler = (size_t)2 * CHUNK}, &without);
    assert_int_equal(without, 2);
    assert_true(pr_slice_eq(pr_buf_slice(&early), pr_buf_slice(&late)));
    pr_buf_fini(&early);
    pr_buf_fini(&late);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_same_group_shares),
        cmocka_unit_test(outsiders_stay_out_of_their_listeners_tenant),
        cmocka_unit_test(an_unknown_sender_has_none),
        cmocka_unit_test(a_header_may_name_the_tenant_until_it_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

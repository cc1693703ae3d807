/* The dialogue with a milter: what it is told in which order, what it may answer, and what becomes of a message. Answers are
 * read whole and octet by octet. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/protocol/milter_talk.h"

static const char content[] = "Received: us\r\nSubject: a\r\nSubject: b\r\nX: long\r\n\tvalue\r\n\r\nbody\r\n";

struct world {
    struct ing_milter_options options;
    struct ing_talk talk;
    struct ing_milter_facts facts;
    struct ing_milter_message message;
    struct pr_slice rcpts[3], body;
    struct ing_talk_source source;
    struct pr_buf told; /* letters */
    uint32_t steps;
};

static void begin(struct world *w, uint32_t steps)
{
    *w = (struct world){.steps = steps};
    w->facts = (struct ing_milter_facts){.client_name = PR_SLICE_LIT("[192.0.2.1]"), .client_address = PR_SLICE_LIT("192.0.2.1"),
                                         .helo = PR_SLICE_LIT("there"), .id = PR_SLICE_LIT("4711")};
    ing_milter_message_init(&w->message, PR_SLICE_LIT(content), true);
    w->body = pr_slice_from(PR_SLICE_LIT(content), ing_milter_message_body(&w->message));
    w->rcpts[0] = PR_SLICE_LIT("<a@x>\0");
    w->rcpts[1] = PR_SLICE_LIT("<b@x>\0NOTIFY=NEVER\0");
    w->source = (struct ing_talk_source){.facts = &w->facts, .mail = PR_SLICE_LIT("<s@x>\0"), .rcpts = w->rcpts, .n_rcpts = 2,
                                         .message = &w->message, .body = &w->body, .n_body = 1};
    ing_talk_init(&w->talk, &w->options);
}

static void end(struct world *w)
{
    ing_talk_fini(&w->talk);
    ing_milter_options_fini(&w->options);
    ing_milter_message_fini(&w->message);
    pr_buf_fini(&w->told);
}

/* Notes the letters of what was told, macros left out. */
static void note(struct world *w, struct pr_buf *out)
{
    struct pr_slice rest = pr_buf_slice(out), packet;
    for (size_t used; rest.len > 0; rest = pr_slice_from(rest, used)) {
        assert_int_equal(ing_milter_packet_take(rest, &packet, &used), 0);
        assert_true(used > 0);
        if (packet.ptr[0] != ING_MILTER_MACROS)
            pr_buf_char(&w->told, packet.ptr[0]);
    }
    pr_buf_fini(out);
}

static int hear(struct world *w, struct pr_slice packet)
{
    return ing_talk_hear(&w->talk, packet, &w->message, 1000);
}

static int hear_options(struct world *w, uint32_t version)
{
    struct pr_buf b = {0};
    pr_buf_char(&b, 'O');
    pr_buf_be32(&b, version);
    pr_buf_be32(&b, 0x1ff);
    pr_buf_be32(&b, w->steps);
    int rc = hear(w, pr_buf_slice(&b));
    pr_buf_fini(&b);
    return rc;
}

/* Runs the dialogue up to the stage; each answer is `c`. */
static void run(struct world *w, enum ing_talk_stage stage)
{
    for (;;) {
        struct pr_buf out = {0};
        enum ing_talk_next next = ing_talk_tell(&w->talk, &w->source, stage, 6, &out);
        note(w, &out);
        if (next == ING_TALK_READY)
            return;
        if (next == ING_TALK_WAITS)
            assert_int_equal(w->talk.waits == ING_TALK_OPTIONS ? hear_options(w, 6) : hear(w, PR_SLICE_LIT("c")), 0);
    }
}

static void order(void **state)
{
    (void)state;
    static const struct {
        uint32_t steps;
        const char *told;
    } rows[] = {
        {0, "OCHMRRTLLLNBE"},
        {ING_MILTER_NO_CONNECT | ING_MILTER_NO_HELO, "OMRRTLLLNBE"},
        {ING_MILTER_NO_HEADERS | ING_MILTER_NO_BODY | ING_MILTER_NO_END_HEADER, "OCHMRRTE"},
        {ING_MILTER_NO_RCPT | ING_MILTER_NO_DATA | ING_MILTER_NO_MAIL, "OCHLLLNBE"},
        {0xff080, "OCHMRRTLLLNBE"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct world w;
        begin(&w, rows[i].steps);
        run(&w, ING_TALK_HELO);
        run(&w, ING_TALK_MAIL);
        run(&w, ING_TALK_END);
        assert_string_equal(pr_buf_cstr(&w.told), rows[i].told);
        end(&w);
    }
}

/* Another recipient after the first ones were told, and another message. */
static void goes_on(void **state)
{
    (void)state;
    struct world w;
    struct pr_buf out = {0};
    begin(&w, 0);
    w.source.n_rcpts = 1;
    run(&w, ING_TALK_RCPT);
    w.source.n_rcpts = 2;
    run(&w, ING_TALK_RCPT);
    run(&w, ING_TALK_DATA);
    ing_talk_rewind(&w.talk, ING_TALK_HELO, &out);
    note(&w, &out);
    run(&w, ING_TALK_END);
    ing_talk_rewind(&w.talk, ING_TALK_HELO, &out);
    note(&w, &out);
    ing_talk_rewind(&w.talk, ING_TALK_CONNECT, &out);
    run(&w, ING_TALK_MAIL);
    assert_string_equal(pr_buf_cstr(&w.told), "OCHMRRTAMRRTLLLNBEHM");
    end(&w);
}

/* A milter hears that a message is over, unless it has decided so itself. */
static void aborts(void **state)
{
    (void)state;
    static const struct {
        enum ing_talk_stage stage;
        const char *answer, *told;
    } rows[] = {
        {ING_TALK_MAIL, "c", "OCHMAM"},     {ING_TALK_MAIL, "r", "OCHMM"},       {ING_TALK_MAIL, "d", "OCHMM"},
        {ING_TALK_RCPT, "d", "OCHMRAM"},    {ING_TALK_RCPT, "a", "OCHMRM"},      {ING_TALK_DATA, "a", "OCHMRRTM"},
        {ING_TALK_DATA, "c", "OCHMRRTAM"},  {ING_TALK_DATA, "d", "OCHMRRTM"},    {ING_TALK_END, "c", "OCHMRRTLLLNBEM"},
        {ING_TALK_END, "r", "OCHMRRTLLLNBEM"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct world w;
        struct pr_buf out = {0};
        begin(&w, 0);
        run(&w, rows[i].stage - 1);
        while (w.talk.waits != rows[i].stage) {
            if (w.talk.waits != ING_TALK_NOTHING)
                assert_int_equal(hear(&w, PR_SLICE_LIT("c")), 0);
            assert_int_equal(ing_talk_tell(&w.talk, &w.source, rows[i].stage, 6, &out), ING_TALK_WAITS);
            note(&w, &out);
        }
        assert_int_equal(hear(&w, pr_slice_str(rows[i].answer)), 0);
        ing_talk_rewind(&w.talk, ING_TALK_HELO, &out);
        note(&w, &out);
        run(&w, ING_TALK_MAIL);
        assert_string_equal(pr_buf_cstr(&w.told), rows[i].told);
        end(&w);
    }
}

/* What a milter does to a message has to be among its options. */
static void announced(void **state)
{
    (void)state;
    static const struct {
        struct pr_slice change;
        uint32_t needs;
    } rows[] = {
        {PR_SLICE_LIT("hX\0y\0"), 0x1},       {PR_SLICE_LIT("i\0\0\0\0X\0y\0"), 0x1}, {PR_SLICE_LIT("m\0\0\0\1X\0y\0"), 0x10},
        {PR_SLICE_LIT("bhello"), 0x2},        {PR_SLICE_LIT("e<a@x>\0"), 0x40},         {PR_SLICE_LIT("+<a@x>\0"), 0x4},
        {PR_SLICE_LIT("2<a@x>\0N=V\0"), 0x80}, {PR_SLICE_LIT("-<a@x>\0"), 0x8},          {PR_SLICE_LIT("qodd\0"), 0x20},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct world w;
        struct pr_buf out = {0};
        begin(&w, ING_MILTER_NO_HEADERS | ING_MILTER_NO_BODY | ING_MILTER_NO_END_HEADER);
        run(&w, ING_TALK_DATA);
        assert_int_equal(ing_talk_tell(&w.talk, &w.source, ING_TALK_END, 6, &out), ING_TALK_WAITS);
        w.options.actions = rows[i].needs;
        assert_int_equal(hear(&w, rows[i].change), 0);
        w.options.actions = ~rows[i].needs;
        if (rows[i].change.ptr[0] == '+' || rows[i].change.ptr[0] == '2')
            w.options.actions = ~0x84u; /* either allows both */
        assert_int_equal(hear(&w, rows[i].change), PR_EPARSE);
        pr_buf_fini(&out);
        end(&w);
    }
}

/* What a milter has changed counts when it agrees. */
static void all_or_nothing(void **state)
{
    (void)state;
    static const struct pr_slice changes[] = {PR_SLICE_LIT("hY\0z\0"), PR_SLICE_LIT("bhalf"), PR_SLICE_LIT("-<a@x>\0"), PR_SLICE_LIT("qodd\0")};
    for (unsigned agrees = 0; agrees <= 1; agrees++) {
        struct world w;
        struct pr_buf out = {0};
        begin(&w, ING_MILTER_NO_HEADERS | ING_MILTER_NO_BODY | ING_MILTER_NO_END_HEADER);
        run(&w, ING_TALK_DATA);
        assert_int_equal(ing_talk_tell(&w.talk, &w.source, ING_TALK_END, 6, &out), ING_TALK_WAITS);
        for (size_t i = 0; i < PR_ARRAY_LEN(changes); i++)
            assert_int_equal(hear(&w, changes[i]), 0);
        if (agrees)
            assert_int_equal(hear(&w, PR_SLICE_LIT("c")), 0);
        ing_milter_message_undo(&w.message); /* of the next one */
        assert_int_equal(w.message.now.n, 4 + agrees);
        assert_int_equal(w.message.now.n_rcpts, agrees);
        assert_int_equal(w.message.now.held, agrees);
        assert_int_equal(w.message.body_changed, agrees);
        pr_buf_fini(&out);
        end(&w);
    }
}

static void can_wait(void **state)
{
    (void)state;
    const struct ing_talk fresh = {0};
    assert_false(ing_talk_can_wait(&fresh, 0, 0xff080, ING_TALK_CONNECT)); /* nothing is known about it */
    assert_true(ing_talk_can_wait(&fresh, 6, 0xff080, ING_TALK_DATA));
    assert_false(ing_talk_can_wait(&fresh, 6, 0xff080, ING_TALK_END));
    assert_false(ing_talk_can_wait(&fresh, 6, 0xff080 & ~(uint32_t)ING_MILTER_MUTE_RCPT, ING_TALK_RCPT));
    assert_true(ing_talk_can_wait(&fresh, 6, 0xff080 & ~(uint32_t)ING_MILTER_MUTE_RCPT, ING_TALK_MAIL));
    assert_true(ing_talk_can_wait(&fresh, 2, 0x4f, ING_TALK_DATA)); /* version 2 does not know DATA */
}

static void verdicts(void **state)
{
    (void)state;
    static const struct {
        struct pr_slice answer;
        enum ing_talk_stage stage;
        enum ing_talk_kind kind;
        int code;
        const char *enhanced, *text;
    } rows[] = {
        {PR_SLICE_LIT("a"), ING_TALK_CONNECT, ING_TALK_ACCEPT_CLIENT, 0, "", ""},
        {PR_SLICE_LIT("a"), ING_TALK_MAIL, ING_TALK_ACCEPT_MESSAGE, 0, "", ""},
        {PR_SLICE_LIT("a"), ING_TALK_END, ING_TALK_GO_ON, 0, "", ""},
        {PR_SLICE_LIT("d"), ING_TALK_RCPT, ING_TALK_DISCARD, 0, "", ""},
        {PR_SLICE_LIT("r"), ING_TALK_HELO, ING_TALK_REFUSE, 550, "5.7.1", "Refused by our mail filter"},
        {PR_SLICE_LIT("t"), ING_TALK_END, ING_TALK_REFUSE, 451, "4.7.1", "Our mail filter asks you to try again later"},
        {PR_SLICE_LIT("y550 5.7.9 No\0"), ING_TALK_MAIL, ING_TALK_REFUSE, 550, "5.7.9", "No"},
        {PR_SLICE_LIT("y450-4.2.1 a 5%%\r\n450 4.2.1 b"), ING_TALK_MAIL, ING_TALK_REFUSE, 450, "4.2.1", "a 5%\nb"},
        {PR_SLICE_LIT("y554 no\0"), ING_TALK_MAIL, ING_TALK_REFUSE, 554, "5.7.1", "no"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct world w;
        struct pr_buf out = {0};
        begin(&w, 0);
        run(&w, rows[i].stage - 1);
        while (w.talk.waits != rows[i].stage) {
            if (w.talk.waits != ING_TALK_NOTHING)
                assert_int_equal(hear(&w, PR_SLICE_LIT("c")), 0);
            assert_int_not_equal(ing_talk_tell(&w.talk, &w.source, rows[i].stage, 6, &out), ING_TALK_READY);
        }
        assert_int_equal(hear(&w, rows[i].answer), 0);
        assert_int_equal(w.talk.verdict.kind, rows[i].kind);
        assert_int_equal(w.talk.verdict.code, rows[i].code);
        assert_string_equal(w.talk.verdict.enhanced, rows[i].enhanced);
        assert_string_equal(pr_buf_cstr(&w.talk.verdict.text), rows[i].text);
        pr_buf_fini(&out);
        end(&w);
    }
}

static void refused(void **state)
{
    (void)state;
    static const struct pr_slice rows[] = {PR_SLICE_LIT("?"), PR_SLICE_LIT("y"), PR_SLICE_LIT("y250 ok"), PR_SLICE_LIT("yhello"),
                                           PR_SLICE_LIT("hX\0y\0"), PR_SLICE_LIT("s"), PR_SLICE_LIT("O\0\0\0\6")};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct world w;
        struct pr_buf out = {0};
        begin(&w, 0);
        run(&w, ING_TALK_HELO);
        assert_int_equal(hear(&w, PR_SLICE_LIT("c")), PR_EPARSE); /* nobody has asked */
        assert_int_equal(ing_talk_tell(&w.talk, &w.source, ING_TALK_MAIL, 6, &out), ING_TALK_WAITS);
        assert_int_equal(hear(&w, rows[i]), PR_EPARSE);
        pr_buf_fini(&out);
        end(&w);
    }
}

/* ---- messages ---- */

static struct ing_milter_reply field(enum ing_milter_word word, uint32_t index, const char *name, const char *value)
{
    return (struct ing_milter_reply){.word = word, .index = index, .name = pr_slice_str(name), .value = pr_slice_str(value)};
}

static void header(void **state)
{
    (void)state;
    static const struct {
        enum ing_milter_word word;
        uint32_t index;
        const char *name, *value, *header;
    } rows[] = {
        {ING_MILTER_SAYS_ADD_HEADER, 0, "Y", "v", "Received: us\r\nSubject: a\r\nSubject: b\r\nX: long\r\n\tvalue\r\nY: v\r\n\r\n"},
        {ING_MILTER_SAYS_INSERT_HEADER, 0, "Y", "v", "Y: v\r\nReceived: us\r\nSubject: a\r\nSubject: b\r\nX: long\r\n\tvalue\r\n\r\n"},
        {ING_MILTER_SAYS_INSERT_HEADER, 1, "Y", "v\nw\r\n x\n", "Received: us\r\nY: v\r\n\tw\r\n x\r\nSubject: a\r\nSubject: b\r\nX: long\r\n\tvalue\r\n\r\n"},
        {ING_MILTER_SAYS_CHANGE_HEADER, 2, "subject", "c", "Received: us\r\nSubject: a\r\nsubject: c\r\nX: long\r\n\tvalue\r\n\r\n"},
        {ING_MILTER_SAYS_CHANGE_HEADER, 1, "Subject", "", "Received: us\r\nSubject: b\r\nX: long\r\n\tvalue\r\n\r\n"},
        {ING_MILTER_SAYS_CHANGE_HEADER, 3, "Subject", "c", "Received: us\r\nSubject: a\r\nSubject: b\r\nX: long\r\n\tvalue\r\nSubject: c\r\n\r\n"},
        {ING_MILTER_SAYS_CHANGE_HEADER, 1, "Received", "", "Received: us\r\nSubject: a\r\nSubject: b\r\nX: long\r\n\tvalue\r\n\r\n"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct ing_milter_message m;
        struct pr_buf out = {0};
        struct ing_milter_reply r = field(rows[i].word, rows[i].index, rows[i].name, rows[i].value);
        ing_milter_message_init(&m, PR_SLICE_LIT(content), true);
        assert_int_equal(ing_milter_message_change(&m, &r, false, 0), 0);
        ing_milter_message_header(&m, &out);
        assert_string_equal(pr_buf_cstr(&out), rows[i].header);
        pr_buf_fini(&out);
        ing_milter_message_fini(&m);
    }
}

/* What is no field, and all after it, is body to a milter, and stays where it is. */
static void odd_headers(void **state)
{
    (void)state;
    static const struct {
        const char *content, *body;
        size_t fields;
        const char *changed; /* with a field added */
    } rows[] = {
        {"A: b\r\n\r\nc", "c", 1, "A: b\r\nY: v\r\n\r\n"},
        {"\r\nc", "c", 0, "Y: v\r\n\r\n"},
        {"no header\r\nhere", "no header\r\nhere", 0, "Y: v\r\n"},
        {"A: b\r\njunk\r\nC: d\r\n\r\ne", "junk\r\nC: d\r\n\r\ne", 1, "A: b\r\nY: v\r\n"},
        {"A: b", "", 1, "A: b\r\nY: v\r\n"},
        {"", "", 0, "Y: v\r\n"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct ing_milter_message m;
        struct pr_buf out = {0};
        struct pr_slice all = pr_slice_str(rows[i].content);
        struct ing_milter_reply r = field(ING_MILTER_SAYS_ADD_HEADER, 0, "Y", "v");
        ing_milter_message_init(&m, all, false);
        assert_int_equal(m.now.n, rows[i].fields);
        assert_true(pr_slice_eq_str(pr_slice_from(all, ing_milter_message_body(&m)), rows[i].body));
        assert_int_equal(ing_milter_message_change(&m, &r, false, 0), 0);
        ing_milter_message_header(&m, &out);
        assert_string_equal(pr_buf_cstr(&out), rows[i].changed);
        pr_buf_fini(&out);
        ing_milter_message_fini(&m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(order),   cmocka_unit_test(goes_on), cmocka_unit_test(can_wait),    cmocka_unit_test(verdicts),
        cmocka_unit_test(refused), cmocka_unit_test(header),  cmocka_unit_test(odd_headers), cmocka_unit_test(aborts),
        cmocka_unit_test(announced), cmocka_unit_test(all_or_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

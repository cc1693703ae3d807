#include "ingress/protocol/milter_talk.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

enum { OUT_MAX = 256 * 1024, VERSION_WITH_UNKNOWN = 3, VERSION_WITH_DATA = 4 };

static const struct step {
    enum ing_milter_command command;
    enum ing_milter_list macros;
    uint32_t no, mute;
} steps[] = {
    [ING_TALK_CONNECT] = {ING_MILTER_CONNECT, ING_MILTER_AT_CONNECT, ING_MILTER_NO_CONNECT, ING_MILTER_MUTE_CONNECT},
    [ING_TALK_HELO] = {ING_MILTER_HELO, ING_MILTER_AT_HELO, ING_MILTER_NO_HELO, ING_MILTER_MUTE_HELO},
    [ING_TALK_MAIL] = {ING_MILTER_MAIL, ING_MILTER_AT_MAIL, ING_MILTER_NO_MAIL, ING_MILTER_MUTE_MAIL},
    [ING_TALK_RCPT] = {ING_MILTER_RCPT, ING_MILTER_AT_RCPT, ING_MILTER_NO_RCPT, ING_MILTER_MUTE_RCPT},
    [ING_TALK_DATA] = {ING_MILTER_DATA, ING_MILTER_AT_DATA, ING_MILTER_NO_DATA, ING_MILTER_MUTE_DATA},
    [ING_TALK_HEADER] = {ING_MILTER_HEADER, ING_MILTER_AT_DATA, ING_MILTER_NO_HEADERS, ING_MILTER_MUTE_HEADER},
    [ING_TALK_END_HEADER] = {ING_MILTER_END_HEADER, ING_MILTER_AT_END_HEADER, ING_MILTER_NO_END_HEADER, ING_MILTER_MUTE_END_HEADER},
    [ING_TALK_BODY] = {ING_MILTER_BODY, ING_MILTER_AT_DATA, ING_MILTER_NO_BODY, ING_MILTER_MUTE_BODY},
    [ING_TALK_END] = {ING_MILTER_END, ING_MILTER_AT_END, 0, 0},
    [ING_TALK_UNKNOWN] = {ING_MILTER_UNKNOWN, ING_MILTER_AT_HELO, ING_MILTER_NO_UNKNOWN, ING_MILTER_MUTE_UNKNOWN},
};

void ing_milter_options_fini(struct ing_milter_options *o)
{
    pr_arena_fini(&o->arena);
    *o = (struct ing_milter_options){.version = 0};
}

void ing_talk_init(struct ing_talk *t, struct ing_milter_options *options)
{
    *t = (struct ing_talk){.options = options, .said = options->version > 0 ? ING_TALK_OPTIONS : ING_TALK_NOTHING};
}

void ing_talk_fini(struct ing_talk *t)
{
    pr_buf_fini(&t->verdict.text);
}

static bool hears(uint32_t version, uint32_t wishes, enum ing_talk_stage stage)
{
    return (wishes & steps[stage].no) == 0 && (stage != ING_TALK_DATA || version >= VERSION_WITH_DATA) &&
           (stage != ING_TALK_UNKNOWN || version >= VERSION_WITH_UNKNOWN);
}

bool ing_talk_can_wait(const struct ing_talk *t, uint32_t version, uint32_t wishes, enum ing_talk_stage stage)
{
    if (version == 0 || stage >= ING_TALK_HEADER)
        return false;
    for (unsigned i = PR_MAX((unsigned)t->said, (unsigned)ING_TALK_OPTIONS) + 1; i <= (unsigned)stage; i++)
        if (hears(version, wishes, (enum ing_talk_stage)i) && (wishes & steps[i].mute) == 0)
            return false;
    /* said may be RCPT already when the next recipient comes */
    return stage != ING_TALK_RCPT || !hears(version, wishes, stage) || (wishes & steps[stage].mute) != 0;
}

bool ing_talk_hears_unknown(uint32_t version, uint32_t wishes)
{
    return version == 0 || hears(version, wishes, ING_TALK_UNKNOWN);
}

/* ---- telling ---- */

static void put_connect(const struct ing_milter_facts *f, struct pr_buf *out)
{
    size_t at = ing_milter_packet_begin(out, ING_MILTER_CONNECT);
    ing_milter_text(out, f->client_name);
    if (f->client_address.len == 0) {
        pr_buf_char(out, 'U');
    } else {
        pr_buf_char(out, pr_slice_find(f->client_address, ':') == SIZE_MAX ? '4' : '6');
        pr_buf_be16(out, f->client_port);
        ing_milter_text(out, f->client_address);
    }
    ing_milter_packet_end(out, at);
}

static void put_helo(const struct ing_milter_facts *f, struct pr_buf *out)
{
    size_t at = ing_milter_packet_begin(out, ING_MILTER_HELO);
    ing_milter_text(out, f->helo);
    ing_milter_packet_end(out, at);
}

static struct pr_slice address_of(struct pr_slice command)
{
    struct pr_slice path = pr_slice_head(command, pr_slice_find(command, '\0'));
    return path.len >= 2 ? pr_slice(path.ptr + 1, path.len - 2) : path;
}

static void put_macros(const struct ing_talk *t, const struct ing_talk_source *s, enum ing_talk_stage stage, struct pr_buf *out)
{
    const struct step *step = &steps[stage];
    struct ing_milter_facts f = *s->facts;
    f.sender = address_of(s->mail);
    f.n_rcpts = s->n_rcpts;
    if (stage == ING_TALK_RCPT)
        f.rcpt = address_of(s->rcpts[t->n_rcpts]);
    if (stage == ING_TALK_END)
        f.message_id = pr_slice_head(ing_milter_message_value(s->message, PR_SLICE_LIT("Message-ID")), MAIL_LINE_MAX);
    ing_milter_put_macros(&f, step->macros, t->options->macros[step->macros], step->command, out);
}

/* One header field; false: there are no more. */
static bool put_field(struct ing_talk *t, const struct ing_milter_message *m, struct pr_buf *out)
{
    enum { PACKET_HEAD = 5 }; /* length and command */
    while (t->field < m->now.n && m->now.fields[t->field].ours)
        t->field++;
    if (t->field == m->now.n)
        return false;
    size_t at = ing_milter_packet_begin(out, ING_MILTER_HEADER);
    ing_milter_field_put(&m->now.fields[t->field++], (t->options->steps & ING_MILTER_LEADING_SPACE) != 0, out);
    t->told_long |= out->len - at > PACKET_HEAD + ING_MILTER_BODY_MAX;
    ing_milter_packet_end(out, at);
    return true;
}

/* One piece of the body; false: there are no more. */
static bool put_body(struct ing_talk *t, const struct ing_talk_source *s, struct pr_buf *out)
{
    struct pr_slice changed = pr_buf_slice(&s->message->body);
    const struct pr_slice *pieces = s->message->body_changed ? &changed : s->body;
    size_t n = s->message->body_changed ? 1 : s->n_body;
    while (t->piece < n && t->at == pieces[t->piece].len) {
        t->piece++;
        t->at = 0;
    }
    if (t->piece == n)
        return false;
    struct pr_slice part = pr_slice_head(pr_slice_from(pieces[t->piece], t->at), ING_MILTER_BODY_MAX);
    ing_milter_packet(out, ING_MILTER_BODY, part);
    t->at += part.len;
    return true;
}

/* Writes one command of the stage. False: the stage has no more. */
static bool put_command(struct ing_talk *t, const struct ing_talk_source *s, enum ing_talk_stage stage, struct pr_buf *out)
{
    if (stage == ING_TALK_HEADER)
        return put_field(t, s->message, out);
    if (stage == ING_TALK_BODY)
        return put_body(t, s, out);
    if (stage == ING_TALK_RCPT && t->n_rcpts == s->n_rcpts)
        return false;
    put_macros(t, s, stage, out);
    if (stage == ING_TALK_CONNECT)
        put_connect(s->facts, out);
    else if (stage == ING_TALK_HELO)
        put_helo(s->facts, out);
    else if (stage == ING_TALK_MAIL)
        ing_milter_packet(out, ING_MILTER_MAIL, s->mail);
    else if (stage == ING_TALK_RCPT)
        ing_milter_packet(out, ING_MILTER_RCPT, s->rcpts[t->n_rcpts++]);
    else
        ing_milter_packet(out, steps[stage].command, pr_slice("", 0));
    return true;
}

static bool has_many(enum ing_talk_stage stage)
{
    return stage == ING_TALK_RCPT || stage == ING_TALK_HEADER || stage == ING_TALK_BODY;
}

/* Tells the next thing. False: the milter knows all up to `until`. */
static bool tell_next(struct ing_talk *t, const struct ing_talk_source *s, enum ing_talk_stage until, struct pr_buf *out)
{
    bool another = until >= ING_TALK_RCPT && t->said == ING_TALK_RCPT && t->n_rcpts < s->n_rcpts;
    if (t->said >= until && !another)
        return false;
    enum ing_talk_stage stage = another ? ING_TALK_RCPT : (enum ing_talk_stage)(t->said + 1);
    const struct ing_milter_options *o = t->options;
    /* A milter without a callback for a stage may still ask for its macros later, such as for the login at the end of the message. */
    if ((o->steps & steps[stage].no) != 0 && !has_many(stage))
        put_macros(t, s, stage, out);
    if (!hears(o->version, o->steps, stage) || !put_command(t, s, stage, out)) {
        if (stage == ING_TALK_RCPT)
            t->n_rcpts = s->n_rcpts;
        t->said = stage;
        return true;
    }
    if (stage == ING_TALK_END || (o->steps & steps[stage].mute) == 0)
        t->waits = stage;
    else if (!has_many(stage))
        t->said = stage;
    return true;
}

static bool tell_unknown(struct ing_talk *t, const struct ing_talk_source *s, struct pr_buf *out)
{
    const struct ing_milter_options *o = t->options;
    if (s->unknown.len == 0 || t->told_unknown || !hears(o->version, o->steps, ING_TALK_UNKNOWN))
        return false;
    size_t at = ing_milter_packet_begin(out, ING_MILTER_UNKNOWN);
    ing_milter_text(out, s->unknown);
    ing_milter_packet_end(out, at);
    t->told_unknown = true;
    if ((o->steps & ING_MILTER_MUTE_UNKNOWN) == 0)
        t->waits = ING_TALK_UNKNOWN;
    return true;
}

enum ing_talk_next ing_talk_tell(struct ing_talk *t, const struct ing_talk_source *s, enum ing_talk_stage stage, uint32_t version,
                                 struct pr_buf *out)
{
    pr_assert(stage < ING_TALK_HEADER || s->message != NULL);
    if (t->said == ING_TALK_NOTHING && t->waits == ING_TALK_NOTHING) {
        ing_milter_offer(out, version);
        t->waits = ING_TALK_OPTIONS;
    }
    while (t->waits == ING_TALK_NOTHING && t->verdict.kind == ING_TALK_GO_ON) {
        if (out->len >= OUT_MAX)
            return ING_TALK_MORE;
        if (!tell_next(t, s, stage, out) && !tell_unknown(t, s, out))
            return ING_TALK_READY;
        t->rests = false;
    }
    return t->waits == ING_TALK_NOTHING ? ING_TALK_READY : ING_TALK_WAITS;
}

/* ---- hearing ---- */

static int take_options(struct ing_talk *t, const struct ing_milter_reply *r)
{
    enum { OLDEST = 2, NEWEST = 6 };
    struct ing_milter_options *o = t->options;
    if (r->word != ING_MILTER_SAYS_OPTIONS)
        return PR_EPARSE;
    if (r->version < OLDEST || r->version > NEWEST)
        return PR_EVERSION;
    o->version = r->version;
    o->actions = r->actions;
    o->steps = r->steps;
    for (size_t i = 0; i < ING_MILTER_LISTS; i++)
        if (r->macros[i].ptr != NULL)
            o->macros[i] = pr_arena_dup(&o->arena, r->macros[i]);
    t->said = ING_TALK_OPTIONS;
    t->waits = ING_TALK_NOTHING;
    return 0;
}

static void refuse(struct ing_talk *t, uint16_t code, const char *enhanced, const char *text)
{
    t->verdict.kind = ING_TALK_REFUSE;
    t->verdict.code = code;
    memcpy(t->verdict.enhanced, enhanced, strlen(enhanced) + 1);
    pr_buf_clear(&t->verdict.text);
    pr_buf_str(&t->verdict.text, text);
}

/* The lines without their status codes. In sendmail's interface a percent sign is written twice. */
static void take_lines(struct ing_talk_verdict *v, struct pr_slice text)
{
    pr_buf_clear(&v->text);
    while (text.len > 0) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text);
        size_t status = pr_mail_enhanced_status(v->code, line);
        if (status > 0 && status < sizeof v->enhanced) {
            memcpy(v->enhanced, line.ptr, status);
            v->enhanced[status] = '\0';
            line = pr_slice_trim(pr_slice_from(line, status));
        }
        for (size_t i = 0; i < line.len; i++) {
            pr_buf_char(&v->text, line.ptr[i]);
            i += line.ptr[i] == '%' && i + 1 < line.len && line.ptr[i + 1] == '%';
        }
        if (text.len > 0)
            pr_buf_char(&v->text, '\n');
    }
}

static int take_reply(struct ing_talk *t, struct pr_slice text)
{
    struct mail_reply_parser p;
    struct pr_buf lines = {NULL, 0, 0};
    size_t used;
    pr_mail_reply_parser_init(&p);
    pr_buf_add(&lines, text);
    pr_buf_str(&lines, "\r\n");
    int rc = pr_mail_reply_parse(&p, pr_buf_slice(&lines), &used);
    if (rc == 0 && (!p.done || p.code < 400 || p.code > 599))
        rc = PR_EPARSE;
    if (rc == 0) {
        refuse(t, p.code, p.code >= 500 ? "5.7.1" : "4.7.1", "");
        t->verdict.close = p.code == 421 || p.code == 521;
        take_lines(&t->verdict, pr_buf_slice(&p.text));
    }
    pr_mail_reply_parser_fini(&p);
    pr_buf_fini(&lines);
    return rc;
}

static void answered(struct ing_talk *t)
{
    if (!has_many(t->waits) && t->waits != ING_TALK_UNKNOWN)
        t->said = t->waits;
    t->waits = ING_TALK_NOTHING;
}

static int take_verdict(struct ing_talk *t, const struct ing_milter_reply *r)
{
    bool of_client = t->waits <= ING_TALK_HELO;
    switch (r->word) {
    case ING_MILTER_SAYS_CONTINUE:
        break;
    case ING_MILTER_SAYS_SKIP:
        if (t->waits == ING_TALK_RCPT) /* as in Postfix: the recipient is accepted */
            break;
        if (t->waits != ING_TALK_HEADER && t->waits != ING_TALK_BODY)
            return PR_EPARSE;
        t->said = t->waits;
        break;
    case ING_MILTER_SAYS_ACCEPT:
        if (t->waits < ING_TALK_END)
            t->verdict.kind = of_client ? ING_TALK_ACCEPT_CLIENT : ING_TALK_ACCEPT_MESSAGE;
        break;
    case ING_MILTER_SAYS_DISCARD:
        if (of_client || t->waits == ING_TALK_UNKNOWN)
            return PR_EPARSE;
        t->verdict.kind = ING_TALK_DISCARD;
        break;
    case ING_MILTER_SAYS_REJECT:
        refuse(t, 550, "5.7.1", "Refused by our mail filter");
        break;
    case ING_MILTER_SAYS_TEMPFAIL:
        refuse(t, 451, "4.7.1", "Our mail filter asks you to try again later");
        break;
    case ING_MILTER_SAYS_SHUTDOWN:
        refuse(t, 421, "4.7.0", "Our mail filter closes this connection");
        t->verdict.close = true;
        break;
    case ING_MILTER_SAYS_REPLY:
        if (take_reply(t, r->text) != 0)
            return PR_EPARSE;
        break;
    case ING_MILTER_SAYS_PROGRESS:
    case ING_MILTER_SAYS_OPTIONS:
    case ING_MILTER_SAYS_ADD_HEADER:
    case ING_MILTER_SAYS_INSERT_HEADER:
    case ING_MILTER_SAYS_CHANGE_HEADER:
    case ING_MILTER_SAYS_BODY:
    case ING_MILTER_SAYS_SENDER:
    case ING_MILTER_SAYS_ADD_RCPT:
    case ING_MILTER_SAYS_DELETE_RCPT:
    case ING_MILTER_SAYS_QUARANTINE:
        return PR_EPARSE;
    }
    t->rests = t->waits == ING_TALK_END && r->word == ING_MILTER_SAYS_CONTINUE;
    answered(t);
    return 0;
}

/* A milter has to announce what it may do to a message. */
static bool is_announced(uint32_t actions, enum ing_milter_word word)
{
    static const uint32_t needs[] = {
        [ING_MILTER_SAYS_ADD_HEADER] = ING_MILTER_MAY_ADD_HEADERS,
        [ING_MILTER_SAYS_INSERT_HEADER] = ING_MILTER_MAY_ADD_HEADERS,
        [ING_MILTER_SAYS_CHANGE_HEADER] = ING_MILTER_MAY_CHANGE_HEADERS,
        [ING_MILTER_SAYS_BODY] = ING_MILTER_MAY_CHANGE_BODY,
        [ING_MILTER_SAYS_SENDER] = ING_MILTER_MAY_CHANGE_SENDER,
        [ING_MILTER_SAYS_ADD_RCPT] = ING_MILTER_MAY_ADD_RCPT | ING_MILTER_MAY_ADD_RCPT_ARGS,
        [ING_MILTER_SAYS_DELETE_RCPT] = ING_MILTER_MAY_DELETE_RCPT,
        [ING_MILTER_SAYS_QUARANTINE] = ING_MILTER_MAY_QUARANTINE,
    };
    return (actions & needs[word]) != 0;
}

int ing_talk_hear(struct ing_talk *t, struct pr_slice packet, struct ing_milter_message *message, size_t body_max)
{
    struct ing_milter_reply r;
    int rc = ing_milter_reply_parse(packet, &r);
    if (rc != 0 || t->waits == ING_TALK_NOTHING)
        return PR_EPARSE;
    if (t->waits == ING_TALK_OPTIONS)
        return take_options(t, &r);
    if (r.word == ING_MILTER_SAYS_PROGRESS)
        return 0;
    if (!ing_milter_is_change(r.word)) {
        bool end = t->waits == ING_TALK_END;
        rc = take_verdict(t, &r);
        if (rc == 0 && end && t->verdict.kind == ING_TALK_GO_ON)
            ing_milter_message_keep(message);
        return rc;
    }
    if (t->waits != ING_TALK_END || !is_announced(t->options->actions, r.word))
        return PR_EPARSE;
    return ing_milter_message_change(message, &r, (t->options->steps & ING_MILTER_LEADING_SPACE) != 0, body_max);
}

/* A milter that has decided about the message knows that it is over, unless it spoke of a recipient. */
static bool must_abort(const struct ing_talk *t)
{
    bool about_rcpt = t->said <= ING_TALK_RCPT && t->n_rcpts > 0;
    return t->said > ING_TALK_HELO && t->said < ING_TALK_END &&
           (t->verdict.kind == ING_TALK_GO_ON || (t->verdict.kind == ING_TALK_DISCARD && about_rcpt));
}

void ing_talk_rewind(struct ing_talk *t, enum ing_talk_stage stage, struct pr_buf *out)
{
    pr_assert(t->waits == ING_TALK_NOTHING && (stage == ING_TALK_CONNECT || stage == ING_TALK_HELO));
    if (must_abort(t))
        ing_milter_packet(out, ING_MILTER_ABORT, pr_slice("", 0));
    t->said = t->said > stage ? stage : t->said;
    t->n_rcpts = t->field = t->piece = t->at = 0;
    t->told_long = false;
    if (t->verdict.kind != ING_TALK_ACCEPT_CLIENT)
        t->verdict.kind = ING_TALK_GO_ON;
    t->verdict.close = false;
}

void ing_talk_drop_rcpt(struct ing_talk *t, size_t n)
{
    t->n_rcpts = PR_MIN(t->n_rcpts, n);
    if (t->verdict.kind == ING_TALK_REFUSE)
        t->verdict.kind = ING_TALK_GO_ON;
}

void ing_talk_drop_unknown(struct ing_talk *t)
{
    t->told_unknown = false;
    if (t->verdict.kind == ING_TALK_REFUSE)
        t->verdict.kind = ING_TALK_GO_ON;
}

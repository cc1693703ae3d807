/* The structure of a message decides which files a line is compared with:
 *
 *   HEADER --empty line--> BODY --boundary--> HEADER of a part ...
 *             |                                  |
 *             +------- attached message: HEADER -+
 *
 * Header lines are collected into fields, because a folded field is one text. A line that needs no collecting is compared
 * where it is. What a rule writes is not compared again. */
#include "common/filter/content/checks.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/filter/content/checks_internal.h"
#include "common/mail/mime/boundaries.h"
#include "common/mail/reply.h"

enum {
    PIECE_MAX = 2048,            /* of a body line (Postfix: line_length_limit) */
    HEADER_LINE_MAX = 64 * 1024, /* a longer one is read in pieces */
    SHOWN_MAX = 200              /* octets of a line in the log */
};

struct pr_checks {
    struct pr_checks_rules *rules;
    struct pr_matcher *matcher;
    struct pr_arena arena;
    struct pr_checks_result result;
    struct pr_checks_event events[PR_CHECKS_EVENTS_MAX];
    struct pr_slice bcc[PR_CHECKS_BCC_MAX];

    bool in_header;
    enum pr_checks_part part; /* of the header: that of the message, of an attached one (NESTED), or of a part (MIME) */
    bool first;               /* no field has ended yet */
    bool rest_goes;           /* the field was too long to be read at once, and its beginning was removed */
    bool over;                /* it was too long, and its beginning stays */
    struct mail_entity entity;
    struct mail_boundaries around;
    struct pr_buf field, line; /* field: lines with their ends; line: an unfinished one */
    bool inside;               /* in the middle of a line */
    bool line_goes;            /* body: its rest is removed */
    bool begun;                /* body: some of it has been written */
    uint64_t compared;         /* octets of this part of the body */
    struct pr_buf text, value; /* scratch */
};

struct pr_checks *pr_checks_new(struct pr_checks_rules *rules)
{
    struct pr_checks *c = pr_new(struct pr_checks);
    c->rules = pr_checks_ref(rules);
    c->matcher = pr_matcher_new();
    c->in_header = c->first = true;
    c->result.bcc = c->bcc;
    c->result.events = c->events;
    return c;
}

void pr_checks_free(struct pr_checks *c)
{
    if (c == NULL)
        return;
    pr_matcher_free(c->matcher);
    pr_checks_unref(c->rules);
    pr_mail_entity_fini(&c->entity);
    pr_mail_boundaries_fini(&c->around);
    pr_buf_fini(&c->field);
    pr_buf_fini(&c->line);
    pr_buf_fini(&c->text);
    pr_buf_fini(&c->value);
    pr_arena_fini(&c->arena);
    pr_free(c);
}

const struct pr_checks_result *pr_checks_result(const struct pr_checks *c) { return &c->result; }

static bool is_over(const struct pr_checks *c) { return c->result.refused || c->result.discarded; }

/* ---- one text and its rule ---- */

struct found {
    bool removed;
    struct pr_slice before, instead; /* lines to write; empty: none */
};

static void note(struct pr_checks *c, enum pr_checks_act act, enum pr_checks_part part, struct pr_slice text, struct pr_slice line)
{
    if (c->result.n_events == PR_CHECKS_EVENTS_MAX)
        return;
    c->events[c->result.n_events++] = (struct pr_checks_event){act, part, pr_arena_dup(&c->arena, pr_slice_head(text, SHOWN_MAX)),
                                                               pr_arena_dup(&c->arena, pr_slice_head(line, SHOWN_MAX))};
}

static void refuse(struct pr_checks *c, struct pr_slice text)
{
    struct pr_checks_result *r = &c->result;
    bool later = text.len > 1 && text.ptr[0] == '4' && text.ptr[1] == '.';
    size_t n = pr_mail_enhanced_status(later ? 451 : 550, text);
    r->refused = true;
    r->code = later && n > 0 ? 451 : 550;
    r->enhanced = n > 0 ? pr_arena_dup(&c->arena, pr_slice_head(text, n)) : PR_SLICE_LIT("5.7.1");
    text = pr_slice_trim(pr_slice_from(text, n));
    r->text = text.len > 0 ? pr_arena_dup(&c->arena, text) : PR_SLICE_LIT("Message content rejected");
}

static void add_bcc(struct pr_checks *c, struct pr_slice address)
{
    for (size_t i = 0; i < c->result.n_bcc; i++)
        if (pr_slice_eq(c->bcc[i], address))
            return;
    if (c->result.n_bcc < PR_CHECKS_BCC_MAX)
        c->bcc[c->result.n_bcc++] = pr_arena_dup(&c->arena, address);
}

static struct pr_slice or_else(struct pr_slice text, const char *otherwise) { return text.len > 0 ? text : pr_slice_str(otherwise); }

/* Carries out an action with its text; returns what happens to the line. */
static struct found act_on(struct pr_checks *c, enum pr_checks_act act, enum pr_checks_part part, struct pr_slice text)
{
    struct found f = {.removed = false};
    bool usable = part == PR_CHECKS_BODY || pr_checks_is_field(text);
    switch (act) {
    case PR_CHECKS_REJECT:
        refuse(c, text);
        break;
    case PR_CHECKS_DISCARD:
        c->result.discarded = true;
        break;
    case PR_CHECKS_PASS:
        c->result.passed = true;
        break;
    case PR_CHECKS_HOLD:
        if (c->result.hold.len == 0)
            c->result.hold = pr_arena_dup(&c->arena, or_else(text, "held by a rule about its content"));
        break;
    case PR_CHECKS_REDIRECT:
        c->result.redirect = pr_arena_dup(&c->arena, text);
        break;
    case PR_CHECKS_FILTER:
        c->result.filter = pr_arena_dup(&c->arena, text);
        break;
    case PR_CHECKS_BCC:
        add_bcc(c, text);
        break;
    case PR_CHECKS_IGNORE:
    case PR_CHECKS_STRIP:
        f.removed = true;
        break;
    case PR_CHECKS_PREPEND:
        f.before = usable ? text : f.before;
        break;
    case PR_CHECKS_REPLACE:
        f.removed = usable;
        f.instead = usable ? text : f.instead;
        break;
    case PR_CHECKS_DUNNO:
    case PR_CHECKS_INFO:
    case PR_CHECKS_WARN:
    case PR_CHECKS_SLOW:
    case PR_CHECKS_ACT_NR:
        break;
    }
    c->result.eight_bit |= !pr_is_ascii(f.before) || !pr_is_ascii(f.instead);
    return f;
}

static bool is_logged(enum pr_checks_act act)
{
    return act != PR_CHECKS_DUNNO && act != PR_CHECKS_IGNORE && act != PR_CHECKS_ACT_NR;
}

/* Compares a text with the files of its part. */
static struct found compare(struct pr_checks *c, enum pr_checks_part part, struct pr_slice text)
{
    const struct pr_checks_rules *r = c->rules;
    struct pr_match m;
    for (size_t i = 0; i < r->of[part].n && text.len > 0 && !c->result.passed; i++) {
        pr_buf_clear(&c->value);
        bool found = pr_patterns_find(r->files[r->of[part].from + i], c->matcher, &text, 1, &c->value, &m);
        if (m.slow_line > 0) {
            char where[32];
            size_t n = (size_t)snprintf(where, sizeof where, "line %u", m.slow_line);
            note(c, PR_CHECKS_SLOW, part, pr_slice(where, n), text);
        }
        if (!found)
            continue;
        enum pr_checks_act act = pr_checks_take_act(&m.value);
        if (is_logged(act))
            note(c, act, part, m.value, text);
        return act_on(c, act, part, m.value);
    }
    return (struct found){.removed = false};
}

/* Writes a line of a rule. A break in it, from a folded field, stays one. */
static void write_line(struct pr_buf *out, struct pr_slice text)
{
    while (text.len > 0) {
        struct pr_slice rest, line = pr_slice_cut(text, '\n', &rest);
        pr_buf_add(out, line);
        pr_buf_str(out, "\r\n");
        if (rest.len > 0 && rest.ptr[0] != ' ' && rest.ptr[0] != '\t')
            pr_buf_char(out, '\t');
        text = rest;
    }
}

static struct pr_slice without_line_end(struct pr_slice line)
{
    if (line.len > 0 && line.ptr[line.len - 1] == '\n')
        line.len--;
    if (line.len > 0 && line.ptr[line.len - 1] == '\r')
        line.len--;
    return line;
}

/* ---- headers ---- */

/* A folded field with LF between its lines, as patterns for Postfix expect it. */
static struct pr_slice logical(struct pr_checks *c, struct pr_slice field)
{
    field = without_line_end(field);
    if (pr_slice_find(field, '\n') == SIZE_MAX)
        return field;
    pr_buf_clear(&c->text);
    while (field.len > 0) {
        size_t n = pr_slice_find(field, '\n');
        struct pr_slice line = pr_slice_head(field, n == SIZE_MAX ? field.len : n + 1);
        pr_buf_add(&c->text, without_line_end(line));
        pr_buf_str(&c->text, n == SIZE_MAX ? "" : "\n");
        field = pr_slice_from(field, line.len);
    }
    return pr_buf_slice(&c->text);
}

/* Fields that describe content are compared with those of parts, wherever they are. */
static enum pr_checks_part part_of(const struct pr_checks *c, struct pr_slice field)
{
    bool mime = pr_slice_istarts(field, PR_SLICE_LIT("Content-")) || pr_slice_istarts(field, PR_SLICE_LIT("MIME-Version:"));
    return mime ? PR_CHECKS_MIME : c->part;
}

static void end_field(struct pr_checks *c, struct pr_buf *out)
{
    struct pr_slice field = pr_buf_slice(&c->field);
    if (field.len == 0)
        return;
    pr_mail_entity_field(&c->entity, field);
    struct pr_slice text = pr_slice_head(logical(c, field), c->rules->header_max);
    struct found f = compare(c, part_of(c, field), text);
    c->result.first_gone |= c->first && (f.removed || f.before.len > 0);
    c->first = false;
    if (!is_over(c)) {
        write_line(out, f.before);
        write_line(out, f.instead);
        pr_buf_add(out, f.removed ? pr_slice("", 0) : field);
    }
    c->rest_goes = f.removed;
    pr_buf_clear(&c->field);
}

static void begin_header(struct pr_checks *c, enum pr_checks_part part)
{
    c->in_header = true;
    c->part = part;
    pr_mail_entity_clear(&c->entity);
}

static void begin_body(struct pr_checks *c)
{
    c->in_header = c->inside = false;
    c->compared = 0;
}

static void end_header(struct pr_checks *c, struct pr_buf *out)
{
    end_field(c, out);
    c->over = false;
    if (pr_mail_boundaries_holds_message(&c->around, &c->entity, c->part == PR_CHECKS_MIME)) {
        begin_header(c, PR_CHECKS_NESTED);
        return;
    }
    if (c->entity.kind == MAIL_ENTITY_MULTIPART && c->around.n < MAIL_MULTIPART_DEPTH)
        pr_mail_boundaries_push(&c->around, &c->entity);
    begin_body(c);
}

static void body_line(struct pr_checks *c, struct pr_slice line, struct pr_buf *out);

static void header_line(struct pr_checks *c, struct pr_slice line, struct pr_buf *out)
{
    struct pr_slice bare = without_line_end(line);
    bool blank = bare.len > 0 && (line.ptr[0] == ' ' || line.ptr[0] == '\t');
    if (c->over && (blank || c->inside)) { /* the rest of a field that was too long */
        pr_buf_add(out, c->rest_goes ? pr_slice("", 0) : line);
    } else if ((blank || c->inside) && c->field.len > 0) {
        pr_buf_add(&c->field, line);
        if (c->field.len > c->rules->header_max) {
            end_field(c, out);
            c->over = true;
        }
    } else if (pr_checks_is_field(line)) {
        end_field(c, out);
        c->over = false;
        pr_buf_add(&c->field, line);
    } else {
        /* A line that is no field ends the header, also those of messages that would begin here. */
        do
            end_header(c, out);
        while (c->in_header && bare.len > 0);
        if (bare.len > 0)
            body_line(c, line, out);
        else if (!is_over(c))
            pr_buf_add(out, line);
        return;
    }
    c->inside = line.ptr[line.len - 1] != '\n';
}

/* ---- bodies ---- */

static void body_line(struct pr_checks *c, struct pr_slice line, struct pr_buf *out)
{
    bool last = false, whole = line.ptr[line.len - 1] == '\n', begins = !c->inside;
    size_t level = begins ? pr_mail_boundaries_find(&c->around, line, &last) : c->around.n;
    bool compares = c->compared < c->rules->body_max;
    struct found f = {.removed = !begins && c->line_goes};
    if (compares && !f.removed)
        f = compare(c, PR_CHECKS_BODY, without_line_end(line));
    c->compared += line.len;
    c->inside = !whole;
    c->line_goes = f.removed;
    if (!is_over(c)) {
        write_line(out, begins ? f.before : pr_slice("", 0));
        write_line(out, f.instead);
        pr_buf_add(out, f.removed ? pr_slice("", 0) : line);
        c->begun = f.instead.len == 0 && (c->begun || !f.removed);
        if (whole && f.removed && c->begun)
            pr_buf_str(out, "\r\n");
        c->begun = c->begun && !whole;
    }
    if (level == c->around.n)
        return;
    pr_mail_boundaries_pass(&c->around, level, last);
    if (last)
        begin_body(c);
    else
        begin_header(c, PR_CHECKS_MIME);
}

/* ---- input ---- */

bool pr_checks_idle(const struct pr_checks *c)
{
    const struct pr_checks_rules *r = c->rules;
    bool parts = c->around.n > 0 && r->of[PR_CHECKS_MIME].n + r->of[PR_CHECKS_NESTED].n > 0;
    return c->line.len == 0 && c->field.len == 0 &&
           (c->result.passed || (!c->in_header && r->of[PR_CHECKS_BODY].n == 0 && !parts));
}

/* Takes the next line, or piece of one, without copying it if it is whole. False: more octets are needed. */
static bool next_line(struct pr_checks *c, struct pr_slice *in, struct pr_slice *ret)
{
    size_t max = (c->in_header ? HEADER_LINE_MAX : PIECE_MAX) - c->line.len;
    struct pr_slice s = pr_slice_head(*in, max);
    size_t n = pr_slice_find(s, '\n');
    s = pr_slice_head(s, n == SIZE_MAX ? s.len : n + 1);
    *in = pr_slice_from(*in, s.len);
    bool whole = n != SIZE_MAX || s.len == max;
    if (whole && c->line.len == 0) {
        *ret = s;
        return true;
    }
    pr_buf_add(&c->line, s);
    *ret = pr_buf_slice(&c->line);
    return whole;
}

static void take(struct pr_checks *c, struct pr_slice line, struct pr_buf *out)
{
    if (c->in_header)
        header_line(c, line, out);
    else
        body_line(c, line, out);
    pr_buf_clear(&c->line);
}

void pr_checks_feed(struct pr_checks *c, struct pr_slice in, struct pr_buf *out)
{
    struct pr_slice line;
    while (in.len > 0 && !is_over(c)) {
        if (pr_checks_idle(c)) {
            pr_buf_add(out, in);
            return;
        }
        if (next_line(c, &in, &line))
            take(c, line, out);
    }
}

void pr_checks_end(struct pr_checks *c, struct pr_buf *out)
{
    if (c->line.len > 0 && !is_over(c))
        take(c, pr_buf_slice(&c->line), out);
    if (!is_over(c))
        end_field(c, out);
}

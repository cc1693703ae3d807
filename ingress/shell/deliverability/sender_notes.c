/* sender_notes.c - the faults that messages had: for the log, for replies, and for `postrider doctor`. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "common/wire/messages.h"
#include "ingress/shell/deliverability/senders_internal.h"

enum { LOG_AGAIN_MS = 3600000, LISTED_MS = 86400000, LISTED_MAX = 1000, LISTED_BYTES = WIRE_FAULTS_MAX - 64 * 1024, REPLY_LINE = 400 };

void ing_sender_note_clear(struct sender_note *n)
{
    pr_free(n->text);
    pr_free(n->advice);
    pr_free(n->publish);
    n->text = n->advice = n->publish = NULL;
}

static char *copy(const char *text)
{
    return text == NULL ? NULL : pr_strdup(text);
}

void ing_sender_note_set(struct sender_note *n, const struct sender_finding *f)
{
    ing_sender_note_clear(n);
    n->text = copy(f->text);
    n->advice = copy(f->advice);
    n->publish = copy(f->publish);
}

static struct pr_slice text_of(const char *text)
{
    return pr_slice_str(text == NULL ? "" : text);
}

void ing_senders_note(struct senders *s, const struct sender_party *p, enum pr_fault fault, enum pr_fault_then then, const char *text)
{
    struct pr_now now = pr_clock_now();
    pthread_mutex_lock(&s->lock);
    struct sender_entry *e = ing_sender_entry(s, p, true);
    if (e != NULL) {
        struct sender_note *n = &e->notes[fault];
        if (text != NULL && (n->text == NULL || strcmp(n->text, text) != 0))
            ing_sender_note_set(n, &(struct sender_finding){.text = text});
        n->messages++;
        n->then = then;
        n->last = now.wall;
        if (n->logged_ms == 0 || now.mono.ms - n->logged_ms >= LOG_AGAIN_MS) {
            n->logged_ms = PR_MAX(now.mono.ms, (uint64_t)1);
            pr_warn(s->log, "sender_fault", PR_SL("domain", p->domain), PR_SL("tenant", p->tenant), PR_S("fault", pr_fault_names[fault]),
                    PR_S("action", pr_fault_then_names[then]), PR_SL("text", text_of(n->text)), PR_SL_IF("publish", text_of(n->publish)),
                    PR_U("messages", n->messages));
        }
    }
    pthread_mutex_unlock(&s->lock);
}

/* Cuts long lines: a key does not fit into one line of a reply. */
static void add_lines(struct pr_slice text, struct pr_buf *out)
{
    while (text.len > 0) {
        struct pr_slice part = pr_slice_head(text, REPLY_LINE);
        pr_buf_char(out, '\n');
        pr_buf_add(out, part);
        text = pr_slice_from(text, part.len);
    }
}

void ing_senders_explain(struct senders *s, const struct sender_party *p, enum pr_fault fault, bool publish, struct pr_buf *out)
{
    pthread_mutex_lock(&s->lock);
    const struct sender_entry *e = ing_sender_entry(s, p, false);
    const struct sender_note *n = e == NULL ? NULL : &e->notes[fault];
    pr_buf_printf(out, "%.*s: %s", PR_SLICE_ARG(p->domain), n == NULL || n->text == NULL ? pr_fault_names[fault] : n->text);
    if (n != NULL && publish && n->publish != NULL) {
        pr_buf_str(out, "\nPublish in the DNS:");
        add_lines(text_of(n->publish), out);
    } else if (n != NULL && publish && n->advice != NULL) {
        add_lines(text_of(n->advice), out);
    }
    pthread_mutex_unlock(&s->lock);
}

static void add_note(const struct sender_entry *e, enum pr_fault fault, struct pr_buf *out)
{
    const struct sender_note *n = &e->notes[fault];
    pr_json(out, J_OBJECT(NULL, J_SLICE("domain", e->party.domain), J_SLICE("tenant", e->party.tenant), J_STR("fault", pr_fault_names[fault]),
                          J_STR("action", pr_fault_then_names[n->then]), J_SLICE("text", text_of(n->text)),
                          J_SLICE("publish", text_of(n->publish)), J_UINT("messages", n->messages), J_UINT("last", n->last.ms)));
}

void ing_senders_list(struct senders *s, struct pr_buf *out)
{
    uint64_t since = pr_clock_now().wall.ms - LISTED_MS;
    size_t n = 0;
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("faults"));
    pthread_mutex_lock(&s->lock);
    for (const struct sender_entry *e = NULL; (e = pr_lru_older(&s->entries, e)) != NULL;) {
        for (unsigned f = 0; f < PR_FAULT_NR && n < LISTED_MAX && out->len < LISTED_BYTES; f++) {
            if (e->notes[f].messages == 0 || e->notes[f].last.ms < since)
                continue;
            n++;
            add_note(e, (enum pr_fault)f, out);
        }
    }
    pthread_mutex_unlock(&s->lock);
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

/* Decides what a mail is. Fields for programs decide first. Without them, a mail is a delivery report only if a mail system has
 * written it and it speaks of delivery: a person's automatic reply may have a null sender, and may quote any subject. */
#include "common/delivery/feedback/report.h"

#include "common/base/alloc.h"
#include "common/delivery/feedback/report_internal.h"
#include "common/mail/mime/header.h"

enum { GATEWAYS_MAX = 2 };

static const char *const system_names[] = {
    "mailer-daemon", "mailer daemon", "mailerdaemon", "mailer_daemon", "mail-daemon", "postmaster", "post_master", "mail delivery",
    "mail.delivery", "mail deliver ", "mail administrator", "system administrator", "mdaemon", "microsoftexchange", "maildelivery",
    "mail-delivery", "mail_delivery", "mail system", "mail server", "mailserver", "mail router", "mail gateway", "mail service",
    "mail_service", "email delivery", "e-mail delivery", "delivery subsystem", "internet mail", "post office", "postoffice",
    "systemadministrator", "administrateur syst", "daemon", "<>", NULL};

static const char *const failure_subjects[] = {
    "undeliver", "returned mail", "returned email", "mail returned", "failure notice", "failure delivery", "delivery fail",
    "delivery status", "delivery notification", "delivery report", "delivery problem", "delivery error", "delivery has failed",
    "mail delivery", "mail failed", "mail failure", "mail system error", "non-delivery", "nondeliver", "non delivery", "not delivered",
    "could not be delivered", "message delivery", "error sending", "unzustellbar", "nicht zustellbar", "non remis", "non recapitabile",
    "no se puede entregar", "onbestelbaar", "não é possível entregar", "niedostarcz", "не доставлено", "配信不能", "退信", "failed mail",
    "failed delivery", "failed message", "failure to deliver", "failure report", "unable to deliver", "cannot be delivered",
    "can not be delivered", "couldn't be delivered", "wasn't delivered", "returned message", "message returned", "returned to sender",
    "bounced mail", "bounced message", "message bounced", "mail bounce", "bounce notif", "rejected:", "rejected mail", "mail rejected",
    "message rejected", "message blocked", "delivery delayed", "delayed mail", "delivery warning", "mail error", "mail could not",
    "non-deliverable", "zustellung fehlgeschlagen", "nicht zugestellt", "zustellfehler", "non distribu", "échec de la remise",
    "echec de distribution", "échec de distribution", "mancata consegna", "mancato recapito", "non consegnat", "no entregado",
    "no se pudo entregar", "não entregue", "falha na entrega", "niet bezorgd", "niet afgeleverd", "olevererbar", "kan ikke leveres",
    "kan inte levereras", "ei voi toimittaa", "nie można dostarczyć", "nedoručit", "kézbesíthetetlen", "teslim edilem",
    "е удается доставить", "едоставлен", "配信できません", "送信エラー", "未送达", "无法投递", "無法傳遞", "배달되지 않음", "전송 실패", "발송실패", NULL};

static const char *const failure_phrases[] = {
    "not be delivered", "couldn't be delivered", "wasn't delivered", "not delivered", "undeliver", "unable to deliver",
    "able to deliver", "could not deliver", "cannot deliver", "failed to deliver", "delivery failed", "delivery has failed",
    "delivery failure", "failed permanently", "permanent error", "permanent fatal", "permanent failure", "did not reach",
    "delivery problems", "delivery errors", "error delivering", "trouble delivering", "attempting to deliver", "trying to deliver",
    "was rejected", "unknown user", "user unknown", "no such user", "invalid recipient", "failure reason", "nicht zugestellt",
    "pas pu être remis", "pas pu être distribué", "no se pudo entregar", "no se ha podido entregar", "impossibile recapitare",
    "не может быть доставлено", "送信できませんでした", "can't be delivered", "couldn’t be delivered", "wasn’t delivered", "n't deliver",
    "not deliver", "not been delivered", "failed delivery", "delivery to the following", "failed recipient", "failed address",
    "delivery was unsuccessful", "not be sent", "not be forwarded", "automatically rejected", "been rejected", "was refused",
    "was blocked", "been blocked", "been returned", "was returned", "being returned", "has bounced", "unknown recipient",
    "recipient unknown", "mailbox is full", "mailbox full", "over quota", "quota exceeded", "mailbox unavailable", "unzustellbar",
    "nicht zustellbar", "pas pu être", "pas pu etre", "non è stato possibile", "non e' stato possibile", "non è stato consegnato",
    "no pudo ser entregado", "não pôde ser entregue", "não foi possível entregar", "niet worden bezorgd", "niet worden afgeleverd",
    "kunde inte levereras", "kunne ikke leveres", "nie została dostarczona", "не доставлено", "не удалось доставить", "配信できませんでした",
    "无法发送", "无法投递", "无法送达", NULL};

static const char *const final_phrases[] = {
    "permanent error", "permanent fatal", "permanent failure", "failed permanently", "given up", "giving up on", "no further",
    "will not be retried", "not going to try again", "not retry", "not try again", "no more attempts", "gave up",
    "stopped trying", NULL};

static const char *const delay_phrases[] = {
    "not yet been delivered", "not been delivered yet", "hasn't been delivered yet", "warning only", "only a warning", "just a warning",
    "warning message only", "need to resend", "need not resend", "have to resend", "will keep trying", "will continue",
    "will be retried", "will retry", "still trying", "is delayed", "been delayed", "was delayed", "delivery delayed",
    "delivery incomplete", "temporary failure report", "weiterhin versucht", "verzögert", "not be delivered yet",
    "not yet be delivered", "not yet delivered", "advisory-only", "been postponed", "been deferred", "still in the queue",
    "remains in the queue", "still queued", "still being retried", "keeps trying", "keep retrying", "continue to try",
    "continue trying", "will try again", "be tried again", "further attempts will", "more attempts will", "not send it again",
    "no need to send", "weitere zustellversuche", "retardé", "retrasad", "ritardat", "vertraagd", "задерживается", "遅延", "延迟", NULL};

static const char *const success_phrases[] = {"successfully delivered", "successfully relayed", "delivered successfully",
                                              "has been delivered", "was delivered to", "erfolgreich zugestellt", NULL};

static const char *const away_subjects[] = {
    "auto:", "auto reply", "auto-reply", "autoreply", "auto response", "auto-response", "autoresponse", "autorespon", "automatic reply",
    "automatic response", "automated reply", "automated response", "out of office", "out of the office", "out-of-office", "ooo:",
    "away from", "away until", "on vacation", "vacation reply", "on holiday", "on leave", "abwesen", "automatische antwort",
    "nicht im büro", "außer haus", "réponse automatique", "reponse automatique", "absence", "absent", "respuesta automática",
    "respuesta automatica", "fuera de la oficina", "ausente", "risposta automatica", "fuori ufficio", "fuori sede",
    "resposta automática", "automatisch antwoord", "afwezig", "autosvar", "automatiskt svar", "automatisk svar", "frånvaro",
    "automaattinen vastaus", "odpowiedź automatyczna", "autoodpowied", "automatická odpověď", "otomatik yanıt", "втоматический ответ",
    "втоответ", "自動応答", "自動返信", "不在", "自动回复", "自动答复", "자동 회신", "automatyczna odpow", "automatiska atbilde", "automatické",
    "automatikus válasz", "raspuns automat", "răspuns automat", "αυτόματη απάντηση", "automatische reactie", "auto-antwort",
    "autoantwort", "auto answer", "auto-answer", "automatic answer", "out of the country", "vacation:", "vacation notice",
    "vacation message", "maternity leave", "parental leave", "urlaub", "en congé", "vacaciones", "férias", "fravær", "poissa",
    "nieobecno", "自動回覆", "自动回覆", "부재중", "자동응답", NULL};

static const char *const away_phrases[] = {
    "out of office", "out of the office", "on vacation", "on holiday", "on leave", "parental leave", "i am away", "i'm away",
    "i will be back", "my return", "when i return", "automatic reply", "auto-reply", "thank you for your", "thanks for your",
    "thank you for contacting", "received your", "nicht im büro", "im urlaub", "abwesend", "je suis absent", "fuera de la oficina",
    "annual leave", "maternity leave", "sick leave", "i am currently", "i'm currently", "i am out", "i'm out", "i will return",
    "i am no longer", "i have left", "i no longer", "limited access to", "in my absence", "get back to you", "ich bin ", "je serai",
    "estaré", "sarò", "ik ben ", NULL};

struct signs {
    bool null_sender;
    bool by_system;     /* the From field is that of a mail system */
    bool says_auto;     /* a field that only responders write */
    bool marked_auto;   /* a field that responders and mail systems write */
    bool failure_subject, away_subject;
    bool answer_subject; /* "Re:", or a forward */
};

static bool has_field(struct pr_slice header, const char *name) { return pr_mail_header_value(header, name).len > 0; }

static struct signs signs_of(const struct pr_report *r, const struct report_parts *p, bool null_sender)
{
    struct pr_slice from = pr_mail_header_value(p->header, "From"), submitted = pr_mail_header_value(p->header, "Auto-Submitted");
    struct pr_slice precedence = pr_mail_header_value(p->header, "Precedence");
    /* What follows the first sign in a subject, or "Re:", is the subject of the original. */
    size_t failure = pr_report_find(r->subject, failure_subjects), away = pr_report_find(r->subject, away_subjects);
    size_t quoted = pr_report_find(r->subject, PHRASES("re:", "aw:", "fw:", "fwd:", "wg:", "sv:", "tr:", "rv:"));
    return (struct signs){
        .null_sender = null_sender,
        .by_system = pr_report_says(pr_slice_head(from, PR_MIN(pr_slice_rfind(from, '@'), from.len)), system_names) ||
                     has_field(p->header, "X-Failed-Recipients"),
        .says_auto = has_field(p->header, "X-Autoreply") || has_field(p->header, "X-Autorespond") ||
                     has_field(p->header, "X-Autoresponder") || has_field(p->header, "X-Vacation") ||
                     pr_report_starts(precedence, PHRASES("auto_reply", "auto-reply")) || pr_report_says(submitted, PHRASES("vacation")),
        .marked_auto = submitted.len > 0 && !pr_report_starts(submitted, PHRASES("no")),
        .failure_subject = failure < away && failure < quoted,
        .away_subject = away < failure && away < quoted,
        .answer_subject = quoted == 0,
    };
}

static bool is_delivery_report(const struct report_parts *p, const struct signs *s)
{
    uint16_t code;
    if (s->says_auto || s->away_subject)
        return false;
    bool words = pr_report_says(p->notice, failure_phrases), coded = pr_report_code(p->notice, &code) != SIZE_MAX;
    bool status = coded && pr_report_status(p->notice).len > 0, returned = p->original.len > 0;
    /* RFC 5429 2.2.1: Sieve refuses mail with a disposition notification. All others are receipts. */
    if (p->receipt)
        return (s->by_system || s->null_sender) && pr_report_says(p->notice, PHRASES("rejected", "refused")) && (words || s->failure_subject);
    if (pr_report_says(pr_mail_header_value(p->header, "Content-Type"), PHRASES("delivery-status")) ||
        has_field(p->header, "X-Failed-Recipients") || (s->by_system && s->failure_subject))
        return true;
    if (pr_report_says(p->notice, away_phrases))
        return false;
    if (s->by_system)
        return words || p->attached || status || pr_report_says(p->notice, delay_phrases) ||
               (!s->answer_subject && (coded || returned));
    /* Gateways write under any name. People who pass a report on, or ask about one, answer or forward. */
    bool unattended = s->null_sender || pr_report_says(pr_mail_header_value(p->header, "From"), PHRASES("no-reply", "noreply"));
    if (s->failure_subject)
        return words + coded + returned + (unattended && pr_report_address(p->notice).len > 0) >= 2 ||
               (words && pr_report_says(p->notice, PHRASES("following recipient", "following address")));
    return unattended && ((words && p->attached) || (status && (words || returned)));
}

/* The text without the lines that quote the subject of the original, which may say anything. */
static bool notice_says(struct pr_slice notice, const char *const *phrases)
{
    for (size_t at; (at = pr_report_find(notice, PHRASES("subject:", "betreff:"))) != SIZE_MAX;) {
        struct pr_slice line;
        if (pr_report_says(pr_slice_head(notice, at), phrases))
            return true;
        notice = pr_slice_from(notice, at);
        (void)pr_report_line(&notice, &line);
    }
    return pr_report_says(notice, phrases);
}

static enum pr_report_action action_in(const struct pr_report *r, const struct report_parts *p)
{
    struct pr_slice rest, topic = pr_slice_cut(r->subject, ':', &rest);
    if (notice_says(p->notice, final_phrases))
        return PR_REPORT_FAILED;
    if (notice_says(p->notice, delay_phrases) || pr_report_says(topic, PHRASES("delay")) ||
        (pr_report_says(topic, PHRASES("warning")) && !notice_says(p->notice, PHRASES("refused", "rejected", "no such", "unknown"))))
        return PR_REPORT_DELAYED;
    return notice_says(p->notice, success_phrases) && !notice_says(p->notice, failure_phrases) ? PR_REPORT_DELIVERED : PR_REPORT_FAILED;
}

static enum pr_report_kind kind_by_actions(const struct pr_report *r)
{
    enum pr_report_action worst = PR_REPORT_DELIVERED;
    for (size_t i = 0; i < r->n_rcpts; i++)
        worst = PR_MIN(worst, r->rcpts[i].action);
    return worst == PR_REPORT_FAILED ? PR_REPORT_FAILURE : worst == PR_REPORT_DELAYED ? PR_REPORT_DELAY : PR_REPORT_SUCCESS;
}

/* For a report that names nobody: the original's recipient, if it had only one. */
static void add_addressee(struct pr_report *r, enum pr_report_action action)
{
    struct pr_slice to = pr_report_original_field(r, "X-HmXmrOriginalRecipient");
    if (to.len == 0 && pr_report_original_field(r, "Cc").len == 0)
        to = pr_report_original_field(r, "To");
    if (r->n_rcpts == 0)
        (void)pr_report_add(r, pr_slice_find(to, '@') == pr_slice_rfind(to, '@') ? pr_report_address(to) : PR_SLICE_LIT(""), action);
}

static enum pr_report_kind read_complaint(struct pr_report *r, struct pr_slice fields)
{
    pr_report_read_feedback(r, fields);
    if (pr_report_starts(r->feedback_type, PHRASES("not-spam", "auth-failure", "dkim"))) {
        r->n_rcpts = 0;
        return PR_REPORT_OTHER;
    }
    if (r->feedback_type.len == 0)
        r->feedback_type = PR_SLICE_LIT("abuse");
    add_addressee(r, PR_REPORT_NO_ACTION);
    return PR_REPORT_COMPLAINT;
}

static enum pr_report_kind read_kind(struct pr_report *r, const struct report_parts *p, bool null_sender)
{
    struct signs s = signs_of(r, p, null_sender);
    if (p->feedback.len > 0)
        return read_complaint(r, p->feedback);
    if (p->receipt && !is_delivery_report(p, &s))
        return PR_REPORT_OTHER;
    pr_report_read_status(r, p->status);
    /* Microsoft's complaints are only the original, with a field added. */
    if (r->n_rcpts == 0 && p->attached && !s.failure_subject && !s.away_subject &&
        (has_field(p->original, "X-HmXmrOriginalRecipient") || pr_report_starts(r->subject, PHRASES("complaint about message from"))))
        return read_complaint(r, p->feedback);
    if (r->n_rcpts > 0 || is_delivery_report(p, &s)) {
        enum pr_report_action action = action_in(r, p);
        if (r->n_rcpts == 0)
            pr_report_read_status(r, p->notice);
        if (r->n_rcpts == 0)
            pr_report_read_notice(r, p, action);
        add_addressee(r, action);
        pr_report_explain(r, p->notice);
        return kind_by_actions(r);
    }
    bool bulk = pr_report_starts(pr_mail_header_value(p->header, "Precedence"), PHRASES("bulk", "junk"));
    bool away = pr_report_says(p->notice, away_phrases);
    bool answers = !s.by_system || away || pr_report_starts(r->subject, PHRASES("re:")); /* not a report that we cannot read */
    if (!s.says_auto && !s.away_subject && !((s.marked_auto || s.null_sender) && answers) && !(bulk && (away || s.answer_subject)))
        return PR_REPORT_OTHER;
    struct pr_slice from = pr_mail_header_value(p->header, "From");
    size_t angle = pr_slice_rfind(from, '<');
    (void)pr_report_add(r, pr_report_address(pr_slice_from(from, angle == SIZE_MAX ? 0 : angle)), PR_REPORT_NO_ACTION);
    return PR_REPORT_AUTO_REPLY;
}

/* A gateway that adds a footer or a warning may send the report on as an attachment. People who do that forward or answer. */
static bool unwrap(struct pr_report *r, struct report_parts *p, bool null_sender)
{
    struct signs outer = signs_of(r, p, null_sender);
    struct report_parts inner;
    uint16_t code;
    if (!p->attached || p->status.len > 0 || p->feedback.len > 0 || p->receipt || outer.answer_subject || outer.away_subject ||
        pr_report_code(p->notice, &code) != SIZE_MAX)
        return false;
    struct signs seen = signs_of(r, &(struct report_parts){.header = p->original}, null_sender);
    if (!seen.by_system && !pr_report_says(pr_mail_header_value(p->original, "Content-Type"), PHRASES("multipart/report")))
        return false;
    struct pr_slice line, mail = p->enclosed;
    for (struct pr_slice rest = mail; pr_report_line(&rest, &line) && line.len == 0;)
        mail = rest;
    pr_report_parts(mail, &r->arena, &inner);
    if (inner.status.len == 0 && inner.feedback.len == 0 && !pr_report_says(inner.subject, failure_subjects))
        return false;
    *p = inner;
    r->subject = inner.subject;
    return true;
}

void pr_report_read(struct pr_slice mail, bool null_sender, struct pr_report *ret)
{
    const struct pr_slice none = PR_SLICE_LIT("");
    struct report_parts p;
    *ret = (struct pr_report){.feedback_type = none, .mail_from = none};
    pr_report_parts(mail, &ret->arena, &p);
    ret->subject = p.subject;
    for (unsigned gateways = 0; gateways < GATEWAYS_MAX && unwrap(ret, &p, null_sender);)
        gateways++;
    ret->header = p.original;
    ret->return_path = pr_report_clean(pr_report_address(pr_report_original_field(ret, "Return-Path")), &ret->arena);
    ret->kind = read_kind(ret, &p, null_sender);
}

void pr_report_fini(struct pr_report *r) { pr_arena_fini(&r->arena); }

struct pr_slice pr_report_original_field(const struct pr_report *r, const char *name) { return pr_mail_header_value(r->header, name); }

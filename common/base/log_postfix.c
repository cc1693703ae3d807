/* log_postfix.c - one function for each event that Postfix has lines for; the table at the end names them. */
#include "common/base/log_postfix.h"

#include <string.h>

#include "common/base/alloc.h"

struct line {
    struct pr_buf *out;
    const struct pr_log_postfix *head;
    enum pr_log_level level;
    const char *event;
    const struct pr_log_field *fields;
};

static const char *const services[][2] = {
    {"postrider-ingress", "smtpd"}, {"postrider-deliverer", "smtp"}, {"postrider-scheduler", "qmgr"}};

static const char *service_of(const char *program)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(services); i++)
        if (strcmp(program, services[i][0]) == 0)
            return services[i][1];
    return program;
}

static void begin(const struct line *l, const char *service)
{
    pr_buf_add(l->out, l->head->time);
    pr_buf_printf(l->out, " %s postfix/%s[", l->head->host, service);
    pr_buf_u64(l->out, l->head->pid);
    pr_buf_str(l->out, "]: ");
}

static const struct pr_log_field *log_postfix_find(const struct line *l, const char *key)
{
    for (const struct pr_log_field *f = l->fields; f->type != PR_LOG_END; f++)
        if (f->type != PR_LOG_NOTHING && strcmp(f->key, key) == 0)
            return f;
    return NULL;
}

static struct pr_slice text(const struct line *l, const char *key)
{
    const struct pr_log_field *f = log_postfix_find(l, key);
    if (f == NULL)
        return (struct pr_slice){0};
    return f->type == PR_LOG_SLICE ? f->slice : f->type == PR_LOG_STR && f->str != NULL ? pr_slice_str(f->str) : (struct pr_slice){0};
}

static uint64_t number(const struct line *l, const char *key)
{
    const struct pr_log_field *f = log_postfix_find(l, key);
    return f != NULL && f->type == PR_LOG_U64 ? f->u64 : 0;
}

static bool is(const struct line *l, const char *key, const char *value) { return pr_slice_eq_str(text(l, key), value); }

/* True if the text ends with something that readers of the log look for anywhere in a line. */
static bool ends_with_marker(struct pr_slice s)
{
    static const char *const markers[] = {"client=", "from=<", "to=<", ", status=", ", size=", ", relay=", ", delays=",
                                          ": connect from ", ": disconnect from ", ": reject:", ": reject_warning:", ": hold:", ": discard:"};
    if (strchr("=< :", s.ptr[s.len - 1]) == NULL)
        return false;
    for (size_t i = 0; i < PR_ARRAY_LEN(markers); i++) {
        size_t n = strlen(markers[i]);
        if (s.len >= n && memcmp(s.ptr + s.len - n, markers[i], n) == 0)
            return true;
    }
    return false;
}

/* Text from a peer can neither start a new line nor pass for another part of this one. */
static void add_clean(const struct line *l, struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        pr_buf_char(l->out, s.ptr[i] >= ' ' && s.ptr[i] <= '~' && !ends_with_marker(pr_slice_head(s, i + 1)) ? s.ptr[i] : '?');
}

static void add_word(const struct line *l, struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        pr_buf_char(l->out, s.ptr[i] > ' ' && s.ptr[i] <= '~' && s.ptr[i] != '<' && s.ptr[i] != '>' ? s.ptr[i] : '?');
}

static void add_address(const struct line *l, const char *before, const char *key)
{
    pr_buf_str(l->out, before);
    pr_buf_char(l->out, '<');
    add_word(l, text(l, key));
    pr_buf_char(l->out, '>');
}

/* Postrider does not look up the names of clients; Postfix writes "unknown" for clients without a name. */
static void add_client(const struct line *l)
{
    pr_buf_str(l->out, "unknown[");
    add_clean(l, text(l, "client"));
    pr_buf_char(l->out, ']');
}

static void add_seconds(const struct line *l, uint64_t ms)
{
    pr_buf_printf(l->out, "%llu.%02u", (unsigned long long)(ms / 1000), (unsigned)(ms % 1000 / 10));
}

/* Begins a line of smtpd that names the client after these words. */
static void begin_client(const struct line *l, const char *words)
{
    begin(l, "smtpd");
    pr_buf_str(l->out, words);
    add_client(l);
}

static void add_mechanism(const struct line *l)
{
    size_t i = l->out->len;
    add_word(l, text(l, "mechanism"));
    for (; i < l->out->len; i++)
        if (l->out->ptr[i] >= 'a' && l->out->ptr[i] <= 'z')
            l->out->ptr[i] -= 'a' - 'A';
}

/* An event in Postrider's own form. fail2ban takes the first [ADDRESS] of any warning for the client, so there is none. */
static void on_other(const struct line *l)
{
    struct pr_buf field = {0};
    begin(l, service_of(l->head->program));
    pr_buf_str(l->out, l->level == PR_LOG_ERROR ? "error: " : l->level == PR_LOG_WARN ? "warning: " : "");
    pr_buf_str(l->out, l->event);
    for (const struct pr_log_field *f = l->fields; f->type != PR_LOG_END; f++) {
        pr_buf_clear(&field);
        pr_log_text(&field, (const struct pr_log_field[]){*f, {.type = PR_LOG_END}});
        for (size_t i = 0; i < field.len; i++) {
            char c = field.ptr[i];
            if (c == '[' || c == ']')
                c = c == '[' ? '(' : ')';
            else if (i > strlen(f->key) + 1 && ends_with_marker(pr_slice(field.ptr, i + 1)))
                c = '?';
            pr_buf_char(l->out, c);
        }
    }
    pr_buf_char(l->out, '\n');
    pr_buf_fini(&field);
}

static void on_accepted(const struct line *l)
{
    begin(l, "smtpd");
    add_clean(l, text(l, "id"));
    pr_buf_str(l->out, ": client=");
    add_client(l);
    if (text(l, "mechanism").len > 0) {
        pr_buf_str(l->out, ", sasl_method=");
        add_mechanism(l);
    }
    if (text(l, "login").len > 0) {
        pr_buf_str(l->out, ", sasl_username=");
        add_word(l, text(l, "login"));
    }
    pr_buf_char(l->out, '\n');
    begin(l, "qmgr");
    add_clean(l, text(l, "id"));
    add_address(l, ": from=", "from");
    pr_buf_str(l->out, ", size=");
    pr_buf_u64(l->out, number(l, "size"));
    pr_buf_str(l->out, ", nrcpt=");
    pr_buf_u64(l->out, number(l, "rcpts"));
    pr_buf_str(l->out, " (queue active)\n");
}

/* Postfix's words for a refusal, by which its readers sort and ban. Words that end with a space precede our own text. */
struct wording {
    const char *name;
    const char *about; /* the field that is shown in <>, or NULL */
    const char *words;
};

static const struct wording by_condition[] = {
    {"no_reverse_client", NULL, "Client host rejected: cannot find your reverse hostname"},
    {"unknown_client", NULL, "Client host rejected: cannot find your hostname"},
    {"client_table", "client", "Client host rejected: "},
    {"reverse_client_table", "client", "Unverified Client host rejected: "},
    {"invalid_helo", "helo", "Helo command rejected: Invalid name"},
    {"non_fqdn_helo", "helo", "Helo command rejected: need fully-qualified hostname"},
    {"unknown_helo", "helo", "Helo command rejected: Host not found"},
    {"helo_table", "helo", "Helo command rejected: "},
    {"non_fqdn_sender", "from", "Sender address rejected: need fully-qualified address"},
    {"unknown_sender_domain", "from", "Sender address rejected: Domain not found"},
    {"unlisted_sender", "from", "Sender address rejected: User unknown"},
    {"unverified_sender", "from", "Sender address rejected: "},
    {"sender_table", "from", "Sender address rejected: "},
    {"owner_mismatch", "from", "Sender address rejected: "},
    {"authenticated_owner_mismatch", "from", "Sender address rejected: "},
    {"unauthenticated_owner_mismatch", "from", "Sender address rejected: "},
    {"known_owner_mismatch", "from", "Sender address rejected: "},
    {"non_fqdn_recipient", "subject", "Recipient address rejected: need fully-qualified address"},
    {"unknown_recipient_domain", "subject", "Recipient address rejected: Domain not found"},
    {"foreign_destination", "subject", "Relay access denied"},
    {0}};
static const struct wording by_blocklist[] = {{"dnsbl", "client", "Client host"},
                                              {"rhsbl_client", "client", "Client host"},
                                              {"rhsbl_reverse_client", "client", "Unverified Client host"},
                                              {"rhsbl_helo", "helo", "Helo command"},
                                              {"rhsbl_sender", "from", "Sender address"},
                                              {0}};
static const struct wording by_reason[] = {{"relay", "subject", "Relay access denied"},
                                           {"size", NULL, "Message size exceeds fixed limit"},
                                           {"disk", NULL, "Insufficient system storage"},
                                           {"lookup", "subject", "Temporary lookup failure"},
                                           {0}};
static const struct wording by_stage[] = {{"helo", "subject", "Helo command rejected: "},
                                          {"mail", "subject", "Sender address rejected: "},
                                          {"rcpt", "subject", "Recipient address rejected: "},
                                          {"data", "subject", "Data command rejected: "},
                                          {"eod", "subject", "Data command rejected: "},
                                          {NULL, "client", "Client host rejected: "}};

/* The row of that name, or else the last. */
static const struct wording *wording_of(const struct wording *w, struct pr_slice name)
{
    while (w->name != NULL && !pr_slice_eq_str(name, w->name))
        w++;
    return w;
}

static struct pr_slice after_last(struct pr_slice s, char c)
{
    size_t i = s.len;
    while (i > 0 && s.ptr[i - 1] != c)
        i--;
    return i == 0 ? s : pr_slice_from(s, i);
}

/* A sender or host name that is refused at once has not got into its own field. */
static const char *field_of(const struct line *l, const struct wording *w)
{
    return text(l, w->about).len > 0 || is(l, "stage", "rcpt") ? w->about : "subject";
}

static void add_refusal(const struct line *l)
{
    /* With 451 the condition could not be evaluated. */
    struct pr_slice condition = number(l, "code") == 451 ? PR_SLICE_LIT("") : after_last(text(l, "rule"), ':');
    struct pr_slice ours = text(l, "text");
    const struct wording *listed = wording_of(by_blocklist, condition);
    if (listed->name != NULL) {
        struct pr_slice zone = after_last(ours, ' ');
        pr_buf_printf(l->out, " Service unavailable; %s [", listed->words);
        add_word(l, text(l, field_of(l, listed)));
        pr_buf_str(l->out, "] blocked using ");
        add_clean(l, pr_slice_find(zone, '.') < zone.len ? zone : ours);
        return;
    }
    const struct wording *w = wording_of(by_condition, condition);
    if (w->name == NULL)
        w = wording_of(by_reason, text(l, "reason"));
    if (w->name == NULL)
        w = wording_of(by_stage, text(l, "stage"));
    if (w->about != NULL) {
        add_address(l, " ", field_of(l, w));
        pr_buf_char(l->out, ':');
    }
    pr_buf_printf(l->out, " %s", w->words);
    if (w->words[strlen(w->words) - 1] == ' ')
        add_clean(l, ours);
}

static void add_reject_line(const struct line *l)
{
    static const char *const stages[][2] = {{"connect", "CONNECT"}, {"helo", "HELO"}, {"mail", "MAIL"},
                                            {"rcpt", "RCPT"},       {"data", "DATA"}, {"eod", "END-OF-MESSAGE"}};
    const char *stage = "CONNECT";
    for (size_t i = 0; i < PR_ARRAY_LEN(stages); i++)
        if (is(l, "stage", stages[i][0]))
            stage = stages[i][1];
    begin(l, "smtpd");
    pr_buf_printf(l->out, "NOQUEUE: reject: %s from ", stage);
    add_client(l);
    pr_buf_str(l->out, ": ");
    pr_buf_u64(l->out, number(l, "code"));
    pr_buf_char(l->out, ' ');
    add_clean(l, text(l, "status"));
    add_refusal(l);
    add_address(l, "; from=", "from");
    if (strcmp(stage, "RCPT") == 0)
        add_address(l, " to=", "subject");
    add_address(l, " proto=ESMTP helo=", "helo");
    pr_buf_char(l->out, '\n');
}

static void add_ending_line(const struct line *l, const char *what)
{
    if (text(l, "after").len == 0)
        return;
    begin(l, "smtpd");
    pr_buf_printf(l->out, "%s after %.*s from ", what, PR_SLICE_ARG(text(l, "after")));
    add_client(l);
    pr_buf_char(l->out, '\n');
}

/* Postfix only counts these, in the line of the disconnect. As a reject, the DATA that a greylisted client has
 * pipelined would get it banned. */
static bool is_only_counted(const struct line *l)
{
    return is(l, "reason", "sequence") || is(l, "reason", "unsupported") || is(l, "reason", "line_length") ||
           is(l, "reason", "shutdown") || (is(l, "reason", "syntax") && text(l, "subject").len == 0) ||
           (is(l, "reason", "auth") && number(l, "code") != 530) || (is(l, "reason", "recipients") && number(l, "code") == 554);
}

static void on_rejected(const struct line *l)
{
    if (is(l, "reason", "timeout")) {
        add_ending_line(l, "timeout");
    } else if (is(l, "reason", "errors") || is(l, "reason", "harmless") || (is(l, "reason", "auth") && number(l, "code") == 421)) {
        add_ending_line(l, "too many errors");
    } else if (is(l, "reason", "early_talker")) {
        add_ending_line(l, "improper command pipelining");
    } else if (is(l, "reason", "protocol")) {
        begin_client(l, "warning: non-SMTP command from ");
        pr_buf_str(l->out, ": another protocol\n");
    } else if (!is_only_counted(l)) {
        add_reject_line(l);
    }
}

static void on_auth(const struct line *l)
{
    if (is(l, "result", "ok"))
        return;
    begin_client(l, "warning: ");
    pr_buf_str(l->out, ": SASL ");
    add_mechanism(l);
    /* Only `failed` counts for fail2ban, unless the server is at fault. A lock-out may be a neighbour's fault. */
    pr_buf_str(l->out, is(l, "result", "cancelled")     ? " authentication aborted"
                       : is(l, "result", "limited")     ? " authentication aborted: too many failures from this network"
                       : is(l, "result", "unavailable") ? " authentication failed: Connection lost to authentication server"
                                                        : " authentication failed: authentication failure");
    if (text(l, "login").len > 0) {
        pr_buf_str(l->out, ", sasl_username=");
        add_word(l, text(l, "login"));
    }
    pr_buf_char(l->out, '\n');
}

/* Postrider's "name [address]:port" becomes Postfix's "name[address]:port". */
static void add_relay(const struct line *l)
{
    struct pr_slice remote = text(l, "remote");
    if (remote.len == 0)
        pr_buf_str(l->out, "none");
    for (size_t i = 0; i < remote.len; i++)
        if (remote.ptr[i] != ' ')
            add_clean(l, pr_slice(remote.ptr + i, 1));
}

static void on_delivery(const struct line *l)
{
    struct pr_slice status = text(l, "status");
    bool sent = pr_slice_eq_str(status, "delivered");
    uint64_t delay = number(l, "delay_ms"), attempt = number(l, "attempt_ms");
    begin(l, "smtp");
    add_clean(l, text(l, "id"));
    add_address(l, ": to=", "rcpt");
    pr_buf_str(l->out, ", relay=");
    add_relay(l);
    pr_buf_str(l->out, ", delay=");
    add_seconds(l, delay);
    /* Postfix splits the delay into before the queue manager, in the queue, connecting, and sending. Only the sum of
     * the first two and of the last two are known. */
    pr_buf_str(l->out, ", delays=0/");
    add_seconds(l, delay > attempt ? delay - attempt : 0);
    pr_buf_str(l->out, "/0/");
    add_seconds(l, attempt);
    pr_buf_str(l->out, ", dsn=");
    add_clean(l, text(l, "enh"));
    pr_buf_printf(l->out, ", status=%s (", sent ? "sent" : pr_slice_eq_str(status, "bounced") ? "bounced" : "deferred");
    if (!sent && number(l, "code") != 0 && text(l, "remote").len > 0) {
        pr_buf_str(l->out, "host ");
        add_relay(l);
        pr_buf_str(l->out, " said: ");
    }
    add_clean(l, text(l, "reply"));
    pr_buf_str(l->out, ")\n");
}

static void on_removed(const struct line *l)
{
    begin(l, "qmgr");
    add_word(l, text(l, "id"));
    pr_buf_str(l->out, ": removed\n");
}

static void on_connect(const struct line *l)
{
    if (is(l, "probe", "yes"))
        return;
    begin_client(l, "connect from ");
    pr_buf_char(l->out, '\n');
}

static void on_disconnect(const struct line *l)
{
    if (text(l, "after").len == 0)
        return; /* the address is a balancer's */
    if (!is(l, "reason", "quit") && !is(l, "reason", "refused") && !is(l, "reason", "timeout") && !is(l, "reason", "shutdown"))
        add_ending_line(l, "lost connection");
    begin_client(l, "disconnect from ");
    pr_buf_printf(l->out, " %.*s\n", PR_SLICE_ARG(text(l, "commands")));
}

static void on_tls(const struct line *l)
{
    bool incoming = text(l, "client").len > 0, verified = is(l, "verified", "yes");
    unsigned bits = (unsigned)number(l, "bits");
    begin(l, incoming ? "smtpd" : "smtp");
    if (incoming) {
        pr_buf_printf(l->out, "%s TLS connection established from ", verified ? "Trusted" : text(l, "certificate").len > 0 ? "Untrusted" : "Anonymous");
        add_client(l);
    } else {
        pr_buf_printf(l->out, "%s TLS connection established to ", verified ? "Verified" : "Untrusted");
        add_relay(l);
    }
    pr_buf_printf(l->out, ": %.*s with cipher %.*s (%u/%u bits)\n", PR_SLICE_ARG(text(l, "version")), PR_SLICE_ARG(text(l, "cipher")), bits, bits);
}

static void on_tls_failed(const struct line *l)
{
    begin_client(l, "SSL_accept error from ");
    pr_buf_str(l->out, ": ");
    add_clean(l, text(l, "error"));
    pr_buf_char(l->out, '\n');
}

static void on_connection_failed(const struct line *l)
{
    if (!is(l, "stage", "connect") || text(l, "remote").len == 0) {
        on_other(l);
        return;
    }
    begin(l, "smtp");
    pr_buf_str(l->out, "connect to ");
    add_relay(l);
    pr_buf_str(l->out, ": ");
    add_clean(l, text(l, "reply"));
    pr_buf_char(l->out, '\n');
}

static void on_screen_failed(const struct line *l)
{
    if (!is(l, "test", "early_talkers")) {
        on_other(l);
        return;
    }
    begin(l, "postscreen");
    pr_buf_printf(l->out, "PREGREET %zu after ", text(l, "detail").len);
    add_seconds(l, number(l, "after_ms"));
    pr_buf_printf(l->out, " from [%.*s]:%u: ", PR_SLICE_ARG(text(l, "client")), (unsigned)number(l, "port"));
    add_word(l, text(l, "detail"));
    pr_buf_char(l->out, '\n');
}

static const struct writer {
    const char *event;
    void (*write)(const struct line *l);
} writers[] = {{"accepted", on_accepted}, {"rejected", on_rejected},     {"delivery", on_delivery},
               {"removed", on_removed},   {"connect", on_connect},       {"disconnect", on_disconnect},
               {"auth", on_auth},         {"tls", on_tls},               {"tls_failed", on_tls_failed},
               {"screen_failed", on_screen_failed}, {"connection_failed", on_connection_failed}, {NULL, on_other}};

static const struct writer *writer_of(const char *event)
{
    const struct writer *w = writers;
    while (w->event != NULL && strcmp(event, w->event) != 0)
        w++;
    return w;
}

bool pr_log_postfix_knows(const char *event) { return writer_of(event)->event != NULL; }

void pr_log_postfix(struct pr_buf *out, const struct pr_log_postfix *head, enum pr_log_level level, const char *event,
                    const struct pr_log_field *fields)
{
    writer_of(event)->write(&(struct line){out, head, level, event, fields});
}

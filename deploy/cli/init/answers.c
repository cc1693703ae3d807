#include "deploy/cli/init/answers.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"

enum { ANSWER_MAX = 4096, SMTP_PORT = 25 };

/* Appends the canonical form to `out`, or what is wrong to f->message. */
typedef bool (*read_fn)(struct pr_slice text, struct pr_buf *out, struct conf_fault *f);

struct question {
    enum cli_option option;
    const char *text; /* NULL: it is never asked */
    read_fn read;
};

static bool read_name(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    if (text.len > 0 && text.ptr[text.len - 1] == '.')
        text.len--;
    pr_mail_domain_normalize(text, out);
    if (pr_conf_host_valid(pr_buf_slice(out)) && strchr(pr_buf_cstr(out), '.') != NULL)
        return true;
    pr_buf_str(&f->message, "this needs a whole name with a dot, like mail.example.com or example.com");
    return false;
}

static bool read_selector(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    pr_buf_add(out, text);
    pr_buf_str(&f->message, "a selector has letters, digits and hyphens, like 2026-11");
    return pr_conf_selector_valid(text);
}

static bool read_listen(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    struct pr_arena arena = {0};
    struct pr_hostport address = {0};
    bool good = pr_conf_parse_hostport(text, &arena, &address, f) == 0;
    if (good)
        pr_conf_hostport_text(&address, out);
    pr_arena_fini(&arena);
    return good;
}

static bool read_port(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    if (!pr_slice_starts(text, PR_SLICE_LIT("unix:")))
        return read_listen(text, out, f);
    pr_buf_str(&f->message, "this needs an IP address and a port");
    return false;
}

/* Symbolic links stay, because renewals change them. */
static bool read_file(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    char *here = pr_slice_starts(text, PR_SLICE_LIT("/")) ? NULL : getcwd(NULL, 0);
    if (here != NULL)
        pr_buf_printf(out, "%s/", here);
    pr_free(here);
    pr_buf_add(out, text);
    if (text.len > 0 && access(pr_buf_cstr(out), R_OK) == 0)
        return true;
    pr_buf_printf(&f->message, "cannot read \"%.*s\": %s", PR_SLICE_ARG(text),
                  strerrordesc_np(text.len > 0 ? errno : ENOENT));
    pr_buf_str(&f->hint, "certbot certonly --deploy-hook postrider-certbot-hook puts one into /etc/postrider/tls");
    return false;
}

static bool read_networks(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    for (struct pr_slice rest = text; rest.ptr != NULL;) {
        for (struct pr_slice words = pr_slice_cut(rest, ',', &rest); words.ptr != NULL;) {
            struct pr_slice word = pr_slice_cut(words, ' ', &words);
            struct pr_cidr network;
            if (word.len == 0)
                continue;
            if (pr_conf_parse_cidr(word, &network, f) != 0)
                return false;
            pr_buf_str(out, out->len > 0 ? ", " : "");
            pr_conf_cidr_text(&network, out);
        }
    }
    return true;
}

/* Providers name a host and a port. Without brackets, a route would look up the MX records of that name. */
static bool read_relay(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    if (pr_slice_ieq_str(text, "none"))
        return true;
    struct pr_arena arena = {0};
    struct pr_conf_route hop = {0};
    size_t colon = pr_slice_rfind(text, ':');
    bool has_port = colon != SIZE_MAX && pr_is_number(pr_slice_from(text, colon + 1));
    struct pr_slice host = has_port ? pr_slice_head(text, colon) : text;
    pr_buf_printf(out, pr_slice_starts(host, PR_SLICE_LIT("[")) ? "%.*s" : "[%.*s]", PR_SLICE_ARG(host));
    pr_buf_add(out, has_port ? pr_slice_from(text, colon) : PR_SLICE_LIT(":587"));
    bool good = (has_port || pr_slice_find(host, '.') != SIZE_MAX) && /* "yes" and "no" are not host names */
                pr_conf_parse_route(pr_buf_slice(out), &arena, &hop, f) == 0;
    pr_buf_clear(&f->hint);
    pr_buf_clear(&f->message);
    pr_buf_str(&f->message, "this needs a host like smtp.provider.example:587, or none");
    pr_arena_fini(&arena);
    return good;
}

static bool read_login(struct pr_slice text, struct pr_buf *out, struct conf_fault *f)
{
    if (!pr_slice_ieq_str(text, "none"))
        pr_buf_add(out, text);
    pr_buf_str(&f->message, "this needs a login like app@example.com, or none");
    return text.len > 0 && pr_no_controls(text);
}

/* NULL: it is wrong, and the reason was printed. */
static const char *take(const struct question *q, struct pr_slice text, struct pr_arena *arena)
{
    struct pr_buf out = {0};
    struct conf_fault f = {0};
    const char *answer = NULL;
    if (q->read(pr_slice_trim(text), &out, &f))
        answer = pr_arena_cstr(arena, pr_buf_slice(&out));
    else
        cli_note("--%s: %s%s%s", cli_options[q->option].name, pr_buf_cstr(&f.message), f.hint.len > 0 ? "; " : "",
                 pr_buf_cstr(&f.hint));
    pr_conf_fault_fini(&f);
    pr_buf_fini(&out);
    return answer;
}

/* usual: NULL if there is no default. */
static const char *answer(const struct cli *c, const struct question *q, const char *usual, struct pr_arena *arena)
{
    if (cli_has(c, q->option))
        return take(q, pr_slice_str(c->values[q->option]), arena);
    if (q->text == NULL || cli_has(c, CLI_YES) || !cli_interactive()) {
        if (usual == NULL)
            cli_note("--%s is needed: %s", cli_options[q->option].name, q->text);
        return usual == NULL ? NULL : take(q, pr_slice_str(usual), arena);
    }
    for (;;) {
        char line[ANSWER_MAX];
        struct pr_slice rest;
        (void)fprintf(stderr, "%s%s%s%s ", q->text, usual == NULL ? "" : " [", usual == NULL ? "" : usual,
                      usual == NULL ? "" : "]");
        if (fgets(line, sizeof line, stdin) == NULL) {
            if (q->option == CLI_RELAY) /* a script that knows only the earlier questions */
                return "";
            cli_note("no answer: nothing was written");
            return NULL;
        }
        struct pr_slice typed = pr_slice_trim(pr_slice_cut(pr_slice_str(line), '\n', &rest));
        const char *taken = take(q, typed.len == 0 && usual != NULL ? pr_slice_str(usual) : typed, arena);
        if (taken != NULL)
            return taken;
    }
}

/* mail.example.com suggests example.com. */
static const char *parent_of(const char *hostname)
{
    const char *parent = strchr(hostname, '.') + 1;
    return strchr(parent, '.') != NULL ? parent : hostname;
}

/* A script that gives the other four answers as options expects no question, even on a terminal. */
static bool ask_for_relay(const struct cli *c, struct pr_arena *arena, struct init_answers *ret)
{
    struct question relay = {CLI_RELAY,
                             "Which relay does mail leave through? With none it leaves directly, by port 25.",
                             read_relay},
                    login = {CLI_RELAY_LOGIN, "What is your login at the relay?", read_login};
    if (cli_has(c, CLI_HOSTNAME) && cli_has(c, CLI_DOMAIN) && cli_has(c, CLI_TRUST) && cli_has(c, CLI_LISTEN))
        relay.text = login.text = NULL;
    ret->relay = answer(c, &relay, "none", arena);
    if (ret->relay == NULL)
        return false;
    if (ret->relay[0] == '\0' && cli_has(c, CLI_RELAY_LOGIN)) {
        cli_note("--relay-login needs --relay");
        return false;
    }
    ret->relay_login = ret->relay[0] == '\0' ? "" : answer(c, &login, "none", arena);
    return ret->relay_login != NULL;
}

static bool ask_for_listeners(const struct cli *c, const char *dir, struct pr_arena *arena, struct init_answers *ret)
{
    const struct {
        struct question q;
        const char *for_service, *for_mailings, **place;
    } all[] = {
        {{CLI_TLS_CERT, "Which file has the TLS certificate for this server's name?", read_file},
         NULL,
         pr_arena_printf(arena, "%s/tls/tls.crt", dir),
         &ret->certificate},
        {{CLI_TLS_KEY, "Which file has the certificate's private key?", read_file},
         NULL,
         pr_arena_printf(arena, "%s/tls/tls.key", dir),
         &ret->key},
        {{CLI_SUBMISSION, NULL, read_port}, "0.0.0.0:587", NULL, &ret->submission},
        {{CLI_HTTP_API, NULL, read_port}, "0.0.0.0:8443", NULL, &ret->api},
        {{CLI_UNSUBSCRIBE, NULL, read_port}, "0.0.0.0:443", "0.0.0.0:443", &ret->unsubscribe},
    };
    bool service = cli_has(c, CLI_SERVICE);
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++) {
        if (service || (cli_has(c, CLI_MAILINGS) && all[i].for_mailings != NULL)) {
            *all[i].place = answer(c, &all[i].q, service ? all[i].for_service : all[i].for_mailings, arena);
            if (*all[i].place == NULL)
                return false;
        } else if (cli_has(c, all[i].q.option)) {
            cli_note("--%s needs --service%s", cli_options[all[i].q.option].name,
                     all[i].for_mailings != NULL ? " or --mailings" : "");
            return false;
        }
    }
    return true;
}

/* The route to the public address shows whether this machine has it, or is behind NAT. No packet is sent. */
static int find_source(const char *given, struct pr_arena *arena, struct init_answers *ret)
{
    struct sockaddr_in wanted = {.sin_family = AF_INET, .sin_port = htons(SMTP_PORT)}, own = {0};
    struct pr_cidr local = {.prefix = 128};
    socklen_t len = sizeof own;
    if (ret->relay[0] != '\0' || inet_pton(AF_INET, given, &wanted.sin_addr) != 1)
        return cli_fail(CLI_USAGE, "--warm-up needs this machine's public IPv4 address, and no --relay");
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return cli_fail(CLI_FAILED, "--warm-up: %s", strerrordesc_np(errno));
    const struct sockaddr_in any_port = {.sin_family = AF_INET, .sin_addr = wanted.sin_addr};
    bool has = bind(fd, (const struct sockaddr *)&any_port, len) == 0;
    if (!has && connect(fd, (struct sockaddr *)&wanted, len) == 0 &&
        getsockname(fd, (struct sockaddr *)&own, &len) == 0)
        ret->bind = inet_ntop(AF_INET, &own.sin_addr, pr_arena_alloc(arena, INET_ADDRSTRLEN), INET_ADDRSTRLEN);
    (void)close(fd);
    ret->source = given;
    if (has ||
        (ret->bind != NULL && pr_conf_parse_address(pr_slice_str(ret->bind), &local.net) && pr_conf_is_private(&local)))
        return CLI_OK;
    return cli_fail(CLI_USAGE, "--warm-up: this machine does not have %s, and is not behind NAT", given);
}

int cli_init_ask(const struct cli *c, const char *dir, struct pr_arena *arena, struct init_answers *ret)
{
    static const struct question hostname = {CLI_HOSTNAME, "What is this server's name in the DNS?", read_name},
                                 domain = {CLI_DOMAIN, "Which domain do you send from?", read_name},
                                 networks = {CLI_TRUST, "Which networks may send without a login?", read_networks},
                                 listen = {CLI_LISTEN, "Where does SMTP listen? Bounces need port 25.", read_listen},
                                 selector = {CLI_SELECTOR, NULL, read_selector};
    char machine[256] = "", month[16] = "";
    time_t now = (time_t)(cli_wall_ms() / 1000);
    struct tm date;
    (void)gethostname(machine, sizeof machine - 1);
    (void)strftime(month, sizeof month, "%Y-%m", gmtime_r(&now, &date));
    bool good = (ret->selector = answer(c, &selector, month, arena)) != NULL &&
                (ret->hostname = answer(c, &hostname, strchr(machine, '.') != NULL ? machine : NULL, arena)) != NULL &&
                (ret->domain = answer(c, &domain, parent_of(ret->hostname), arena)) != NULL &&
                (ret->networks = answer(c, &networks, "127.0.0.1/32, ::1/128", arena)) != NULL &&
                (ret->listen = answer(c, &listen, "0.0.0.0:25", arena)) != NULL;
    if (!good || !ask_for_listeners(c, dir, arena, ret) || !ask_for_relay(c, arena, ret))
        return CLI_USAGE;
    return cli_has(c, CLI_WARM_UP) ? find_source(c->values[CLI_WARM_UP], arena, ret) : CLI_OK;
}

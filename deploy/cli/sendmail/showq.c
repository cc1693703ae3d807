#include "deploy/cli/sendmail/showq.h"

#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/net/client/socket.h"
#include "common/sys/file.h"
#include "deploy/cli/base/maildrop.h"
#include "deploy/cli/client/listing.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/unknown.h"
#include "deploy/cli/sendmail/sendmail.h"

enum { CHILDREN_MAX = 8, REQUEST_S = 5, ANSWER_S = 300, API_MS = 10000, DROPS_MAX = 100000 };

static bool address_of(const struct pr_config *config, struct sockaddr_un *ret)
{
    static const char name[] = "/showq";
    size_t len = strlen(config->sendmail.spool);
    *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (len + sizeof name > sizeof ret->sun_path)
        return false;
    memcpy(ret->sun_path, config->sendmail.spool, len);
    memcpy(ret->sun_path + len, name, sizeof name);
    return true;
}

/* (uid_t)-1: unknown. */
static uid_t peer_of(int fd)
{
    struct ucred peer;
    socklen_t len = sizeof peer;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 ? peer.uid : (uid_t)-1;
}

static bool is_ours(const struct pr_config *config, uid_t uid)
{
    struct stat st;
    return uid == 0 || (stat(config->sendmail.spool, &st) == 0 && st.st_uid == uid);
}

void cli_showq_listen(struct showq *s, const struct pr_config *config)
{
    struct sockaddr_un at;
    if (s->fd >= 0 || !address_of(config, &at) || !is_ours(config, geteuid()))
        return;
    s->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    (void)unlink(at.sun_path);
    mode_t before = umask(0111);
    if (s->fd >= 0 && (bind(s->fd, (struct sockaddr *)&at, sizeof at) != 0 || listen(s->fd, CHILDREN_MAX) != 0)) {
        (void)close(s->fd);
        s->fd = -1;
    }
    (void)umask(before);
}

static bool may_list(const struct pr_config *config, uid_t uid)
{
    for (size_t i = 0; i < config->sendmail.mailq_users.n; i++) {
        const char *name = config->sendmail.mailq_users.names[i];
        const struct passwd *user = getpwnam(name);
        if (strcmp(name, "*") == 0 || (user != NULL && user->pw_uid == uid))
            return true;
    }
    return false;
}

static int print_totals(struct api *a)
{
    json_t *status = NULL;
    struct pr_buf out = {0};
    char **drops = NULL;
    size_t n_drops = 0;
    int code = cli_api_one(a, "GET", "/api/v2/status", NULL, &status);
    if (code != CLI_OK)
        return code;
    if (cli_maildrop_list(a->config->sendmail.spool, DROPS_MAX, &drops, &n_drops) == PR_OK)
        cli_maildrop_list_free(drops, n_drops);
    const json_t *queue = json_object_get(status, "queue");
    cli_listing_totals(cli_api_num(queue, "messages") + n_drops, cli_api_num(queue, "bytes"), !cli_lacks_shards(status),
                       &out);
    json_decref(status);
    return cli_api_end(a, cli_print(&out));
}

static int answer(int fd, const char *config_file)
{
    struct api a = {.timeout_ms = API_MS};
    char format = 0;
    (void)alarm(REQUEST_S);
    if (read(fd, &format, 1) != 1 || dup2(fd, STDOUT_FILENO) < 0)
        return CLI_FAILED;
    (void)alarm(ANSWER_S);
    if (cli_sendmail_config(config_file, &a.config) != 0)
        return CLI_FAILED;
    if (may_list(a.config, peer_of(fd)))
        return cli_listing_mailq(&a, "", 0, format == 'j');
    return format == 'j' ? CLI_AUTH : print_totals(&a);
}

void cli_showq_reap(struct showq *s)
{
    while (s->children > 0 && waitpid(-1, NULL, WNOHANG) != 0)
        s->children--;
}

void cli_showq_accept(struct showq *s, const char *config_file)
{
    int fd = accept4(s->fd, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0)
        return;
    cli_showq_reap(s);
    pid_t pid = s->children < CHILDREN_MAX ? fork() : -1;
    if (pid == 0) {
        (void)close(s->fd);
        char code = (char)answer(fd, config_file);
        _exit(pr_file_write(fd, pr_slice(&code, 1)) != 0);
    }
    s->children += pid > 0;
    (void)close(fd);
}

static bool has_access(struct api *a)
{
    unsigned status = 0;
    json_decref(cli_api_peek(&a->config->admin.scheduler, a->config, "GET", "/api/v1/messages?limit=1",
                             PR_SLICE_LIT(""), &status));
    return status == 200;
}

static int print_answer(int fd, bool json)
{
    struct pr_buf in = {0};
    const char *why = "";
    uint64_t deadline = cli_now_ms() + ANSWER_S * 1000ULL;
    int rc = pr_socket_send(fd, pr_slice_str(json ? "j" : "p"), deadline, &why);
    while (rc == PR_OK)
        rc = pr_socket_receive(fd, &in, deadline, &why);
    int code = in.len > 0 && (unsigned char)in.ptr[in.len - 1] <= CLI_PARTIAL ? (unsigned char)in.ptr[--in.len]
                                                                              : CLI_UNAVAILABLE;
    if (cli_print(&in) != CLI_OK)
        return CLI_FAILED;
    if (code == CLI_AUTH)
        return cli_fail(code,
                        "only root and the users of sendmail.mailq_users may list messages; mailq shows the totals");
    return code == CLI_OK ? code : cli_fail(CLI_UNAVAILABLE, "the queue, or a part of it, is unavailable");
}

bool cli_showq_ask(struct api *a, bool json, int *ret_code)
{
    struct sockaddr_un at;
    const struct pr_hostport to = {.unix_path = at.sun_path};
    const char *why = "";
    int fd = -1;
    if (is_ours(a->config, geteuid()) || !address_of(a->config, &at) || has_access(a) ||
        pr_socket_connect(PR_SOCKET_OURS(&to), cli_now_ms() + API_MS, &fd, &why) != PR_OK)
        return false;
    bool genuine = is_ours(a->config, peer_of(fd)); /* every user can create a socket there */
    if (genuine)
        *ret_code = print_answer(fd, json);
    (void)close(fd);
    return genuine;
}

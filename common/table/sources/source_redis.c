/* source_redis.c - Redis and Valkey. The query is a command, such as GET alias:%s or SMEMBERS list:%u. It is cut into words before the
 * parts of the key are filled in, so a key with blanks or line ends stays one word.
 *
 * hiredis only parses the replies: its own connections have no deadline for a whole reply, and no limit for its size.
 *
 * A node of a cluster names another one for a key that it does not have (MOVED, ASK). That one is then asked, and its connection kept. */
#include <hiredis.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/client/library.h"
#include "common/net/client/socket.h"
#include "common/conf/parse/value.h"
#include "common/table/remote.h"
#include "common/table/template.h"

enum { PORT = 6379, WORDS_MAX = 16, NODES_MAX = 16, REDIRECTS_MAX = 5, REPLY_MAX = 8 * PR_TABLE_VALUE_MAX };

#define FUNCTIONS(X) X(redisReaderCreate) X(redisReaderFeed) X(redisReaderGetReply) X(redisReaderFree) X(freeReplyObject)
LIBRARY_FUNCTIONS(FUNCTIONS);
#define TEXT_OF(x) #x
#define TEXT(x) TEXT_OF(x)
static const struct library library = {"libhiredis.so." TEXT(HIREDIS_SONAME), "libhiredis" TEXT(HIREDIS_SONAME), symbols,
                                       PR_ARRAY_LEN(symbols), NULL};

struct prepared {
    struct functions lib;
    struct pr_slice words[WORDS_MAX];
    int n;
};

static const char *split(struct prepared *p, struct pr_slice rest)
{
    bool varies = pr_template_varies(rest);
    for (size_t end; (rest = pr_slice_trim(rest)).len > 0 && p->n < WORDS_MAX; rest = pr_slice_from(rest, end)) {
        for (end = 0; end < rest.len && rest.ptr[end] != ' ' && rest.ptr[end] != '\t'; end++)
            ;
        p->words[p->n++] = pr_slice_head(rest, end);
    }
    return !varies ? "the query does not use the key: write GET %s" : rest.len > 0 ? "the query has too many words" : NULL;
}

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    struct prepared *p = pr_new(struct prepared);
    struct pr_slice query = pr_slice_str(s->query);
    const char *why = pr_template_fault(query);
    why = why != NULL ? why : split(p, query);
    int rc = why != NULL ? PR_EPARSE : pr_library_load(&library, &p->lib, reterr_why);
    if (why != NULL)
        pr_buf_str(reterr_why, why);
    if (rc != 0)
        pr_free(p);
    else
        *ret = p;
    return rc;
}

static const struct functions *lib_of(const struct remote_link *l) { return &((const struct prepared *)l->prepared)->lib; }

struct node {
    char *address; /* host:port; NULL: this place is free */
    int fd;
};

struct line {
    int fd;
    struct node nodes[NODES_MAX];
    unsigned next; /* the place of the next new node */
};

static void drop_node(struct node *n)
{
    if (n->address != NULL)
        (void)close(n->fd);
    pr_free(n->address);
    n->address = NULL;
}

static void disconnect(struct remote_link *l)
{
    struct line *line = l->handle;
    for (unsigned i = 0; i < NODES_MAX; i++)
        drop_node(&line->nodes[i]);
    (void)close(line->fd);
    pr_free(line);
}

/* Sends a command and reads its reply. NULL: the connection is of no use any more. */
static redisReply *exchange(const struct remote_link *l, int fd, const struct pr_slice *words, int n, struct pr_buf *reterr_why)
{
    const struct functions *lib = lib_of(l);
    struct pr_buf b = {0};
    void *reply = NULL;
    const char *why = NULL;
    redisReader *reader = lib->redisReaderCreate();
    pr_buf_printf(&b, "*%d\r\n", n);
    for (int i = 0; i < n; i++) {
        pr_buf_printf(&b, "$%zu\r\n", words[i].len);
        pr_buf_add(&b, words[i]);
        pr_buf_str(&b, "\r\n");
    }
    bool ok = reader != NULL && pr_socket_send(fd, pr_buf_slice(&b), l->deadline_ms, &why) == 0;
    for (size_t got = 0; ok && reply == NULL; got += b.len) {
        pr_buf_clear(&b);
        if (got > REPLY_MAX)
            why = "its answer is too long";
        ok = got <= REPLY_MAX && pr_socket_receive(fd, &b, l->deadline_ms, &why) == 0 &&
             lib->redisReaderFeed(reader, b.ptr, b.len) == REDIS_OK && lib->redisReaderGetReply(reader, &reply) == REDIS_OK;
    }
    if (!ok && reterr_why->len == 0)
        pr_buf_str(reterr_why, why != NULL ? why : reader != NULL ? reader->errstr : "out of memory");
    if (reader != NULL)
        lib->redisReaderFree(reader);
    pr_buf_fini(&b);
    return reply;
}

/* A temporary state of the server, in which another one may answer. */
static bool is_busy(const char *error)
{
    static const char *const words[] = {"LOADING", "MASTERDOWN", "CLUSTERDOWN", "BUSY", "TRYAGAIN"};
    for (size_t i = 0; i < PR_ARRAY_LEN(words); i++)
        if (strncmp(error, words[i], strlen(words[i])) == 0)
            return true;
    return false;
}

/* True if the server accepts the command. */
static bool command(struct remote_link *l, int fd, const char *const *words, struct pr_buf *why)
{
    const struct functions *lib = lib_of(l);
    struct pr_slice argv[3];
    int n = 0;
    for (int i = 0; i < 3; i++)
        if (words[i] != NULL)
            argv[n++] = pr_slice_str(words[i]);
    redisReply *r = exchange(l, fd, argv, n, why);
    bool ok = r != NULL && r->type != REDIS_REPLY_ERROR;
    if (!ok && r != NULL)
        pr_buf_str(why, r->str);
    l->refused = !ok && r != NULL && !is_busy(r->str);
    if (r != NULL)
        lib->freeReplyObject(r);
    return ok;
}

static bool enter(struct remote_link *l, const struct remote_server *to, int *ret_fd, struct pr_buf *reterr_why)
{
    const struct remote_settings *s = l->set;
    if (!pr_remote_dial(l, to, PORT, ret_fd, reterr_why))
        return false;
    if ((s->password == NULL || command(l, *ret_fd, (const char *const[]){"AUTH", s->user, s->password}, reterr_why)) &&
        (s->database == NULL || command(l, *ret_fd, (const char *const[]){"SELECT", s->database, NULL}, reterr_why)))
        return true;
    (void)close(*ret_fd);
    return false;
}

static bool connect_redis(struct remote_link *l, struct pr_buf *reterr_why)
{
    int fd;
    if (!enter(l, &l->set->servers[l->server], &fd, reterr_why))
        return false;
    struct line *line = l->handle = pr_new(struct line);
    line->fd = fd;
    return true;
}

/* A new connection to host:port. Without a host it is that of the server that was asked. */
static struct node *add_node(struct remote_link *l, struct pr_slice address, struct pr_buf *reterr_why)
{
    struct line *line = l->handle;
    struct node *n = &line->nodes[line->next++ % NODES_MAX];
    size_t colon = pr_slice_rfind(address, ':');
    uint32_t port;
    if (colon == SIZE_MAX || pr_parse_u32(pr_slice_from(address, colon + 1), UINT16_MAX, &port) != 0 || l->set->tls != PR_TABLE_TLS_AUTO) {
        pr_buf_str(reterr_why, l->set->tls != PR_TABLE_TLS_AUTO ? "tls is set, but it would be asked in clear" : "not an address");
        return NULL;
    }
    char *host = pr_strndup(address.ptr, colon);
    struct remote_server to = {.host = colon > 0 ? host : l->set->servers[l->server].host, .port = (uint16_t)port};
    drop_node(n);
    if (l->set->password != NULL && !l->set->in_clear && !pr_conf_host_is_loopback(pr_slice_str(to.host)))
        pr_buf_str(reterr_why, "it would get the password in clear; if the network is encrypted otherwise, set tls: none");
    else if (enter(l, &to, &n->fd, reterr_why))
        n->address = pr_strndup(address.ptr, address.len);
    pr_free(host);
    return n->address != NULL ? n : NULL;
}

/* NULL, with the reason: the node cannot be asked. asking: the key's slot is on its way to it. */
static redisReply *ask_node(struct remote_link *l, struct pr_slice address, bool asking, const struct pr_slice *words, int n_words,
                            struct pr_buf *reterr_why)
{
    struct line *line = l->handle;
    struct node *n = NULL;
    struct pr_buf why = {0};
    redisReply *r = NULL;
    for (unsigned i = 0; i < NODES_MAX; i++)
        if (line->nodes[i].address != NULL && pr_slice_eq_str(address, line->nodes[i].address))
            n = &line->nodes[i];
    /* A kept connection may have ended because nobody used it. */
    for (unsigned tries = n != NULL ? 2 : 1; tries > 0 && r == NULL; tries--, n = NULL) {
        pr_buf_clear(&why);
        if (n == NULL && (n = add_node(l, address, &why)) == NULL)
            break;
        if (!asking || command(l, n->fd, (const char *const[]){"ASKING", NULL, NULL}, &why))
            r = exchange(l, n->fd, words, n_words, &why);
        if (r == NULL)
            drop_node(n);
    }
    if (r == NULL)
        pr_buf_printf(reterr_why, "cluster node %.*s: %s", PR_SLICE_ARG(pr_slice_head(address, 300)), pr_buf_cstr(&why));
    pr_buf_fini(&why);
    return r;
}

/* Follows "MOVED SLOT HOST:PORT" and "ASK SLOT HOST:PORT". Takes r, and returns the last reply. */
static redisReply *follow(struct remote_link *l, redisReply *r, const struct pr_slice *words, int n_words, struct pr_buf *reterr_why)
{
    for (unsigned i = 0; i < REDIRECTS_MAX && r != NULL && r->type == REDIS_REPLY_ERROR; i++) {
        struct pr_slice rest, verb = pr_slice_cut(pr_slice(r->str, r->len), ' ', &rest);
        if (!pr_slice_eq_str(verb, "MOVED") && !pr_slice_eq_str(verb, "ASK"))
            break;
        (void)pr_slice_cut(rest, ' ', &rest);
        redisReply *next = ask_node(l, rest, pr_slice_eq_str(verb, "ASK"), words, n_words, reterr_why);
        lib_of(l)->freeReplyObject(r);
        r = next;
    }
    return r;
}

static bool add_reply(struct remote_values *v, const redisReply *r)
{
    if (r->type == REDIS_REPLY_ARRAY) {
        for (size_t i = 0; i < r->elements; i++)
            if (r->element[i]->type != REDIS_REPLY_ARRAY && !add_reply(v, r->element[i]))
                return false;
        return true;
    }
    if (r->type != REDIS_REPLY_INTEGER)
        return r->type == REDIS_REPLY_NIL || pr_remote_value(v, pr_slice(r->str, r->len));
    struct pr_buf number = {0};
    if (r->integer != 0) /* 0: EXISTS and SISMEMBER say no */
        pr_buf_printf(&number, "%lld", r->integer);
    bool ok = pr_remote_value(v, pr_buf_slice(&number));
    pr_buf_fini(&number);
    return ok;
}

static redisReply *ask_redis(struct remote_link *l, struct pr_slice key, bool *ret_sensible, struct pr_buf *reterr_why)
{
    const struct prepared *p = l->prepared;
    struct pr_buf words[WORDS_MAX] = {0};
    struct pr_slice argv[WORDS_MAX];
    redisReply *r = NULL;
    *ret_sensible = true;
    for (int i = 0; i < p->n; i++) {
        *ret_sensible = *ret_sensible && pr_template_fill(p->words[i], key, NULL, &words[i]);
        argv[i] = pr_buf_slice(&words[i]);
    }
    if (*ret_sensible) {
        r = exchange(l, ((const struct line *)l->handle)->fd, argv, p->n, reterr_why);
        l->lost = r == NULL || (r->type == REDIS_REPLY_ERROR && is_busy(r->str)); /* another node's failure is not this server's */
        r = follow(l, r, argv, p->n, reterr_why);
    }
    for (int i = 0; i < p->n; i++)
        pr_buf_fini(&words[i]);
    return r;
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    enum pr_table_status status;
    bool sensible;
    redisReply *r = ask_redis(l, ask->key, &sensible, scratch);
    if (!sensible)
        return PR_TABLE_NOT_FOUND;
    if (r == NULL) {
        *ret_value = pr_buf_slice(scratch);
        return PR_TABLE_FAILED;
    }
    if (r->type == REDIS_REPLY_ERROR) {
        status = pr_table_failed(scratch, ret_value, "%s", r->str);
    } else {
        status = add_reply(&v, r) ? pr_remote_found(&v, ret_value) : pr_remote_too_many(&v, ret_value);
    }
    lib_of(l)->freeReplyObject(r);
    return status;
}

static void release(void *prepared) { pr_free(prepared); }

static const struct remote_type type = {.prepare = prepare, .release = release, .connect = connect_redis, .find = find, .disconnect = disconnect};

const struct table_ops pr_table_redis_ops = {.folds = true, .remote = &type};

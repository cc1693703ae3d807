/* client.h - talks to an HTTP server of this process over a unix socket. Include it in one file of a target. */
#ifndef FUZZ_HTTP_CLIENT_H
#define FUZZ_HTTP_CLIENT_H

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/file.h"

int LLVMFuzzerInitialize(int *argc, char ***argv);

/* The server's threads free a connection after the input has ended, so libFuzzer would look for a leak each time.
 * Leaks are found when the corpus is replayed. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    static char option[] = "-detect_leaks=0", **arguments;
    arguments = pr_calloc((size_t)*argc + 2, sizeof *arguments);
    memcpy(arguments, *argv, (size_t)*argc * sizeof *arguments);
    arguments[(*argc)++] = option;
    *argv = arguments;
    return 0;
}

static struct sockaddr_un server_address = {.sun_family = AF_UNIX};

static nlink_t idle_threads;

static nlink_t count_threads(void)
{
    struct stat st;
    return stat("/proc/self/task", &st) == 0 ? st.st_nlink : 0;
}

/* A connection's thread that ends after OpenSSL's own clean-up would leak its state. */
static void await_connections(void)
{
    for (int ms = 0; ms < 10000 && count_threads() > idle_threads; ms++)
        (void)usleep(1000);
}

/* The socket is reached through a descriptor afterwards, so that no folder is left when the fuzzer is killed. */
static void start_server(void (*listen_at)(const char *path))
{
    char dir[] = "/tmp/postrider-fuzz-XXXXXX", path[sizeof dir + 8];
    (void)snprintf(path, sizeof path, "%s/http", mkdtemp(dir));
    listen_at(path);
    int fd = open(path, O_PATH | O_CLOEXEC);
    pr_assert(fd >= 0);
    (void)snprintf(server_address.sun_path, sizeof server_address.sun_path, "/proc/self/fd/%d", fd);
    (void)pr_file_remove_tree(dir);
    idle_threads = count_threads();
    (void)atexit(await_connections);
}

/* Appends all that the server says until it closes the connection. */
static void exchange(struct pr_slice requests, struct pr_buf *out)
{
    char room[4096];
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int rc = connect(fd, (const struct sockaddr *)&server_address, sizeof server_address);
    pr_assert(rc == 0);
    (void)send(fd, requests.ptr, requests.len, MSG_NOSIGNAL);
    (void)shutdown(fd, SHUT_WR);
    for (ssize_t n; (n = read(fd, room, sizeof room)) > 0 || (n < 0 && errno == EINTR);)
        pr_buf_append(out, room, n > 0 ? (size_t)n : 0);
    (void)close(fd);
}

static bool has(const struct pr_buf *b, const char *text)
{
    return pr_slice_find_slice(pr_buf_slice(b), pr_slice_str(text)) != SIZE_MAX;
}

#endif

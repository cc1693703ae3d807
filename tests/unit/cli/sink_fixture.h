/* sink_fixture.h - a trial sink that listens on this machine, in a thread of its own. */
#ifndef TESTS_UNIT_CLI_SINK_FIXTURE_H
#define TESTS_UNIT_CLI_SINK_FIXTURE_H

#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/trial/sink.h"

struct server {
    struct sink_parts parts;
    struct sink *sink;
    char host[16];
    struct pr_hostport at;
    int stop[2];
    pthread_t thread;
};

static void *serve(void *data)
{
    struct server *s = data;
    cli_sink_serve(s->sink, s->stop[0]);
    return NULL;
}

static int setup(void **state)
{
    struct server *s = pr_new(struct server);
    (void)snprintf(s->host, sizeof s->host, "127.0.0.1");
    s->at = (struct pr_hostport){s->host, cli_free_port(0), NULL};
    int fd = cli_listen(&s->at);
    if (fd < 0 || pipe(s->stop) != 0)
        return -1;
    s->parts = (struct sink_parts){cli_mailbox_new(), cli_tally_new(), pr_new(struct manners)};
    s->sink = cli_sink_new(fd, &s->parts);
    *state = s;
    return pthread_create(&s->thread, NULL, serve, s);
}

static int teardown(void **state)
{
    struct server *s = *state;
    if (write(s->stop[1], "x", 1) != 1)
        return -1;
    (void)pthread_join(s->thread, NULL);
    (void)close(s->stop[0]);
    (void)close(s->stop[1]);
    cli_sink_free(s->sink);
    cli_mailbox_free(s->parts.mailbox);
    cli_tally_free(s->parts.tally);
    pr_free(s->parts.manners);
    pr_free(s);
    return 0;
}

#endif

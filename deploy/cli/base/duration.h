/* duration.h - formats and parses durations, sizes and times for the command line. Thread: any. */
#ifndef PR_DEPLOY_CLI_BASE_DURATION_H
#define PR_DEPLOY_CLI_BASE_DURATION_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"

/* As in the configuration; false for anything else, and for less than a millisecond. */
bool cli_parse_duration(const char *s, uint64_t *ret_ms);
/* The two largest units: 2d3h, 5m10s, 41ms. */
void cli_format_duration(uint64_t ms, struct pr_buf *out);
/* As in the configuration, or a number of bytes; false for anything else. */
bool cli_parse_size(const char *s, uint64_t *ret_bytes);
/* 512, 10.2K, 25.0M, 3.1G: bytes in at most six characters. */
void cli_format_size(uint64_t bytes, struct pr_buf *out);
/* 2026-11-21 07:30:00, UTC. */
void cli_format_time(uint64_t wall_ms, struct pr_buf *out);

/* The same as values, for the arguments of a call: cli_size(n).text lasts until the end of the statement. */
struct cli_short {
    char text[32];
};
struct cli_short cli_short_of(void (*format)(uint64_t, struct pr_buf *), uint64_t value);
#define cli_duration(ms) cli_short_of(cli_format_duration, ms)
#define cli_size(bytes) cli_short_of(cli_format_size, bytes)
#define cli_time(wall_ms) cli_short_of(cli_format_time, wall_ms)

#endif

/* bench_mail.h - what bench_load sends: bodies that no compression shortens by much, and a mailing. No I/O. */
#ifndef PR_TESTS_BENCH_BENCH_MAIL_H
#define PR_TESTS_BENCH_BENCH_MAIL_H

#include <stdint.h>

#include "common/base/buf.h"

/* Appends lines with six random bits in each character, as a compressed attachment has in base64. */
void bench_random_body(uint64_t seed, size_t size, struct pr_buf *out);

/* The domain of a mailing's nth recipient; bench_names knows them. 60 % are at three providers, 15 % at 1,000 domains
 * that these providers host, and 25 % at 20,000 small hosts, of which the kth gets a share in proportion to 1/k. */
void bench_mailing_domain(uint64_t n, char *out, size_t size);

/* Text and HTML in quoted-printable, about 60 KB. Each recipient has a name and 40 tracking links, used in both parts.
 * The links differ in length, so the soft line breaks move. With zstd -1 a message takes 14 KB, or 3.2 KB with another
 * as the dictionary. */
struct newsletter;
struct newsletter *bench_newsletter_new(void);
void bench_newsletter_free(struct newsletter *l);
/* Appends Subject and the fields of a mailing list and of MIME, without the empty line. */
void bench_newsletter_fields(const struct newsletter *l, uint64_t n, struct pr_buf *out);
/* No line begins with a dot. */
void bench_newsletter_body(const struct newsletter *l, uint64_t n, struct pr_buf *out);

#endif

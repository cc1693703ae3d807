/* Loading: every error at once with its place and a hint, YAML's traps, substitution, defaults. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/load.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"

#define HOST "hostname: mail.example.com\n"
#define POOL "pools: [{name: default, sources: [a]}]\n"
#define KEY_1 "\"rq:rM>}U?@Lns47E1%kR.o@n%FcmmsX/@{H8]yEF\""

struct result {
    int rc;
    struct pr_config *c;
    struct pr_conf_errors *e;
    struct pr_buf text; /* rendered */
};

static struct result load(const char *yaml)
{
    struct result r = {0};
    char *copy = pr_memdup(yaml, strlen(yaml));
    r.rc = pr_config_parse(pr_slice(copy, strlen(yaml)), "t.yaml", &r.c, &r.e);
    pr_free(copy);
    pr_conf_errors_render(r.e, &r.text);
    return r;
}

static void done(struct result *r)
{
    pr_config_unref(r->c);
    pr_conf_errors_free(r->e);
    pr_buf_fini(&r->text);
}

static void has(struct result *r, const char *part)
{
    if (pr_slice_find_slice(pr_buf_slice(&r->text), pr_slice_str(part)) == SIZE_MAX)
        fail_msg("no \"%s\" in:\n%s", part, pr_buf_cstr(&r->text));
}

/* yaml -> rc, number of messages, and a part of each rendered message */
struct row {
    const char *yaml;
    size_t n;
    bool ok;
    const char *parts[4];
};

static const struct row rows[] = {
    /* structure */
    {"", 0, true, {NULL}},
    {"# nothing\n", 0, true, {NULL}},
    {"---\n", 0, true, {NULL}},
    {HOST "queue:\n", 0, true, {NULL}},
    {HOST "queue: {}\nroutes: []\n", 0, true, {NULL}},
    {"[a]\n", 1, false, {"t.yaml:1:1: error: the file is a list, not a group of keys"}},
    {"text\n", 1, false, {"t.yaml:1:1: error: the file is a single value"}},
    {HOST "queue: 5\n", 1, false, {"2:1: error: queue is a group of keys, not a single value"}},
    {HOST "queue:\n  lifetime: [1d]\n", 1, false, {"3:13: error: lifetime is a single value, not a list"}},
    {HOST "queue:\n  lifetime:\n", 1, false, {"3:3: error: lifetime has no value\n      lifetime:\n      ^\n"}},
    {HOST "queue:\n  retry: 5m\n", 1, false, {"3:3: error: retry is a list, not a single value"}},
    /* what people write from habit */
    {HOST "routes:\n  - domain: \"*\"\n    via: [192.0.2.25]:25\n", 1, false, {"an address in brackets needs quotes: \"[192.0.2.25]:25\""}},
    {HOST "routes: [{domain: \"*\", via: [192.0.2.25]:25}]\n", 1, false, {"an address in brackets needs quotes: \"[192.0.2.25]:25\""}},
    {HOST "mynetworks: 10.0.0.0/8\n", 1, false, {"Postfix's mynetworks is ingress.trusted_networks here"}},
    {HOST "relayhost: x.example\n", 1, false, {"like routes: [{domain: \"*\", via: "}},
    {HOST "ingress:\n\tvrfy: on\n", 1, false, {"indent with spaces, not tabs"}},
    {HOST "ingress:\n  own_domains: [a.example]\n   vrfy: on\n", 1, false, {"indent the line like the others of its group"}},
    {HOST "ingress:\n  vrfy:on\n", 1, false, {"write a colon and a space after a key"}},
    {HOST "ingress: {own_domains: \"a.example, b.example\"}\n", 1, false, {"write own_domains: [a.example, b.example]"}},
    {HOST "ingress: {listeners: {name: a, address: 127.0.0.1:25}}\n", 1, false, {"put \"- \" in front of the first key"}},
    {HOST "routes: {example.com: relay.example}\n", 1, false, {"one entry for each: - domain: ..."}},
    {HOST "ingress: {banner: mail.example.com: ESMTP}\n", 1, false, {"text with : , [ ] { } needs quotes"}},
    {HOST "delivery: {credentials: [{next_hop: a.example, password_file: /dev/null, password: x}]}\n", 2, false, {"did you mean password_file?"}},
    {HOST "data_dir = /x\n", 1, false, {"write data_dir: /x"}},
    {HOST "ingress: {banner: ${NAME}}\n", 1, false, {"a value with ${...} needs quotes"}},
    {HOST "ingress: {banner: \"${NAME}\"}\n", 1, false, {"${env:NAME} of the environment"}},
    /* what editors add, and what nobody sees */
    {"log:\xc2\xa0{level: info}\n" HOST, 1, false, {"1:5: error: U+00A0 (no-break space)"}},
    {"\xef\xbb\xbf" HOST "ingress: {own_domains: [shop.example\xc2\xa0]}\r\n", 0, true, {NULL}},
    {HOST "ingress: {own_domains: [\"shop\xe2\x80\x8b.example\"]}\n", 1, false,
     {"2:25: error: character 5 of the value: U+200B (zero-width space)"}},
    {HOST "ingress: {own_domains: [a.example]}\nrewrite: {origin: h.example}\n", 1, true,
     {"3:19: warning: h.example is not one of our domains"}},
    {HOST "ingress: {own_domains: [a.example]}\nrewrite: {origin: a.example}\n", 0, true, {NULL}},
    {HOST "routes:\n", 1, false, {"2:1: error: routes is a list, not empty", "[] for none"}},
    {HOST "routes:\n  a.example: mx\n", 1, false, {"2:1: error: routes is a list, not a group of keys"}},
    {HOST "routes: [mx]\n", 1, false, {"2:10: error: an entry of routes is a group of keys, not a single value"}},
    {HOST "routes:\n  - via: mx\n", 1, false, {"3:5: error: this entry of routes has no domain"}},
    {HOST "limits: [{destination: a.example}, {destination: A.example}]\n", 1, false,
     {"2:36: error: limits already has an entry \"a.example\" in line 2"}},
    {HOST "ingress: {listeners: []}\n", 1, false, {"2:11: error: ingress.listeners has 0 entries; it takes 1 to 16"}},
    {HOST "dkim: {keys: [{domain: a.example, selector: s, key_file: /nonexistent/k}, "
          "{domain: A.example, selector: s, key_file: /nonexistent/k}]}\n", 3, false,
     {"dkim.keys already has an entry \"a.example s\" in line 2"}},
    {HOST "dkim: {keys: [{domain: a.example, selector: s, key_file: /nonexistent/k}, "
          "{domain: a.example, selector: t, key_file: /nonexistent/k}]}\n", 2, true,
     {"2:58: warning: /nonexistent/k cannot be read: no such file", "hint: postrider dkim new makes a key"}},
    {HOST "dkim: {keys: [{domain: a.example, selector: s}]}\n", 1, false,
     {"2:15: error: this entry of dkim.keys has no key_file"}},
    {HOST "dkim: {keys: [{domain: \"*\", selector: \"a b\", key_file: /nonexistent/k}]}\n", 2, false,
     {"2:39: error: \"a b\" is not a selector"}},
    {HOST "dkim: {keys: [{domain: \"*\", selector: a..b, key_file: /nonexistent/k}]}\n", 2, false,
     {"\"a..b\" is not a selector"}},
    {HOST "dkim: {keys: [{domain: \"*\", selector: a, key_file: /nonexistent/k, signing_domain: .a.example}]}\n", 2, false,
     {"d= is one domain"}},
    {HOST "dkim: {keys: [{domain: \"*\", selector: a, key_file: /etc/passwd}]}\n", 1, true,
     {"warning: /etc/passwd: everyone on this machine has access to the key: chmod 0600"}},
    {HOST "dkim: {keys: [{domain: b\xc3\xbc" "cher.example, selector: a, key_file: /nonexistent/k}, "
          "{domain: xn--bcher-kva.example, selector: a, key_file: /nonexistent/k}]}\n", 3, false,
     {"dkim.keys already has an entry \"xn--bcher-kva.example a\" in line 2"}},
    {HOST "dkim: {keys: [{domain: \"\xe2\x98\x95.example\", selector: a, key_file: /nonexistent/k}]}\n", 2, false,
     {"error: write the domain in its xn-- form"}},
    {HOST "dkim: {headers: [Subject, \"Date:\"]}\n", 1, false, {"error: \"Date:\" is not a field name"}},
    {HOST "dkim: {expire: 1h}\n", 1, true, {"warning: signatures expire"}},
    /* unknown and duplicate keys */
    {HOST "ingres: {}\n", 1, false, {"2:1: error: unknown key \"ingres\"\n", "hint: did you mean ingress?"}},
    {HOST "queue: {lifetme: 5d}\n", 1, false, {"2:9: error: unknown key \"lifetme\" in queue", "did you mean lifetime?"}},
    {HOST "lifetime: 5d\n", 1, false, {"unknown key \"lifetime\"\n", "there is queue.lifetime"}},
    {HOST "log: {zzz: 1}\n", 1, false, {"unknown key \"zzz\" in log", "known here: level, format"}},
    {HOST "queue: {lifetime: 5d}\nqueue: {lifetime: 4d}\n", 1, false, {"3:1: error: the key \"queue\" is already given in line 2"}},
    {HOST "queue:\n  lifetime: 5d\n  \"lifetime\": 4d\n", 1, false, {"4:3: error: the key \"lifetime\" is already given in line 3"}},
    /* what YAML has and we refuse */
    {"hostname: &a mail.example.com\n", 1, false, {"1:11: error: YAML anchors"}},
    {"hostname: *a\n", 1, false, {"1:11: error: YAML aliases"}},
    {"queue: &q {}\n", 1, false, {"YAML anchors"}},
    {"a: {<<: {b: c}}\n", 1, false, {"1:5: error: YAML merge keys"}},
    {"hostname: !!str x\n", 1, false, {"1:11: error: YAML tags"}},
    {"hostname: !x y\n", 1, false, {"YAML tags"}},
    {"? [a]\n: b\n", 1, false, {"a key must be plain text"}},
    {"? {a: b}\n: b\n", 1, false, {"a key must be plain text"}},
    {"\"\": b\n", 1, false, {"1:1: error: a key is missing"}},
    {HOST "---\n" HOST, 1, false, {"2:1: error: a second YAML document"}},
    {HOST "queue:\n\tlifetime: 5d\n", 1, false, {"3:1: error: found character that cannot start any token", "not tabs"}},
    {HOST "queue: lifetime: 5d\n", 1, false, {"2:16: error: mapping values are not allowed", "needs quotes"}},
    {HOST "routes: [{domain: a.b, via: [h]:25}]\n", 1, false, {"error: did not find expected"}},
    {HOST "queue: {lifetime: 5d\n", 1, false, {"error: did not find expected ',' or '}'"}},
    {"hostname: \"a\\\n", 1, false, {"error:"}},
    {"hostname: a\x01\n", 1, false, {"error: control characters are not allowed"}},
    {"hostname: \xff\n", 1, false, {"t.yaml: error: not UTF-8 text"}},
    {"hostname: \"a\\0b\"\n", 1, false, {"line break or control byte"}},
    /* YAML 1.1 words */
    {HOST "ingress: {vrfy: no, banner: mail.example.com off}\n", 0, true, {NULL}},
    {HOST "ingress: {banner: off}\n", 1, false, {"2:19: error: \"off\" is a YAML keyword"}},
    {HOST "ingress: {vrfy: \"no\"}\n", 1, false, {"true or false, without quotes"}},
    {HOST "log: {level: ~}\n", 1, false, {"2:7: error: level has no value"}},
    {HOST "log: {level: null}\n", 1, false, {"2:7: error: level has no value"}},
    /* all at once, in order */
    {HOST "queue: {lifetime: 5, shards: 65}\nlog: {level: loud}\nx: y\n", 4, false,
     {"2:19: error: \"5\" is not a duration", "2:30: error: 65 is too large for shards", "3:14: error: \"loud\"",
      "4:1: error: unknown key \"x\""}},
    /* across items */
    {"hostname: mail\n", 1, true, {"1:11: warning: the host name \"mail\" is not fully qualified"}},
    {HOST "ingress: {listeners: [{name: a, address: \"h.example:25\"}]}\n", 1, false, {"2:42: error: a listener needs an IP"}},
    {HOST "ingress: {listeners: [{name: sendmail, address: \"[::1]:25\"}]}\n", 1, false,
     {"2:30: error: sendmail is the listener of the sendmail command"}},
    {HOST "ingress: {listeners: [{name: sendmail, address: \"[::1]:25\"}]}\nsendmail: {enabled: false}\n", 0, true, {NULL}},
    {HOST "ingress: {http: {address: \"0.0.0.0:80\", tokens: /dev/null}}\n", 1, true, {"2:27: warning: tokens cross the network in clear"}},
    {HOST "ingress: {http: {address: \"[::1]:80\", tokens: /dev/null}}\n", 0, true, {NULL}},
    {HOST "ingress: {listeners: [{name: a, address: \"unix:/x\"}]}\n", 1, false, {"error: a listener needs an IP"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\"}, {name: b, address: \"[0::1]:25\"}]}\n", 1, false,
     {"error: the listener a has this address already"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", tls: {certificate: /dev/null}}]}\n", 1, false,
     {"error: a certificate without its key"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", tls: {key: /dev/null}}]}\n", 1, false,
     {"error: a key without its certificate"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", implicit_tls: true}]}\n", 1, false,
     {"error: implicit TLS needs a certificate"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", tls: {certificate: /nonexistent/c, key: /dev/null}}]}\n", 1,
     true, {"warning: /nonexistent/c cannot be read"}},
    /* rates */
    {HOST "ingress: {rates: [{limit: messages, match: 192.0.2.0/24, rate: 50/hour}, {limit: messages, rate: 9/s}, "
          "{limit: bytes, by: login, rate: 1GiB/day}]}\n", 0, true, {NULL}},
    {HOST "ingress: {rates: [{limit: messages, match: 192.0.2.1/24, rate: 50/hour}]}\n", 1, false,
     {"2:44: error: \"192.0.2.1/24\" has bits set beyond its prefix", "the network is 192.0.2.0/24"}},
    {HOST "ingress: {rates: [{limit: messages, by: sender, match: example.com, rate: 50/hour}]}\n", 1, false,
     {"error: example.com is not an address", "by: sender_domain"}},
    {HOST "ingress: {rates: [{limit: messages, by: sender_domain, match: \"@b.example\", rate: 50/hour}]}\n", 1, false,
     {"error: @b.example is not a domain"}},
    {HOST "ingress: {rates: [{limit: connections, by: login, rate: 50/hour}]}\n", 1, false,
     {"error: connections are counted by client"}},
    {HOST "ingress: {rates: [{limit: messages, rate: 1MiB/hour}]}\n", 1, false, {"error: a size for a limit"}},
    {HOST "ingress: {rates: [{limit: bytes, rate: 1MiB/hour}]}\n", 1, true, {"warning: a message may be larger"}},
    {HOST "ingress: {rates: [{limit: messages, rate: 5/s}, {limit: messages, rate: 6/s}]}\n", 1, false,
     {"error: ingress.rates already has an entry \"messages client *\" in line 2"}},
    /* kinds, TLS, AUTH */
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", kind: submissions}], auth: {users: /dev/null}}\n", 1, false,
     {"error: implicit TLS needs a certificate"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", kind: submission, tls: {mode: none}}], auth: {users: /dev/null}}\n", 1, false,
     {"error: AUTH is not offered in clear, and this listener has no TLS"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", kind: submission, tls: {certificate: /dev/null, key: /dev/null}}]}\n", 0, true, {NULL}},
    {HOST "dkim: {also_sign_as: service.example}\n", 1, false, {"error: dkim.keys has no key for exactly the domain service.example"}},
    {HOST "dkim: {feedback_id: \"a:b:c\"}\n", 1, false, {"error: Gmail wants 5 to 15 letters, digits, - and _"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", auth: optional, auth_in_clear: true}], auth: {users: /dev/null}}\n", 1, true,
     {"warning: passwords may cross the network in clear"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", tls: {certificates: [x]}}]}\n", 1, false,
     {"error: there is no certificate \"x\""}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", implicit_tls: true, tls: {mode: none, certificate: /dev/null, key: /dev/null}}]}\n", 1, false,
     {"error: implicit_tls says something else"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", kind: private}]}\n", 1, true, {"warning: there are no trusted networks"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", trusted_networks: [0.0.0.0/0]}]}\n", 1, true, {"warning: open relay"}},
    {HOST "ingress: {auth: {users: /dev/null, dovecot: \"unix:/run/x\"}}\n", 1, false, {"users in a file, and in Dovecot"}},
    {HOST "ingress: {auth: {mechanisms: [PLAIN, CRAM-MD5]}}\n", 1, false, {"CRAM-MD5"}},
    {HOST "ingress: {auth: {mechanisms: []}}\n", 1, false, {"error: no mechanism"}},
    {HOST "ingress: {auth: {logins: [{login: a, senders: [b]}], sender_login: warn}}\n", 1, false, {"error: b is not an address"}},
    {HOST "ingress: {auth: {logins: [{login: a, senders: [\"*@bob.example\", a@b@c, \"@\"]}], sender_login: warn}}\n", 3, true,
     {"warning: *@bob.example is not an address", "a@b@c is not an address", "@ is not an address"}},
    {HOST "ingress: {auth: {logins: [{login: a, senders: [\"*\", \"@b.example\", x@b.example, \"@[192.0.2.1]\"]}], sender_login: warn}}\n", 0, true, {NULL}},
    {HOST "ingress: {trusted_networks: [0.0.0.0/0]}\n", 1, true, {"2:30: warning: open relay: 0.0.0.0/0 lets everybody", "10.1.2.0/24"}},
    {HOST "ingress: {trusted_networks: [\"::/0\"]}\n", 1, true, {"2:30: warning: open relay: ::/0 lets everybody"}},
    {HOST "ingress: {trusted_networks: [8.0.0.0/7]}\n", 1, true, {"open relay: 8.0.0.0/7 is a large part"}},
    {HOST "ingress: {trusted_networks: [8.0.0.0/8]}\n", 1, true, {"8.0.0.0/8 contains other people's addresses"}},
    {HOST "ingress: {trusted_networks: [10.0.0.0/8, 192.168.0.0/16, 127.0.0.0/8, 203.0.113.0/24, \"fd00::/8\"]}\n", 0, true, {NULL}},
    /* restrictions */
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", proxy_networks: [0.0.0.0/0]}]}\n", 1, true, {"2:71: warning: open relay: anyone in 0.0.0.0/0 can claim", "10.0.0.5"}},
    {HOST "ingress: {listeners: [{name: a, address: \"[::1]:25\", proxy_networks: [10.0.0.0/8, 192.0.2.1]}]}\n", 0, true, {NULL}},
    {HOST "ingress: {relay_domains: [a.test, .com]}\n", 1, true, {"2:35: warning: open relay: everybody may send to all domains below .com"}},
    {HOST "ingress: {own_domains: [.co.uk]}\n", 1, true, {"open relay: everybody may send to all domains below .co.uk"}},
    {HOST "ingress: {own_domains: [.example.com, com, .example.de], relay_domains: [.co.example.uk]}\n", 0, true, {NULL}},
    {HOST "ingress: {restrictions: {rcpt: [{if: any, then: relay}]}}\n", 1, true, {"2:49: warning: open relay: any may send to any domain, and everybody is meant", "ingress.trusted_networks"}},
    {HOST "ingress: {dnsbl: [{zone: wl.test, lists: good}], restrictions: {rcpt: [{if: dnswl, then: relay}]}}\n", 1, true, {"warning: open relay: dnswl may send to any domain, and a client with a good reputation is still untrusted"}},
    {HOST "tables: [{name: t, entries: [a OK]}]\ningress: {restrictions: {rcpt: [{if: sender_table, table: t, then: relay}]}}\n", 1, true, {"3:68: warning: open relay: sender_table may send to any domain, and anybody can write any sender"}},
    {HOST "tables: [{name: t, entries: [a OK]}]\ningress: {restrictions: {rcpt: [{if: client_table, table: t, then: relay}]}}\n", 0, true, {NULL}},
    {HOST "tables: [{name: t, type: cidr, entries: [0.0.0.0/0 OK]}]\ningress: {restrictions: {rcpt: [{if: client_table, table: t, then: relay}]}}\n", 1, true, {"3:68: warning: open relay: the table t holds the whole Internet"}},
    {HOST "ingress: {restrictions: {mail: [{if: trusted_network, then: relay}]}}\n", 1, false, {"error: relay is decided at each recipient", "restrictions.rcpt"}},
    {HOST "ingress: {restrictions: {connect: [{if: authenticated}]}}\n", 1, false, {"2:41: error: authenticated is not known at connect", "restrictions.mail"}},
    {HOST "ingress: {restrictions: {data: [{if: unauth_destination}]}}\n", 1, false, {"error: unauth_destination is not known at data", "restrictions.rcpt"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: client_table}]}}\n", 1, false, {"error: client_table needs a table"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: client_table, table: x}]}}\n", 1, false, {"error: there is no table \"x\""}},
    {HOST "ingress: {restrictions: {rcpt: [{if: authenticated, table: x}]}}\n", 1, false, {"error: authenticated asks no table"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: spf, results: [fail, sofftail]}]}}\n", 1, false, {"error: spf has no result \"sofftail\""}},
    {HOST "ingress: {restrictions: {rcpt: [{if: any, then: warn, results: [fail]}]}}\n", 1, false, {"error: any has no results"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: dmarc}]}}\n", 1, false, {"error: dmarc is not known at rcpt"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: any}]}}\n", 1, false, {"error: any needs `then`"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: dnsbl}]}}\n", 1, false, {"error: no DNS list is named", "zen.spamhaus.org"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: unknown_sender}]}}\n", 1, false, {"\"unknown_sender\""}},
    {HOST "ingress: {restrictions: {rcpt: [{if: authenticated, then: reject, code: 450}]}}\n", 1, false, {"error: 450 does not reject"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: authenticated, listeners: [x]}]}}\n", 1, false, {"error: there is no listener \"x\""}},
    {HOST "ingress: {dnsbl: [{zone: a.test, replies: [127.0.0.2, 127.0.0.x]}]}\n", 2, false, {"2:55: error: \"127.0.0.x\" is not a reply pattern"}},
    {HOST "ingress: {screen: {tables: [x]}}\n", 2, false, {"error: there is no table \"x\"", "warning: no listener has a screen"}},
    {HOST "tables: [{name: t, entries: [a OK]}]\ningress: {listeners: [{name: a, address: \"127.0.0.1:25\", screen: true}], screen: {tables: [t]}}\n", 1, false, {"error: t is not a table of networks"}},
    {HOST "ingress: {listeners: [{name: a, address: \"127.0.0.1:25\", kind: private, screen: true}]}\n", 2, false, {"error: a screen would keep our own users waiting"}},
    {HOST "ingress: {listeners: [{name: a, address: \"127.0.0.1:25\", screen: true}], dnsbl: [{zone: bl.example}]}\n", 0, true, {NULL}},
    {HOST "ingress: {greylist: {delay: 1h, retry_window: 1h}}\n", 1, false, {"error: nobody can pass"}},
    {HOST "queue: {retry: []}\n", 1, false, {"2:9: error: no pause between attempts"}},
    {HOST "queue: {retry: [5m, 1m]}\n", 1, true, {"2:21: warning: this pause is shorter than the one before"}},
    {HOST "queue: {lifetime: 1m, delay_warning: 0}\n", 1, true, {"warning: the first pause is not shorter than lifetime"}},
    {HOST "queue: {lifetime: 1h}\n", 1, true, {"warning: no warning is sent: lifetime ends earlier"}},
    {HOST "queue: {free_space: {floor: 2GiB}}\n", 1, false, {"2:29: error: floor is not below low"}},
    {HOST "queue: {trailing: 256MiB}\n", 1, true, {"warning: more log is kept"}},
    {HOST "queue: {hold_time: 1m}\n", 1, true, {"warning: hold_time is shorter than a transaction"}},
    {HOST "queue: {shards: 0}\n", 1, false, {"from 1 to 64"}},
    {HOST "bus: {address: \"tcp://127.0.0.1:1\", bulk_address: \"tcp://127.0.0.1:1\"}\n", 1, false, {"are the same"}},
    {HOST "delivery: {ipv4: false, ipv6: no}\n", 1, false, {"neither IPv4 nor IPv6"}},
    {HOST "delivery: {dns: {ttl_min: 1h, ttl_max: 1m}}\n", 1, false, {"ttl_min is above ttl_max"}},
    {HOST "routes: [{domain: a.b, via: \"lmtp:[imap.mail.svc]:24\"}]\n", 1, true, {"imap.mail.svc is looked up without search domains", "svc.cluster.local"}},
    {HOST "routes: [{domain: \"*\", via: \"[127.0.0.1]:2525\"}]\n", 1, true, {"warning: mail loop: this is our own listener smtp"}},
    {HOST "limits: [{destination: \"[127.0.0.1]:24\"}]\n", 1, true, {"warning: no route has the next hop"}},
    /* policies that can have no effect */
    {HOST "delivery: {tls_policies: [{destination: \"[h.example]:25\", mode: required}]}\n", 1, true,
     {"no route has the next hop [h.example]:25: this policy has no effect"}},
    {HOST "routes: [{domain: a.example, via: \"[h.example]:25\"}]\n"
          "delivery: {tls_policies: [{destination: a.example, mode: none}]}\n", 1, true,
     {"mail for a.example goes by [h.example]:25, whose TLS policy applies: this one has no effect"}},
    {HOST "routes: [{domain: a.example, via: \"[h.example]:25\"}]\n"
          "delivery: {tls_policies: [{destination: a.example, mode: required}, {destination: b.example, mode: none}]}\n", 0, true, {NULL}},
    {HOST "routes: [{domain: a.example, via: \"[h.example]:25\", fallback: [mx]}]\n"
          "delivery: {tls_policies: [{destination: a.example, mode: none}]}\n", 0, true, {NULL}},
    {HOST "routes: [{domain: a.example, via: \"[h.example]:25\"}]\n"
          "delivery: {tls_policies: [{destination: a.example, mode: verified, names: [x.example]}]}\n", 1, true,
     {"these names are ignored"}},
    {HOST "routes: [{domain: a.example, via: \"[h.example]:25\"}]\n"
          "delivery: {tls_policies: [{destination: h.example, mode: required}]}\n", 1, true,
     {"h.example means mail for that domain, not the next hop [h.example]:25"}},
    {HOST "routes: [{domain: a.example, via: \"h.example:25\"}]\nlimits: [{destination: h.example, connections: 1}]\n", 1, true,
     {"h.example means mail for that domain, not the next hop h.example:25"}},
    {HOST "routes: [{domain: a.example, via: \"[h.example]:25\"}]\n"
          "delivery: {tls_policies: [{destination: \"[h.example]\", mode: required}, {destination: \"[H.example]:25\", mode: none}]}\n", 1, true,
     {"[h.example]:25 is the next hop [h.example], which has an entry already"}},
    /* logins: a domain without a route stands for its exchangers */
    {HOST "delivery: {credentials: [{next_hop: a.example, login: x, password_file: /nonexistent/p}]}\n", 1, true,
     {"/nonexistent/p cannot be read: no such file"}},
    {HOST "routes: [{domain: \"*\", via: \"[h.example]:25\"}]\n"
          "delivery: {credentials: [{next_hop: a.example, login: x, password_file: /nonexistent/p}]}\n", 2, true,
     {"no route has the next hop a.example"}},
    {HOST "delivery: {credentials: [{next_hop: a.example, login: x, password_file: /etc/passwd}]}\n", 1, true,
     {"/etc/passwd: others may read the file"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1}]\npools: [{name: empty, sources: []}]\n", 2, true,
     {"no mail leaves from the source a: it is in no pool", "warning: the pool empty has no sources: its mail waits"}},
    {HOST "limits: [{destination: \"[127.0.0.1]:24\"}]\nroutes: [{domain: a.b, via: \"[127.0.0.1]:24\"}]\n", 0, true, {NULL}},
    /* what has no effect */
    {HOST "ingress: {auth: {logins: [{login: a, senders: [a@b.example]}]}}\n", 0, true, {NULL}},
    {HOST "ingress: {auth: {logins: [{login: a, senders: [a@b.example]}], sender_login: off}}\n", 1, true, {"a login may use any sender"}},
    {HOST "ingress: {auth: {logins: [{login: \"a@b\u00fccher.example\"}, {login: a@XN--bcher-kva.example}]}}\n", 1, true,
     {"the entry of line 2 means the same"}},
    {HOST "ingress: {rates: [{by: sender_domain, match: EXAMPLE.com, limit: bytes, rate: 1GiB/h}, {by: sender_domain, limit: bytes, match: example.com, "
          "rate: 2GiB/h}]}\n", 1, true, {"the entry of line 2 means the same"}},
    {HOST "ingress: {dnsbl: [{zone: a.example, weight: 2}]}\n", 1, true, {"no rule asks these lists"}},
    {HOST "ingress: {dnsbl: [{zone: a.example, weight: 2}], restrictions: {rcpt: [{if: dnsbl, score: 3}, {if: dnsbl, score: 2}, {if: dnswl}]}}\n", 2,
     true, {"add up to 2, and it needs 3", "add up to 0, and it needs 1"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: unknown_client, score: 2}, {if: unknown_client, then: warn, text: \"no\"}]}}\n", 2, true,
     {"score applies only to DNS lists", "its result is `warn`"}},
    {HOST "ingress: {restrictions: {rcpt: [{if: any, then: permit}, {if: unknown_client}]}}\n", 1, true, {"this rule is never reached"}},
    {HOST "ingress: {restrictions: {warn_only: [rcpt], rcpt: [{if: any, then: reject}, {if: unknown_client}]}}\n", 0, true, {NULL}},
    /* the cluster */
    {HOST "cluster: {nodes: [{name: a, address: \"tcp://127.0.0.1:7101\"}]}\n", 0, true, {NULL}},
    {HOST "cluster: {nodes: []}\n", 0, true, {NULL}},
    {HOST "cluster: {nodes: [{name: a, address: \"ipc:///x/a\"}, {name: a, address: \"ipc:///x/b\"}]}\n", 2, false,
     {"2:53: error: cluster.nodes already has an entry \"a\"", "warning: 2 nodes tolerate the loss of 0, no more than 1 nodes"}},
    {HOST "cluster: {nodes: [{name: a, address: \"ipc:///x/a\"}], node: b}\n", 1, false,
     {"2:60: error: no node of the cluster is called b"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"10.0.2.9:1080\", login: mail, password: x}}]\n" POOL,
     0, true, {NULL}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"192.0.2.9:1080\", login: mail, password: x}}]\n" POOL,
     1, false, {"the password would cross the internet in clear"}},
    {HOST "ingress: {auth: {dovecot: \"192.0.2.9:12345\"}}\n", 1, false, {"passwords would cross the internet in clear"}},
    {HOST "tables: [{name: t, type: oauth, servers: [\"https://login.example/\"]}]\n", 1, false, {"tokens that are not meant for it"}},
    {HOST "routes: [{domain: a.example, via: \"http://127.0.0.1.example/\", token: x}]\n", 1, false, {"the token is sent in clear"}},
    {HOST "events: {consumers: [{name: a, type: webhook, webhook: {url: \"http://app.example/\", token: 0123456789abcdef}}]}\n", 2, false,
     {"the token would cross the network in clear"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {protocol: proxy_v2}}]\n" POOL, 1, false,
     {"2:11: error: the proxy of the source a has no address", "add proxy.address"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"unix:/run/x\"}}]\n" POOL,
     1, false, {"a proxy can only be reached over TCP"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"proxy:1080\"}}]\n" POOL, 1, true,
     {"warning: \"proxy\" is looked up without search domains"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"192.0.2.9:1080\", login: mail}}]\n" POOL,
     1, false, {"a login without its password"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"192.0.2.9:1080\", password: x}}]\n" POOL,
     1, false, {"a password without its login"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {protocol: proxy_v2, address: \"192.0.2.9:1080\", login: mail, password: x}}]\n" POOL,
     1, false, {"the PROXY protocol has no login"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, gateway: true, proxy: {address: \"192.0.2.9:1080\"}}]\n" POOL,
     1, false, {"the source a has a gateway and a proxy"}},
    /* A file that cannot be read is reported once, not twice. */
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"10.0.2.9:1080\", login: mail, password: \"file:/nowhere/x\"}}]\n" POOL,
     1, true, {"warning: cannot read \"/nowhere/x\": not found, so the source is not used"}},
    {HOST "sources: [{name: a, ipv4: 192.0.2.1, proxy: {address: \"192.0.2.9:0\", login: mail, password: x}}]\n" POOL,
     1, false, {"address"}},
    {HOST "cluster: {nodes: [{name: a}]}\n", 1, false, {"2:19: error: this entry of cluster.nodes has no address"}},
    {HOST "cluster: {nodes: [{name: a, address: \"tcp://127.0.0.1:65534\"}]}\n", 1, false,
     {"2:38: error: no port is left for peer_address"}},
    {HOST "cluster: {nodes: [{name: a, address: \"tcp://127.0.0.1:7101\", bulk_address: \"tcp://127.0.0.1:7103\"}]}\n", 1,
     false, {"2:38: error: tcp://127.0.0.1:7103 is an address of this node already"}},
    {HOST "cluster: {nodes: [{name: a, address: \"ipc:///x/a\"}, {name: b, address: \"ipc:///x/b\", peer_address: "
          "\"ipc:///x/a\"}, {name: c, address: \"ipc:///x/c\"}]}\n", 1, false, {"error: ipc:///x/a is an address of a already"}},
    {HOST "cluster: {nodes: [{name: a, address: \"tcp://10.0.0.1:7101\"}]}\n", 1, false,
     {"2:19: error: a is reached over the network, so it needs a key", "postrider keys new"}},
    {HOST "cluster: {nodes: [{name: a, address: \"tcp://localhost:7101\", peer_address: \"tcp://queue:7\"}]}\n", 1, false,
     {"a is reached over the network"}},
    {HOST "cluster: {nodes: [{name: a, address: \"tcp://10.0.0.1:7101\", key: " KEY_1 "}]}\n", 1, false,
     {"2:66: error: a key of a, but no cluster.keys with ours"}},
    {HOST "cluster: {keys: /k, nodes: [{name: a, address: \"tcp://[fd00::1]:7101\", key: " KEY_1 "}]}\n", 0, true, {NULL}},
    {HOST "cluster: {keys: /k, nodes: [{name: a, address: \"tcp://127.0.0.1:7101\"}]}\n", 1, false,
     {"2:29: error: with cluster.keys every node has its key; a has none"}},
    {HOST "cluster: {keys: /k, nodes: [{name: a, address: \"ipc:///x/a\", key: " KEY_1 "}, {name: b, address: \"ipc:///x/b\", "
          "key: " KEY_1 "}, {name: c, address: \"ipc:///x/c\", key: short}]}\n", 3, false,
     {"error: this is the key of a already", "\"short\" is not a public key", "c has none"}},
    {HOST "cluster: {keys: /k}\n", 1, false, {"2:17: error: keys, but no nodes that they could belong to"}},
    {HOST "cluster: {nodes: [{name: a, address: \"tcp://0.0.0.0:7101\", key: " KEY_1 "}], keys: /k}\n", 3, false,
     {"nobody can connect to tcp://0.0.0.0:7101", "tcp://0.0.0.0:7102", "tcp://0.0.0.0:7103"}},
    {HOST "cluster: {nodes: [{name: a, address: \"ipc:///x/a\"}], node: a}\nbus: {address: \"ipc:///y\"}\n", 1, false,
     {"3:16: error: bus.address is ipc:///y, but cluster.nodes says ipc:///x/a"}},
    /* substitution */
    {HOST "data_dir: ${env:PR_TEST_DIR}/q\n", 0, true, {NULL}},
    {HOST "data_dir: ${env:PR_TEST_UNSET:-/x}\n", 0, true, {NULL}},
    {HOST "queue: {shards: \"${env:PR_TEST_N}\"}\n", 0, true, {NULL}},
    {HOST "data_dir: ${env:PR_TEST_UNSET}\n", 1, false, {"2:11: error: the environment variable PR_TEST_UNSET is not set"}},
    {HOST "data_dir: ${env:9}\n", 1, false, {"is not a valid variable name"}},
    {HOST "data_dir: /x${env:PR\n", 1, false, {"\"${\" is not closed"}},
    {HOST "data_dir: ${x}\n", 1, false, {"\"${x}\" is not known"}},
    {HOST "data_dir: ${file:/nonexistent}\n", 1, false, {"cannot read \"/nonexistent\": not found"}},
    {HOST "data_dir: ${file:/tmp}\n", 1, false, {"cannot read \"/tmp\""}},
    {HOST "${env:PR_TEST_DIR}: x\n", 1, false, {"unknown key \"${env:PR_TEST_DIR}\""}},
};

static void test_cluster_is_filled(void **state)
{
    (void)state;
    struct result r = load(HOST "cluster:\n  node: B\n  nodes:\n    - {name: a, address: \"tcp://[::1]:7101\"}\n"
                                "    - {name: b, address: \"tcp://127.0.0.1:8000\", bulk_address: \"tcp://127.0.0.1:9\", admin: "
                                "\"127.0.0.1:1\"}\n    - {name: c, address: \"ipc:///x/c\", admin: \"127.0.0.1:2\"}\n");
    assert_int_equal(r.rc, PR_OK);
    assert_int_equal(r.c->cluster.n_nodes, 3);
    assert_int_equal(r.c->cluster.self, 1);
    assert_string_equal(r.c->cluster.node, "b");
    const struct pr_conf_node *n = r.c->cluster.nodes;
    assert_string_equal(n[0].bulk_address, "tcp://[::1]:7102");
    assert_string_equal(n[0].peer_address, "tcp://[::1]:7103");
    assert_null(n[0].admin.host);
    assert_null(n[0].admin.unix_path);
    assert_string_equal(n[1].bulk_address, "tcp://127.0.0.1:9");
    assert_string_equal(n[1].peer_address, "tcp://127.0.0.1:8002");
    assert_string_equal(n[2].bulk_address, "ipc:///x/c-bulk");
    assert_string_equal(n[2].peer_address, "ipc:///x/c-peer");
    /* Our node's addresses are those of the bus. */
    assert_string_equal(r.c->bus.address, "tcp://127.0.0.1:8000");
    assert_string_equal(r.c->bus.bulk_address, "tcp://127.0.0.1:9");
    assert_int_equal(r.c->admin.scheduler.port, 1);
    done(&r);
}

static void test_cluster_of_one(void **state)
{
    (void)state;
    struct result r = load(HOST "bus: {address: \"tcp://127.0.0.1:7\"}\nadmin: {scheduler: \"127.0.0.1:8\"}\n");
    assert_int_equal(r.rc, PR_OK);
    assert_int_equal(r.c->cluster.n_listed, 0);
    assert_int_equal(r.c->cluster.n_nodes, 1);
    assert_int_equal(r.c->cluster.self, 0);
    assert_string_equal(r.c->cluster.nodes[0].address, "tcp://127.0.0.1:7");
    assert_string_equal(r.c->cluster.nodes[0].bulk_address, "ipc:///var/lib/postrider/run/bus-bulk");
    assert_string_equal(r.c->cluster.nodes[0].name, r.c->cluster.node);
    assert_null(r.c->cluster.nodes[0].peer_address);
    assert_int_equal(r.c->cluster.nodes[0].admin.port, 8);
    done(&r);
}

/* An ingress on a separate machine is not in the list of nodes. */
static void test_cluster_without_us(void **state)
{
    (void)state;
    struct result r = load(HOST "cluster: {nodes: [{name: not-this-machine, address: \"ipc:///x/a\"}]}\n");
    assert_int_equal(r.rc, PR_OK);
    assert_true(r.c->cluster.self == SIZE_MAX);
    assert_null(r.c->cluster.node);
    assert_string_equal(r.c->bus.address, "ipc:///x/a");
    assert_string_equal(r.c->admin.scheduler.unix_path, "/var/lib/postrider/run/scheduler.http");
    done(&r);
}

static void test_rows(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct result r = load(rows[i].yaml);
        /* The machine's own name may be unknown, which does not matter here. */
        if ((r.rc == PR_OK) != rows[i].ok)
            fail_msg("%s\ngives %d:\n%s", rows[i].yaml, r.rc, pr_buf_cstr(&r.text));
        for (size_t j = 0; j < 4 && rows[i].parts[j] != NULL; j++)
            has(&r, rows[i].parts[j]);
        if (strncmp(rows[i].yaml, HOST, sizeof HOST - 1) == 0 && r.e->n != rows[i].n)
            fail_msg("%s\ngives not %zu messages:\n%s", rows[i].yaml, rows[i].n, pr_buf_cstr(&r.text));
        assert_true((r.c != NULL) == (r.rc == PR_OK));
        done(&r);
    }
}

static void test_substituted_values(void **state)
{
    (void)state;
    struct result r = load(HOST "data_dir: ${env:PR_TEST_DIR}/${env:PR_TEST_N}\n"
                                "ingress: {banner: \"mail.example.com $${env:X} $5 ${env:PR_TEST_UNSET:-a:-b}"
                                " ${env:PR_TEST_UNSET:-c:+d} ${env:PR_TEST_N:+e:-f}${env:PR_TEST_UNSET:+g}\"}\n"
                                "queue: {shards: \"${env:PR_TEST_N}\"}\n");
    assert_int_equal(r.rc, PR_OK);
    assert_string_equal(r.c->data_dir, "/srv/mail/7");
    assert_string_equal(r.c->ingress.banner, "mail.example.com ${env:X} $5 a:-b c:+d e:-f");
    assert_int_equal(r.c->queue.shards, 7);
    done(&r);
}

static void test_file_relative_to_configuration(void **state)
{
    (void)state;
    char dir[] = "/tmp/pr_conf_XXXXXX";
    assert_non_null(mkdtemp(dir));
    struct pr_buf conf = {0}, value = {0};
    pr_buf_printf(&conf, "%s/c.yaml", dir);
    pr_buf_printf(&value, "%s/name", dir);
    FILE *f = fopen(pr_buf_cstr(&conf), "w");
    (void)fputs("hostname: ${file:name}\n", f);
    (void)fclose(f);
    f = fopen(pr_buf_cstr(&value), "w");
    (void)fputs("from.file.example\r\n", f);
    (void)fclose(f);
    struct pr_config *c = NULL;
    assert_int_equal(pr_config_load(pr_buf_cstr(&conf), &c, NULL), PR_OK);
    assert_string_equal(c->hostname, "from.file.example");
    pr_config_unref(c);
    (void)unlink(pr_buf_cstr(&conf));
    (void)unlink(pr_buf_cstr(&value));
    (void)rmdir(dir);
    pr_buf_fini(&conf);
    pr_buf_fini(&value);
}

static void test_missing_file(void **state)
{
    (void)state;
    struct result r = {0};
    assert_int_equal(pr_config_load("/nonexistent/c.yaml", &r.c, &r.e), PR_EIO);
    pr_conf_errors_render(r.e, &r.text);
    has(&r, "/nonexistent/c.yaml: error: cannot read the file: No such file");
    assert_null(r.c);
    done(&r);
}

static void test_defaults(void **state)
{
    (void)state;
    struct pr_config *c = NULL;
    assert_int_equal(pr_config_load(NULL, &c, NULL), PR_OK);
    assert_non_null(c->hostname);
    assert_string_equal(c->runtime_dir, "/var/lib/postrider/run");
    assert_string_equal(c->bus.address, "ipc:///var/lib/postrider/run/bus");
    assert_string_equal(c->admin.scheduler.unix_path, "/var/lib/postrider/run/scheduler.http");
    assert_int_equal(c->ingress.n_listeners, 1);
    assert_string_equal(c->ingress.listeners[0].name, "smtp");
    assert_string_equal(c->ingress.listeners[0].address.host, "127.0.0.1");
    assert_int_equal(c->ingress.listeners[0].address.port, 2525);
    assert_true(c->ingress.listeners[0].pipelining);
    assert_true(c->ingress.listeners[0].normalize_line_endings);
    assert_false(c->ingress.listeners[0].strict_envelopes);
    /* Never an open relay by default. */
    assert_int_equal(c->ingress.n_trusted_networks, 0);
    assert_int_equal(c->ingress.message_size_max, 25 << 20);
    assert_int_equal(c->ingress.command_line_max, 4096);
    assert_int_equal(c->ingress.min_rate_bytes_per_s, 500);
    assert_int_equal(c->queue.lifetime_ms, 5ULL * 86400000);
    assert_int_equal(c->queue.n_retry, 8);
    assert_int_equal(c->queue.retry_ms[7], 4 * 3600000);
    assert_int_equal(c->queue.retry_jitter_percent, 25);
    assert_int_equal(c->delivery.tls, PR_TLS_OPPORTUNISTIC);
    assert_int_equal(c->delivery.smtp_port, 25);
    assert_int_equal(c->delivery.n_refused_networks, 9);
    assert_null(c->delivery.ehlo);
    pr_config_unref(c);
}

/* Limits on what a peer can send or hold, and for how long (RFC 5321 4.5.3 and more): the defaults must be safe without configuration. */
static void test_default_limits(void **state)
{
    enum { SECOND = 1000, MIN = 60 * SECOND };
    (void)state;
    struct pr_config *c = NULL;
    assert_int_equal(pr_config_load(NULL, &c, NULL), PR_OK);
    const struct {
        uint64_t is, wanted;
    } limits[] = {
        {c->ingress.recipients_max, 1000},
        {c->ingress.hops_max, 100},
        {c->ingress.header_max, 102400},
        {c->ingress.errors_soft, 10},
        {c->ingress.errors_hard, 20},
        {c->ingress.harmless_max, 100},
        {c->ingress.auth.failures_per_connection, 3},
        {c->ingress.listeners[0].max_connections_per_client, 0}, /* half of all */
        {c->ingress.http.max_connections_per_client, 0},
        {c->ingress.command_timeout_ms, 5 * MIN},
        {c->ingress.tls_timeout_ms, 30 * SECOND},
        {c->ingress.stress.command_timeout_ms, 10 * SECOND},
        {c->ingress.stress.errors_hard, 1},
        {c->ingress.stress.harmless_max, 1},
        {c->delivery.connect_timeout_ms, 30 * SECOND},
        {c->delivery.greeting_timeout_ms, 5 * MIN},
        {c->delivery.command_timeout_ms, 5 * MIN},
        {c->delivery.data_timeout_ms, 2 * MIN},
        {c->delivery.block_timeout_ms, 3 * MIN},
        {c->delivery.dot_timeout_ms, 10 * MIN},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(limits); i++)
        if (limits[i].is != limits[i].wanted)
            fail_msg("row %zu: %llu", i, (unsigned long long)limits[i].is);
    pr_config_unref(c);
}

static void test_limits_of_the_file(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    for (unsigned i = 0; i < 2 * CONF_DEPTH_MAX; i++)
        pr_buf_char(&b, '[');
    struct result r = load(pr_buf_cstr(&b));
    has(&r, "nested deeper than 32 levels");
    done(&r);
    pr_buf_clear(&b);
    pr_buf_str(&b, "a: [");
    for (unsigned i = 0; i < 2 * CONF_NODES_MAX; i++)
        pr_buf_str(&b, "1,");
    pr_buf_str(&b, "1]\n");
    r = load(pr_buf_cstr(&b));
    has(&r, "more than 500000 values");
    done(&r);
    pr_buf_clear(&b);
    while (b.len <= CONF_FILE_MAX)
        pr_buf_str(&b, "# 4 MiB of comments are no configuration\n");
    r = load(pr_buf_cstr(&b));
    has(&r, "larger than 4194304 bytes");
    assert_int_equal(r.e->n, 1);
    done(&r);
    pr_buf_fini(&b);
}

static void test_many_errors_are_counted(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_buf_str(&b, HOST "queue: {retry: [");
    for (unsigned i = 0; i < PR_CONF_MESSAGES_MAX + 50; i++)
        pr_buf_str(&b, "5,\n");
    pr_buf_str(&b, "5m]}\n");
    struct result r = load(pr_buf_cstr(&b));
    assert_int_equal(r.rc, PR_EPARSE);
    assert_int_equal(r.e->n, PR_CONF_MESSAGES_MAX);
    assert_int_equal(r.e->n_errors, PR_CONF_MESSAGES_MAX + 50);
    has(&r, "... and 50 more");
    done(&r);
    pr_buf_fini(&b);
}

/* Tabs and characters of several bytes before the column; control bytes never reach the terminal. */
static void test_caret(void **state)
{
    (void)state;
    struct result r = load(HOST "log: {\"l\xc3\xa9vel\": \tx}\n");
    has(&r, "    log: {\"l\xc3\xa9vel\": \tx}\n          ^\n");
    done(&r);
    r = load(HOST "log: {level:   \t\"\xc3\xa9\"}\n");
    has(&r, "    log: {level:   \t\"\xc3\xa9\"}\n                   \t^\n");
    done(&r);
    r = load(HOST "log: {level: \"a\\e[31m\"}\n");
    has(&r, "\"a?[31m\" is not a value");
    assert_true(pr_slice_find(pr_buf_slice(&r.text), '\x1b') == SIZE_MAX);
    done(&r);
}

static void test_unix_paths_fit(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_buf_str(&b, HOST "data_dir: /");
    for (unsigned i = 0; i < 100; i++)
        pr_buf_char(&b, 'd');
    pr_buf_char(&b, '\n');
    struct result r = load(pr_buf_cstr(&b));
    assert_int_equal(r.rc, PR_EPARSE);
    has(&r, "the path of a unix socket has at most 107 bytes");
    done(&r);
    pr_buf_fini(&b);
}

/* Checks the table of settings itself, on which the other tests and all its users rely. */
static void test_schema_table(void **state)
{
    (void)state;
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        assert_ptr_equal(pr_conf_schema_find(&pr_conf_schema, item->path), item); /* no path twice */
        assert_true(item->help != NULL && item->help[strlen(item->help) - 1] == '.');
        bool has_parent = pr_conf_item_is_child(item, NULL);
        for (size_t j = 0; j < i; j++)
            has_parent = has_parent || pr_conf_item_is_child(item, &pr_conf_schema.items[j]);
        if (!has_parent)
            fail_msg("%s stands before its section", item->path);
        if (item->type != CONF_SECTION && item->size == 0)
            fail_msg("%s has no field", item->path);
        if (item->type == CONF_DURATION && item->scale == 0)
            fail_msg("%s has no scale", item->path);
        if (item->def == NULL || (item->flags & CONF_F_LIST))
            continue;
        /* `show --non-default` compares texts: the default must be in its canonical form. */
        union {
            uint64_t u;
            char *s;
            struct pr_rate r;
        } field = {0};
        struct pr_arena arena = {0};
        struct conf_fault f = {0};
        struct pr_buf b = {0};
        struct conf_input in = {.text = pr_slice_str(item->def), .plain = true};
        assert_int_equal(pr_conf_value_parse(item, &in, &arena, &field, &f), PR_OK);
        (void)pr_conf_value_text(item, &field, &b);
        assert_string_equal(pr_buf_cstr(&b), item->def);
        pr_buf_fini(&b);
        pr_conf_fault_fini(&f);
        pr_arena_fini(&arena);
    }
}

static int setup(void **state)
{
    (void)state;
    (void)setenv("PR_TEST_DIR", "/srv/mail", 1);
    (void)setenv("PR_TEST_N", "7", 1);
    (void)unsetenv("PR_TEST_UNSET");
    return 0;
}

/* Behind a proxy or a Kubernetes node, unknown clients have addresses of the cluster. */
static void test_trusted_pods(void **state)
{
    (void)state;
    assert_int_equal(setenv("POSTRIDER_POD_IP", "10.42.1.7", 1), 0);
    assert_int_equal(setenv("POSTRIDER_NODE_IP", "192.168.3.4", 1), 0);
    struct result pods = load(HOST "ingress: {trusted_networks: [10.42.0.0/16]}\n");
    struct result nodes = load(HOST "ingress: {trusted_networks: [192.168.3.0/24]}\n");
    struct result others = load(HOST "ingress: {trusted_networks: [10.41.0.0/16]}\n");
    assert_int_equal(unsetenv("POSTRIDER_POD_IP") | unsetenv("POSTRIDER_NODE_IP"), 0);
    assert_non_null(strstr(pr_buf_cstr(&pods.text), "2:30: warning: 10.42.0.0/16 contains pods or nodes, like 10.42.1.7"));
    assert_non_null(strstr(pr_buf_cstr(&nodes.text), "like 192.168.3.4"));
    assert_int_equal(others.e->n, 0);
    done(&pods);
    done(&nodes);
    done(&others);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_trusted_pods),
        cmocka_unit_test(test_rows),
        cmocka_unit_test(test_cluster_is_filled),
        cmocka_unit_test(test_cluster_of_one),
        cmocka_unit_test(test_cluster_without_us),
        cmocka_unit_test(test_substituted_values),
        cmocka_unit_test(test_file_relative_to_configuration),
        cmocka_unit_test(test_missing_file),
        cmocka_unit_test(test_defaults), cmocka_unit_test(test_default_limits),
        cmocka_unit_test(test_limits_of_the_file),
        cmocka_unit_test(test_many_errors_are_counted),
        cmocka_unit_test(test_caret),
        cmocka_unit_test(test_unix_paths_fit),
        cmocka_unit_test(test_schema_table),
    };
    return cmocka_run_group_tests(tests, setup, NULL);
}

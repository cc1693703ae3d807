/* rows.inc - the kinds of replicated rows (rows.h): ROW(kind, key, codec, placement, time, hook).
 *
 * key        a final * stands for the row's name
 * codec      names the member of struct pr_row. New rows use PROTO. Released ones keep their form: LE64, a series of
 *            numbers, or BYTES, which their owner encodes
 * placement  the shards whose leaders accept a write of it: ANY, HOMES or ZERO
 * time       a TIMED row depends on the queue's clock, so a shard that has one is not empty (shard_clock.c)
 * hook       lets the leader act on a change that another thread or node writes (shard_writes.c) */
ROW(CLUSTER,    "cluster",               BYTES,           ANY,   TIMELESS, NULL) /* common/wire/cluster.h */
ROW(MEMBERS,    "members",               BYTES,           ANY,   TIMELESS, NULL) /* shard_members.c */
ROW(OUTAGES,    "outages",               PROTO(outages),  ANY,   TIMELESS, NULL) /* shard_clock.c */
ROW(NOTHING,    "nothing",               BYTES,           ANY,   TIMELESS, NULL) /* never stored: deleting it is a barrier */
ROW(QUARANTINE, "quarantine/*",          BYTES,           ANY,   TIMED,    NULL) /* by message id: the reason */
ROW(SUSPENSION, "suspend*",              BYTES,           ANY,   TIMED,    sched_shard_suspend_write) /* suspension.h */
ROW(OVERRIDE,   "limits*",               BYTES,           ANY,   TIMED,    sched_shard_suspend_write) /* suspension.h */
ROW(SILENCE,    "silence/*",             BYTES,           HOMES, TIMED,    NULL) /* silence.h */
ROW(PUBLISHED,  "home/*",                BYTES,           ZERO,  TIMED,    NULL) /* published.h */
ROW(COPY_INDEX, "copied",                LE64(number),    ANY,   TIMELESS, NULL) /* shard_copies.c */
ROW(COPY_HASH,  "copied/*",              LE64(number),    ANY,   TIMELESS, NULL) /* by the key of the copy */
ROW(COPY_DONE,  "copied-all",            LE64(number),    ANY,   TIMELESS, NULL) /* a new shard has had all copies */
ROW(IN_FORCE,   "copied-in-force",       PROTO(in_force), ANY,   TIMELESS, sched_shard_confirm_write) /* 0.3.0 takes this prefix as timeless */
ROW(CONFIRMED,  "suppression/confirmed", LE64(number),    ANY,   TIMELESS, sched_shard_confirm_write) /* confirmations.h */
ROW(HELD_TERM,  "held",                  LE64(number),    HOMES, TIMELESS, NULL) /* shard_held.c */
ROW(HELD,       "held/*",                BYTES,           HOMES, TIMELESS, NULL) /* by holder and part */
ROW(LEARNED,    "learned/*",             PROTO(learned),  HOMES, TIMELESS, NULL) /* by pool and destination */
ROW(KEEPER,     "keeper/*",              LE64(number),    ANY,   TIMELESS, NULL) /* by home: its latest epoch */
ROW(BUDGET,     "budget/*",              LE64(budget),    HOMES, TIMED,    NULL) /* quota_rows.c */
ROW(WARMUP,     "warmup/*",              BYTES,           HOMES, TIMED,    NULL) /* by source and budget */
ROW(LENT,       "lent/*",                BYTES,           HOMES, TIMED,    NULL) /* by the shard that borrows */
ROW(TENANTS,    "stored-tenants",        BYTES,           ANY,   TIMED,    NULL) /* shard_tenants.c */
ROW(BALANCE,    "balance/*",             BYTES,           HOMES, TIMED,    NULL) /* balance_pages.h */
ROW(POSITION,   "position/*",            BYTES,           ANY,   TIMELESS, NULL) /* position.h, shard_position.h */
ROW(WEBHOOKS,   "webhooks/*",            BYTES,           ANY,   TIMED,    NULL) /* fanout_rows.c */
ROW(WAITING,    "waiting/*",             PROTO(waiting),  ZERO,  TIMELESS, NULL) /* by shard */
ROW(GUARD,      "guard/*",               LE64(guard),     ZERO,  TIMED,    NULL) /* by tenant or campaign */

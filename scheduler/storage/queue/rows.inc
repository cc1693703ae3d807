/* rows.inc - the kinds of replicated rows (rows.h): ROW(kind, family, key, codec, placement, time, hook).
 *
 * family     GATE rows are in memory, and written as rows. DEDUP rows may be millions, and only their own commands
 *            write them, so time and hook do not apply. Their keys begin with 0xff (keyspace.h)
 * key        a final * stands for the row's name
 * codec      names the member of struct pr_row. New rows use PROTO. Released ones keep their form: LE64, a series of
 *            numbers, or BYTES, which their owner encodes
 * placement  the shards whose leaders accept a write of it: ANY, HOMES or ZERO. COPIED is ZERO, and every other
 *            leader copies the row unchanged into its own shard, through the hook (shard_copies.c)
 * time       a TIMED row depends on the queue's clock, so a shard that has one is not empty (shard_clock.c)
 * hook       lets the leader act on a change that another thread or node writes (shard_writes.c) */
ROW(CLUSTER,    GATE, "cluster",               BYTES,           ANY,   TIMELESS, NULL) /* common/wire/cluster.h */
ROW(MEMBERS,    GATE, "members",               BYTES,           ANY,   TIMELESS, NULL) /* shard_members.c */
ROW(OUTAGES,    GATE, "outages",               PROTO(outages),  ANY,   TIMELESS, NULL) /* shard_clock.c */
ROW(NOTHING,    GATE, "nothing",               BYTES,           ANY,   TIMELESS, NULL) /* never stored: deleting it is a barrier */
ROW(QUARANTINE, GATE, "quarantine/*",          BYTES,           ANY,   TIMED,    NULL) /* by message id: the reason */
ROW(SUSPENSION, GATE, "suspend*",              BYTES,           ANY,   TIMED,    sched_shard_suspend_write) /* suspension.h */
ROW(OVERRIDE,   GATE, "limits*",               BYTES,           ANY,   TIMED,    sched_shard_suspend_write) /* suspension.h */
ROW(STOPS_TAG,  GATE, "stops-tag",             PROTO(mark),     ZERO,  TIMELESS, NULL) /* changes with any of these two */
ROW(ANNOUNCED,  GATE, "announced/*",           PROTO(mark),     ZERO,  TIMED,    NULL) /* shard_announce.c */
ROW(TOMBSTONE,  GATE, "deleting/*",            PROTO(tombstone), ZERO, TIMELESS, NULL) /* tombstone.h */
ROW(STEP_DONE,  GATE, "deleting-done/*",       PROTO(mark),     ZERO,  TIMELESS, NULL)
ROW(FORMER,     GATE, "former/*",              PROTO(tombstone), ZERO, TIMELESS, NULL)
ROW(FORMER_ALL, GATE, "former-all",            PROTO(mark),     ZERO,  TIMELESS, NULL)
ROW(KEY_SAVED,  GATE, "master-key-saved/*",    PROTO(mark),     ZERO,  TIMELESS, NULL) /* saved_keys.h */
ROW(SILENCE,    GATE, "silence/*",             BYTES,           HOMES, TIMED,    NULL) /* silence.h */
ROW(LIFT,       GATE, "lift/*",                BYTES,           HOMES, TIMELESS, sched_shard_silences_write)
ROW(PROBE,      GATE, "probe/*",               BYTES,           HOMES, TIMELESS, sched_shard_silences_write)
ROW(PUBLISHED,  GATE, "home/*",                BYTES,           ZERO,  TIMED,    NULL) /* published.h */
ROW(COPY_INDEX, GATE, "copied",                LE64(number),    ANY,   TIMELESS, NULL) /* shard_copies.c */
ROW(COPY_HASH,  GATE, "copied/*",              LE64(number),    ANY,   TIMELESS, NULL) /* by the key of the copy */
ROW(COPY_DONE,  GATE, "copied-all",            LE64(number),    ANY,   TIMELESS, NULL) /* a new shard has had all copies */
ROW(IN_FORCE,   GATE, "copied-in-force",       PROTO(in_force), ANY,   TIMELESS, sched_shard_confirm_write) /* 0.3.0 takes this prefix as timeless */
ROW(CONFIRMED,  GATE, "suppression/confirmed", LE64(number),    ANY,   TIMELESS, sched_shard_confirm_write) /* confirmations.h */
ROW(ERASURE,    GATE, "erasure/*",             PROTO(erasure),  ZERO,  TIMELESS, NULL) /* these four: erasure_rows.h */
ROW(ERASING,    GATE, "erasing/*",             PROTO(erasure),  COPIED, TIMELESS, NULL)
ROW(ERASED,     GATE, "erased/*",              PROTO(erasure),  ZERO,  TIMELESS, NULL)
ROW(HASH_KEY,   GATE, "erasure-key",           BYTES,           COPIED, TIMELESS, NULL)
ROW(SUPPRESSION_CURSOR, GATE, "suppression/indexed", BYTES,     ANY,   TIMELESS, NULL) /* suppress_index.h */
ROW(HELD_TERM,  GATE, "held",                  LE64(number),    HOMES, TIMELESS, NULL) /* shard_held.c */
ROW(HELD,       GATE, "held/*",                BYTES,           HOMES, TIMELESS, NULL) /* by holder and part */
ROW(LEARNED,    GATE, "learned/*",             PROTO(learned),  HOMES, TIMELESS, NULL) /* by pool and destination */
ROW(KEEPER,     GATE, "keeper/*",              LE64(number),    ANY,   TIMELESS, NULL) /* by home: its latest epoch */
ROW(BUDGET,     GATE, "budget/*",              LE64(budget),    HOMES, TIMED,    sched_shard_budget_write) /* quota_rows.c */
ROW(WARMUP,     GATE, "warmup/*",              BYTES,           HOMES, TIMED,    NULL) /* by source and budget */
ROW(LENT,       GATE, "lent/*",                BYTES,           HOMES, TIMED,    NULL) /* by the shard that borrows */
ROW(TENANTS,    GATE, "stored-tenants",        BYTES,           ANY,   TIMED,    NULL) /* shard_tenants.c */
ROW(INDEXED,    GATE, "indexed",               LE64(number),    ANY,   TIMELESS, NULL) /* tenant_mail.h */
ROW(QUEUED,     GATE, "queued/*",              PROTO(queued_page), ZERO, TIMELESS, NULL) /* by shard: queued.h */
ROW(BALANCE,    GATE, "balance/*",             BYTES,           HOMES, TIMED,    NULL) /* balance_pages.h */
ROW(POSITION,   GATE, "position/*",            BYTES,           ANY,   TIMELESS, NULL) /* position.h, shard_position.h */
ROW(WEBHOOKS,   GATE, "webhooks/*",            BYTES,           ANY,   TIMED,    NULL) /* fanout_rows.c */
ROW(WAITING,    GATE, "waiting/*",             PROTO(waiting),  ZERO,  TIMELESS, NULL) /* by shard */
ROW(GUARD,      GATE, "guard/*",               LE64(guard),     ZERO,  TIMED,    NULL) /* by tenant or campaign */

ROW(TENANT_MESSAGE,   DEDUP, "\377am*", BYTES, ANY,  TIMED, NULL) /* tenant_mail.h */
ROW(TENANT_TOTALS,    DEDUP, "\377at*", PROTO(queued), ANY, TIMED, NULL)
ROW(DICTIONARY_USE,   DEDUP, "\377c*",  BYTES, ANY,  TIMED, NULL) /* dictionary_rows.h */
ROW(JOURNAL,          DEDUP, "\377j*",  BYTES, ANY,  TIMED, NULL) /* journal_rows.h */
ROW(REQUEST,          DEDUP, "\377k*",  BYTES, ANY,  TIMED, NULL) /* apply/fsm_requests.h */
ROW(IMPORT,           DEDUP, "\377m*",  BYTES, ANY,  TIMED, NULL)
ROW(NOTE,             DEDUP, "\377n*",  BYTES, ANY,  TIMED, NULL) /* apply/fsm_notes.c */
ROW(NOTE_END,         DEDUP, "\377u*",  BYTES, ANY,  TIMED, NULL) /* by until_ms and name */
ROW(CUSTOMER,         DEDUP, "\377oo*", BYTES, ZERO, TIMED, NULL) /* customer_rows.h */
ROW(CUSTOMER_OWNED,   DEDUP, "\377ot*", BYTES, ZERO, TIMED, NULL)
ROW(CUSTOMER_NEWS,    DEDUP, "\377on*", BYTES, ZERO, TIMED, NULL)
ROW(CUSTOMER_OUTCOME, DEDUP, "\377oc*", BYTES, ZERO, TIMED, NULL)
ROW(CUSTOMER_COMMIT,  DEDUP, "\377or*", BYTES, ZERO, TIMED, NULL)
ROW(SUPPRESSION,      DEDUP, "\377sa*", BYTES, ANY,  TIMED, NULL) /* suppress_row.h */
ROW(SUPPRESSION_SPACE, DEDUP, "\377sc*", LE64(number), ANY, TIMED, NULL) /* suppress_index.h */
ROW(SUPPRESSION_OWNED, DEDUP, "\377st*", BYTES, ANY, TIMED, NULL)
ROW(SUPPRESSION_END,  DEDUP, "\377su*", BYTES, ANY,  TIMED, NULL)
ROW(STATS,            DEDUP, "\377z*",  BYTES, ZERO, TIMED, NULL) /* stats_rows.h */

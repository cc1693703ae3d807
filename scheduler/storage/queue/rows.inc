/* rows.inc - the kinds of replicated rows (rows.h):
 * ROW(kind, family, key, codec, placement, time, journalled, addresses, hook).
 *
 * family     GATE rows are in memory, and written as rows. DEDUP rows may be millions, and only their own commands
 *            write them, so time and hook do not apply. Their keys begin with 0xff (keyspace.h)
 * key        a final * stands for the row's name
 * codec      names the member of struct pr_row. New rows use PROTO. Released ones keep their form: LE64, a series of
 *            numbers, or BYTES, which their owner encodes
 * placement  the shards whose leaders accept a write of it: ANY, HOMES or ZERO. COPIED is ZERO, and every other
 *            leader copies the row unchanged into its own shard, through the hook (shard_copies.c)
 * time       a TIMED row depends on the queue's clock, so a shard that has one is not empty (shard_clock.c)
 * journalled YES: each write goes to the backups' journal. OWN: the command that changes it does. NO: a restore has
 *            it as it was in the backup
 * addresses  YES: it may quote a recipient, and an erasure masks that. OWN: an erasure has a step of its own for it
 * hook       lets the leader act on a change that another thread or node writes (shard_writes.c) */
/* common/wire/cluster.h */
ROW(CLUSTER,    GATE, "cluster",               BYTES,           ANY,   TIMELESS, NO,  NO,  NULL)
ROW(MEMBERS,    GATE, "members",               BYTES,           ANY,   TIMELESS, NO,  NO,  NULL) /* shard_members.c */
ROW(OUTAGES,    GATE, "outages",               PROTO(outages),  ANY,   TIMELESS, NO,  NO,  NULL) /* shard_clock.c */
/* never stored: deleting it is a barrier */
ROW(NOTHING,    GATE, "nothing",               BYTES,           ANY,   TIMELESS, NO,  NO,  NULL)
/* by message id: the reason */
ROW(QUARANTINE, GATE, "quarantine/*",          BYTES,           ANY,   TIMED,    NO,  NO,  NULL)
/* suspension.h */
ROW(SUSPENSION, GATE, "suspend*",              BYTES,           ANY,   TIMED,    YES, NO,  sched_shard_suspend_write)
/* suspension.h */
ROW(OVERRIDE,   GATE, "limits*",               BYTES,           ANY,   TIMED,    YES, NO,  sched_shard_suspend_write)
/* changes with any of these two */
ROW(STOPS_TAG,  GATE, "stops-tag",             PROTO(mark),     ZERO,  TIMELESS, YES, NO,  NULL)
ROW(ANNOUNCED,  GATE, "announced/*",           PROTO(mark),     ZERO,  TIMED,    YES, NO,  NULL) /* shard_announce.c */
ROW(TOMBSTONE,  GATE, "deleting/*",            PROTO(tombstone), ZERO, TIMELESS, YES, NO,  NULL) /* tombstone.h */
ROW(STEP_DONE,  GATE, "deleting-done/*",       PROTO(mark),     ZERO,  TIMELESS, YES, NO,  NULL)
ROW(FORMER,     GATE, "former/*",              PROTO(tombstone), ZERO, TIMELESS, YES, NO,  NULL)
ROW(FORMER_ALL, GATE, "former-all",            PROTO(mark),     ZERO,  TIMELESS, NO,  NO,  NULL)
ROW(HOLDERS,    GATE, "holders/*",             PROTO(holders),  ZERO,  TIMELESS, YES, NO,  NULL) /* by sending domain */
ROW(KEY_SAVED,  GATE, "master-key-saved/*",    PROTO(mark),     ZERO,  TIMELESS, NO,  NO,  NULL) /* saved_keys.h */
/* these three: timeline.h */
ROW(RUNS,       GATE, "journal-runs",          PROTO(runs),     ANY,   TIMELESS, NO,  NO,  NULL)
ROW(EPOCH,      GATE, "journal-epoch",         PROTO(mark),     ANY,   TIMELESS, NO,  NO,  NULL)
ROW(FENCE,      GATE, "journal-fence",         PROTO(fence),    ZERO,  TIMELESS, NO,  NO,  NULL)
ROW(SILENCE,    GATE, "silence/*",             BYTES,           HOMES, TIMED,    NO,  YES, NULL) /* silence.h */
ROW(LIFT,       GATE, "lift/*",                BYTES,           HOMES, TIMELESS, NO,  NO,  sched_shard_silences_write)
ROW(PROBE,      GATE, "probe/*",               BYTES,           HOMES, TIMELESS, NO,  NO,  sched_shard_silences_write)
ROW(PUBLISHED,  GATE, "home/*",                BYTES,           ZERO,  TIMED,    NO,  YES, NULL) /* published.h */
ROW(COPY_INDEX, GATE, "copied",                LE64(number),    ANY,   TIMELESS, NO,  NO,  NULL) /* shard_copies.c */
/* by the key of the copy */
ROW(COPY_HASH,  GATE, "copied/*",              LE64(number),    ANY,   TIMELESS, YES, NO,  NULL)
/* a new shard has had all copies */
ROW(COPY_DONE,  GATE, "copied-all",            LE64(number),    ANY,   TIMELESS, NO,  NO,  NULL)
ROW(IN_FORCE,   GATE, "copied-in-force",       PROTO(in_force), ANY,   TIMELESS, NO,  NO,  sched_shard_confirm_write)
/* confirmations.h */
ROW(CONFIRMED,  GATE, "suppression/confirmed", LE64(number),    ANY,   TIMELESS, NO,  NO,  sched_shard_confirm_write)
/* these four: erasure_rows.h */
ROW(ERASURE,    GATE, "erasure/*",             PROTO(erasure),  ZERO,  TIMELESS, OWN, NO,  NULL)
ROW(ERASING,    GATE, "erasing/*",             PROTO(erasure),  COPIED, TIMELESS, OWN, NO,  NULL)
ROW(ERASED,     GATE, "erased/*",              PROTO(erasure),  ZERO,  TIMELESS, NO,  NO,  NULL)
ROW(HASH_KEY,   GATE, "erasure-key",           BYTES,           COPIED, TIMELESS, OWN, NO,  NULL)
ROW(SUPPRESSION_CURSOR, GATE, "suppression/indexed", BYTES,     ANY,   TIMELESS, NO,  NO,  NULL) /* suppress_index.h */
ROW(HELD_TERM,  GATE, "held",                  LE64(number),    HOMES, TIMELESS, NO,  NO,  NULL) /* shard_held.c */
/* by holder and part */
ROW(HELD,       GATE, "held/*",                BYTES,           HOMES, TIMELESS, NO,  NO,  NULL)
/* by pool and destination */
ROW(LEARNED,    GATE, "learned/*",             PROTO(learned),  HOMES, TIMELESS, NO,  YES, NULL)
/* by home: its latest epoch */
ROW(KEEPER,     GATE, "keeper/*",              LE64(number),    ANY,   TIMELESS, NO,  NO,  NULL)
/* quota_rows.c */
ROW(BUDGET,     GATE, "budget/*",              LE64(budget),    HOMES, TIMED,    NO,  NO,  sched_shard_budget_write)
/* by source and budget */
ROW(WARMUP,     GATE, "warmup/*",              BYTES,           HOMES, TIMED,    NO,  YES, sched_shard_warmup_write)
/* these two: budget_rows.h */
ROW(WARMUP_COPY, GATE, "warmup-copy/*",        BYTES,           ZERO,  TIMELESS, NO,  NO,  NULL)
ROW(BY_VOLUME,  GATE, "warmup-by-volume",      PROTO(mark),     ZERO,  TIMELESS, NO,  NO,  NULL)
/* by shard: backlog.h */
ROW(BACKLOG,    GATE, "backlog/*",             BYTES,           ZERO,  TIMELESS, NO,  NO,  NULL)
/* by the shard that borrows */
ROW(LENT,       GATE, "lent/*",                BYTES,           HOMES, TIMED,    NO,  NO,  NULL)
ROW(TENANTS,    GATE, "stored-tenants",        BYTES,           ANY,   TIMED,    NO,  NO,  NULL) /* shard_tenants.c */
ROW(INDEXED,    GATE, "indexed",               LE64(number),    ANY,   TIMELESS, NO,  NO,  NULL) /* tenant_mail.h */
/* by shard: queued.h */
ROW(QUEUED,     GATE, "queued/*",              PROTO(queued_page), ZERO, TIMELESS, NO,  NO,  NULL)
ROW(BALANCE,    GATE, "balance/*",             BYTES,           HOMES, TIMED,    NO,  NO,  NULL) /* balance_pages.h */
/* position.h, shard_position.h */
ROW(POSITION,   GATE, "position/*",            BYTES,           ANY,   TIMELESS, NO,  NO,  NULL)
ROW(EVENTS_GONE, GATE, "events-gone",          BYTES,           ANY,   TIMELESS, NO,  NO,  NULL) /* retention.c */
ROW(WEBHOOKS,   GATE, "webhooks/*",            BYTES,           ANY,   TIMED,    NO,  NO,  NULL) /* fanout_rows.c */
ROW(WAITING,    GATE, "waiting/*",             PROTO(waiting),  ZERO,  TIMELESS, NO,  NO,  NULL) /* by shard */
ROW(NOTIFIED,   GATE, "notified",              BYTES,           ZERO,  TIMELESS, NO,  NO,  NULL) /* notifier.h */
ROW(OBJECTIVE,  GATE, "objective",             PROTO(objective), ANY,  TIMELESS, NO,  NO,  NULL) /* shard_objective.c */
/* by time and part: scheduler/api/audit */
ROW(AUDIT,      GATE, "audit/*",               PROTO(audit),    ZERO,  TIMELESS, YES, OWN, NULL)
/* by tenant or campaign */
ROW(GUARD,      GATE, "guard/*",               LE64(guard),     ZERO,  TIMED,    YES, NO,  NULL)
/* these two: campaign_rows.h */
ROW(CAMPAIGNS_COUNTED, GATE, "campaigns-counted", LE64(number), ANY,   TIMELESS, NO,  NO,  NULL)
ROW(SUBMITTED,  GATE, "campaign-submitted/*",  PROTO(mark),     ZERO,  TIMELESS, NO,  NO,  NULL)
ROW(HOURS,      GATE, "campaign-hours/*",      PROTO(hours),    COPIED, TIMELESS, YES, NO, NULL) /* hours_book.h */
/* these two: reader_rows.h */
ROW(READERS_SINCE, GATE, "readers-since",      LE64(number),    ANY,   TIMELESS, NO,  NO,  NULL)
ROW(READERS_LOST, GATE, "readers-lost",        LE64(number),    ANY,   TIMELESS, NO,  NO,  NULL)

ROW(TENANT_MESSAGE,   DEDUP, "\377am*", BYTES, ANY,  TIMED, NO,  NO,  NULL) /* tenant_mail.h */
ROW(TENANT_TOTALS,    DEDUP, "\377at*", PROTO(queued), ANY, TIMED, NO,  NO,  NULL)
ROW(DICTIONARY_USE,   DEDUP, "\377c*",  BYTES, ANY,  TIMED, NO,  NO,  NULL) /* dictionary_rows.h */
ROW(CAMPAIGN,         DEDUP, "\377ga*", PROTO(campaign), ANY, TIMED, NO, OWN, NULL) /* campaign_rows.h */
ROW(CAMPAIGN_PLACE,   DEDUP, "\377gp*", BYTES, ANY,  TIMED, NO,  NO,  NULL)
ROW(CAMPAIGN_TURN,    DEDUP, "\377gt*", LE64(number), ANY, TIMED, NO,  NO,  NULL)
ROW(KEPT,             DEDUP, "\377hm*", BYTES, ANY,  TIMED, NO,  OWN, NULL) /* kept_rows.h */
ROW(KEPT_END,         DEDUP, "\377he*", BYTES, ANY,  TIMED, NO,  NO,  NULL)
ROW(JOURNAL,          DEDUP, "\377j*",  BYTES, ANY,  TIMED, NO,  OWN, NULL) /* journal_rows.h */
ROW(REQUEST,          DEDUP, "\377k*",  BYTES, ANY,  TIMED, NO,  NO,  NULL) /* apply/fsm_requests.h */
ROW(IMPORT,           DEDUP, "\377m*",  BYTES, ANY,  TIMED, NO,  NO,  NULL)
ROW(MAILING_KEY,      DEDUP, "\377ld*", BYTES, ANY,  TIMED, NO,  NO,  NULL)
ROW(READER_KEY,       DEDUP, "\377lw*", BYTES, ANY,  TIMED, NO,  NO,  NULL)
ROW(READERS,          DEDUP, "\377lc*", PROTO(campaign), ANY, TIMED, OWN, NO,  NULL) /* reader_rows.h */
ROW(READER,           DEDUP, "\377lr*", BYTES, ANY,  TIMED, OWN, NO,  NULL)
ROW(NOTE,             DEDUP, "\377n*",  BYTES, ANY,  TIMED, NO,  OWN, NULL) /* apply/fsm_notes.c */
ROW(NOTE_END,         DEDUP, "\377u*",  BYTES, ANY,  TIMED, NO,  OWN, NULL) /* by until_ms and name */
ROW(CUSTOMER,         DEDUP, "\377oo*", BYTES, ZERO, TIMED, OWN, NO,  NULL) /* customer_rows.h */
ROW(CUSTOMER_OWNED,   DEDUP, "\377ot*", BYTES, ZERO, TIMED, OWN, NO,  NULL)
ROW(CUSTOMER_NEWS,    DEDUP, "\377on*", BYTES, ZERO, TIMED, OWN, NO,  NULL)
ROW(CUSTOMER_OUTCOME, DEDUP, "\377oc*", BYTES, ZERO, TIMED, OWN, NO,  NULL)
ROW(CUSTOMER_COMMIT,  DEDUP, "\377or*", BYTES, ZERO, TIMED, OWN, NO,  NULL)
ROW(SUPPRESSION,      DEDUP, "\377sa*", BYTES, ANY,  TIMED, OWN, OWN, NULL) /* suppress_row.h */
ROW(SUPPRESSION_SPACE, DEDUP, "\377sc*", LE64(number), ANY, TIMED, OWN, NO,  NULL) /* suppress_index.h */
ROW(SUPPRESSION_OWNED, DEDUP, "\377st*", BYTES, ANY, TIMED, OWN, OWN, NULL)
ROW(SUPPRESSION_END,  DEDUP, "\377su*", BYTES, ANY,  TIMED, OWN, OWN, NULL)
ROW(STATS,            DEDUP, "\377z*",  BYTES, ZERO, TIMED, NO,  NO,  NULL) /* stats_rows.h */

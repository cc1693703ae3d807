/* items_backup.inc - backups that leave the cluster. */
    SECTION("backup", "Encrypted backups of the queue and the master keys, which the schedulers make on a schedule."),
    {.path = "backup.to", .type = CONF_STRING, .flags = CONF_F_UNSET, FIELD(backup.to), .max = 512,
     .def_help = "none: no backups",
     .help = "s3://BUCKET/PREFIX, or an existing directory that is the same mount on every scheduler. It serves one "
             "cluster."},
    {.path = "backup.key_file", .type = CONF_PATH, FIELD(backup.key_file),
     .help = "The recovery key: any text of at least 32 random characters, as from `openssl rand -hex 32`. Keep a copy "
             "outside the cluster: no backup can be read without it."},
    {.path = "backup.every", .type = CONF_DURATION, FIELD(backup.every_ms), .def = "6h", MS, .min = MINUTE,
     .max = 30 * DAY,
     .help = "Time from the start of one backup to the next."},
    {.path = "backup.keep", .type = CONF_UINT, FIELD(backup.keep), .def = "7", .min = 1, .max = 10000,
     .help = "Number of complete backups that are kept."},
    {.path = "backup.fencing", .type = CONF_BOOL, FIELD(backup.fencing), .def = "true",
     .help = "Pause delivery when the storage shows that this machine or cluster was replaced, reverted or cloned. "
             "While another cluster writes there, `postrider restore` then needs --take-over, and a claim is refused. "
             "A gap in the journal starts a backup at once."},
    SECTION("backup.s3", "For a backup.to that begins with s3://."),
    {.path = "backup.s3.endpoint", .type = CONF_STRING, FIELD(backup.s3.endpoint), .max = 512,
     .def_help = "Amazon's for the region",
     .help = "URL of the server, without the bucket, like https://s3.example.com."},
    {.path = "backup.s3.region", .type = CONF_STRING, FIELD(backup.s3.region), .def = "us-east-1", .max = 63,
     .help = "Region of the bucket."},
    {.path = "backup.s3.credentials_file", .type = CONF_PATH, FIELD(backup.s3.credentials_file),
     .def_help = "from the environment, as in Amazon's SDKs",
     .help = "File with the lines `aws_access_key_id = ID` and `aws_secret_access_key = SECRET`, and optionally "
             "aws_session_token. It is read for each request."},
    {.path = "backup.s3.path_style", .type = CONF_BOOL, FIELD(backup.s3.path_style), .def = "true",
     .help = "Address the bucket as https://SERVER/BUCKET. With false, it is https://BUCKET.SERVER."},
    {.path = "backup.s3.delete_versions", .type = CONF_BOOL, FIELD(backup.s3.delete_versions), .def = "true",
     .help = "In a bucket with versioning, purge the versions of what Postrider itself has deleted or overwritten."},

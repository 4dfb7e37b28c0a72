kind: backup-schedule
name: daily
# A directory that is mounted on every node, or s3://BUCKET/PREFIX.
to: /mnt/backups/supercluster
every: 24h
changes_every: 5m
keep: 14

kind: backup-schedule
name: example
# A directory that is mounted on every node, or s3://BUCKET/PREFIX.
to: /mnt/backups/supercluster
every: 24h
keep: 7

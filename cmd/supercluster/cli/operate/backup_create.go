package operate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/fileowner"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/state"
)

// backupProducer makes a backup and calls read with its bytes, and with its age file key if it is encrypted.
type backupProducer func(ctx context.Context, read func(r io.Reader, fileKey []byte) error) error

const backupCreateHelp = `Back up the complete state of the region at one revision, which includes every write
acknowledged before the backup. The server keeps serving requests. Blocks are verified as they are written, and the
file gets its final name only when it is complete and on disk.

The backup is encrypted for the secrets.key or the KMS key of the region, or else for --recipient. A region without a key
requires --recipient or --plaintext. Below feature level 9 only --recipient encrypts, so that release 0.5.0 can restore it.

Without a quorum, --level local backs up the state of one node, which may be missing the latest writes. With --data-dir,
the command reads the data directory of a stopped node and requires no server; --config or --secrets-key then names the
key. If set, --timeout limits how long the command waits for more data from the server.

The namespaces that survive the loss of a region are stored in a group, which a backup of the region omits. --group backs
up the group instead, from the replica in this server.

A backup does not contain the private keys from ` + "`region init`" + ` or the secrets.key file. A restore requires them, so keep
copies elsewhere.`

func backupCreateCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create --out DIR|s3://BUCKET/PREFIX|-", Short: "Back up the complete state of the region at one revision",
		Long: backupCreateHelp,
		Example: `  supercluster backup create --out /backups
  supercluster backup create --out s3://backups/dc1 --credentials s3.ini -o json
  supercluster backup create --out /backups --recipient "$(supercluster backup keygen backup.key)"
  supercluster backup create --out /backups --group
  supercluster backup create --out /backups --level local --data-dir /var/lib/supercluster --config n1.yaml`,
		Args: cli.Args(0, 0),
	}
	out := cmd.Flags().String("out", "", "directory (created if missing) or bucket for the backup, or - for standard output")
	dataDir := cmd.Flags().String("data-dir", "", "read this data directory of a stopped node; requires --level local")
	group := cmd.Flags().Bool("group", false, "back up the group that stores the surviving namespaces, instead of the region")
	keys := cmd.Flags().StringArray("recipient", nil, "age public key to encrypt the backup for, instead of the region's key; can be repeated")
	plaintext := cmd.Flags().Bool("plaintext", false, "do not encrypt the backup")
	bucket := BackupSourceFlags(cmd, a.Getenv, false)
	bucket.configFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *out == "" {
			return fault.Field("--out", "is required").WithHint("specify a directory for the backup")
		}
		local, err := backupIsLocal(a)
		if err = cmp.Or(err, a.CheckOutput(), bucket.Prepare(cmd, *out)); err != nil {
			return err
		}
		protection := archive.Protection{Recipients: *keys, Plaintext: *plaintext}
		if err := checkProtection(cmd, protection, bucket, *dataDir != ""); err != nil {
			return err
		}
		var check *keyCheck
		if len(bucket.regionKeys) > 0 {
			protection.Keys = bucket.regionKeys[0].BackupKeys
			check = &keyCheck{keys: &bucket.regionKeys[0], master: state.NewMemory()}
		}
		save := func(from backupProducer) error {
			return saveBackup(cmd.Context(), a, manualBackup{from, protection, check}, *out, bucket.Access)
		}
		if *dataDir != "" {
			from, err := stoppedNodeBackup(a, *dataDir, local, *group)
			if err != nil {
				return err
			}
			if err = save(from); errors.Is(err, archive.ErrNoKey) {
				return errNoKeyNamed
			}
			return err
		}
		return a.Connect(func(c *cli.Client) error {
			var silence time.Duration
			if cmd.Flags().Changed("timeout") {
				silence = a.Flags.Timeout
			}
			req := &pb.BackupRequest{Local: local, Group: *group, Plaintext: *plaintext || len(*keys) > 0} // recipients are applied here
			if err := save(serverBackup(c, req, silence)); err != nil {
				if local && fault.Is(err, fault.Unavailable) {
					a.Remark("if the node was started without a quorum, stop it and add --data-dir")
				}
				return err
			}
			if !*group {
				warnOfSecrets(cmd.Context(), a, c)
			}
			return nil
		})
	}
	return cmd
}

// checkProtection checks the flags that choose the encryption. An empty --recipient is rejected, since it is usually an unset variable.
func checkProtection(cmd *cobra.Command, p archive.Protection, source *BackupSource, offline bool) error {
	var given []string
	for _, name := range []string{"recipient", "plaintext", "config", "secrets-key"} {
		if cmd.Flags().Changed(name) && (name != "plaintext" || p.Plaintext) {
			given = append(given, "--"+name)
		}
	}
	_, err := archive.Recipients(p.Recipients)
	switch {
	case cmd.Flags().Changed("recipient") && (err != nil || len(p.Recipients) == 0 || slices.Contains(p.Recipients, "")):
		return fault.Field("--recipient", "must be an age public key").WithHint("create one with `supercluster backup keygen FILE`")
	case len(given) > 1:
		return fault.Field(given[0], "cannot be used with %s", given[1])
	case len(source.keyFiles) > 1:
		return fault.Field("--secrets-key", "can be specified only once for a new backup")
	case !offline && (source.configFile != "" || len(source.keyFiles) > 0):
		return fault.Field(given[0], "requires --data-dir, because a server encrypts with its own key")
	}
	return nil
}

// backupIsLocal reads the flags that choose the level of a read.
func backupIsLocal(a *cli.App) (bool, error) {
	read, err := a.ReadOptions()
	level := read.GetConsistency()
	switch {
	case err != nil || read == nil:
		return false, err
	case a.Flags.MaxAge != 0 || a.Flags.Session != "" || level != pb.Consistency_CONSISTENCY_LOCAL && level != pb.Consistency_CONSISTENCY_LINEARIZABLE:
		return false, fault.Field("--level", "must be linearizable or local for a backup, without --max-age or --session").
			WithHint("the default includes every write that this region has acknowledged")
	}
	return level == pb.Consistency_CONSISTENCY_LOCAL, nil
}

// serverBackup asks a server. Unless silence is 0, it gives up when nothing arrives for so long.
func serverBackup(c *cli.Client, req *pb.BackupRequest, silence time.Duration) backupProducer {
	return func(ctx context.Context, read func(io.Reader, []byte) error) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stream, err := c.Cluster.Backup(ctx, req)
		if err != nil {
			return err
		}
		silent := fault.New(fault.Deadline, "the server sent no data for %v", silence).
			WithHint("increase --timeout; a region without a quorum requires --level local")
		chunks := &chunkReader{stream: stream, silence: silence, giveUp: func() { cancel(silent) }}
		if _, err = chunks.Read(nil); err == nil { // the first message has the key
			err = read(chunks, chunks.fileKey)
		}
		if err != nil && errors.Is(context.Cause(ctx), silent) {
			return silent
		}
		return err
	}
}

// stoppedNodeBackup reads a data directory.
func stoppedNodeBackup(a *cli.App, dir string, local, group bool) (backupProducer, error) {
	switch {
	case !local:
		return nil, fault.Field("--data-dir", "requires --level local, because a single node may be missing the latest writes")
	case a.Flags.Server != "":
		return nil, fault.Field("--data-dir", "cannot be used with --server")
	}
	dir, err := config.Path(dir)
	if err = cmp.Or(err, notURL("--data-dir", dir)); err != nil {
		return nil, err
	}
	// Opening the state writes files, which the server must be able to read afterwards.
	if info, err := os.Stat(dir); err == nil {
		if user, _, known := fileowner.Of(info); known && user != 0 && user != os.Geteuid() {
			return nil, fault.Field("--data-dir", "is owned by user %d", user).WithHint("run this command as the server's user")
		}
	}
	if group {
		if dir, err = region.StoppedGroupReplica(dir); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, read func(io.Reader, []byte) error) error {
		write := func(w io.Writer) error { return region.BackupStopped(ctx, dir, w, a.Version, time.Now()) }
		return archive.Pipe(write, func(r io.Reader) error { return read(r, nil) })
	}, nil
}

// warnOfSecrets reports the secrets that the server cannot decrypt: its secrets.key is then not the
// one to keep with the backup.
func warnOfSecrets(ctx context.Context, a *cli.App, c *cli.Client) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	s, _ := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{}) // the backup is made in any case
	for _, warning := range secretWarnings(s) {
		a.Remark("warning: %s", warning)
	}
}

// secretWarnings describes the secrets that a node cannot decrypt.
func secretWarnings(s *pb.GetStatusResponse) (all []string) {
	problems := s.GetSecrets().GetProblems()
	for i, problem := range problems {
		if !s.GetSecrets().GetSealed() || i < len(problems)-1 { // the reason why a node is sealed names it
			problem = "on node " + s.GetNode() + ", " + problem
		}
		all = append(all, problem)
	}
	return all
}

// chunkReader reads the stream of a backup.
type chunkReader struct {
	stream grpc.ServerStreamingClient[pb.BackupResponse]
	rest   []byte
	// fileKey is set by the first Read of an encrypted backup.
	fileKey []byte
	// giveUp is called when a message takes longer than silence, unless that is 0.
	silence time.Duration
	giveUp  func()
}

// Read gives a part of the backup.
func (c *chunkReader) Read(p []byte) (int, error) {
	if len(c.rest) == 0 && c.silence > 0 {
		defer time.AfterFunc(c.silence, c.giveUp).Stop()
	}
	for len(c.rest) == 0 {
		msg, err := c.stream.Recv()
		if errors.Is(err, io.EOF) {
			return 0, io.EOF
		}
		if err != nil {
			return 0, status.FromGRPC(err)
		}
		c.rest = msg.GetData()
		if key := msg.GetFileKey(); len(key) > 0 {
			c.fileKey = key
		}
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/config"
	"supercluster/internal/fault"
	"supercluster/internal/fileowner"
	"supercluster/region"
	"supercluster/region/archive"
)

// backupProducer makes a backup and calls read with its bytes.
type backupProducer func(ctx context.Context, read func(io.Reader) error) error

func (a *App) backupCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create --out FOLDER|s3://BUCKET/PREFIX|-", Short: "Make a backup of the region: all of its state at one revision",
		Long: `Make a backup of the region: all of its state at one revision, which covers every write acknowledged before. The server goes on
meanwhile. The file gets its name when it is whole and on disk; its blocks are checked while it is written.

Without a majority, --level local backs up what one node has, which may lack the newest writes. With --data-dir it reads the data
directory of a stopped node and needs no server. If --timeout is given, it limits how long the server may send nothing.

The private keys of ` + "`region init`" + ` and the file of secrets.key are not in it, and a restore needs them: keep copies elsewhere.`,
		Example: `  supercluster backup create --out /backups
  supercluster backup create --out s3://backups/dc1 --credentials s3.ini -o json
  supercluster backup create --out /backups --level local --data-dir /var/lib/supercluster`,
		Args: args(0, 0),
	}
	out := cmd.Flags().String("out", "", "folder for the file, made if there is none, or a bucket; - is standard output")
	dataDir := cmd.Flags().String("data-dir", "", "read this data directory of a stopped node; needs --level local")
	bucket := BackupSourceFlags(cmd, a.Getenv, false)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *out == "" {
			return fault.Field("--out", "is missing: name a folder for the backup")
		}
		local, err := a.backupIsLocal()
		if err = cmp.Or(err, checkOutput(a.flags.output), bucket.Prepare(cmd, *out)); err != nil {
			return err
		}
		save := func(from backupProducer) error { return a.saveBackup(cmd.Context(), from, *out, bucket.Access) }
		if *dataDir != "" {
			from, err := a.stoppedNodeBackup(*dataDir, local)
			if err != nil {
				return err
			}
			return save(from)
		}
		return a.connect(func(c *client) error {
			var silence time.Duration
			if cmd.Flags().Changed("timeout") {
				silence = a.flags.timeout
			}
			if err := save(serverBackup(c, local, silence)); err != nil {
				if local && fault.Is(err, fault.Unavailable) {
					a.remark("if the node was started without a majority, or runs an older version, stop it and add --data-dir")
				}
				return err
			}
			a.warnOfSecrets(cmd.Context(), c)
			return nil
		})
	}
	return cmd
}

// backupIsLocal reads the flags that choose the level of a read.
func (a *App) backupIsLocal() (bool, error) {
	read, err := a.readOptions()
	level := read.GetConsistency()
	switch {
	case err != nil || read == nil:
		return false, err
	case a.flags.maxAge != 0 || a.flags.session != "" || level != pb.Consistency_CONSISTENCY_LOCAL && level != pb.Consistency_CONSISTENCY_LINEARIZABLE:
		return false, fault.Field("--level", "of a backup is linearizable or local, without --max-age and --session").
			WithHint("the default covers every write that this region acknowledged")
	}
	return level == pb.Consistency_CONSISTENCY_LOCAL, nil
}

// serverBackup asks a server. Unless silence is 0, it gives up when nothing arrives for so long.
func serverBackup(c *client, local bool, silence time.Duration) backupProducer {
	return func(ctx context.Context, read func(io.Reader) error) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stream, err := c.cluster.Backup(ctx, &pb.BackupRequest{Local: local})
		if err != nil {
			return err
		}
		silent := fault.New(fault.Deadline, "the server sent nothing for %v", silence).
			WithHint("raise --timeout; a region without a majority needs --level local")
		err = read(&chunkReader{stream: stream, silence: silence, giveUp: func() { cancel(silent) }})
		if err != nil && errors.Is(context.Cause(ctx), silent) {
			return silent
		}
		return err
	}
}

// stoppedNodeBackup reads a data directory.
func (a *App) stoppedNodeBackup(dir string, local bool) (backupProducer, error) {
	switch {
	case !local:
		return nil, fault.Field("--data-dir", "needs --level local: one node may lack the newest writes")
	case a.flags.server != "":
		return nil, fault.Field("--data-dir", "and --server exclude each other")
	}
	dir, err := config.Path(dir)
	if err = cmp.Or(err, notURL("--data-dir", dir)); err != nil {
		return nil, err
	}
	// Opening the state writes files, which the server must be able to read afterwards.
	if info, err := os.Stat(dir); err == nil {
		if user, _, known := fileowner.Of(info); known && user != 0 && user != os.Geteuid() {
			return nil, fault.Field("--data-dir", "belongs to user %d", user).WithHint("run this command as the server's user")
		}
	}
	return func(ctx context.Context, read func(io.Reader) error) error {
		return archive.Pipe(func(w io.Writer) error { return region.BackupStopped(ctx, dir, w, a.Version, time.Now()) }, read)
	}, nil
}

// warnOfSecrets reports the secrets that the server cannot decrypt: its secrets.key is then not the
// one to keep with the backup.
func (a *App) warnOfSecrets(ctx context.Context, c *client) {
	ctx, cancel := context.WithTimeout(ctx, a.flags.timeout)
	defer cancel()
	s, _ := c.cluster.GetStatus(ctx, &pb.GetStatusRequest{}) // the backup is made in any case
	for _, warning := range secretWarnings(s) {
		a.remark("warning: %s", warning)
	}
}

// secretWarnings describes the secrets that a node cannot decrypt.
func secretWarnings(s *pb.GetStatusResponse) (all []string) {
	for _, problem := range s.GetSecrets().GetProblems() {
		all = append(all, "on node "+s.GetNode()+", "+problem)
	}
	return all
}

// chunkReader reads the stream of a backup.
type chunkReader struct {
	stream grpc.ServerStreamingClient[pb.BackupResponse]
	rest   []byte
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
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

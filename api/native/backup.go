package native

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/archive"
	"supercluster/region/backup"
	"supercluster/registry/access"
	"supercluster/secrets/keyring"
)

// backupChunk is how much of a backup one message carries.
const backupChunk = 64 << 10

// Backup streams a backup. It pins the state while it runs, which costs the disk what is written meanwhile: so one at a time, a
// client that does not read is left, and so is one that reads for too long.
func (k clusterService) Backup(req *pb.BackupRequest, stream grpc.ServerStreamingServer[pb.BackupResponse]) error {
	c := core.CallFrom(stream.Context())
	if err := c.Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindCluster, Name: "backup"}); err != nil {
		return err
	}
	write, keys, err := k.backupWriter(req)
	if err != nil {
		return err
	}
	done, err := k.readWhole()
	if err != nil {
		return err
	}
	defer done()
	began := time.Now()
	trailer, size, err := k.sendBackup(stream, write, archive.Protection{Plaintext: req.GetPlaintext(), Keys: keys})
	took := time.Since(began)
	if err != nil || !req.GetGroup() { // a backup of the group does not make that of the region any newer
		k.api.backups.note(stream.Context(), err, began, size, took)
	}
	if err != nil {
		return err
	}
	k.api.cfg.Log.Info("backup created", "principal", c.Principal.Name, "rows", trailer.Rows, "size", size, "took", took, "state_hash", hex.EncodeToString(trailer.Hash[:]))
	return nil
}

// backupFunc writes a backup of the region.
type backupFunc = func(ctx context.Context, w io.Writer, version string, at time.Time) (backup.Trailer, error)

// localBackups is implemented by a Region that can back up one node without a majority.
type localBackups interface {
	BackupLocal(ctx context.Context, w io.Writer, version string, at time.Time) (backup.Trailer, error)
}

// backupKeys returns the keys that encrypt a backup.
type backupKeys = func(context.Context) ([]keyring.BackupKey, error)

func (k clusterService) backupWriter(req *pb.BackupRequest) (backupFunc, backupKeys, error) {
	if req.GetGroup() {
		group, err := k.api.group()
		if err != nil {
			return nil, nil, err
		}
		return func(ctx context.Context, w io.Writer, _ string, at time.Time) (backup.Trailer, error) {
			return group.BackupGroup(ctx, w, req.GetLocal(), at)
		}, group.BackupKeys, nil
	}
	if !req.GetLocal() {
		return k.api.cfg.Region.Backup, k.api.cfg.Ring.BackupKeys, nil
	}
	if r, ok := k.api.cfg.Region.(localBackups); ok {
		return r.BackupLocal, k.api.cfg.Ring.BackupKeys, nil
	}
	return nil, nil, fault.New(fault.Unsupported, "this server does not support backups at consistency level local")
}

// protect copies a backup to w, encrypted as its feature level and a protection require.
func protect(ctx context.Context, w io.Writer, plain io.Reader, protection archive.Protection) error {
	h, plain, err := backup.PeekHeader(plain)
	if err != nil {
		return err
	}
	if err := core.CheckPreviousBackup(ctx, h.FeatureLevel); err != nil {
		return err
	}
	encryption, err := protection.For(ctx, h.FeatureLevel)
	if err != nil {
		return err
	}
	return archive.Encrypt(w, encryption.Recipients, func(w io.Writer) error {
		_, err := io.Copy(w, plain)
		return err
	})
}

// sendBackup sends a backup and gives its end and the bytes that were sent.
func (k clusterService) sendBackup(
	stream grpc.ServerStreamingServer[pb.BackupResponse], write backupFunc, protection archive.Protection,
) (t backup.Trailer, size uint64, err error) {
	limit := k.api.cfg.BackupTimeout
	ctx, cancel := context.WithTimeoutCause(stream.Context(), limit, fault.New(fault.SlowConsumer,
		"the client did not download the whole backup within %s; the backup was aborted to free disk space on this node", limit).
		WithHint("download it on a machine with a faster connection to this node"))
	defer cancel()
	ctx, stopped := core.UntilStop(ctx, k.api.cfg.Stopping, nil)
	defer stopped()
	chunks := newChunkSender(ctx, stream, k.api.cfg.SendTimeout)
	defer chunks.close()
	out := bufio.NewWriterSize(chunks, backupChunk)
	protection.ShowFileKey = func(key []byte) { chunks.fileKey = key }
	err = archive.Pipe(func(w io.Writer) (err error) {
		t, err = write(ctx, w, k.api.cfg.Version, time.Now())
		return err
	}, func(plain io.Reader) error { return protect(ctx, out, plain, protection) })
	if err == nil {
		err = out.Flush()
	}
	slow, late := fault.As(context.Cause(ctx))
	switch {
	case err == nil:
	case stream.Context().Err() != nil:
		err = stream.Context().Err()
	case late && ctx.Err() != nil:
		err = slow
	case errors.Is(err, context.Canceled):
		err = fault.New(fault.Unavailable, "this node is stopping").WithHint("request the backup from another node")
	}
	return t, chunks.sent, err
}

// readWhole lets one caller at a time read all of the state.
func (k clusterService) readWhole() (done func(), err error) {
	if !k.api.whole.TryLock() {
		return nil, fault.New(fault.Busy, "this node is already reading its full state for another client").
			WithHint("wait for the running backup to finish, or use another node")
	}
	return k.api.whole.Unlock, nil
}

// hashState fills in the hash of the state, with the positions that it is of.
func (k clusterService) hashState(ctx context.Context, resp *pb.GetStatusResponse) error {
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindCluster, Name: "state hash"}); err != nil {
		return err
	}
	done, err := k.readWhole()
	if err != nil {
		return err
	}
	defer done()
	h, err := k.api.cfg.Region.StateHash(ctx)
	if err != nil {
		return err
	}
	resp.StateHash, resp.ContentHash = hex.EncodeToString(h.State[:]), hex.EncodeToString(h.Content[:])
	resp.AppliedIndex, resp.Revision = h.Applied, h.Revision
	return nil
}

// chunkSender sends what is written to it, each message within a time, as sender does for watches.
type chunkSender struct {
	ctx     context.Context
	timeout time.Duration
	queue   chan *pb.BackupResponse // unbuffered: the store is the queue
	done    chan error              // one result for each message taken from queue
	late    bool
	sent    uint64 // bytes that the stream took
	fileKey []byte // goes with the next message
}

func newChunkSender(ctx context.Context, stream grpc.ServerStreamingServer[pb.BackupResponse], timeout time.Duration) *chunkSender {
	c := &chunkSender{ctx: ctx, timeout: timeout, queue: make(chan *pb.BackupResponse), done: make(chan error, 1)}
	go func() {
		for msg := range c.queue {
			c.done <- stream.Send(msg)
		}
		close(c.done)
	}()
	return c
}

// Write sends a part of the backup.
func (c *chunkSender) Write(p []byte) (int, error) {
	sent := 0
	for len(p) > 0 {
		n := min(len(p), backupChunk)
		if err := c.send(&pb.BackupResponse{Data: bytes.Clone(p[:n]), FileKey: c.fileKey}); err != nil {
			return sent, err
		}
		sent, p, c.fileKey = sent+n, p[n:], nil
		c.sent += uint64(n)
	}
	return sent, nil
}

func (c *chunkSender) send(msg *pb.BackupResponse) error {
	if c.late {
		return fault.New(fault.SlowConsumer, "the backup was aborted")
	}
	timer := time.NewTimer(c.timeout)
	defer timer.Stop()
	c.queue <- msg // the goroutine is waiting: it took the result of the message before
	select {
	case err := <-c.done:
		return err
	case <-timer.C:
		c.late = true
		return fault.New(fault.SlowConsumer, "the client did not read the backup for %s", c.timeout).WithHint("start the backup again")
	case <-c.ctx.Done():
		c.late = true
		return c.ctx.Err()
	}
}

// close ends the goroutine. A late send is left to the end of the stream, which comes with the handler's return.
func (c *chunkSender) close() {
	close(c.queue)
	if !c.late {
		<-c.done //nolint:errcheck // only waits for the goroutine; the handler is already returning
	}
}

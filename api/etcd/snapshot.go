package etcd

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"supercluster/api/core"
	"supercluster/api/etcd/snapshotfile"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	// maxSnapshots is the number of snapshots that a node serves at a time. A tenant may have one of them.
	maxSnapshots = 2
	// maxSnapshotBytes is the largest database that etcd recommends.
	maxSnapshotBytes = 8 << 30
	// snapshotShare is the inverse of the part of the free space that a snapshot may take.
	snapshotShare   = 4
	snapshotTimeout = 30 * time.Minute
	snapshotChunk   = 32 << 10
)

// snapshotSlots lists the tenants whose snapshots are in progress.
type snapshotSlots struct {
	mu      sync.Mutex
	tenants []string
}

func (s *snapshotSlots) take(tenant string) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.tenants) >= maxSnapshots || slices.Contains(s.tenants, tenant) {
		return nil, fault.New(fault.Busy, "too many snapshots are in progress")
	}
	s.tenants = append(s.tenants, tenant)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tenants = slices.DeleteFunc(s.tenants, func(t string) bool { return t == tenant })
	}, nil
}

// Snapshot sends the keys, leases, users and roles of the namespace as a file that etcd can restore.
func (s maintenanceService) Snapshot(_ *etcdserverpb.SnapshotRequest, stream grpc.ServerStreamingServer[etcdserverpb.SnapshotResponse]) error {
	return s.api.serve(stream, func(ctx context.Context, out *sender) error {
		space := s.api.space(ctx)
		if err := space.AllowExport(); err != nil {
			return err
		}
		release, err := s.snapshots.take(core.CallFrom(ctx).Selected.Tenant)
		if err != nil {
			return err
		}
		defer release()
		ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
		defer cancel()
		export, err := space.Export(ctx, false)
		if err != nil {
			return err
		}
		header := s.api.header(ctx, export.Revision())
		return s.api.withSnapshotFile(ctx, export, func(contents *io.SectionReader) error { return sendSnapshot(ctx, out, header, contents) })
	})
}

// withSnapshotFile builds the file and calls use with it. It closes the export first, so that a slow client
// does not keep the state pinned.
func (api *API) withSnapshotFile(ctx context.Context, export keyspace.Export, use func(*io.SectionReader) error) error {
	unpin := sync.OnceFunc(export.Close)
	defer unpin()
	disk, err := vfs.Default.GetDiskUsage(os.TempDir())
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot use the temporary directory")
	}
	limit := int64(min(disk.AvailBytes/snapshotShare, maxSnapshotBytes))
	file, err := snapshotfile.Create(os.TempDir(), export.Revision(), limit)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create a temporary file")
	}
	defer file.Close()
	contents, err := api.fillSnapshot(ctx, export, file)
	if errors.Is(err, snapshotfile.ErrTooLarge) {
		return fault.New(fault.Exhausted, "the snapshot exceeds %s, or a quarter of the free space in the server's temporary directory", fault.Size(maxSnapshotBytes))
	} else if err != nil {
		return err
	}
	unpin()
	return use(contents)
}

func (api *API) fillSnapshot(ctx context.Context, export keyspace.Export, file *snapshotfile.File) (*io.SectionReader, error) {
	if api.cfg.ExportUsers != nil {
		if err := api.cfg.ExportUsers(ctx, file); err != nil {
			return nil, err
		}
	}
	// etcd would delete the keys that such a lease only releases, so they are written without it.
	releasing := map[uint64]bool{}
	if err := export.EachLease(ctx, func(l *record.Lease) error {
		if l.Release {
			releasing[l.ID] = true
		}
		return file.AddLease(l.ID, int64((time.Duration(l.TTL)+time.Second-1)/time.Second))
	}); err != nil {
		return nil, err
	}
	if err := export.EachKey(ctx, export.Revision(), func(rec *record.Record) error {
		kv := &mvccpb.KeyValue{
			Key: []byte(rec.Key.Name), Value: rec.Value,
			CreateRevision: int64(rec.CreateRevision), ModRevision: int64(rec.ModifyRevision), Version: int64(rec.Version),
		}
		if !releasing[rec.Lease] {
			kv.Lease = int64(rec.Lease)
		}
		return file.AddKey(kv)
	}); err != nil {
		return nil, err
	}
	return file.Finish()
}

// sendSnapshot sends the contents, and then their SHA-256.
func sendSnapshot(ctx context.Context, out *sender, header *etcdserverpb.ResponseHeader, contents *io.SectionReader) error {
	sum := sha256.New()
	for left := contents.Size(); left > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		blob := make([]byte, min(left, snapshotChunk))
		if _, err := io.ReadFull(io.TeeReader(contents, sum), blob); err != nil {
			return fault.Wrap(fault.Internal, err, "cannot read the temporary file")
		}
		left -= int64(len(blob))
		if err := out.send(&etcdserverpb.SnapshotResponse{Header: header, RemainingBytes: uint64(left), Blob: blob}); err != nil {
			return err
		}
		header = nil
	}
	return out.send(&etcdserverpb.SnapshotResponse{Blob: sum.Sum(nil)})
}

package audit

import (
	"cmp"
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// ListDir calls each with the entries of a directory that match a filter, oldest first, until it
// returns an error. It skips damaged lines, and does not verify the log.
func ListDir(ctx context.Context, dir string, f *pb.ListAuditEntriesRequest, each func(*pb.AuditEntry) error) error {
	files, err := listSegments(dir)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read audit directory %s", dir)
	}
	if len(files) == 0 {
		return fault.New(fault.NotFound, "directory %s contains no audit log", dir).
			WithHint("specify the directory of audit.dir, which is `audit` in the data directory by default")
	}
	m := newMatcher(&pb.AuditScan{Filter: f})
	var stop error
	visit := func(line []byte) bool {
		at, ok := parseLink(line)
		ok = ok && (f.GetSince() == nil || at.time >= nanos(f.GetSince().AsTime())) &&
			(f.GetUntil() == nil || at.time <= nanos(f.GetUntil().AsTime()))
		if ok {
			if e := m.match(line); e != nil {
				stop = each(e)
			}
		}
		stop = cmp.Or(stop, ctx.Err())
		return stop == nil
	}
	for _, file := range files {
		if err := file.read(dir, func(all lines) error { return all.forward(visit) }); err != nil {
			return fault.Wrap(fault.Invalid, err, "cannot read audit directory %s", dir)
		}
		if stop != nil {
			return stop
		}
	}
	return nil
}

package audit

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// Limits on the work for one page.
const (
	defaultPageSize = 500
	maxPageBytes    = 1 << 20
	maxScanTime     = time.Second
)

// HandleScan returns a page of this node's entries to a node of the region.
func (l *Log) HandleScan(ctx context.Context, from string, payload []byte) ([]byte, error) {
	q := &pb.AuditScan{}
	if err := proto.Unmarshal(payload, q); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	result, err := l.query(ctx, q)
	if err != nil {
		return nil, readError(err)
	}
	result.Warning = l.warning()
	return proto.Marshal(result)
}

// readError converts an error from the disk.
func readError(err error) error {
	if _, ok := fault.As(err); ok {
		return err
	}
	return fault.Wrap(fault.Unavailable, err, "cannot read the audit log: %s", causeOf(err))
}

// warning describes the state of the disk, if it is failing.
func (l *Log) warning() string {
	if err := l.failure.Load(); err != nil {
		return fmt.Sprintf("cannot write its audit log (%s); new entries are only in memory", causeOf(*err))
	}
	return ""
}

func (l *Log) query(ctx context.Context, q *pb.AuditScan) (*pb.AuditScanResult, error) {
	select {
	case <-l.ready:
	default:
		return nil, fault.New(fault.Unavailable, "it is starting")
	}
	now, newest := l.watermark()
	result := &pb.AuditScanResult{Through: cmp.Or(q.GetThrough(), now)}
	f := q.GetFilter()
	in := span{q.GetAfter(), result.Through, f.GetNewestFirst()}
	if f.GetSince() != nil {
		in.after = max(in.after, nanos(f.GetSince().AsTime())-1)
	}
	if f.GetUntil() != nil {
		in.through = min(in.through, nanos(f.GetUntil().AsTime()))
	}
	if in.after >= min(in.through, newest) {
		return result, nil
	}
	release, err := acquire(ctx, l.scans)
	if err != nil {
		return nil, err
	}
	defer release()
	m, began, size, seen := newMatcher(q), time.Now(), 0, 0
	return result, l.scan(ctx, in, func(line []byte, at link) bool {
		if e := m.match(line); e != nil {
			result.Entries, size = append(result.Entries, e), size+len(line)
		}
		seen++
		if len(result.Entries) >= pageSize(f) || size >= maxPageBytes || seen%1024 == 0 && time.Since(began) > maxScanTime {
			result.Stopped = at.time
		}
		return result.Stopped == 0
	})
}

func pageSize(f *pb.ListAuditEntriesRequest) int {
	return int(cmp.Or(f.GetPageSize(), defaultPageSize))
}

// nanos returns a time in nanoseconds since 1970, limited to the range that an int64 can hold.
func nanos(t time.Time) int64 { return max(0, int64(t.Sub(time.Unix(0, 0)))) }

// matcher applies the filter of a scan to lines.
type matcher struct {
	scan *pb.AuditScan
	// needles are texts that every matching line contains. They spare most lines the decoding.
	needles [][]byte
	// A matching line also contains the name or the ID of the tenant.
	tenant, uid []byte
}

func newMatcher(q *pb.AuditScan) *matcher {
	f := q.GetFilter()
	m := &matcher{scan: q, tenant: appendText(nil, `"tenant":`, f.GetTenant()), uid: []byte(q.GetTenantUid())}
	texts := []string{
		f.GetNamespace(), f.GetActor(), f.GetVerb(), f.GetKind(), f.GetMethod(), f.GetRequestId(),
		strings.TrimSuffix(f.GetName(), "*"),
	}
	if q.GetConfined() {
		texts = append(texts, q.GetTenantUid())
	}
	for _, text := range texts {
		if quoted := appendString(nil, text); text != "" {
			m.needles = append(m.needles, quoted[1:len(quoted)-1])
		}
	}
	if f.GetDenied() {
		m.needles = append(m.needles, []byte(deniedMember))
	}
	return m
}

func parseEntry(line []byte) (*pb.AuditEntry, error) {
	e := &pb.AuditEntry{}
	return e, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(line, e)
}

// match returns the entry of a line as the caller may see it, or nil if the filter excludes it.
func (m *matcher) match(line []byte) *pb.AuditEntry {
	for _, needle := range m.needles {
		if !bytes.Contains(line, needle) {
			return nil
		}
	}
	if !bytes.Contains(line, m.tenant) && (len(m.uid) == 0 || !bytes.Contains(line, m.uid)) {
		return nil
	}
	e, err := parseEntry(line)
	if err != nil || !m.inTenant(e) || !matches(m.scan.GetFilter(), e) {
		return nil
	}
	if m.scan.GetConfined() {
		// Gaps in the sequence would reveal the activity of other tenants.
		e.Sequence, e.Hash = 0, ""
	}
	return e
}

func (m *matcher) inTenant(e *pb.AuditEntry) bool {
	if uid := e.GetTenantUid(); uid != "" && uid == m.scan.GetTenantUid() {
		return true
	}
	tenant := m.scan.GetFilter().GetTenant()
	return !m.scan.GetConfined() && (tenant == "" || tenant == e.GetTenant())
}

func matches(f *pb.ListAuditEntriesRequest, e *pb.AuditEntry) bool {
	is := func(want, got string) bool { return want == "" || want == got }
	// The tenant of a token and the service of a method precede a slash, and are optional.
	endsIn := func(want, got string) bool { return is(want, got) || strings.HasSuffix(got, "/"+want) }
	prefix, wildcard := strings.CutSuffix(f.GetName(), "*")
	named := func(name string) bool { return name == prefix || wildcard && strings.HasPrefix(name, prefix) }
	return is(f.GetNamespace(), e.GetNamespace()) && is(f.GetVerb(), e.GetVerb()) && is(f.GetKind(), e.GetKind()) &&
		is(f.GetRequestId(), e.GetRequestId()) && endsIn(f.GetMethod(), e.GetMethod()) &&
		(endsIn(f.GetActor(), e.GetActor()) || f.GetActor() == e.GetAccessor()) &&
		(!f.GetDenied() || e.GetDecision() == decisionDenied) &&
		(f.GetName() == "" || slices.ContainsFunc(e.GetNames(), named))
}

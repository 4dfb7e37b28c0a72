package audit

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
)

// Time limits for the response of a node.
const (
	scanTimeout   = 4 * time.Second
	verifyTimeout = 10 * time.Minute
)

// Nodes reaches the members of a region, including this node.
type Nodes interface {
	Names() []string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Reader reads the logs of all nodes of a region.
type Reader struct{ Region Nodes }

// reply is the response of one node.
type reply[T any] struct {
	node   string
	result T
	err    error
}

// ask calls all members, or only one, concurrently.
func ask[T any, M interface {
	*T
	proto.Message
}](ctx context.Context, r Nodes, only string, method uint8, request func(node string) proto.Message,
) ([]reply[M], error) {
	nodes := r.Names()
	if only != "" {
		if !slices.Contains(nodes, only) {
			return nil, fault.New(fault.NotFound, "node %q is not a member of the region", only)
		}
		nodes = []string{only}
	}
	replies := make([]reply[M], len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() {
			result := M(new(T))
			payload, err := proto.Marshal(request(node))
			if err == nil {
				payload, err = r.Call(ctx, node, method, payload)
			}
			if err == nil {
				err = proto.Unmarshal(payload, result)
			}
			replies[i] = reply[M]{node, result, err}
		})
	}
	calls.Wait()
	return replies, nil
}

// missing describes a node that did not return its log.
func missing(node string, err error) *pb.AuditWarning {
	if fault.Is(err, fault.Unsupported) {
		return &pb.AuditWarning{Node: node, Message: "has no audit log: audit.enabled is false"}
	}
	text := fault.KindOf(err).String()
	if e, ok := fault.As(err); ok {
		text = e.Message
	}
	return &pb.AuditWarning{Node: node, Message: "is unavailable, so its entries are not included: " + text}
}

// cursor has, for each node, the range of times that remains to be listed. A range that ends at 0
// is open: the node fixes its end when it first responds.
type cursor map[string][2]int64

func (c cursor) String() string {
	data, _ := json.Marshal(c) // strings and numbers
	return base64.RawURLEncoding.EncodeToString(data)
}

func parseCursor(token string) (cursor, error) {
	c := cursor{}
	data, err := base64.RawURLEncoding.DecodeString(token)
	if token != "" && (err != nil || json.Unmarshal(data, &c) != nil || c == nil) {
		return nil, fault.Field("page_token", "is not a token from a response of this method")
	}
	return c, nil
}

// List returns one page of the merged logs. The caller sets the filter and the tenant of q.
func (r Reader) List(ctx context.Context, q *pb.AuditScan) (*pb.ListAuditEntriesResponse, error) {
	f := q.GetFilter()
	at, err := parseCursor(f.GetPageToken())
	if err != nil {
		return nil, err
	}
	began := time.Now()
	ctx, cancel := withinDeadline(ctx, scanTimeout)
	defer cancel()
	replies, err := ask[pb.AuditScanResult](ctx, r.Region, f.GetNode(), noderpc.AuditScan, func(node string) proto.Message {
		return &pb.AuditScan{Filter: f, TenantUid: q.GetTenantUid(), Confined: q.GetConfined(), After: at[node][0], Through: at[node][1]}
	})
	if err != nil {
		return nil, err
	}
	resp, follow := &pb.ListAuditEntriesResponse{}, cursor{}
	var pages []reply[*pb.AuditScanResult]
	for _, p := range replies {
		if p.err != nil {
			resp.Warnings = append(resp.Warnings, missing(p.node, p.err))
			if follow[p.node] = [2]int64{at[p.node][0]}; f.GetNewestFirst() {
				follow[p.node] = [2]int64{began.UnixNano()}
			}
			continue
		}
		if text := p.result.GetWarning(); text != "" {
			resp.Warnings = append(resp.Warnings, &pb.AuditWarning{Node: p.node, Message: text})
		}
		pages, follow[p.node] = append(pages, p), [2]int64{p.result.GetThrough()}
	}
	var more bool
	if resp.Entries, more = merge(pages, f, at); more {
		resp.NextPageToken = at.String()
	}
	if f.GetNewestFirst() && f.GetPageToken() == "" || !f.GetNewestFirst() && !more {
		resp.FollowToken = follow.String()
	}
	return resp, nil
}

// withinDeadline limits the calls to other nodes, and leaves time to respond without a slow one.
func withinDeadline(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)*3/4)
	}
	return context.WithTimeout(ctx, limit)
}

// merge returns the entries up to the first time at which a node stopped, and advances the cursor.
// Each node is then positioned just after its last returned entry, or further.
func merge(pages []reply[*pb.AuditScanResult], f *pb.ListAuditEntriesRequest, at cursor) (entries []*pb.AuditEntry, more bool) {
	type item struct {
		key   int64
		page  int
		entry *pb.AuditEntry // nil marks where the node stopped
	}
	sign := int64(1)
	if f.GetNewestFirst() {
		sign = -1
	}
	var items []item
	for i, p := range pages {
		at[p.node] = [2]int64{at[p.node][0], p.result.GetThrough()}
		for _, e := range p.result.GetEntries() {
			items = append(items, item{sign * e.GetTime().AsTime().UnixNano(), i, e})
		}
		if stopped := p.result.GetStopped(); stopped != 0 {
			items = append(items, item{sign * stopped, i, nil})
		}
	}
	slices.SortStableFunc(items, func(a, b item) int { return cmp.Compare(a.key, b.key) })
	unfinished, size := make([]bool, len(pages)), 0
	for _, it := range items {
		if more = more || len(entries) >= pageSize(f) || size >= maxPageBytes; more {
			unfinished[it.page] = true
			continue
		}
		at.pass(pages[it.page].node, sign*it.key, f.GetNewestFirst())
		if it.entry == nil {
			more, unfinished[it.page] = true, true
		} else {
			entries, size = append(entries, it.entry), size+proto.Size(it.entry)
		}
	}
	for i, p := range pages {
		if !unfinished[i] {
			at[p.node] = [2]int64{p.result.GetThrough(), p.result.GetThrough()}
		}
	}
	return entries, more
}

// pass removes the times up to and including t from the range of a node.
func (c cursor) pass(node string, t int64, backward bool) {
	if backward {
		c[node] = [2]int64{c[node][0], t - 1}
	} else {
		c[node] = [2]int64{t, c[node][1]}
	}
}

// Verify has each node verify its log.
func (r Reader) Verify(ctx context.Context, req *pb.VerifyAuditLogRequest) (*pb.VerifyAuditLogResponse, error) {
	if err := checkSince(req.GetSince().AsTime()); err != nil {
		return nil, err
	}
	ctx, cancel := withinDeadline(ctx, verifyTimeout)
	defer cancel()
	replies, err := ask[pb.VerifyAuditLogResponse](ctx, r.Region, req.GetNode(), noderpc.AuditVerify, func(string) proto.Message { return req })
	resp := &pb.VerifyAuditLogResponse{}
	for _, p := range replies {
		if p.err == nil {
			proto.Merge(resp, p.result)
			continue
		}
		if resp.Warnings = append(resp.Warnings, missing(p.node, p.err)); !fault.Is(p.err, fault.Unsupported) {
			resp.Unreachable = append(resp.Unreachable, p.node)
		}
	}
	return resp, err
}

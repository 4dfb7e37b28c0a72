package audit

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/noderpc"
)

// alarmTimeout keeps a slow node from delaying the status of the region.
const alarmTimeout = 500 * time.Millisecond

// Alarms describes each node that cannot write its log. It omits nodes that do not respond in time.
func (r Reader) Alarms(ctx context.Context) (alarms []string) {
	ctx, cancel := withinDeadline(ctx, alarmTimeout)
	defer cancel()
	empty := &pb.AuditScan{Filter: &pb.ListAuditEntriesRequest{}, After: 1, Through: 1}
	// ask fails only if it is given the name of an unknown node.
	replies, _ := ask[pb.AuditScanResult](ctx, r.Region, "", noderpc.AuditScan, func(string) proto.Message { return empty })
	for _, p := range replies {
		if text := p.result.GetWarning(); p.err == nil && text != "" {
			alarms = append(alarms, fmt.Sprintf("node %s %s", p.node, text))
		}
	}
	return alarms
}

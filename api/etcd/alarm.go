package etcd

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
)

// statusAge is for how long the status of the region is reused. Reading it is slow, and /health is public.
const statusAge = 250 * time.Millisecond

// statusCache holds a recent status of the region.
type statusCache struct {
	mu     sync.Mutex
	read   time.Time
	status regioninfo.Status
}

func (s *store) recentStatus() regioninfo.Status {
	c := &s.status
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) > statusAge {
		c.status, c.read = s.Status(), time.Now()
	}
	return c.status
}

// lowDisks returns the members whose disks keep the region from growing.
func (s *store) lowDisks() (members []uint64) {
	for _, a := range s.recentStatus().Alarms {
		if a.Kind == record.AlarmNoSpace {
			members = append(members, a.Replica)
		}
	}
	return members
}

// alarms returns the alarms that concern the caller: those of disks, or else that of its namespace, for
// which it also returns the reason.
func (api *API) alarms(ctx context.Context, cluster *store) (alarms []*etcdserverpb.AlarmMember, reason string) {
	members := cluster.lowDisks()
	if len(members) == 0 {
		reason = api.quotaAlarm(ctx)
	}
	if reason != "" {
		self, _, _ := cluster.Leadership()
		members = append(members, self)
	}
	for _, id := range members {
		alarms = append(alarms, &etcdserverpb.AlarmMember{MemberID: id, Alarm: etcdserverpb.AlarmType_NOSPACE})
	}
	return alarms, reason
}

func (s maintenanceService) Alarm(ctx context.Context, req *etcdserverpb.AlarmRequest) (*etcdserverpb.AlarmResponse, error) {
	cluster, err := s.api.storeOf(s.api.space(ctx))
	if err != nil {
		return nil, err
	}
	resp := &etcdserverpb.AlarmResponse{Header: cluster.latest()}
	if req.GetAlarm() == etcdserverpb.AlarmType_NONE || req.GetAlarm() == etcdserverpb.AlarmType_NOSPACE {
		resp.Alarms, _ = s.api.alarms(ctx, cluster)
	}
	if req.GetAction() == etcdserverpb.AlarmRequest_GET {
		return resp, nil
	}
	if err := s.api.space(ctx).AllowAdmin(); err != nil {
		return nil, err
	}
	if req.GetAction() != etcdserverpb.AlarmRequest_DEACTIVATE {
		return nil, fault.New(fault.Unsupported, "clients cannot raise alarms, because an alarm would stop the writes of all tenants")
	}
	resp.Alarms = slices.DeleteFunc(resp.GetAlarms(), func(a *etcdserverpb.AlarmMember) bool {
		return a.GetMemberID() != req.GetMemberID() || a.GetAlarm() != req.GetAlarm()
	})
	switch {
	case len(resp.GetAlarms()) == 0:
	case slices.Contains(cluster.lowDisks(), req.GetMemberID()):
		return nil, fault.New(fault.Conflict, "the disk of member %x is nearly full; its alarm ends by itself once there is enough space", req.GetMemberID())
	default:
		s.api.rejected.remove(core.CallFrom(ctx).Selected)
	}
	return resp, nil
}

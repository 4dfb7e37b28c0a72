package adoption

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// reportEvery is the time after which an operation that is waiting returns its progress.
	reportEvery = 2 * time.Second
	// askWithin bounds a question to a peer.
	askWithin = 5 * time.Second
)

// repeat calls step until it succeeds, fails, or has been Busy for reportEvery. Each step starts from what
// the regions have committed, so a later call continues the operation, also on another leader.
func (a *Adopter) repeat(ctx context.Context, step func(*pb.MoveProgress) error) (*pb.MoveProgress, error) {
	for began := time.Now(); ; {
		progress := &pb.MoveProgress{}
		_, err := a.cfg.Here.Store.Linearize(ctx)
		if err == nil {
			err = step(progress)
		}
		slices.Sort(progress.Warnings)
		progress.Warnings, progress.Done = slices.Compact(progress.Warnings), err == nil
		e, ok := fault.As(err)
		if !ok || e.Kind != fault.Busy {
			return progress, err
		}
		if progress.Waiting = e.Message; time.Since(began) > reportEvery || !lifecycle.Sleep(ctx, poll) {
			return progress, nil
		}
	}
}

// silence returns the time since a region was heard, directly or through a relay.
func (a *Adopter) silence(region [16]byte) time.Duration {
	if region == a.cfg.Here.Identity.RegionID {
		return 0
	}
	if d, heard := a.cfg.Silence(region); heard {
		return d
	}
	return time.Since(a.started)
}

// survey is what the regions that share a namespace report about one change of a home.
type survey struct {
	*Adopter
	in       Space
	call     *pb.MoveCall
	from, to [16]byte
	// former is the region from which the home has received the placement, if the home is a group.
	former [16]byte
	// what describes the placement in messages.
	what    string
	moved   *pb.MovedPlacement
	regions []surveyed // this region comes first
}

type surveyed struct {
	id   [16]byte
	name string
	*pb.MoveReport
	err error
}

func (a *Adopter) newSurvey(s *space, prefix string, from, to [16]byte, principal string) (*survey, error) {
	ns := s.FederatedNamespace
	tenants, err := tenantNames(s.rows)
	v := &survey{
		Adopter: a, in: s.Space, from: from, to: to, what: s.describe(prefix),
		call:  &pb.MoveCall{Tenant: ns.Tenant[:], Namespace: ns.Namespace, Prefix: prefix, From: from[:], To: to[:], Principal: principal},
		moved: &pb.MovedPlacement{Tenant: tenants[s.Space.Tenant], Namespace: ns.Namespace, Prefix: prefix, From: a.cfg.Peers.Name(from), To: a.cfg.Peers.Name(to)},
	}
	if steps := s.history(prefix).GetSteps(); len(steps) > 0 && a.cfg.Peers.IsGroup(from) {
		v.former = regionID(steps[len(steps)-1].GetFrom())
	}
	for i, g := range s.regions {
		if g.ID == from || g.ID == to || s.governing(uint32(i+1), prefix).by != 0 && !a.cfg.Peers.IsGroup(g.ID) {
			v.regions = append(v.regions, surveyed{id: g.ID, name: a.cfg.Peers.Name(g.ID)})
		}
	}
	return v, err
}

func tenantNames(r state.Reader) (map[uint32]string, error) {
	names := map[uint32]string{}
	return names, state.EachHead(r, record.Range{Kind: record.KindTenant}, func(t *record.Record) error {
		names[uint32(t.Attributes.Flags)] = t.Key.Name
		return nil
	})
}

// run asks all regions for their reports.
func (v *survey) run(ctx context.Context) error {
	var all sync.WaitGroup
	for i := range v.regions {
		if g := &v.regions[i]; v.silence(g.id) >= silence {
			g.MoveReport, g.err = nil, fault.New(fault.Unavailable, "region %s is unreachable", g.name).WithHint("run `supercluster federation links` to see the cause")
		} else {
			all.Go(func() { g.MoveReport, g.err = v.ask(ctx, g.id, pb.MoveCall_ACTION_UNSPECIFIED) })
		}
	}
	all.Wait()
	return v.regions[0].err
}

func (v *survey) of(region [16]byte) *surveyed {
	if at := slices.IndexFunc(v.regions, func(g surveyed) bool { return g.id == region }); at >= 0 {
		return &v.regions[at]
	}
	return &surveyed{err: fault.New(fault.NotFound, "there is no region %x", region)}
}

func (v *survey) ask(ctx context.Context, region [16]byte, action pb.MoveCall_Action) (*pb.MoveReport, error) {
	call := proto.CloneOf(v.call)
	if call.Action = action; region == v.cfg.Here.Identity.RegionID {
		return v.answer(ctx, region, v.in, call)
	}
	payload, err := local.Encode(call)
	if err == nil {
		payload, err = v.askPeer(ctx, region, rpc.Move, payload)
	}
	if err != nil {
		return nil, err
	}
	report := &pb.MoveReport{}
	if proto.Unmarshal(payload, report) != nil {
		return nil, fault.New(fault.Invalid, "the report of region %s is malformed", v.cfg.Peers.Name(region))
	}
	return report, nil
}

func (a *Adopter) askPeer(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	body, err := a.cfg.Ask(ctx, region, method, payload)
	if fault.Is(err, fault.OutcomeUnknown) || fault.Is(err, fault.Deadline) {
		return nil, fault.Wrap(fault.Unavailable, err, "region %s did not respond", a.cfg.Peers.Name(region)).WithHint("repeat the command")
	}
	return body, err
}

// head returns the time of the last change of the home, or 0.
func (g *surveyed) head() int64 {
	if steps := g.GetSteps(); len(steps) > 0 {
		return steps[len(steps)-1]
	}
	return 0
}

// behind reports whether a region has imported less of the former home than another report shows.
func (g *surveyed) behind(other *pb.MoveReport) bool {
	position := func(at *pb.AdoptedPosition) record.FeedPosition {
		return record.FeedPosition{Incarnation: at.GetIncarnation(), Sequence: at.GetRevision()}
	}
	for channel, at := range g.GetPositions() {
		if position(other.GetPositions()[channel]).After(position(at)) {
			return true
		}
	}
	return false
}

// receives returns how much of the placement a region gets while another is its home.
func (g *surveyed) receives(home *surveyed) uint32 {
	sent := home.GetExports()[fmt.Sprintf("%x", g.id)]
	if g.err != nil {
		return sent
	}
	return min(sent, g.GetImports()[fmt.Sprintf("%x", home.id)])
}

// awaitFollowers is Busy until the regions that can follow the change have done so, and names the others.
func (v *survey) awaitFollowers(progress *pb.MoveProgress, takeover bool) error {
	target := v.of(v.to)
	for _, g := range v.regions {
		var warning string
		switch followed := slices.Contains(g.GetSteps(), v.moved.GetId()); {
		case takeover && g.id == v.from:
		case g.err != nil && (g.id == v.to || g.id == v.from && !followed && !slices.Contains(target.GetSteps(), v.moved.GetId())):
			return busy("region %s does not respond", g.name)
		case g.err != nil:
			warning = "could not be asked; it follows when it learns of the change"
		case followed && (g.GetSettled() || g.head() != v.moved.GetId() || g.GetState().GetRelease() != nil):
		case !followed && takeover && !g.GetAllowed():
			warning = "does not list you as an operator; `supercluster federation status` there shows how to follow"
		case !followed && g.id != v.to && target.err == nil && g.receives(target) != everything:
			warning = "receives only some of the records; check `supercluster federation status` there"
		default:
			return busy("region %s is switching to the new home of %s", g.name, v.what)
		}
		if warning != "" {
			progress.Warnings = append(progress.Warnings, fmt.Sprintf("region %s %s", g.name, warning))
		}
	}
	return v.count()
}

// count sets the number of records in the result.
func (v *survey) count() error {
	return v.read(v.in, func(r state.Reader, s *space) error {
		return s.each(r, v.call.GetPrefix(), func(*record.Record) { v.moved.Records++ })
	})
}

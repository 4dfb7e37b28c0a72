package adoption

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/valid"
)

// RetirementHold is the epoch of the hold that freezes a namespace while a retiring region moves its data. It is lower than those
// of groups, so it never replaces one.
const RetirementHold = 1

// Data moves the regional data of a retiring region. Package federation/retirement implements it.
type Data interface {
	// Moves reports whether a record of a namespace moves.
	Moves(*record.Record) bool
	// Work fails as Busy until an order has been carried out. A check describes the data in progress.
	Work(o DataOrder, progress *pb.MoveProgress) error
	// End forgets the results of Work. With thaw, the region serves its data again and withdraws the copies, unless it has begun to leave.
	End(ctx context.Context, dryRun, thaw bool) error
	// CheckWithdrawn fails while another region has copies that this one may still withdraw.
	CheckWithdrawn() error
	// Keep makes the copies that a region has sent data of this one, and reports whether there were any.
	Keep(ctx context.Context, region [16]byte) (bool, error)
	// Answer answers Adopter.AskAboutData in the new home.
	Answer(context.Context, DataCall) ([]byte, error)
}

// DataOrder asks for a check of the data, or with Write for its move.
type DataOrder struct {
	RegionOrder
	Write bool
}

// DataCall is a call of Adopter.AskAboutData whose principal is an operator of the tenant.
type DataCall struct {
	From                 [16]byte
	Tenant               uint32
	Namespace, Principal string
	Payload              []byte
}

// withData runs one call of a retirement. The copy goes on after an error that a repetition may overcome.
func (a *Adopter) withData(ctx context.Context, o RegionOrder, run func() (*pb.MoveProgress, error)) (*pb.MoveProgress, error) {
	if a.cfg.Data == nil && o.MoveData {
		return nil, fault.New(fault.Unsupported, "this server cannot move the data of its region")
	} else if a.cfg.Data == nil {
		return run()
	}
	if !o.DryRun { // no other call may end the freeze just before this one leaves
		a.retirement.Lock()
		defer a.retirement.Unlock()
	}
	if !o.MoveData && !o.DryRun {
		if err := a.cfg.Data().End(ctx, false, true); err != nil {
			return nil, err
		}
	}
	progress, err := run()
	if !o.MoveData || err == nil && !progress.GetDone() {
		return progress, err
	}
	kind := fault.KindOf(err)
	passes := ctx.Err() != nil || kind == fault.Unavailable || kind == fault.Deadline || kind == fault.OutcomeUnknown
	if err != nil && passes && !o.DryRun {
		return progress, err
	}
	return progress, cmp.Or(err, a.cfg.Data().End(ctx, o.DryRun, err != nil && !o.DryRun))
}

// moveData checks the data of this region, or with write freezes and sends it.
func (a *Adopter) moveData(o RegionOrder, write bool, progress *pb.MoveProgress) error {
	if !o.MoveData {
		return nil
	}
	return a.cfg.Data().Work(DataOrder{o, write}, progress)
}

// keepData prevents a lost region from withdrawing its copies when it returns, because its clients use them meanwhile.
func (t *takeover) keepData(ctx context.Context) error {
	if t.cfg.Data == nil || t.DryRun {
		return nil
	}
	found, err := t.cfg.Data().Keep(ctx, t.Region)
	if found {
		t.warn("what an unfinished retirement of region %s has copied here now stays, also if that region returns; it may be incomplete",
			t.cfg.Peers.Name(t.Region))
	}
	return err
}

// AskAboutData calls the new home on the direct link. It sends the global ID of the tenant, a line each for the namespace and the
// principal, and the payload.
func (a *Adopter) AskAboutData(ctx context.Context, o RegionOrder, in Space, payload []byte) ([]byte, error) {
	var head []byte
	if err := a.cfg.Here.Read(func(r state.Reader) error {
		ns, federated, err := state.ReadFederated(r, in.Tenant, in.Namespace)
		if err != nil || !federated {
			return cmp.Or(err, error(fault.New(fault.NotFound, "the namespace is not federated").
				WithHint("run `supercluster namespace federate` in both regions, or delete its data")))
		}
		head = fmt.Appendf(nil, "%s%s\n%s\n", ns.Tenant[:], ns.Namespace, o.Principal)
		return nil
	}); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	return a.cfg.Ask(ctx, o.Region, rpc.DataHandover, append(head, payload...))
}

// AnswerData answers the call rpc.DataHandover. linked finds the tenant for one of the peer.
func (a *Adopter) AnswerData(
	ctx context.Context, peer [16]byte, payload []byte, linked func(peer, uid [16]byte) (uint32, error),
) ([]byte, error) {
	if a.cfg.Data == nil {
		return nil, fault.New(fault.Unsupported, "this region cannot take the data of another")
	}
	parts := bytes.SplitN(payload[min(len(payload), len(peer)):], []byte("\n"), 3)
	if len(parts) != 3 || valid.Line("principal", string(parts[1]), 2*maxPrefix) != nil {
		return nil, fault.New(fault.Invalid, "a call about the handover of data is malformed")
	}
	c := DataCall{From: peer, Namespace: string(parts[0]), Principal: string(parts[1]), Payload: parts[2]}
	var err error
	if c.Tenant, err = linked(peer, [16]byte(payload)); err != nil {
		return nil, err
	}
	if a.cfg.TenantOperator == nil || !a.cfg.TenantOperator(peer, c.Principal, c.Tenant) {
		return nil, fault.New(fault.Denied, "region %s does not allow %q to hand over data", a.self(), c.Principal).
			WithHint("that region must accept you as an operator of the tenant; see docs/operations/homes.md")
	}
	return a.cfg.Data().Answer(ctx, c)
}

// Leaving reports whether this region has asked one of its peers to remove it.
func (a *Adopter) Leaving() (bool, error) {
	peers, _ := a.cfg.Peers.List()
	for _, p := range peers {
		if asked, err := a.askedToRemove(p.ID); asked || err != nil {
			return asked, err
		}
	}
	return false, nil
}

// inGroup reports whether a group stores the regional data of a namespace. What this region has of it is then a copy.
func (a *Adopter) inGroup(r state.Reader, in Space) (bool, error) {
	s, err := readSpace(r, in)
	return s != nil && a.cfg.Peers.IsGroup(s.id(s.Home("").Home)), err
}

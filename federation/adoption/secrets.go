package adoption

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
)

const (
	// maxNames limits the names in a RecordCount.
	maxNames = 100
	// secretsPerCall limits the secrets in a SecretHandover.
	secretsPerCall = 256
)

// Secrets changes the homes of secrets. Package secrets/replica implements it.
type Secrets interface {
	// Behind counts the copies that lack a change which has arrived from a region.
	Behind(ctx context.Context, home [16]byte) (int, error)
	// Hides reports whether a secret hides one of the same name from a region.
	Hides(m *pb.Secret, home [16]byte) bool
	// Release makes a secret read-only, in favor of another region.
	Release(ctx context.Context, secret record.Key, to [16]byte, principal string) error
	// AnswerHandover adopts released secrets, or checks that their copies know the next home.
	AnswerHandover(ctx context.Context, from [16]byte, tenant uint32, call *pb.SecretHandover) (*pb.SecretHandoverResult, error)
}

// secrets returns nil if this region does not replicate secrets.
func (a *Adopter) secrets() Secrets {
	if a.cfg.Secrets == nil {
		return nil
	}
	return a.cfg.Secrets()
}

// countSecrets counts the selected secrets of each namespace.
func (a *Adopter) countSecrets(selected func(record.Key, *pb.Secret) bool) ([]*pb.RecordCount, error) {
	return a.countRecords([]record.Kind{record.KindSecret}, func(rec *record.Record, _ bool) bool {
		m := &pb.Secret{}
		return proto.Unmarshal(rec.Value, m) == nil && selected(rec.Key, m)
	})
}

// listSecrets brings the copies from the lost region up to date, and lists them.
func (t *takeover) listSecrets(ctx context.Context) (err error) {
	if secrets := t.secrets(); secrets != nil {
		n, err := secrets.Behind(ctx, t.Region)
		const text = "%d of the secrets cannot be read at their newest version in region %s"
		switch {
		case err != nil:
			return err
		case n > 0 && !t.Force && !t.DryRun:
			return fault.New(fault.Conflict, text, n, t.self()).
				WithHint("fix what `supercluster secret list` or `doctor` shows and repeat the command, or use --force")
		case n > 0:
			t.progress.RequiresForce = !t.Force
			t.warn(text, n, t.self())
		}
		if err := t.warnOfHidden(secrets); err != nil {
			return err
		}
	}
	lost, leftToRival := hex.EncodeToString(t.Region[:]), map[Space]bool{}
	if err := t.eachSpace(func(s *space) (err error) {
		if c := t.covered[s.Space.Tenant]; c.rival != [16]byte{} {
			var uncovered bool
			uncovered, err = t.hasCopy(s, c.omits)
			leftToRival[s.Space] = !uncovered
		}
		return err
	}); err != nil {
		return err
	}
	if t.progress.Remaining, err = t.countSecrets(func(k record.Key, m *pb.Secret) bool {
		return m.GetStatus().GetHomeId() == lost && !leftToRival[Space{k.Tenant, k.Namespace}]
	}); err != nil {
		return err
	}
	t.progress.PausedRotations, err = t.countSecrets(func(_ record.Key, m *pb.Secret) bool {
		status, homes := m.GetStatus(), m.GetStatus().GetHomes()
		adopted := status.GetHomeId() == "" && len(homes) > 1 && homes[len(homes)-2].GetRegionId() == lost
		return status.GetPausedRotation() != nil && (adopted || status.GetHomeId() == lost)
	})
	return err
}

// warnOfHidden names the secrets of the lost region that have no copy, because their names are taken.
func (t *takeover) warnOfHidden(secrets Secrets) error {
	var names []string
	_, err := t.countSecrets(func(k record.Key, m *pb.Secret) bool {
		if secrets.Hides(m, t.Region) && len(names) < maxNames {
			names = append(names, m.GetTenant()+"/"+m.GetNamespace()+"/"+k.Name)
		}
		return false
	})
	for _, name := range names {
		t.warn("secret %s is not adopted, because another secret of region %s has its name; "+
			"to adopt it, save and destroy that one and repeat the command before you remove the lost peer", name, t.self())
	}
	return err
}

// secretPlan has the secrets that a retiring region hands over.
type secretPlan struct {
	*Adopter
	RegionOrder
	all map[record.Key]*pb.Secret
	// batches has the keys of all. Each batch is in one namespace.
	batches [][]record.Key
}

func namesRegion(m *pb.Secret, region [16]byte) bool {
	id, status := hex.EncodeToString(region[:]), m.GetStatus()
	return slices.Contains(status.GetHomeRegions(), id) || slices.ContainsFunc(status.GetReplicas(), func(r *pb.SecretReplicaStatus) bool { return r.GetRegionId() == id })
}

// planSecrets finds the secrets of this region of which the new home has a copy, or which it has adopted.
func (a *Adopter) planSecrets(ctx context.Context, o RegionOrder, progress *pb.MoveProgress) (*secretPlan, error) {
	p, to := &secretPlan{Adopter: a, RegionOrder: o, all: map[record.Key]*pb.Secret{}}, hex.EncodeToString(o.Region[:])
	var last record.Key
	_, err := a.countSecrets(func(k record.Key, m *pb.Secret) bool {
		if status := m.GetStatus(); a.secrets() == nil || status.GetHomeId() != "" || cmp.Or(status.GetSuccessor(), to) != to || !namesRegion(m, o.Region) {
			return false
		}
		if n := len(p.batches); n == 0 || k.Tenant != last.Tenant || k.Namespace != last.Namespace || len(p.batches[n-1]) == secretsPerCall {
			p.batches = append(p.batches, nil)
		}
		p.all[k], last = m, k
		p.batches[len(p.batches)-1] = append(p.batches[len(p.batches)-1], k)
		return false
	})
	results, askErr := p.askAll(ctx, o.Region, true)
	if err = cmp.Or(err, askErr); err != nil {
		return nil, err
	}
	for i, batch := range p.batches {
		p.batches[i] = slices.DeleteFunc(batch, func(k record.Key) bool {
			if slices.Contains(results[i].GetMissing(), k.Name) {
				delete(p.all, k)
			}
			return p.all[k] == nil
		})
	}
	if progress.Secrets, err = a.countSecrets(func(k record.Key, _ *pb.Secret) bool { return p.all[k] != nil }); err != nil {
		return nil, err
	}
	progress.PausedRotations, err = a.countSecrets(func(k record.Key, m *pb.Secret) bool {
		if p.all[k] != nil && hasRestorable(m.GetStatus()) {
			progress.Warnings = append(progress.Warnings, "deleted and expired versions of secrets are not handed over; undelete or destroy them")
		}
		return p.all[k] != nil && cmp.Or(m.GetRotation(), m.GetStatus().GetPausedRotation()) != nil
	})
	return p, err
}

// hasRestorable reports whether a secret has a value that copies do not get.
func hasRestorable(status *pb.SecretStatus) bool {
	return slices.ContainsFunc(status.GetVersions(), func(v *pb.SecretVersion) bool {
		return v.GetState() == secretspec.Deleted || v.GetState() == secretspec.Expired
	})
}

// leavesBehind reports whether a record, or a part of it, has no home after the retirement.
func (p *secretPlan) leavesBehind(rec *record.Record, federated bool) bool {
	if p.MoveData && p.cfg.Data().Moves(rec) {
		return false
	}
	if rec.Key.Kind != record.KindSecret {
		return existsOnlyHere(rec, federated)
	}
	status := secretStatus(rec)
	return status.GetHomeId() == "" && (p.all[rec.Key] == nil || hasRestorable(status))
}

// askAll asks a region about the secrets of each batch that name it.
func (p *secretPlan) askAll(ctx context.Context, region [16]byte, dryRun bool) ([]pb.SecretHandoverResult, error) {
	results := make([]pb.SecretHandoverResult, len(p.batches))
	return results, inParallel(len(p.batches), func(i int) error {
		keys := slices.DeleteFunc(slices.Clone(p.batches[i]), func(k record.Key) bool { return !namesRegion(p.all[k], region) })
		if len(keys) == 0 {
			return nil
		}
		return p.ask(ctx, region, keys, dryRun, &results[i])
	})
}

func (p *secretPlan) ask(ctx context.Context, region [16]byte, keys []record.Key, dryRun bool, result *pb.SecretHandoverResult) error {
	call := &pb.SecretHandover{Versions: map[string]uint64{}, To: p.Region[:], Principal: p.Principal, DryRun: dryRun}
	var unreleased []string
	for _, k := range keys {
		if call.Versions[k.Name] = p.all[k].GetStatus().GetVersion(); p.all[k].GetStatus().GetSuccessor() == "" {
			unreleased = append(unreleased, k.Name)
		}
	}
	err := p.cfg.Here.Read(func(r state.Reader) error {
		ns, federated, err := state.ReadFederated(r, keys[0].Tenant, keys[0].Namespace)
		if federated {
			call.Tenant, call.Namespace = ns.Tenant[:], ns.Namespace
		}
		return err
	})
	asked, askedErr := p.askedToRemove(region)
	// A peer removes this region only after the secrets that were released have been adopted.
	if err = cmp.Or(err, askedErr); err != nil || call.GetNamespace() == "" || asked && p.cfg.Rejects(region) {
		result.Missing = unreleased
		return err
	}
	body, err := local.Encode(call)
	if err == nil {
		body, err = p.askWhileRetiring(ctx, region, rpc.SecretHandover, body)
	}
	if err == nil && proto.Unmarshal(body, result) != nil {
		return fault.New(fault.Invalid, "the response of region %s is malformed", p.cfg.Peers.Name(region))
	}
	return err
}

// handOver releases the secrets. It fails as Busy until the new home has adopted them and their other
// regions have accepted it.
func (p *secretPlan) handOver(ctx context.Context) error {
	began, unreleased := time.Now(), 0
	for k, m := range p.all {
		if m.GetStatus().GetSuccessor() != "" {
			continue
		}
		if unreleased++; time.Since(began) < reportEvery {
			if err := p.secrets().Release(ctx, k, p.Region, p.Principal); err != nil {
				return err
			}
		}
	}
	if unreleased > 0 { // the next plan has their final versions
		return busy("secrets left to release: %d", unreleased)
	}
	peers, _ := p.cfg.Peers.Locations()
	return inParallel(len(peers), func(i int) error {
		results, err := p.askAll(ctx, peers[i].ID, false)
		left := 0
		for j := range results {
			left += len(results[j].GetMissing()) + len(results[j].GetWaiting())
		}
		if err == nil && left > 0 {
			return busy("secrets left in region %s: %d; `supercluster secret list` there shows any problem", p.cfg.Peers.Name(peers[i].ID), left)
		}
		return err
	})
}

// AnswerSecrets answers the call rpc.SecretHandover. linked finds the tenant for one of the peer.
func (a *Adopter) AnswerSecrets(ctx context.Context, peer [16]byte, payload []byte, linked func(peer, uid [16]byte) (uint32, error)) ([]byte, error) {
	call, result := &pb.SecretHandover{}, &pb.SecretHandoverResult{}
	if proto.Unmarshal(payload, call) != nil || len(call.GetTenant()) != 16 || len(call.GetTo()) != 16 || len(call.GetVersions()) > secretsPerCall ||
		valid.Line("principal", call.GetPrincipal(), 2*maxPrefix) != nil {
		return nil, fault.New(fault.Invalid, "a call about the handover of secrets is malformed")
	}
	target := regionID(call.GetTo()) == a.cfg.Here.Identity.RegionID
	switch tenant, err := linked(peer, [16]byte(call.GetTenant())); {
	case fault.Is(err, fault.Denied) || a.secrets() == nil: // there are no copies
		if target {
			result.Missing = slices.Collect(maps.Keys(call.GetVersions()))
		}
	case err != nil:
		return nil, err
	case target && (a.cfg.TenantOperator == nil || !a.cfg.TenantOperator(peer, call.GetPrincipal(), tenant)):
		return nil, fault.New(fault.Denied, "region %s does not allow %q to hand over secrets", a.self(), call.GetPrincipal()).
			WithHint("that region must accept you as an operator of the tenant; see docs/operations/homes.md")
	default:
		if result, err = a.secrets().AnswerHandover(ctx, peer, tenant, call); err != nil {
			return nil, err
		}
	}
	return local.Encode(result)
}

package rekey

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
)

// pageBatches is the number of batches that are read at once. A read counts all the remaining records
// of its namespace, so small pages would be slow.
const pageBatches = 16

// position is the progress of a pass over the values of a tenant. The client carries it from step to
// step, encrypted, because it decides whether old keys can be removed.
type position struct {
	Namespace string
	From      []byte
	// Dirty is set if the pass has found a record with an older key, so that another pass follows.
	Dirty bool
	// Verifying is set after the first pass.
	Verifying   bool
	Done, Total uint64
	// Damaged counts the records of this pass that cannot be decrypted.
	Damaged uint64
}

var cursorBinding = []byte("rekey cursor")

// pass is one step of the rotation of a tenant's key.
type pass struct {
	*Rotator
	position
	view        *registry.View
	tenant, uid string
	target      uint64
	writer      record.Writer
	until       time.Time
	// damagedNames has some of the damaged secrets that this step has seen.
	damagedNames []string
}

func (r *Rotator) stepTenant(ctx context.Context, v *registry.View, req *pb.RekeyRequest, writer record.Writer) (*pb.RekeyResponse, error) {
	name := cmp.Or(req.GetTenant(), registry.DefaultTenant)
	uid, err := tenantUID(v, name)
	if err != nil {
		return nil, err
	}
	p := &pass{Rotator: r, view: v, tenant: name, uid: uid, target: req.GetTarget(), writer: writer}
	resp := &pb.RekeyResponse{}
	if p.target == 0 {
		p.target, resp.Resumed, err = r.ring.BeginTenant(ctx, p.uid)
		if err == nil {
			err = p.start(ctx, nil)
		}
	} else {
		resp.Finished, err = p.step(ctx, req.GetCursor())
	}
	if err != nil {
		return nil, err
	}
	resp.Target, resp.Done, resp.Total = p.target, p.Done, max(p.Total, p.Done)
	for _, name := range p.damagedNames {
		resp.Warnings = append(resp.Warnings, fmt.Sprintf("a version of secret %s is damaged and was skipped; destroy that version", name))
	}
	if resp.Finished {
		resp.Done = resp.Total - min(p.Damaged, resp.Total)
		return resp, nil
	}
	plain, err := json.Marshal(p.position)
	if err == nil {
		_, resp.Cursor, err = r.ring.Wrap(ctx, p.uid, plain, cursorBinding)
	}
	return resp, err
}

// start sets the position to that of a cursor, or to the beginning.
func (p *pass) start(ctx context.Context, cursor []byte) (err error) {
	if len(cursor) == 0 {
		p.Total, err = p.countValues(ctx, p.view, p.tenant)
		return err
	}
	plain, err := p.ring.Unwrap(ctx, p.uid, p.target, cursor, cursorBinding)
	if fault.Is(err, fault.Corrupt) || err == nil && json.Unmarshal(plain, &p.position) != nil {
		return fault.Field("cursor", "does not belong to this rotation").WithHint("omit it to continue from the first secret")
	}
	return err
}

func (p *pass) step(ctx context.Context, cursor []byte) (done bool, err error) {
	key, err := p.ring.TenantKey(ctx, p.uid)
	if err != nil {
		return false, err
	}
	if done, err := finished(key, p.target); err != nil {
		return false, err
	} else if done {
		return true, p.start(ctx, nil)
	}
	if err := p.start(ctx, cursor); err != nil {
		return false, err
	}
	p.until = time.Now().Add(p.stepTime)
	if complete, err := p.walk(ctx); err != nil || !complete {
		return false, err
	}
	if p.Dirty {
		p.position = position{Verifying: true, Done: p.Done, Total: p.Total}
		return false, nil
	}
	return true, p.ring.FinishTenant(ctx, p.uid, p.target, p.Damaged == 0, p.now())
}

// walk continues the pass until it is complete or the time of the step is over.
func (p *pass) walk(ctx context.Context) (complete bool, err error) {
	var names []string
	for namespace := range p.view.Namespaces(p.tenant) {
		if namespace.GetName() >= p.Namespace {
			names = append(names, namespace.GetName())
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if name != p.Namespace {
			p.Namespace, p.From = name, nil
		}
		for more := true; more; {
			if more, err = p.page(ctx); err != nil || more && time.Now().After(p.until) {
				return false, err
			}
		}
		if name != names[len(names)-1] && time.Now().After(p.until) {
			p.Namespace, p.From = name+"\x00", nil
			return false, nil
		}
	}
	return true, nil
}

// page reads the next records of the namespace and rewraps them. It reports whether any remain.
func (p *pass) page(ctx context.Context) (more bool, err error) {
	rng, err := values(p.view, p.tenant, p.Namespace)
	if err != nil {
		return false, err
	}
	rng.From, rng.Limit, rng.MaxBytes = string(p.From), pageBatches*p.batchRecords, pageBatches*p.batchBytes
	page, _, err := p.region.Range(ctx, rng, 0, record.LevelLocal)
	if err != nil {
		return false, err
	}
	for rest := page.Records; len(rest) > 0; {
		n, size := 1, len(rest[0].Value)
		for ; n < min(len(rest), p.batchRecords); n++ {
			if size += len(rest[n].Value) + 2*len(rest[n].Key.Name); size > p.batchBytes {
				break
			}
		}
		if applied, err := p.batch(ctx, rest[:n]); err != nil || !applied {
			return true, err // a record was removed: read them again
		}
		if rest = rest[n:]; len(rest) > 0 && time.Now().After(p.until) {
			return true, nil
		}
	}
	return page.More, nil
}

// batch rewraps records in one transaction, and moves the position behind them.
func (p *pass) batch(ctx context.Context, records []record.Record) (applied bool, err error) {
	var changed []record.Record
	var damaged uint64
	for _, rec := range records {
		rec.Value, err = p.rewrap(ctx, rec)
		switch {
		case fault.Is(err, fault.Corrupt):
			damaged++
			p.noteDamaged(rec.Key.Name)
		case err != nil:
			return false, err
		case rec.Value != nil:
			changed = append(changed, rec)
		}
	}
	if len(changed) > 0 {
		p.Dirty = true
		if applied, err := p.replace(ctx, changed, p.writer); !applied {
			return false, err
		}
	}
	p.From, p.Damaged = []byte(records[len(records)-1].Key.Name+"\x00"), p.Damaged+damaged
	if !p.Verifying {
		p.Done += uint64(len(records)) - damaged
	}
	return true, nil
}

const maxDamagedNames = 20

func (p *pass) noteDamaged(recordName string) {
	name, _, _ := strings.Cut(recordName, "\x00")
	if name = p.Namespace + "/" + name; len(p.damagedNames) < maxDamagedNames && !slices.Contains(p.damagedNames, name) {
		p.damagedNames = append(p.damagedNames, name)
	}
}

// rewrap returns the value of a record with its data key under the current key, or nil if it is already.
func (p *pass) rewrap(ctx context.Context, rec record.Record) ([]byte, error) {
	stored := &pb.StoredSecretValue{}
	if proto.Unmarshal(rec.Value, stored) != nil {
		return nil, fault.New(fault.Corrupt, "a stored secret is damaged")
	}
	if stored.GetKeyVersion() >= p.target {
		return nil, nil
	}
	binding := store.Binding(p.uid, p.Namespace, rec.Key.Name)
	dataKey, err := p.ring.Unwrap(ctx, p.uid, stored.GetKeyVersion(), stored.GetDataKey(), binding)
	if err != nil {
		return nil, err
	}
	if stored.KeyVersion, stored.DataKey, err = p.ring.Wrap(ctx, p.uid, dataKey, binding); err != nil {
		return nil, err
	}
	return proto.Marshal(stored)
}

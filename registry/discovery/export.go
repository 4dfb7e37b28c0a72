package discovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/registry"
	"supercluster/registry/discoveryspec"
)

const (
	// exportEvery is how often unchanged instances are registered again, which repairs a source that lost them.
	exportEvery = 10 * time.Second
	// exportTimeout bounds one call of a Registrar.
	exportTimeout = 5 * time.Minute
	// unregisterFor is how long a source may fail before the registrations in it are abandoned.
	unregisterFor = time.Hour
	// maxDeleted bounds the deleted resources of a tenant that wait for their source, since no quota counts them.
	maxDeleted = 16
)

// exportMemo has the settings with which instances were registered in a source. It is stored before the
// first registration, so that any leader can unregister them after the resource is changed or deleted.
type exportMemo struct {
	Spec        []byte `json:"spec"`
	TenantBound bool   `json:"tenant_bound,omitzero"`
	// Secrets has the revisions of the secrets. A later value is not meant for a source that is no longer in use.
	Secrets []uint64 `json:"secrets,omitempty"`
}

// exporter registers this region's own instances in the source of a worker. It has its own goroutine
// and its own provider, so that neither direction delays the other.
type exporter struct {
	worker *worker
	wake   chan struct{}
	// patterns is the `register` list, and changed is set after a change of a service that matches it.
	patterns atomic.Pointer[[]string]
	changed  atomic.Bool
	// active is false once the resource is deleted and nothing is left in the source.
	active     atomic.Bool
	registered atomic.Uint32
	failure    atomic.Pointer[string]
	// refused has a problem for each service that the source does not accept.
	refused atomic.Pointer[[]*pb.DiscoveryProblem]

	stored       *exportMemo
	access       *access
	sent         []Endpoint
	sentAt       time.Time
	failingSince time.Time // of the attempts to unregister
}

func (x *exporter) notify(services []string, all bool) {
	patterns := x.patterns.Load()
	if all || len(services) == 0 || patterns != nil && slices.ContainsFunc(services, func(name string) bool { return discoveryspec.Matches(*patterns, name) }) {
		x.changed.Store(true)
		lifecycle.Wake(x.wake)
	}
}

func (x *exporter) run(ctx context.Context) {
	defer func() { x.access.close() }()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	backoff := retry.Backoff{First: firstBackoff, Max: maxBackoff}
	for {
		err := x.step(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			x.fail(ctx, err)
			lifecycle.Sleep(ctx, retry.Jitter(backoff.Next()))
			continue
		}
		backoff.Reset()
		x.failure.Store(nil)
		select {
		case <-ctx.Done():
		case <-x.wake:
		case <-ticker.C:
		}
	}
}

func (x *exporter) fail(ctx context.Context, err error) {
	reason := "cannot update the instances that are registered in the source: " + x.describe(err)
	if old := x.failure.Swap(&reason); old == nil || *old != reason {
		x.worker.log.Warn(reason)
	}
	x.sentAt = time.Time{}
	x.worker.countError(ctx)
}

func (x *exporter) describe(err error) string {
	if x.access == nil {
		return clip(err.Error())
	}
	return x.access.redact(err.Error())
}

func (x *exporter) step(ctx context.Context) error {
	w := x.worker
	changed := x.changed.Swap(false)
	v := w.cfg.Views.View()
	d, exists := v.Discovery(w.ref.NamespaceKey, w.ref.Name)
	defer func() { x.active.Store(exists || x.stored != nil) }()
	if !exists {
		d = &registry.DiscoveryView{}
	}
	patterns := d.Message.GetConsul().GetRegister()
	if w.cfg.Paused || d.Message.GetPaused() {
		return nil
	}
	if old := x.patterns.Swap(&patterns); old == nil || !slices.Equal(*old, patterns) {
		x.changed.Store(true) // notify may have skipped a change after v
	}
	if err := x.unregister(ctx, v, d); err != nil || len(patterns) == 0 {
		return err
	}
	if x.useSettings(v, d.Message, d.TenantBound); x.sentAt.IsZero() {
		if err := x.remember(ctx, d); err != nil {
			return err
		}
	}
	due := time.Since(x.sentAt) > exportEvery
	if !changed && !due {
		return nil
	}
	if endpoints := exportable(v, w.ref.NamespaceKey, patterns); due || !slices.EqualFunc(endpoints, x.sent, sameEndpoint) {
		return x.send(ctx, endpoints)
	}
	return nil
}

// useSettings replaces the provider if its settings or secrets have changed.
func (x *exporter) useSettings(v *registry.View, spec *pb.Discovery, tenantBound bool) {
	if x.access == nil || !x.access.serves(v, spec, tenantBound) {
		x.access.close()
		x.access, x.sentAt = newAccess(&x.worker.cfg, v, spec, tenantBound), time.Time{}
	}
}

func (x *exporter) remember(ctx context.Context, d *registry.DiscoveryView) error {
	spec, err := proto.MarshalOptions{Deterministic: true}.Marshal(d.Message)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the discovery resource")
	}
	memo := &exportMemo{spec, d.TenantBound, x.access.revisions}
	if old := x.stored; old != nil && bytes.Equal(old.Spec, spec) && old.TenantBound == memo.TenantBound && slices.Equal(old.Secrets, memo.Secrets) {
		return nil
	}
	if err := x.worker.storeMemo(ctx, x.worker.ref, exportPart, memo); err != nil {
		return err
	}
	x.stored = memo
	return nil
}

// unregister removes the registrations from a source in which the resource no longer registers.
func (x *exporter) unregister(ctx context.Context, v *registry.View, d *registry.DiscoveryView) error {
	if x.stored == nil {
		return nil
	}
	old, now := &pb.Discovery{}, d.Message.GetConsul()
	err := proto.Unmarshal(x.stored.Spec, old)
	was, registers := old.GetConsul(), len(now.GetRegister()) > 0
	// A source that is gone must not keep the resource from registering in its new one.
	retries := !registers
	same := was.GetAddress() == now.GetAddress() && was.GetDatacenter() == now.GetDatacenter() && was.GetNamespace() == now.GetNamespace()
	switch {
	case err != nil:
	case same && registers:
		x.failingSince = time.Time{}
		return nil
	case same: // the resource may have newer credentials
		x.useSettings(v, d.Message, d.TenantBound)
		err = x.send(ctx, nil)
	case !slices.Equal(x.stored.Secrets, secretRevisions(v, x.worker.ref.NamespaceKey, old)):
		retries, err = false, fault.New(fault.Conflict, "its credentials have changed since it was last in use")
	default:
		x.useSettings(v, old, x.stored.TenantBound)
		err = x.send(ctx, nil)
	}
	if err != nil {
		retries = retries && (d.Message != nil || x.worker.deleted(v, x.worker.ref.Tenant) <= maxDeleted)
		if x.failingSince = cmp.Or(x.failingSince, time.Now()); ctx.Err() != nil || retries && time.Since(x.failingSince) < unregisterFor {
			return err
		}
		x.worker.log.Warn("cannot unregister the instances from the previous source; remove them there", "address", was.GetAddress(), "error", x.describe(err))
	}
	if err := x.worker.storeMemo(ctx, x.worker.ref, exportPart, nil); err != nil {
		return err
	}
	x.access.close()
	x.stored, x.access, x.failingSince = nil, nil, time.Time{}
	x.registered.Store(0)
	x.refused.Store(nil)
	return nil
}

func (x *exporter) send(ctx context.Context, endpoints []Endpoint) error {
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	err := x.access.use(func(p Provider) error {
		if r, ok := p.(Registrar); ok {
			return r.Register(ctx, slices.Clone(endpoints))
		}
		return fault.New(fault.Unsupported, "the provider cannot register instances")
	})
	refused, partial := errors.AsType[*RefusedError](err)
	if err == nil {
		refused = &RefusedError{}
	} else if !partial {
		return err
	}
	x.sent, x.sentAt = endpoints, time.Now()
	x.registered.Store(uint32(len(endpoints) - refused.Missing))
	x.setRefused(refused.Reasons)
	return nil
}

func (x *exporter) setRefused(reasons map[string]error) {
	var all []*pb.DiscoveryProblem
	for _, service := range slices.Sorted(maps.Keys(reasons)) {
		all = append(all, &pb.DiscoveryProblem{Object: "service/" + service, Reason: "cannot be registered in the source: " + x.describe(reasons[service])})
	}
	if old := x.refused.Swap(&all); len(all) > 0 && (old == nil || len(*old) < len(all)) {
		x.worker.log.Warn("the source refuses to register some services", "services", len(all), "first", all[0].GetObject(), "error", all[0].GetReason())
	}
}

// exportable returns the instances of this region that match some patterns, by service and ID. It omits
// imported instances, which would otherwise circulate between registries.
func exportable(v *registry.View, in registry.NamespaceKey, patterns []string) (all []Endpoint) {
	for s := range v.Services(in.Tenant, in.Namespace) {
		if !discoveryspec.Matches(patterns, s.Key.Name) {
			continue
		}
		for _, i := range s.Local() {
			m := i.Instance
			if m.GetOrigin() != nil || i.IsNode() || strings.HasPrefix(m.GetAddress(), "unix:") {
				continue
			}
			e := Endpoint{
				Service: registry.ConsulName(m), ID: m.GetId(), Address: m.GetAddress(), Port: m.GetPort(), Ports: maps.Clone(m.GetPorts()),
				Zone: m.GetZone(), Weight: m.GetWeight(), Tags: slices.Clone(m.GetTags()), Metadata: maps.Clone(m.GetMetadata()),
				Health: i.Health, Draining: m.GetDraining(),
			}
			if m.GetBackup() {
				e.Priority = 1 + m.GetBackupOrder()
			}
			all = append(all, e)
		}
	}
	return all
}

package timeline

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// The values of TimelineEvent.Type.
const (
	TypeInstance = "instance"
	TypeHealth   = "health"
	TypeRegion   = "region"
	TypePolicy   = "policy"
	TypeDrain    = "drain"
	TypeSpill    = "spill"
)

// ReasonSeparator precedes the reasons in the description of a spill.
const ReasonSeparator = "; "

// differ describes what consecutive changes mean for a service. It must get the newest first.
type differ struct {
	key      registry.ServiceKey
	old, now State
	oldSplit *split // reused for the next change, which leads to old
	events   []*pb.TimelineEvent
}

func (d *differ) describe(before State, c change) []*pb.TimelineEvent {
	d.old, d.now, d.events = before, before.after(c), nil
	if _, ok := d.now.View.Namespace(d.key.Tenant, d.key.Namespace); !ok {
		return nil
	}
	d.policies(c)
	d.instances()
	d.regions()
	d.drains()
	d.spill()
	for _, e := range d.events {
		e.Time = stamp(c.time)
	}
	return d.events
}

func (d *differ) add(eventType, name, region, description string) *pb.TimelineEvent {
	e := &pb.TimelineEvent{Type: eventType, Name: name, Region: region, Description: description}
	d.events = append(d.events, e)
	return e
}

func (d *differ) instancesIn(s State) []*registry.InstanceView {
	if service, ok := s.View.Service(d.key); ok {
		return service.Instances
	}
	return nil
}

func (d *differ) instances() {
	old, now := d.instancesIn(d.old), d.instancesIn(d.now)
	before := func(a, b []*registry.InstanceView) bool {
		return len(b) == 0 || len(a) > 0 && a[0] != b[0] && cmp.Or(cmp.Compare(a[0].Key.Scope, b[0].Key.Scope), cmp.Compare(a[0].Key.ID, b[0].Key.ID)) < 0
	}
	for len(old)+len(now) > 0 {
		switch {
		case before(old, now):
			d.add(TypeInstance, old[0].Key.ID, old[0].Instance.GetRegion(), "deregistered")
			old = old[1:]
		case before(now, old):
			d.add(TypeInstance, now[0].Key.ID, now[0].Instance.GetRegion(), fmt.Sprintf("registered at %s, %s", address(now[0].Instance), healthText(now[0])))
			now = now[1:]
		default:
			if old[0] != now[0] {
				d.instance(old[0], now[0])
			}
			old, now = old[1:], now[1:]
		}
	}
}

func (d *differ) instance(old, now *registry.InstanceView) {
	in := now.Instance
	if in.GetDraining() && !old.Instance.GetDraining() {
		d.add(TypeInstance, now.Key.ID, in.GetRegion(), "draining")
	} else if fields := changedFields(old.Instance, in); fields != "" {
		d.add(TypeInstance, now.Key.ID, in.GetRegion(), fmt.Sprintf("changed %s; now at %s with weight %d", fields, address(in), in.GetWeight()))
	}
	if healthText(old) == healthText(now) {
		return
	}
	e := d.add(TypeHealth, now.Key.ID, in.GetRegion(), healthText(old)+" -> "+healthText(now))
	if now.Health != now.OwnHealth {
		now = now.Node
		e.Description += fmt.Sprintf(", node %q", now.Key.ID)
	}
	for _, status := range now.Status {
		if now.Health != pb.Health_HEALTH_PASSING && status.GetHealth() == now.Health {
			e.Description += fmt.Sprintf(", check %q", status.GetCheckId())
			e.Output = fmt.Sprintf("%.256s", status.GetOutput())
			return
		}
	}
}

func address(in *pb.Instance) string {
	if in.GetPort() == 0 {
		return in.GetAddress()
	}
	return net.JoinHostPort(in.GetAddress(), fmt.Sprint(in.GetPort()))
}

func healthText(i *registry.InstanceView) string {
	if i.InMaintenance() {
		return "maintenance"
	}
	return strings.ToLower(strings.TrimPrefix(i.Health.String(), "HEALTH_"))
}

// changedFields names the fields in which two messages of one type differ.
func changedFields(old, now proto.Message) string {
	var names []string
	a, b := old.ProtoReflect(), now.ProtoReflect()
	for i, fields := 0, a.Descriptor().Fields(); old != now && i < fields.Len(); i++ {
		if f := fields.Get(i); a.Has(f) != b.Has(f) || !a.Get(f).Equal(b.Get(f)) {
			names = append(names, string(f.Name()))
		}
	}
	return strings.Join(names, ", ")
}

func (d *differ) policies(c change) {
	var old, now map[registry.Ref]proto.Message
	for _, event := range c.events {
		k := event.Record.Key
		if !slices.Contains(policyKinds, k.Kind) {
			continue
		}
		if old == nil {
			old, now = applying(d.old.View, d.key), applying(d.now.View, d.key)
		}
		in, _ := d.now.View.NamespaceNamed(k.Tenant, k.Namespace)
		ref := registry.Ref{NamespaceKey: in, Kind: k.Kind, Name: k.Name}
		var what string
		switch was, is := old[ref], now[ref]; {
		case proto.Equal(was, is):
			continue
		case event.Type == record.EventDelete:
			what = "deleted"
		case is == nil:
			what = "no longer applies"
		case was != nil:
			what = "changed: " + changedFields(was, is)
		case d.old.View.WrittenAt(ref) == 0:
			what = "created"
		default:
			what = "now applies"
		}
		e := d.add(TypePolicy, k.Name, "", registry.KindOf(k.Kind).Words.One+" "+what)
		e.Kind, e.Namespace, e.Author = k.Kind.Name(), in.Namespace, cmp.Or(event.Record.Attributes.Writer.Actor, c.author)
	}
}

// applying returns the definition of a service, and the routes, intentions and policies that apply to it.
func applying(v *registry.View, k registry.ServiceKey) map[registry.Ref]proto.Message {
	all := map[registry.Ref]proto.Message{}
	add := func(in registry.NamespaceKey, kind record.Kind, name string, m proto.Message) {
		all[registry.Ref{NamespaceKey: in, Kind: kind, Name: name}] = m
	}
	if s, ok := v.Service(k); ok && s.Definition != nil {
		add(k.In(), record.KindService, k.Name, s.Definition)
	}
	for i := range v.IntentionsTo(k) {
		add(k.In(), record.KindIntention, i.Message.GetName(), i.Message)
	}
	targets := []registry.TargetKey{
		registry.ForTenant(k.Tenant), k.In().Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""), k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name),
	}
	for _, r := range v.RoutesTo(k.In(), k.Name) {
		in := registry.NamespaceOf(k.Tenant, r.Key.Namespace)
		add(in, record.KindRoute, r.Key.Name, r.Route)
		targets = append(targets, in.Target(pb.TargetKind_TARGET_KIND_ROUTE, r.Key.Name))
	}
	for _, kind := range registry.TrafficKinds() {
		for _, target := range targets {
			for p := range v.TrafficPoliciesFor(kind, target) {
				add(target.NamespaceKey, kind, p.Policy.GetName(), p.Policy)
			}
		}
	}
	return all
}

// runsIn reports whether the service has an instance in a region, and in the zone unless that is empty.
func (d *differ) runsIn(r *registry.RegionView, zone string) bool {
	return slices.ContainsFunc(d.instancesIn(d.now), func(i *registry.InstanceView) bool {
		return i.Key.Scope == r.Alias && (zone == "" || i.Instance.GetZone() == zone)
	})
}

func (d *differ) regions() {
	for r := range d.now.View.Regions() {
		if was, is := d.old.Reach.Of(r.ID).Label(), d.now.Reach.Of(r.ID).Label(); was != is && d.runsIn(r, "") {
			d.add(TypeRegion, r.Name, r.Name, fmt.Sprintf("%s -> %s", was, is))
		}
	}
	switch name := d.now.View.Region(); {
	case d.old.Reach.Island == d.now.Reach.Island || !d.runsElsewhere(d.now):
	case d.now.Reach.Island:
		d.add(TypeRegion, name, name, "cannot reach any other region")
	default:
		d.add(TypeRegion, name, name, "reaches other regions again")
	}
}

func (d *differ) runsElsewhere(s State) bool {
	all := d.instancesIn(s)
	return len(all) > 0 && !all[len(all)-1].Key.IsLocal()
}

func (d *differ) drains() {
	old, now := plan.DrainsFor(d.old.View, d.key.In()), plan.DrainsFor(d.now.View, d.key.In())
	add := func(x *pb.Drain, text, author string) {
		if r, ok := plan.DrainedRegion(d.now.View, x); ok && d.runsIn(r, x.GetZone()) {
			d.add(TypeDrain, strings.TrimSuffix(r.Name+"/"+x.GetZone(), "/"), r.Name, text).Author = author
		}
	}
	for _, x := range now {
		if !slices.ContainsFunc(old, func(o *pb.Drain) bool {
			return o == x || sameOrder(o, x) && drainText(o) == drainText(x)
		}) {
			add(x, drainText(x), x.GetPrincipal())
		}
	}
	for _, o := range old {
		if o.GetPercent() > 0 && !slices.ContainsFunc(now, func(x *pb.Drain) bool { return plan.SamePlace(o, x) || sameOrder(o, x) }) {
			add(o, "the drain no longer applies", "")
		}
	}
}

// sameOrder ignores the region, whose ID in an order changes when it first writes a record of itself.
func sameOrder(a, b *pb.Drain) bool { return a.GetId() == b.GetId() && a.GetZone() == b.GetZone() }

func drainText(d *pb.Drain) string {
	text := "drain"
	if d.GetUndrain() {
		text = "undrain"
	} else if d.GetEnds() != nil {
		text = "rehearsal until " + timeText(d.GetEnds().AsTime())
	}
	if text += fmt.Sprintf(": %d%% drained", d.GetPercent()); d.GetPausedBy() != "" {
		text += ", stopped because errors rose"
	}
	return text
}

// spill reports a change of the shares in whole percent, if another region receives traffic before or after it.
func (d *differ) spill() {
	now := d.oldSplit
	if now == nil {
		now = d.splitIn(d.now)
	}
	d.oldSplit = d.splitIn(d.old)
	leaves := func(s *split) bool { return len(s.shares) > 0 && s.shares[d.now.View.Region()] < 1 }
	if !maps.Equal(d.oldSplit.shares, now.shares) && (leaves(d.oldSplit) || leaves(now)) {
		d.add(TypeSpill, d.key.Name, "", now.text).Shares = now.shares
	}
}

// split has the shares of the regions, and their description.
type split struct {
	shares map[string]float64
	text   string
}

// staysLocal recognizes the common case without a plan, which would visit every instance.
func (d *differ) staysLocal(s State) bool {
	f := plan.FailoverOf(s.View, d.key, "")
	if f.HasRules() || d.runsElsewhere(s) && (f.Splits() || plan.DrainsIn(s.View, d.key.In()) != nil) {
		return false
	}
	return slices.ContainsFunc(d.instancesIn(s), func(i *registry.InstanceView) bool {
		return i.Key.IsLocal() && i.Health == pb.Health_HEALTH_PASSING && !i.Instance.GetDraining() && i.Socket() == ""
	})
}

func (d *differ) splitIn(s State) *split {
	if name := s.View.Region(); d.staysLocal(s) {
		return &split{map[string]float64{name: 1}, "100% to " + name}
	}
	p, _ := plan.For(s.View, s.Reach, plan.Client{}, plan.Query{Service: d.key, Portless: true})
	shares, text := map[string]float64{}, ""
	var parts []string
	for _, r := range p.Regions {
		percent := math.RoundToEven(100 * r.Share)
		if percent > 0 {
			shares[r.Reach.Region] = percent / 100
			parts = append(parts, fmt.Sprintf("%.0f%% to %s", percent, r.Reach.Region))
		}
		if r.Alias == record.ScopeRegion && r.Why != "" && percent < 100 {
			text = ReasonSeparator + r.Reach.Region + ": " + r.Why
		}
	}
	return &split{shares, cmp.Or(strings.Join(parts, ", "), "no region receives traffic") + text}
}

package drain

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

const (
	steps = 10
	// maxDuration bounds the steps of a drain, and a rehearsal.
	maxDuration = 24 * time.Hour
	// maxSkew is how far the time of a member's order may be ahead of this node's clock.
	maxSkew = 5 * time.Minute
	// zoneDelay lets the mesh gateways of a region drain a zone before their callers reconnect.
	zoneDelay = 2 * time.Second
	// verifyFor is how long the last step can be undone. It includes noticeTime, in which a pause reaches the other members.
	verifyFor, noticeTime = 15 * time.Second, 2 * time.Second
	// maxPerAuthor bounds the running and the finished orders of one region, and maxPublished those in a document.
	maxPerAuthor, maxPublished = 16, 64
)

func idOf(r *registry.RegionView) string { return hex.EncodeToString(r.ID[:]) }

func selfOf(v *registry.View) *registry.RegionView {
	self, _ := v.RegionAt(record.ScopeRegion)
	return self
}

// targetOf returns the percentage after the last step.
func targetOf(d *pb.Drain) uint32 {
	if d.GetUndrain() {
		return 0
	}
	return 100
}

func expired(d *pb.Drain, now time.Time) bool {
	return d.GetState() == Ended || d.GetEnds() != nil && !now.Before(d.GetEnds().AsTime())
}

// finished reports whether an order moves no traffic, now or later.
func finished(d *pb.Drain, now time.Time) bool {
	return d.GetPercent() == 0 && (d.GetUndrain() || expired(d, now) || d.GetPausedBy() != "")
}

// verifying reports whether it is too early to tell that the last step of a drain causes no errors.
func verifying(d *pb.Drain, now time.Time) bool {
	return d.GetVerify() && now.Sub(d.GetIssued().AsTime()) < d.GetOver().AsDuration()+verifyFor
}

// canGoBack reports whether errors undo steps of a drain. A complete one stays, because its place may be out of service.
func canGoBack(d *pb.Drain, now time.Time) bool {
	switch {
	case d.GetUndrain(), expired(d, now), finished(d, now):
		return false
	case d.GetEnds() != nil:
		return d.GetPausedBy() == ""
	}
	return d.GetPercent() < 100 && (d.GetOver() != nil || d.GetPausedBy() != "") || verifying(d, now)
}

// percentAt returns the step of an order. The first one is at its start, and the last at the end of `over`.
func percentAt(d *pb.Drain, now time.Time, self string) uint32 {
	elapsed, over := now.Sub(d.GetIssued().AsTime()), d.GetOver().AsDuration()
	switch {
	case expired(d, now), d.GetPausedBy() != "" && d.GetEnds() != nil:
		return 0
	case d.GetPausedBy() != "", d.GetPercent() == targetOf(d):
		return d.GetPercent()
	case d.GetZone() != "" && d.GetRegion() != self:
		if elapsed -= zoneDelay; elapsed < 0 {
			return d.GetPercent()
		}
	}
	if over == 0 || elapsed >= over {
		return targetOf(d)
	}
	taken := uint32(1 + (steps-1)*max(elapsed, 0)/over)
	percent := (d.GetFromPercent()*(steps-taken) + targetOf(d)*taken) / steps
	if d.GetUndrain() {
		return min(percent, d.GetPercent())
	}
	return max(percent, d.GetPercent())
}

func newestFirst(a, b *pb.Drain) int {
	return cmp.Or(b.GetIssued().AsTime().Compare(a.GetIssued().AsTime()), cmp.Compare(b.GetId(), a.GetId()))
}

// find returns the copy of an order in a list, or nil. A report may have it from before the region knew its own ID.
func find(all []*pb.Drain, d *pb.Drain) *pb.Drain {
	return first(all, func(x *pb.Drain) bool {
		return newestFirst(x, d) == 0 && (plan.SamePlace(x, d) || isPlaceholder(d.GetRegion()) && x.GetZone() == d.GetZone())
	})
}

// isPlaceholder reports whether an ID stands for this region before it had a record of itself.
func isPlaceholder(id string) bool { return id != "" && strings.Trim(id, "0") == "" }

func first[T any](all []*T, is func(*T) bool) *T {
	if at := slices.IndexFunc(all, is); at >= 0 {
		return all[at]
	}
	return nil
}

// member is a peer with the namespaces that this region shares with it.
type member struct {
	*registry.RegionView
	scope []uint64
}

// advance returns the orders that apply at a time. It modifies those that it is given.
func advance(v *registry.View, all []*pb.Drain, members []member, now time.Time) []*pb.Drain {
	self := idOf(selfOf(v))
	for _, d := range all {
		for _, id := range []*string{&d.Region, &d.Author, &d.PausedBy} {
			if isPlaceholder(*id) {
				*id = self
			}
		}
	}
	// After a restore, the region gets its own signed document back from its peers.
	for _, d := range selfOf(v).Region.GetDrains() {
		if known := find(all, d); d.GetAuthor() == self && !known.GetAllNamespaces() {
			own := proto.CloneOf(d)
			own.AllNamespaces, all = true, append(slices.DeleteFunc(all, func(x *pb.Drain) bool { return x == known }), own)
		}
	}
	former := func(id string) bool {
		_, known := v.RegionNamed(id)
		return !known && slices.ContainsFunc(selfOf(v).Region.GetSharedTenants(), func(t *pb.SharedTenant) bool { return t.GetMembers()[id] != "" })
	}
	for _, m := range members {
		all = m.follow(all, self, former, now)
	}
	slices.SortFunc(all, newestFirst)
	for _, d := range all {
		if d.Percent = percentAt(d, now, self); expired(d, now) {
			d.State = Ended // the clock of the next leader may be behind
		}
	}
	return inForce(v, all, now)
}

// inForce returns the orders that have an effect, or that keep an older one from having it.
func inForce(v *registry.View, all []*pb.Drain, now time.Time) (next []*pb.Drain) {
	type group struct {
		author   string
		finished bool
	}
	counts := map[group]int{}
	for n, d := range all {
		before := first(all[n+1:], func(x *pb.Drain) bool { return plan.SamePlace(x, d) && x.GetEnds() == nil })
		masks := before != nil && !before.GetUndrain() && !finished(before, now)
		if masks && d.GetEnds() != nil { // its author did not know of that drain, which its end must not undo
			continue
		}
		newer := slices.DeleteFunc(slices.Clone(next), func(x *pb.Drain) bool { return !plan.SamePlace(x, d) })
		d.Replaced = len(newer) > 0
		newer = slices.DeleteFunc(newer, func(x *pb.Drain) bool { return x.GetEnds() != nil && d.GetEnds() == nil })
		if len(newer) > 0 && !stillNeeded(v, d, newer) {
			continue
		}
		g := group{d.GetAuthor(), finished(d, now)}
		if counts[g]++; counts[g] <= maxPerAuthor || masks && g.finished {
			next = append(next, d)
		}
	}
	return next
}

// follow adds the orders of a member, and goes back when it does. It also accepts that member's copies of the orders
// that this region has lost in a restore, and of the undrains of former members. Those count as the member's own.
func (m member) follow(all []*pb.Drain, self string, former func(string) bool, now time.Time) []*pb.Drain {
	id, theirs := idOf(m.RegionView), m.Region.GetDrains()
	for _, d := range theirs[:min(len(theirs), maxPublished)] {
		slices.SortFunc(all, newestFirst)
		last := first(all, func(x *pb.Drain) bool { return plan.SamePlace(x, d) })
		missed := (d.GetAuthor() == self || d.GetUndrain() && former(d.GetAuthor())) && newestFirst(d, last) < 0
		unknown := !slices.ContainsFunc(all, func(x *pb.Drain) bool { return x.GetId() == d.GetId() })
		if unknown && (d.GetAuthor() == id || missed) && valid(d, now) && (!d.GetReplaced() || d.GetUndrain()) {
			// The steps begin where this region is, which the author may not have known.
			from := last.GetPercent()
			if d.GetPausedBy() != "" {
				from = max(from, d.GetPercent())
			}
			all = append(all, &pb.Drain{
				Id: d.GetId(), Region: d.GetRegion(), Zone: d.GetZone(), Undrain: d.GetUndrain(), Author: id, Principal: d.GetPrincipal(),
				Issued: d.GetIssued(), Over: d.GetOver(), Ends: d.GetEnds(), FromPercent: from, Percent: from, PausedBy: d.GetPausedBy(),
				Verify: d.GetVerify(),
			})
		}
		known := find(all, d)
		if known == nil || known.GetUndrain() || d.GetPausedBy() == "" || d.GetPausedBy() != id && known.GetPausedBy() == "" {
			continue
		}
		if canGoBack(known, now) {
			known.Percent = min(known.GetPercent(), d.GetPercent())
		}
		known.PausedBy = cmp.Or(known.GetPausedBy(), id)
	}
	for _, d := range all {
		if d.GetAuthor() == id {
			d.Namespaces = m.scope
		}
	}
	return all
}

func valid(d *pb.Drain, now time.Time) bool {
	const maxBytes = 1024
	over := d.GetOver().AsDuration()
	return proto.Size(d) <= maxBytes && isHex(d.GetId()) && len(d.GetRegion()) == 32 && isHex(d.GetRegion()) &&
		max(d.GetFromPercent(), d.GetPercent()) <= 100 && over >= 0 && max(over, lengthOf(d)) <= maxDuration &&
		strings.HasPrefix(d.GetId(), strconv.FormatInt(d.GetIssued().AsTime().UnixMilli(), 16)) &&
		d.GetIssued().IsValid() && d.GetIssued().AsTime().Before(now.Add(maxSkew)) && (d.GetEnds() == nil || d.GetEnds().IsValid()) &&
		(d.GetOver() == nil || d.GetOver().IsValid())
}

func isHex(id string) bool {
	return len(id) <= 32 && strings.Trim(id, "0123456789abcdef") == "" && strings.Trim(id, "0") != ""
}

func covers(d *pb.Drain, namespace uint64) bool {
	_, listed := slices.BinarySearch(d.GetNamespaces(), namespace)
	return listed || d.GetAllNamespaces()
}

// stillNeeded reports whether an order has an effect in a namespace to which no newer one applies.
func stillNeeded(v *registry.View, d *pb.Drain, newer []*pb.Drain) bool {
	left := func(namespace uint64) bool {
		return !slices.ContainsFunc(newer, func(x *pb.Drain) bool { return covers(x, namespace) })
	}
	switch {
	case slices.ContainsFunc(newer, func(x *pb.Drain) bool { return x.GetAuthor() == d.GetAuthor() || x.GetAllNamespaces() }):
		return false
	case !d.GetAllNamespaces():
		return slices.ContainsFunc(d.GetNamespaces(), left)
	case d.GetPercent() == 0: // it may replace the order of a third region
		return true
	}
	return canMove(v, placeOf(v, d), left)
}

// canMove reports whether a service in some namespaces has instances both in a place and elsewhere.
func canMove(v *registry.View, at place, selected func(namespace uint64) bool) bool {
	for s := range v.AllServices() {
		elsewhere := func(i *registry.InstanceView) bool { return !at.has(i) }
		if selected(plan.DrainScope(v, s.Key.In())) && slices.ContainsFunc(s.Instances, at.has) && slices.ContainsFunc(s.Instances, elsewhere) {
			return true
		}
	}
	return false
}

// public returns a copy of an order without its namespaces.
func public(d *pb.Drain) *pb.Drain {
	d = proto.CloneOf(d)
	d.AllNamespaces, d.Namespaces = false, nil
	return d
}

// published returns the orders for this region's document, its own first.
func published(all []*pb.Drain) []*pb.Drain {
	var own, copies []*pb.Drain
	for _, d := range all {
		if d.GetAllNamespaces() {
			own = append(own, public(d))
		} else {
			copies = append(copies, public(d))
		}
	}
	return append(own, copies...)[:min(len(all), maxPublished)]
}

func equal(a, b []*pb.Drain) bool {
	return proto.Equal(&pb.DrainState{Drains: a}, &pb.DrainState{Drains: b})
}

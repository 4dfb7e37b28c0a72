package figures

import (
	"cmp"

	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

// targetKey is a subject with the tenant and, for a route, the namespace of the proxies that report it.
type targetKey struct {
	subject
	tenant, namespace string
}

func (p *proxy) targetKey(of subject) targetKey {
	if of.route {
		return targetKey{of, p.Tenant, p.Namespace}
	}
	return targetKey{subject: of, tenant: p.Tenant}
}

// who finds whom the proxies mean; false: a service that no region has.
func (k targetKey) who() (w who, ok bool) {
	if k.route {
		in, route := ir.ParseFigure(k.name)
		w, ok = who{route: true, tenant: in.Tenant, namespace: cmp.Or(in.Namespace, k.namespace), name: route}, true
	} else {
		var service string
		w.tenant, service = naming.CutTenant(k.name)
		w.name, w.namespace, w.port, ok = resources.ParseService(service)
	}
	w.tenant = cmp.Or(w.tenant, k.tenant)
	return w, ok
}

// target is what the series of all proxies for one service or route have in common. It ends with the last of them.
type target struct {
	track track
	// named is the entry of who in table.names, or nil, as of a value of table.renamed.
	named   *named
	renamed uint64
	who     who
	key     targetKey
	users   int
}

// series are the last figures of a service or route on one proxy.
type series struct {
	*target
	at                  int64
	active, connections float64
	// The counts are in small, unless that would round one of them. Then they are in large.
	large   *counts
	small   point
	ejected uint32
}

func (x *series) counts() (c counts) {
	if x.large != nil {
		return *x.large
	}
	for i, n := range x.small.answers {
		c.answers[i] = float64(n)
	}
	for i, n := range x.small.times {
		c.times[i] = float64(n)
	}
	return c
}

func (x *series) add(c *counts) {
	if x.large == nil {
		if sum := x.small; addExactly(sum.answers[:], c.answers[:]) && addExactly(sum.times[:], c.times[:]) {
			x.small = sum
			return
		}
		large := x.counts()
		x.large = &large
	}
	x.large.add(c, 1)
}

// addExactly returns false as soon as it has rounded a sum.
func addExactly(sum []float32, more []float64) bool {
	for i, n := range more {
		if n == 0 {
			continue
		}
		n += float64(sum[i])
		if sum[i] = float32(n); float64(sum[i]) != n {
			return false
		}
	}
	return true
}

// seriesOf finds or creates the series of a service or route; nil: there are too many, it is neither, or it belongs to
// a tenant that the proxy has nothing to do with.
func (t *table) seriesOf(p *proxy, of subject) *series {
	key := p.targetKey(of)
	shared := t.targets[key]
	if x := p.series[shared]; x != nil || len(p.series) >= t.limits.PerProxy || t.series >= t.limits.All {
		return x
	}
	var w who
	ok := shared != nil
	if ok {
		w = shared.who
	} else {
		w, ok = key.who()
	}
	if !ok || w.tenant != p.Tenant && (p.Serves == nil || !p.Serves(w.tenant)) {
		return nil
	}
	if shared == nil {
		shared = &target{who: w, key: key, track: track{key: w.key()}}
		t.targets[key] = shared
	}
	x := &series{target: shared, at: p.at}
	p.series[shared] = x
	shared.users++
	p.current++
	t.series++
	return x
}

func (t *table) remove(p *proxy, x *series) {
	delete(p.series, x.target)
	t.series--
	if x.users--; x.users == 0 {
		delete(t.targets, x.key)
	}
}

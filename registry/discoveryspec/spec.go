// Package discoveryspec validates discovery resources and interprets their settings. It does no I/O,
// and its functions are safe for concurrent use.
package discoveryspec

import (
	"cmp"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// The types of sources.
const (
	Kubernetes = "kubernetes"
	Consul     = "consul"
	Etcd       = "etcd"
	DNS        = "dns"
)

const (
	defaultMaxPercent = 50
	defaultAllowance  = 3
	maxHold           = 720 * time.Hour
	maxPatterns       = 1000
	maxPrefix         = 32
)

// Type returns the type of the source of a valid resource.
func Type(m *pb.Discovery) string {
	if all := types(m); len(all) > 0 {
		return all[0]
	}
	return ""
}

func types(m *pb.Discovery) (all []string) {
	for i, set := range []bool{m.GetKubernetes() != nil, m.GetConsul() != nil, m.GetEtcd() != nil, m.GetDns() != nil} {
		if set {
			all = append(all, []string{Kubernetes, Consul, Etcd, DNS}[i])
		}
	}
	return all
}

// Check validates a resource, apart from its name.
func Check(m *pb.Discovery) error {
	switch all := types(m); {
	case len(all) == 0:
		return fault.Field("discovery", "must have one of kubernetes, consul, etcd and dns").
			WithHint(`for example, add consul: {address: "http://consul.example.com:8500"}`)
	case len(all) > 1:
		return fault.Field("discovery."+all[1], "cannot be combined with `%s`", all[0]).WithHint("write one discovery resource for each source")
	}
	if p := m.GetServicePrefix(); len(p) > maxPrefix || !valid.IsLabel(p+"x") {
		return fault.Field("discovery.service_prefix", "%s is not the start of a service name", valid.Quote(p)).
			WithHint("use at most %d lowercase letters, digits and hyphens, starting with a letter or digit", maxPrefix)
	}
	return cmp.Or(
		checkList("discovery.services", m.GetServices(), maxPatterns, valid.MaxHost),
		checkList("discovery.exclude", m.GetExclude(), maxPatterns, valid.MaxHost),
		checkGuard(m.GetGuard()), checkSource(m))
}

func checkList(field string, list []string, entries, length int) error {
	if len(list) > entries {
		return fault.Field(field, "has %d entries; the limit is %d", len(list), entries)
	}
	for i, s := range list {
		if s == "" {
			return fault.Field(valid.Indexed(field, i), "is empty")
		}
		if err := valid.Line(valid.Indexed(field, i), s, length); err != nil {
			return err
		}
	}
	return nil
}

func checkGuard(g *pb.RemovalGuard) error {
	if g.GetMaxPercent() > 100 {
		return fault.Field("discovery.guard.max_percent", "is %d; the limit is 100", g.GetMaxPercent())
	}
	if g.GetHold() == nil {
		return nil
	}
	return valid.Duration("discovery.guard.hold", &g.Hold, 0, 0, maxHold)
}

// Guard is the removal guard of a resource, with its defaults.
type Guard struct {
	MaxPercent, Allowance int
	// Hold is 0 if removals are held until they are confirmed.
	Hold time.Duration
}

// GuardOf returns the guard of a resource.
func GuardOf(m *pb.Discovery) Guard {
	g, in := Guard{MaxPercent: defaultMaxPercent, Allowance: defaultAllowance}, m.GetGuard()
	if in == nil {
		return g
	}
	if in.MaxPercent != nil {
		g.MaxPercent = int(in.GetMaxPercent())
	}
	if in.Allowance != nil {
		g.Allowance = int(in.GetAllowance())
	}
	g.Hold = in.GetHold().AsDuration()
	return g
}

// Selects reports whether a resource imports a service, given its name in the source.
func Selects(m *pb.Discovery, service string) bool {
	return (len(m.GetServices()) == 0 || Matches(m.GetServices(), service)) && !Matches(m.GetExclude(), service)
}

// Matches reports whether a name matches one of some patterns, in which `*` matches any text.
func Matches(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return match(pattern, name) })
}

func match(pattern, name string) bool {
	first, pattern, wild := strings.Cut(pattern, "*")
	name, ok := strings.CutPrefix(name, first)
	if !ok || !wild {
		return ok && name == ""
	}
	for {
		part, rest, more := strings.Cut(pattern, "*")
		if !more {
			return strings.HasSuffix(name, part)
		}
		if _, name, ok = strings.Cut(name, part); !ok {
			return false
		}
		pattern = rest
	}
}

package federation

import (
	"fmt"
	"strings"

	"supercluster/federation/progress"
	"supercluster/region/record"
	"supercluster/region/state"
)

// progress gives what a watch of the default namespace can show of others, by region.
func (s *site) progress(kind record.Kind, prefix string) map[*site]progress.Region {
	s.w.t.Helper()
	all, at, err := s.fed().Progress(progress.Watched{Tenant: 1, Namespace: 1, Kind: kind, Prefix: prefix})
	if err != nil {
		s.w.t.Fatal(err)
	}
	if now := s.revisions(); !now.Covers(at) {
		s.w.t.Errorf("it is of %+v, and the rows of %+v", at, now)
	}
	out := map[*site]progress.Region{}
	for _, one := range all {
		for _, o := range s.w.regions {
			if o.id == one.Region {
				out[o] = one
			}
		}
	}
	return out
}

func (s *site) revisions() record.Positions {
	at, err := state.PositionsOf(s.store.pin())
	if err != nil {
		s.w.t.Fatal(err)
	}
	return at
}

// brought lists regions and their channels.
func brought(all map[*site]progress.Region) string {
	var b strings.Builder
	for _, name := range []string{"alpha", "beta", "gamma"} {
		for s, one := range all {
			if s.name != name {
				continue
			}
			fmt.Fprintf(&b, "%s:", name)
			for _, c := range one.Channels {
				fmt.Fprintf(&b, " %s/%s", c.Class, c.Name)
			}
			b.WriteString("; ")
		}
	}
	return strings.TrimSuffix(b.String(), "; ")
}

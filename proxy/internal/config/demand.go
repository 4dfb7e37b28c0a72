package config

import "supercluster/xds/resources"

// A sidecar that loads hosts on demand subscribes to their names in addition to the wildcard; see package ondemand.

// withDemand adds the names that requests have asked for to a request for hosts, which may be nil.
func (s *state) withDemand(r *request, first bool) *request {
	s.demanded = false
	names := s.to.Routes.Demand.Take(first)
	switch {
	case len(names) == 0:
		return r
	case first:
		names = append(names, "*") // the wildcard is implicit only without names
	case r == nil:
		r = &request{TypeUrl: resources.VirtualHost.URL()}
	}
	r.ResourceNamesSubscribe = append(r.ResourceNamesSubscribe, names...)
	return r
}

func isAnswer(r *resource) bool { return r.GetResource() == nil && len(r.GetAliases()) > 0 }

// answerDemand follows a response for hosts. A server that sends all hosts reports the names as removed.
func (s *state) answerDemand(u *update) {
	for _, r := range u.GetResources() {
		if isAnswer(r) {
			s.to.Routes.Demand.Answer(r.GetName())
		}
	}
	for _, name := range u.GetRemovedResources() {
		s.to.Routes.Demand.Answer(name)
	}
}

package discovery

import (
	"cmp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discoveryspec"
)

// checkSelection reports the settings that select nothing, since they may have a typo. renamed says
// whether the names of the source's services have changed.
func (w *worker) checkSelection(renamed bool) {
	s := w.source
	if s.checked = s.checked && !renamed; !w.link.current() {
		return
	}
	if !s.checked {
		s.checked = true
		for _, pattern := range s.spec.GetServices() {
			if problem := (problemKey{unmatched, key{service: pattern}}); s.matches(pattern) {
				w.problems.remove(problem)
			} else {
				w.problems.set(problem, "services/"+pattern, "matches no service with instances in the source; check the name, and "+selectors(s.spec))
			}
		}
	}
	problem := problemKey{kind: emptySource}
	others := len(w.problems.all)
	if w.problems.all[problem] != nil {
		others--
	}
	if s.size > 0 || others > 0 || slices.Contains(s.spec.GetExclude(), "*") {
		w.problems.remove(problem)
	} else {
		w.problems.set(problem, "source", "has no instances to import; check "+selectors(s.spec))
	}
}

// matches reports whether the source has a selected service that matches a pattern.
func (s *source) matches(pattern string) bool {
	if !strings.Contains(pattern, "*") {
		sv := s.services[serviceName(s.spec, pattern)]
		return sv != nil && sv.names[pattern] != nil
	}
	for _, sv := range s.services {
		for name := range sv.names {
			if discoveryspec.Matches([]string{pattern}, name) {
				return true
			}
		}
	}
	return false
}

// selectors names the settings, other than `services`, that decide what a provider finds.
func selectors(spec *pb.Discovery) string {
	text := "dns.names"
	switch {
	case spec.GetKubernetes().GetQualifyNames():
		text = "kubernetes.namespaces and kubernetes.selector; with qualify_names, a service is named NAME-NAMESPACE"
	case spec.GetKubernetes() != nil:
		text = "kubernetes.namespaces and kubernetes.selector"
	case spec.GetConsul() != nil:
		text = "consul.tags, consul.datacenter and the permissions of the token"
	case spec.GetEtcd() != nil:
		text = "etcd.prefix, which is " + cmp.Or(spec.GetEtcd().GetPrefix(), "/services/")
	}
	if len(spec.GetExclude()) > 0 {
		return "exclude, " + text
	}
	return text
}

package health

import (
	"cmp"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

// An alias check has the worst health among the other checks that it can reach: those of its target and of the
// target's node, and through their alias checks those of further instances. It never reads the status of an alias
// check, so a cycle cannot keep itself critical.

// maxAliased bounds the instances that one alias check reaches.
const maxAliased = 64

// instanceID identifies the instances with an ID in any service of a namespace, since an alias may name no service.
type instanceID struct {
	namespace registry.NamespaceKey
	id        string
}

func idOf(k registry.InstanceKey) instanceID {
	return instanceID{registry.NamespaceKey{Tenant: k.Service.Tenant, Namespace: k.Service.Namespace}, k.ID}
}

// alias is an alias check that this node owns.
type alias struct {
	key registry.CheckKey
	// reads are the instances that the last evaluation looked for.
	reads []instanceID
	// health and output are what was last queued, wrote the revision of the last write.
	health pb.Health
	output string
	wrote  uint64
}

// aliases are the alias checks that this node owns. Only the loop accesses them.
type aliases struct {
	byKey map[registry.CheckKey]*alias
	// readers are the checks whose result depends on an instance.
	readers map[instanceID]map[*alias]struct{}
	dirty   map[*alias]struct{}
}

func newAliases() aliases {
	return aliases{byKey: map[registry.CheckKey]*alias{}, readers: map[instanceID]map[*alias]struct{}{}, dirty: map[*alias]struct{}{}}
}

// put adds a check if it is new, and marks it for evaluation.
func (s *aliases) put(k registry.CheckKey) {
	a, ok := s.byKey[k]
	if !ok {
		a = &alias{key: k}
		s.byKey[k] = a
	}
	s.dirty[a] = struct{}{}
}

func (s *aliases) drop(k registry.CheckKey) {
	if a, ok := s.byKey[k]; ok {
		s.setReads(a, nil)
		delete(s.byKey, k)
		delete(s.dirty, a)
	}
}

// changed marks the checks that depend on an instance, or on whether its node hosts anything.
func (s *aliases) changed(in *registry.InstanceView) {
	id := idOf(in.Key)
	for _, read := range [...]instanceID{id, {id.namespace, in.Instance.GetNode()}} {
		for a := range s.readers[read] {
			if read == id || a.reads[0] == read {
				s.dirty[a] = struct{}{}
			}
		}
	}
}

func (s *aliases) setReads(a *alias, reads []instanceID) {
	if slices.Equal(a.reads, reads) {
		return
	}
	for _, id := range a.reads {
		if delete(s.readers[id], a); len(s.readers[id]) == 0 {
			delete(s.readers, id)
		}
	}
	for _, id := range reads {
		if s.readers[id] == nil {
			s.readers[id] = map[*alias]struct{}{}
		}
		s.readers[id][a] = struct{}{}
	}
	a.reads = reads
}

// evaluateAliases evaluates the marked checks and queues the results that differ from the stored ones.
func (l *loop) evaluateAliases() {
	for a := range l.aliases.dirty {
		delete(l.aliases.dirty, a)
		def, stored := checkOf(l.view, a.key)
		if def.GetAlias() == nil {
			continue
		}
		w := aliasWalk{view: l.view, namespace: idOf(a.key.Instance).namespace, health: pb.Health_HEALTH_PASSING, output: "No checks found."}
		w.follow(def.GetAlias())
		l.aliases.setReads(a, w.reads)
		if !l.writer.holds(a.key) && l.view.At().Data >= a.wrote {
			a.health, a.output = stored.GetHealth(), stored.GetOutput()
		}
		if w.health != a.health || w.output != a.output {
			a.health, a.output = w.health, w.output
			l.writer.add(reported(a.key, stored, w.health, w.output))
		}
	}
}

// aliasWalk is one evaluation of an alias check.
type aliasWalk struct {
	view      *registry.View
	namespace registry.NamespaceKey
	reads     []instanceID
	visited   []*registry.InstanceView
	health    pb.Health
	output    string
}

func (w *aliasWalk) follow(to *pb.CheckAlias) {
	w.reads = append(w.reads, instanceID{w.namespace, to.GetInstance()})
	in, ok := w.view.Instance(w.namespace.Service(to.GetService()).Instance(to.GetInstance()))
	if to.GetService() == "" {
		in, ok = w.view.InstanceByID(w.namespace, record.ScopeRegion, to.GetInstance())
	}
	switch {
	case ok:
		w.visit(in)
	case to.GetService() != consulname.NodeService || !w.hasNode(to.GetInstance()):
		w.worsen(pb.Health_HEALTH_CRITICAL, fmt.Sprintf("Aliased instance %q could not be found", to.GetInstance()))
	}
}

// hasNode reports whether a node exists without a record, which makes it passing.
func (w *aliasWalk) hasNode(node string) bool {
	for range w.view.NodeInstances(w.namespace, record.ScopeRegion, node) {
		return true
	}
	return slices.ContainsFunc(w.view.Nodes(), func(n *pb.Node) bool { return consulname.Node(n.GetName()) == node })
}

func (w *aliasWalk) visit(in *registry.InstanceView) {
	if slices.ContainsFunc(w.visited, func(v *registry.InstanceView) bool { return v.Key == in.Key }) {
		return
	}
	if len(w.visited) == maxAliased {
		w.worsen(pb.Health_HEALTH_CRITICAL, fmt.Sprintf("The alias leads to more than %d instances", maxAliased))
		return
	}
	w.visited = append(w.visited, in)
	for i, def := range in.Checks {
		switch health := healthOf(in.Status[i]); {
		case def.GetAlias() != nil:
			w.follow(def.GetAlias())
		case health != pb.Health_HEALTH_PASSING:
			// The output of that check is left out: readers of this one may have no right to it.
			w.worsen(health, fmt.Sprintf("Aliased check %q failing", cmp.Or(def.GetConsul().GetName(), def.GetId())))
		case w.health == pb.Health_HEALTH_PASSING:
			w.output = "All checks passing."
		}
	}
	if node := in.Instance.GetNode(); node != "" {
		w.reads = append(w.reads, instanceID{w.namespace, node})
	}
	if in.Node != nil {
		w.visit(in.Node)
	}
}

func (w *aliasWalk) worsen(health pb.Health, output string) {
	if health > w.health {
		w.health, w.output = health, registry.ClipOutput(output)
	}
}

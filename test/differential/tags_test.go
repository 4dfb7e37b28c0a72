package differential

import "encoding/json"

type checkKey struct{ node, id string }

func keyOfCheck(check map[string]any) checkKey {
	node, _ := check["Node"].(string)
	id, _ := check["CheckID"].(string)
	return checkKey{node, id}
}

// checkVersion is a check at one ModifyIndex.
type checkVersion struct {
	checkKey
	index uint64
}

// checkState is a check's ModifyIndex, and the JSON of its ServiceTags and of its other fields.
type checkState struct {
	index      uint64
	tags, rest string
}

// readChecks updates s.checks, and returns its previous value.
func (s *side) readChecks() (before map[checkKey]checkState) {
	var checks []map[string]any
	must(s.t, json.Unmarshal([]byte(s.do(get("/v1/health/state/any")).body), &checks))
	before, s.checks = s.checks, map[checkKey]checkState{}
	for _, check := range checks {
		index, _ := check["ModifyIndex"].(float64)
		tags := text(check["ServiceTags"])
		delete(check, "ModifyIndex")
		delete(check, "ServiceTags")
		s.checks[keyOfCheck(check)] = checkState{uint64(index), tags, text(check)}
	}
	return before
}

// noteLateTags accounts for a difference on purpose. Our checks change together with the tags of their service, and
// Consul's only when they are next written. If the latest write did nothing to a check but copy tags that ours
// already had, Consul's new index stands for the write that last changed ours.
func (p *pair) noteLateTags() {
	consulBefore, oursBefore := p.consul.readChecks(), p.ours.readChecks()
	for key, now := range p.consul.checks {
		was, ours := consulBefore[key], p.ours.checks[key]
		if now.rest == was.rest && now.tags != was.tags && now.tags == ours.tags && ours == oursBefore[key] {
			p.consul.lateTags[checkVersion{key, now.index}] = p.ours.writeAt(ours.index)
		}
	}
}

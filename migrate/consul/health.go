package consul

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"supercluster/api/consul/wire"
)

// kindChecks has, in the ledger, the statuses that the checks of a node or service last had in Consul,
// as a JSON object.
const kindChecks = "checks"

// severity ranks the worst status of some checks. It is 0 if all are passing.
func severity(checks ...*wire.Check) (worst int) {
	for _, c := range checks {
		worst = max(worst, slices.Index([]string{wire.Passing, wire.Warning, wire.Critical}, c.Status))
	}
	return worst
}

// serves reports whether a service or the node exists, and has no critical check of its own.
func (n *node) serves(serviceID string) bool {
	return n.version(serviceID) != "" && !slices.ContainsFunc(n.checks[serviceID], func(c *wire.Check) bool { return c.Status == wire.Critical })
}

func (c *catalogCopy) rememberChecks(s subject, there *node) {
	var text []byte
	if checks := there.checks[s.Part]; len(checks) > 0 && there.version(s.Part) != "" {
		statuses := map[string]string{}
		for _, check := range checks {
			statuses[check.CheckID] = check.Status
		}
		text, _ = json.Marshal(statuses) // strings always have an encoding
	}
	c.remember(subject{kindChecks, s.Name, s.Part}, string(text))
}

// forgetStatuses makes the last statuses of an item's checks unknown, but keeps which ones were imported.
func (m *importer) forgetStatuses(s subject) {
	var last map[string]string
	checks := subject{kindChecks, s.Name, s.Part}
	if s.Kind == KindIntention || json.Unmarshal([]byte(m.recorded(checks)), &last) != nil {
		return
	}
	for id := range last {
		last[id] = unknownVersion
	}
	text, _ := json.Marshal(last) // strings always have an encoding
	m.remember(checks, string(text))
}

// followHealth updates the checks of an imported item whose other content is kept. It also updates them
// in here.
func (c *catalogCopy) followHealth(ctx context.Context, s subject, there, here *node) (failure string, err error) {
	var last map[string]string
	_ = json.Unmarshal([]byte(c.recorded(subject{kindChecks, s.Name, s.Part})), &last) // without an entry, no last status is known
	merged, ops := mergeChecks(s.Name, there.checks[s.Part], here.checks[s.Part], last)
	if len(ops) > 0 {
		if failure, err = c.commit(ctx, ops); failure != "" || err != nil {
			return failure, err
		}
	}
	here.checks[s.Part] = merged
	c.rememberChecks(s, there)
	return "", nil
}

// mergeChecks applies what has changed in Consul since its checks had the last statuses. It keeps the
// changes that were made here, unless they make a check healthier than it is in Consul. A check
// whose last status is unknown can therefore only get worse.
func mergeChecks(name string, there, here []*wire.Check, last map[string]string) (merged []*wire.Check, ops []operation) {
	byID := map[string]*wire.Check{}
	for _, have := range here {
		imported := last[have.CheckID] != "" || have.Notes == importedSerf
		if imported && !slices.ContainsFunc(there, func(c *wire.Check) bool { return c.CheckID == have.CheckID }) {
			ops = append(ops, checkOperation("delete-cas", name, *have))
		} else {
			byID[have.CheckID] = have
		}
	}
	for _, want := range there {
		next := *want
		next.Status, next.Indexes = "", wire.Indexes{}
		was := last[want.CheckID]
		changed := was != want.Status
		if have := byID[want.CheckID]; have != nil {
			next, changed = *have, changed && was != "" && was != unknownVersion
		}
		if next.Status != want.Status && (changed || severity(want) > severity(&next)) {
			next.Status, next.Output = want.Status, want.Output
			byID[want.CheckID], ops = &next, append(ops, checkOperation("cas", name, next))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		merged = append(merged, byID[id])
	}
	return merged, ops
}

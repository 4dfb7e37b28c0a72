package controller

import (
	"slices"
	"time"
)

// canaryPatience limits how long the last instances of a canary wait for the routes to change.
const canaryPatience = 10 * time.Second

// keepCanaries drops the withdrawals that would leave a canary without an instance while proxies still send it requests.
// The controller of gateways asks for another pass when they no longer do.
func (p *pass) keepCanaries(withdrawals []change) []change {
	needed := map[string]bool{}
	for t := range p.demand.Targets {
		needed[t.Service] = needed[t.Service] || t.Canary
	}
	for _, in := range p.plan.Instances {
		if in.Ready && !in.GetDraining() {
			delete(needed, in.GetService())
		}
	}
	before := p.keptSince
	p.keptSince = map[string]time.Time{}
	return slices.DeleteFunc(withdrawals, func(c change) bool {
		if old := p.have.instances[c.key]; !needed[c.key.service] || !passing(old) || old.GetDraining() {
			return false
		}
		since, ok := before[c.key.service]
		if !ok {
			since = p.now()
		}
		p.keptSince[c.key.service] = since
		return p.now().Sub(since) < canaryPatience
	})
}

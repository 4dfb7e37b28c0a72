package xds

import (
	"maps"
	"slices"

	"supercluster/registry"
)

// followChallenges updates the ACME challenges that a gateway answers, and returns the hosts whose challenges have changed.
func (g *gateway) followChallenges(v *registry.View, c registry.Changes) (changed []string) {
	if !c.All && !c.Challenges && !c.Policy && !c.Regions && !c.Tenancy && len(c.Gateways) == 0 {
		return nil
	}
	before := g.challenges
	if g.challenges = registry.ChallengesFor(v, g.key); maps.EqualFunc(before, g.challenges, slices.Equal) {
		return nil
	}
	changed = slices.Concat(sortedKeys(before), sortedKeys(g.challenges))
	slices.Sort(changed)
	return slices.DeleteFunc(slices.Compact(changed), func(host string) bool { return slices.Equal(before[host], g.challenges[host]) })
}

// names reports whether the gateway has a virtual host for a name even if no route has it.
func (g *gateway) names(host string) bool { return g.owners.Gives(host) || g.challenges[host] != nil }

// named lists those hosts by the namespace that they belong to.
func (g *gateway) named() map[registry.NamespaceKey][]string {
	all := g.owners.Given()
	for _, host := range sortedKeys(g.challenges) {
		in, _ := g.owners.Of(host)
		all[in] = append(all[in], host)
	}
	return all
}

package resources

import (
	"fmt"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"

	regexes "supercluster/registry/policy/pattern"
)

const (
	// maxTrustedEntries is how many trusted proxies in x-forwarded-for are skipped to find the client of a route.
	maxTrustedEntries = 4
	// testsPerMutation keeps a format string within the size of a header value.
	testsPerMutation = 40
)

// clientMutations returns the early mutations that set clientHeader for requests from a trusted proxy,
// which states the address in a header. Envoy sets it only if it takes the address from the connection
// or counts hops, and no filter runs between its own detection and the selection of the route.
func clientMutations(name string, trusted []string) []*mutationv3.HeaderMutation {
	const address = `([0-9a-fA-F:.]+)`
	set := func(expression string) *mutationv3.HeaderMutation { // an expression without a value changes nothing
		return writing(clientHeader, celOperator(expression).String(), overwrite, false)
	}
	all := []*mutationv3.HeaderMutation{writing(clientHeader, fixedOperators["peer_ip"].String(), overwrite, true)}
	if name != "" && name != "x-forwarded-for" {
		return append(all, set(extract(requestHeader(name), "^"+address+"$", `\1`)))
	}
	entry := func(fromEnd int) string {
		return extract(requestHeader("x-forwarded-for"), fmt.Sprintf(`(?:^|,) *%s *(?:,[ -+\--~]*){%d}$`, address, fromEnd), `\1`)
	}
	var tests []string
	for _, network := range trusted {
		for _, regex := range regexes.NetworkForms(network) {
			tests = append(tests, requestHeader(clientHeader)+".matches("+celString("^"+regex+"$")+")")
		}
	}
	all = append(all, set(entry(0)))
	for n := 1; n <= maxTrustedEntries; n++ {
		for some := range slices.Chunk(tests, testsPerMutation) {
			all = append(all, set(requestHeader("x-forwarded-for")+".contains(',') && ("+strings.Join(some, " || ")+") ? "+entry(n)+" : ''"))
		}
	}
	return all
}

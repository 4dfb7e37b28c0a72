// Package rule has what proxies and servers must agree on about a global limit: its text, and the arithmetic of its token bucket.
//
// A proxy sends the rule with each request. So a server needs no policy, and counts by the version that the proxy has.
package rule

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
)

// Names in the calls of proxies.
const (
	// Entry is the first entry of a descriptor, and has the rule. The others are values of its key, but for PlanEntry.
	Entry = "rule"
	// PlanEntry has the plan of the consumer, for a rule with plans.
	PlanEntry = "plan"
	// Metadata, followed by a number from 0 on, has a limit of connections: the rule, KeySeparator, and the values of its key.
	Metadata     = "supercluster-limit-"
	KeySeparator = "#"
	// StatusMetadata has the status for a request above a limit of connections, unless that is 429.
	StatusMetadata = Metadata + "status"
	// DenyMetadata is present if a connection that cannot be counted must fail. It has the duration for which the proxy waits.
	DenyMetadata = Metadata + "deny"
	// ProbePlan is the plan of a rate that counts nothing, and only fails if the server cannot count. No consumer has it.
	ProbePlan = "?"
)

// maxText is more than the longest rule that a policy can have, in bytes.
const maxText = 2048

// Rule is one rate of a policy, or its limit of connections. Rules with the same text share their counts.
type Rule struct {
	Tenant, Namespace, Policy string
	// Requests come into the bucket in the time Per. Both are 0 in a limit of connections.
	Requests uint32
	Per      time.Duration
	// Burst is the size of the bucket, or the number of connections.
	Burst uint32
	// Plans are those of the consumers that it is for; empty: everybody.
	Plans []string
	// Key is the words of the key, and the values that the route decides. It only tells rules apart.
	Key string
}

// String returns the text that Parse reads.
func (r Rule) String() string {
	return fmt.Sprintf("%s;%s;%s;%d;%d;%d;%s;%s", r.Tenant, r.Namespace, r.Policy, r.Requests, r.Per.Milliseconds(), r.Burst, strings.Join(r.Plans, ","), r.Key)
}

// Parse reads the text of a rule.
func Parse(text string) (Rule, error) {
	if f := strings.SplitN(text, ";", 8); len(f) == 8 && len(text) <= maxText && f[0] != "" {
		requests, err1 := strconv.ParseUint(f[3], 10, 32)
		ms, err2 := strconv.ParseUint(f[4], 10, 32)
		burst, err3 := strconv.ParseUint(f[5], 10, 32)
		r := Rule{Tenant: f[0], Namespace: f[1], Policy: f[2], Requests: uint32(requests), Per: time.Duration(ms) * time.Millisecond, Burst: uint32(burst), Key: f[7]}
		if f[6] != "" {
			r.Plans = strings.Split(f[6], ",")
		}
		if err1 == nil && err2 == nil && err3 == nil && burst > 0 && (requests == 0) == (ms == 0) && isText(text) {
			return r, nil
		}
	}
	return Rule{}, fault.New(fault.Invalid, "the request does not specify a limit").WithHint("configure proxies to call this service with a policy of kind limit")
}

func isText(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c > '~' })
}

// IsRate reports whether it counts requests in a time, not connections.
func (r *Rule) IsRate() bool { return r.Per > 0 }

// IsFor reports whether it holds for a consumer with a plan.
func (r *Rule) IsFor(plan string) bool { return len(r.Plans) == 0 || slices.Contains(r.Plans, plan) }

// MaxLease is how many tokens each of some nodes may hold. Together they hold at most 1 % of Requests, which bounds what any span of time
// admits beyond the rate and its burst, and at most half of the bucket.
func (r *Rule) MaxLease(nodes int) uint32 {
	if nodes < 2 {
		return 0
	}
	return r.Leasable() / uint32(nodes)
}

// Leasable is how many tokens of a key all nodes and proxies together may hold.
func (r *Rule) Leasable() uint32 { return min(r.Requests/100, r.Burst/2) }

// Refill returns the tokens that a bucket gains in some time.
func (r *Rule) Refill(d time.Duration) float64 {
	return float64(d) * float64(r.Requests) / float64(r.Per)
}

// MaxOverdraft is the overdraft for the longest delay that a policy can have.
func (r *Rule) MaxOverdraft() float64 { return r.Refill(time.Hour) }

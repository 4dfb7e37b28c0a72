package sidecar

import (
	"strings"
	"time"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	statsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stats/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/intention"
	"supercluster/xds/resources"
)

const (
	// OpenInterval is how often a sidecar counts a call that is still open.
	OpenInterval = 5 * time.Second

	// countPrefix starts the names of the counters: `listener.calls.PROTOCOL.call.VALUE`. Bootstraps keep
	// and send all stats of listeners.
	countPrefix = "listener.calls"
	countTag    = "call"
	// timedPrefix precedes PROTOCOL in the histograms of allowed requests, and failedPrefix in the counters
	// of those that failed.
	timedPrefix, failedPrefix = "timed.", "failed."
	// timedSuffix ends the names of the histograms. Bootstraps give such names resources.FigureBounds.
	timedSuffix = ".upstream_rq_time"
	// maxCounters and maxHistograms bound the stats of one sidecar, so that a report fits in a message.
	maxCounters, maxHistograms = 10_000, 3_000
	// scopesSince is the first minor version of Envoy that can share and limit the counters.
	scopesSince = 39
)

// Outcome is what a sidecar did with a call.
type Outcome uint8

// The outcomes of a call. An audited call is also allowed.
const (
	Allowed Outcome = iota
	Audited
	Denied
)

// String returns the word that logs and metrics use.
func (o Outcome) String() string { return [...]string{"allowed", "audited", "denied"}[o] }

// Count says which calls a counter of a sidecar counts.
type Count struct {
	// Caller is the URI in the caller's certificate, or empty if it has none.
	Caller   string
	Protocol pb.Protocol
	Outcome  Outcome
	// Rule names what denied or audited the calls, if the sidecar says so.
	Rule string
	// Open is set if the counter increases every OpenInterval for each call in progress. Otherwise it
	// increases when a call ends.
	Open bool
	// Timed is set for a histogram, which has the duration of each call as a sample.
	Timed bool
	// Failed is set for a counter of failed requests. A histogram counts the same requests as calls.
	Failed bool
}

// The value of a counter is the caller alone for allowed calls that have ended. For other calls, these
// fields precede it, each followed by a bar.
const (
	fieldEvent = iota
	fieldResult
	fieldRule
	fieldAuditResult
	fieldAuditRule
	fieldCaller
)

// ParseCount parses the name of a stat. It returns false for one that does not count calls.
func ParseCount(stat string) (Count, bool) {
	rest, ok := strings.CutPrefix(stat, countPrefix+".")
	if !ok {
		return Count{}, false
	}
	rest, failed := strings.CutPrefix(rest, failedPrefix)
	rest, timed := strings.CutPrefix(rest, timedPrefix)
	if timed {
		rest = strings.TrimSuffix(rest, timedSuffix)
	}
	protocol, value, ok := strings.Cut(rest, "."+countTag)
	c := Count{Protocol: pb.Protocol(pb.Protocol_value[protocol]), Timed: timed, Failed: failed}
	fields := strings.SplitN(strings.TrimPrefix(value, "."), "|", fieldCaller+1)
	if !ok || c.Protocol == pb.Protocol_PROTOCOL_UNSPECIFIED || len(fields) != 1 && len(fields) != fieldCaller+1 {
		return Count{}, false
	}
	for i, f := range fields {
		if f == "-" { // how Envoy prints an absent value
			fields[i] = ""
		}
	}
	if c.Caller = fields[len(fields)-1]; len(fields) == 1 {
		return c, true
	}
	c.Open = strings.HasSuffix(fields[fieldEvent], "Periodic")
	if strings.HasPrefix(fields[fieldEvent], "Tcp") {
		c.Outcome, c.Rule = connectionOutcome(fields)
		return c, fields[fieldResult] != "" // a failed handshake is not a call; see observeRefusals
	}
	switch {
	case fields[fieldResult] == resultDenied:
		c.Outcome, c.Rule = Denied, fields[fieldRule]
	case fields[fieldAuditResult] == resultDenied:
		c.Outcome, c.Rule = Audited, fields[fieldAuditRule]
	}
	return c, true
}

// Name is the inverse of ParseCount.
func (c Count) Name() string {
	name, value := c.Protocol.String(), c.Caller
	if c.Open || c.Outcome != Allowed {
		fields := [fieldCaller + 1]string{fieldCaller: c.Caller}
		if c.Open {
			fields[fieldEvent] = "Periodic"
		}
		if c.Outcome == Denied {
			fields[fieldResult], fields[fieldRule] = resultDenied, c.Rule
		} else if c.Outcome == Audited {
			fields[fieldAuditResult], fields[fieldAuditRule] = resultDenied, c.Rule
		}
		value = strings.Join(fields[:], "|")
	}
	if c.Timed {
		name, value = timedPrefix+name, value+timedSuffix
	}
	if c.Failed {
		name = failedPrefix + name
	}
	return countPrefix + "." + name + "." + countTag + "." + value
}

// CountOf returns the outcome of a decision, and the name of what denied or audited the call.
func CountOf(d intention.Decision) (_ Outcome, rule string) {
	name := func(r *intention.Rule) string {
		if r == nil {
			return byDefault
		}
		return nameOf(*r)
	}
	switch {
	case d.Allowed && !d.Audited:
		return Allowed, ""
	case d.Allowed:
		return Audited, name(d.AuditedBy)
	case d.Cause == intention.ByMode:
		return Denied, withoutCertificate
	case d.Cause == intention.ByTenant:
		return Denied, ofAnotherTenant
	}
	return Denied, name(d.Rule)
}

// connectionOutcome reads the fields of a TCP connection. Its result is connectionTarget, and its rule is
// the reason for which Envoy closed it.
func connectionOutcome(fields []string) (Outcome, string) {
	if rule, ok := strings.CutPrefix(fields[fieldResult], connectionDenied); ok {
		return Denied, rule
	}
	if rule, ok := strings.CutPrefix(fields[fieldRule], closedByRBAC); ok {
		return Denied, strings.Trim(rule, "[]")
	}
	if rule := fields[fieldAuditRule]; rule != "" {
		return Audited, rule
	}
	return Allowed, ""
}

// counter returns an access logger that increases the counter that a format names.
func counter(d resources.Dialect, protocol pb.Protocol, filter *accesslogv3.AccessLogFilter, format ...string) (*accesslogv3.AccessLog, error) {
	return namedCounter(d, protocol.String(), filter, strings.Join(format, "|"))
}

func namedCounter(d resources.Dialect, name string, filter logFilter, format string) (*accesslogv3.AccessLog, error) {
	return statsLogger(d, filter, &statsv3.Config{Counters: []*statsv3.Config_Counter{{Stat: taggedStat(name, format), ValueFixed: wrapperspb.UInt64(1)}}})
}

// timer returns an access logger that records durations in the histogram that a format names. The number
// of samples is the number of calls, so a request does not pay for a counter as well.
func timer(d resources.Dialect, protocol pb.Protocol, filter logFilter, format ...string) (*accesslogv3.AccessLog, error) {
	return statsLogger(d, filter, &statsv3.Config{Histograms: []*statsv3.Config_Histogram{{
		Stat: taggedStat(timedPrefix+protocol.String(), strings.Join(format, "|")+timedSuffix),
		Unit: statsv3.Config_Histogram_Milliseconds, ValueFormat: "%DURATION%",
	}}})
}

func taggedStat(name, format string) *statsv3.Config_Stat {
	return &statsv3.Config_Stat{Name: name, Tags: []*statsv3.Config_Tag{{Name: countTag, ValueFormat: format}}}
}

func statsLogger(d resources.Dialect, filter logFilter, config *statsv3.Config) (*accesslogv3.AccessLog, error) {
	if d.Minor != 0 && d.Minor < scopesSince {
		//lint:ignore SA1019 these versions have no other field
		config.StatPrefix = countPrefix //nolint:staticcheck // as above
	} else {
		config.StatsScope = &typev3.Scope{
			Prefix: countPrefix, SharingName: countPrefix, MaxCounters: wrapperspb.UInt32(maxCounters), MaxHistograms: wrapperspb.UInt32(maxHistograms),
		}
	}
	return logger("envoy.access_loggers.stats", filter, config)
}

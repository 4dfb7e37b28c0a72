// Package checks runs the health checks of the agent: probes, scripts and aliases of other nodes.
//
// Invariants:
//
//	I1 a check runs at most once at a time, and ends within its timeout
//	I2 no process of a script's group outlives its run
//	I3 the output of a check is bounded
//
// A Host is safe for concurrent use.
package checks

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health"
	"supercluster/health/check"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

const (
	minInterval = time.Second
	// maxStagger spreads the first runs of scripts.
	maxStagger = 250 * time.Millisecond
)

// Runner runs one check until ctx ends, and reports each result.
type Runner func(ctx context.Context, report func(status, output string))

// Host is where checks run.
type Host struct {
	Node    string
	Servers *upstream.Servers
	// Request returns a request in the namespace of the agent.
	Request func(upstream.Credential) upstream.Request
	// Environ is the environment of scripts.
	Environ []string
}

// Command returns the arguments of a script check.
func Command(d *wire.CheckDefinition) []string {
	if len(d.Args) > 0 {
		return d.Args
	}
	return d.ScriptArgs
}

// OutputLimit returns how many bytes of its output a check keeps.
func OutputLimit(d *wire.CheckDefinition) int {
	return min(cmp.Or(d.OutputMaxSize, registry.MaxOutput), registry.MaxOutput)
}

// Runner validates a normalized definition and returns its runner, which is nil for a TTL check and for an
// alias of this node. An alias of another node reads it with credential.
func (h *Host) Runner(d *wire.CheckDefinition, fromFile bool, credential upstream.Credential) (Runner, error) {
	switch kind := convert.CheckType(&d.CheckProbe); {
	case len(Command(d)) > 0 && !fromFile:
		return nil, fault.New(fault.Invalid, "Scripts are disabled on this agent from remote calls").WithHint("define the check in a file of --config-dir")
	case kind == "docker", kind == "os_service":
		return nil, fault.New(fault.Invalid, "check %q: %s checks are not supported", d.ID, kind).
			WithHint("use a script check that runs `docker exec` or `systemctl is-active`")
	case kind == "ttl", kind == "alias" && IsLocalAlias(d, h.Node):
		return nil, nil
	case kind == "alias":
		return func(ctx context.Context, report func(status, output string)) {
			h.followRemote(ctx, d, credential, report)
		}, nil
	case kind == "script":
		return func(ctx context.Context, report func(status, output string)) { h.repeatScript(ctx, d, report) }, nil
	}
	native, err := convert.NativeCheck(d, h.Node, "")
	var prober *health.Prober
	if err == nil {
		prober, err = health.NewProber(health.ProberConfig{Check: native, Address: "127.0.0.1", Initial: convert.Health(d.Status)})
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "check %q: %v", d.ID, err)
	}
	return func(ctx context.Context, report func(status, output string)) {
		prober.Run(ctx, func(h pb.Health, output string) { report(convert.Status(h), output) })
	}, nil
}

func (h *Host) repeatScript(ctx context.Context, d *wire.CheckDefinition, report func(status, output string)) {
	policy := check.Policy{Rise: uint32(max(d.SuccessBeforePassing, 1)), Fall: uint32(max(d.FailuresBeforeCritical, 1))}
	if d.FailuresBeforeWarning > 0 && d.FailuresBeforeWarning < d.FailuresBeforeCritical {
		policy.Warn = uint32(d.FailuresBeforeWarning)
	}
	var state check.State
	if initial := convert.Health(d.Status); initial != pb.Health_HEALTH_CRITICAL {
		state.Health = initial
	}
	for pause := rand.N(maxStagger); lifecycle.Sleep(ctx, pause); pause = max(time.Duration(d.Interval), minInterval) {
		status, output := runScript(ctx, d, h.Environ)
		before := state.Health
		state, _ = state.ObserveHealth(time.Now(), convert.Health(status), "", policy)
		if state.Health == convert.Health(status) || state.Health != before {
			report(convert.Status(state.Health), output)
		}
	}
}

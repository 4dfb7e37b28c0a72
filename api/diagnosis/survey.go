package diagnosis

import (
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/node/config"
)

// Survey is what a region answered. Where a call failed, its error is set and its answer is nil.
type Survey struct {
	Now time.Time
	// By is the node that made the survey. It is empty if the CLI made it.
	By string
	// Status is that of the server that was asked first. Err is set when it or the list of members
	// is missing.
	Status *pb.GetStatusResponse
	Err    error
	Nodes  []Node
	// Local is the node on this machine; its Config is nil if none was named.
	Local Local

	Federation    *pb.GetFederationResponse
	FederationErr error
	Schedules     *pb.ListScheduleStatusResponse
	SchedulesErr  error
}

// Local is the node that a configuration file describes.
type Local struct {
	// Config is the effective configuration; nil when the file cannot be read.
	Config *config.Server
	// Err is why a server would refuse to start with it.
	Err error
	// Running: a server answers on its probe port.
	Running bool
	// SecretsKeyID identifies the key in the file that secrets.key names now; empty without one.
	SecretsKeyID string
}

// Node is what one member answered. Dead members are not asked.
type Node struct {
	Member *pb.Member
	Status *pb.GetStatusResponse
	// Metrics is in the text format of /metrics.
	Metrics string
	// Date is the node's clock, which it read between Sent and Received on the surveyor's clock.
	Date, Sent, Received time.Time
	Err                  error
}

// Name is the name of the member.
func (n Node) Name() string { return n.Member.GetNode().GetName() }

// The metrics that the checks read.
const (
	diskFree            = "supercluster_region_disk_free_bytes"
	diskReserve         = "supercluster_region_disk_reserve_bytes"
	maxFiles            = "process_max_fds"
	openFiles           = "process_open_fds"
	rbacInitialized     = "supercluster_rbac_initialized"
	administratorExpiry = "supercluster_rbac_administrator_expiry_seconds"
	rotationFailing     = "supercluster_secrets_rotation_failing"
	discoveryFailing    = "supercluster_discovery_failing"
	discoveryHeld       = "supercluster_discovery_held_instances"
	overridesActive     = "supercluster_overrides_active"
	gatewayExpiring     = "supercluster_gateway_certificate_expiring"
	gatewayFailing      = "supercluster_gateway_certificate_failing"
	gatewayExpired      = "supercluster_gateway_certificate_expired"
	gatewayMissing      = "supercluster_gateway_certificate_missing"
	meshRotationWait    = "supercluster_mesh_ca_rotation_wait_seconds"
	meshUnconfirmed     = "supercluster_mesh_ca_unconfirmed"
	meshRejectedPeers   = "supercluster_mesh_ca_rejected_peers"
)

var gauges = []string{
	diskFree, diskReserve, maxFiles, openFiles, rbacInitialized, administratorExpiry, rotationFailing,
	meshRotationWait, meshUnconfirmed, meshRejectedPeers, discoveryFailing, discoveryHeld, overridesActive,
	gatewayExpiring, gatewayFailing, gatewayExpired, gatewayMissing, electionTimeout, roundTrip, recentElections,
	groupHosting, groupAvailable,
}

// gauge finds the first sample of a metric.
func (n Node) gauge(name string) (float64, bool) {
	for line := range strings.Lines(n.Metrics) {
		if isSample(line, name) {
			fields := strings.Fields(line)
			v, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			return v, err == nil
		}
	}
	return 0, false
}

// total adds up the samples of a metric.
func (n Node) total(name string) (sum float64) {
	for line := range strings.Lines(n.Metrics) {
		v, _ := Node{Metrics: line}.gauge(name)
		sum += v
	}
	return sum
}

func isSample(line, metric string) bool {
	rest, ok := strings.CutPrefix(line, metric)
	return ok && (strings.HasPrefix(rest, " ") || strings.HasPrefix(rest, "{"))
}

// skip records that a node did not report the value that a check needs.
func (s *Survey) skip(c *Check, n Node) {
	switch {
	case s.By == "":
		c.Add(Skipped, "run doctor with --config on the node's machine", "%s did not report this value", n.Name())
	case !n.Member.GetAlive():
		c.Add(Skipped, "start the node", "%s is not responding", n.Name())
	case n.Err != nil:
		c.Add(Skipped, askDirectly, "%s did not report: %v", n.Name(), n.Err)
	default:
		c.Add(Skipped, askDirectly, "%s did not report this value", n.Name())
	}
}

const askDirectly = "run `supercluster doctor`, which asks each node at its advertised addresses"

// skipSilent skips a check for each node that did not report to a server. The CLI reports those
// nodes under members and ports instead.
func (s *Survey) skipSilent(c *Check) {
	for _, n := range s.Nodes {
		if s.By != "" && n.Status == nil {
			s.skip(c, n)
		}
	}
}

// productionRisk is the result for a risk that every `supercluster dev` has.
func (s *Survey) productionRisk() Result {
	if s.By != "" && s.Status.GetDev() {
		return Info
	}
	return Warning
}

package convert

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

// The limits of DeregisterCriticalServiceAfter. Values outside them are adjusted, as in Consul.
const (
	minDeregisterAfter = time.Minute
	maxDeregisterAfter = 30 * 24 * time.Hour
)

// checkFields is the content of ConsulCheck.fields.
type checkFields struct {
	Type        string           `json:",omitempty"`
	Interval    string           `json:",omitempty"`
	Timeout     string           `json:",omitempty"`
	ExposedPort int              `json:",omitempty"`
	Definition  *wire.CheckProbe `json:",omitempty"`
	// These are settings of checks that the region runs. Responses do not include them.
	DeregisterAfter wire.Duration `json:",omitempty"`
	OutputMaxSize   int           `json:",omitempty"`
}

// Health returns the health for a status. An unknown status is critical.
func Health(status string) pb.Health {
	switch status {
	case wire.Passing:
		return pb.Health_HEALTH_PASSING
	case wire.Warning:
		return pb.Health_HEALTH_WARNING
	}
	return pb.Health_HEALTH_CRITICAL
}

// Status returns the status for a health.
func Status(h pb.Health) string {
	switch h {
	case pb.Health_HEALTH_PASSING:
		return wire.Passing
	case pb.Health_HEALTH_WARNING:
		return wire.Warning
	default:
		return wire.Critical
	}
}

// DefaultCheckName returns the name of a check that a service definition does not name.
func DefaultCheckName(service string) string { return "Service '" + service + "' check" }

// ExternalCheck returns the check for one that is written to the catalog, which nobody but its writer
// updates. The exception is a serfHealth check with a TTL, which expires unless its agent renews it.
func ExternalCheck(c *wire.Check) *pb.Check {
	f := checkFields{Type: c.Type, Interval: c.Interval, Timeout: c.Timeout, ExposedPort: c.ExposedPort}
	out := &pb.Check{Id: consulname.Check(c.CheckID), Type: pb.CheckType_CHECK_TYPE_EXTERNAL}
	if c.CheckID == wire.SerfCheck && c.Definition.TTL > 0 {
		out.Type, out.Ttl = pb.CheckType_CHECK_TYPE_TTL, durationpb.New(time.Duration(c.Definition.TTL))
	} else if !reflect.ValueOf(&c.Definition).Elem().IsZero() {
		f.Definition = &c.Definition
	}
	out.Consul = &pb.ConsulCheck{Id: c.CheckID, Name: c.Name, Notes: c.Notes, Fields: encode(&f)}
	return out
}

// DefinedCheck returns a normalized definition as a check with its initial status. service is nil for
// a check of the node.
func DefinedCheck(d *wire.CheckDefinition, node string, service *wire.Service) *wire.Check {
	c := &wire.Check{
		Node: node, CheckID: d.CheckID, Name: d.Name, Status: cmp.Or(d.Status, wire.Critical), Notes: d.Notes,
		ServiceTags: []string{}, Type: CheckType(&d.CheckProbe), Interval: durationText(d.Interval), Timeout: durationText(d.Timeout),
	}
	if service != nil {
		c.ServiceID, c.ServiceName, c.ServiceTags = service.ID, service.Service, append(c.ServiceTags, service.Tags...)
	}
	return c
}

// MaintenanceCheck returns the check that marks maintenance mode of a service, or of the node if
// serviceID is empty. The caller adds the name and tags of the service.
func MaintenanceCheck(node, serviceID, reason string) *wire.Check {
	c := &wire.Check{
		Node: node, CheckID: wire.NodeMaintenance, Name: "Node Maintenance Mode", Status: wire.Critical, Notes: reason,
		ServiceID: serviceID, ServiceTags: []string{}, Type: "maintenance",
	}
	if serviceID != "" {
		c.CheckID, c.Name = wire.ServiceMaintenancePrefix+serviceID, "Service Maintenance Mode"
	}
	return c
}

func durationText(d wire.Duration) string {
	if d == 0 {
		return ""
	}
	return time.Duration(d).String()
}

// DeregisterAfter returns the shortest DeregisterCriticalServiceAfter of the checks that the region runs, or nil.
func DeregisterAfter(checks []*pb.Check) *durationpb.Duration {
	var shortest time.Duration
	for _, c := range checks {
		if after := time.Duration(decode[checkFields](c.GetConsul().GetFields()).DeregisterAfter); after > 0 {
			shortest = min(after, cmp.Or(shortest, after))
		}
	}
	if shortest == 0 {
		return nil
	}
	return durationpb.New(min(max(shortest, minDeregisterAfter), maxDeregisterAfter))
}

// SessionName returns the name of the sessions that a check follows, if it has the type session.
func SessionName(c *pb.Check) (name string, ok bool) {
	if !strings.Contains(c.GetConsul().GetFields(), `"session"`) || c.GetType() != pb.CheckType_CHECK_TYPE_EXTERNAL {
		return "", false
	}
	f := decode[checkFields](c.GetConsul().GetFields())
	if f.Definition != nil {
		name = f.Definition.SessionName
	}
	return name, f.Type == "session"
}

// OutputMaxSize returns the limit that a check sets for its output, or 0.
func OutputMaxSize(c *pb.Check) int {
	return decode[checkFields](c.GetConsul().GetFields()).OutputMaxSize
}

// LimitOutput cuts the output of a check to limit bytes, with a note that says so. A limit of 0 is the default.
func LimitOutput(output string, limit int) string {
	limit = min(cmp.Or(limit, registry.MaxOutput), registry.MaxOutput)
	if len(output) <= limit {
		return output
	}
	const maxNote = 48
	kept := strings.ToValidUTF8(output[:min(limit, registry.MaxOutput-maxNote)], "")
	return fmt.Sprintf("%s ... (captured %d of %d bytes)", kept, len(kept), len(output))
}

// CheckID returns the ID that a check of an instance has in Consul's API.
func CheckID(in *pb.Instance, c *pb.Check) string {
	ofNode, maintenance := in.GetService() == consulname.NodeService, c.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE
	switch {
	case maintenance && ofNode:
		return wire.NodeMaintenance
	case maintenance:
		return wire.ServiceMaintenancePrefix + ServiceID(in)
	case c.GetConsul().GetId() != "":
		return c.GetConsul().GetId()
	case ofNode:
		return c.GetId()
	case in.GetConsul() == nil: // native instances of different services can have the same ID
		return "service:" + in.GetService() + ":" + in.GetId() + ":" + c.GetId()
	}
	return "service:" + ServiceID(in) + ":" + c.GetId()
}

// Checks returns the checks of a service or node, ordered by ID. node is the name of the node. A draining
// instance has an additional critical check, so that clients stop using it.
func Checks(in *registry.InstanceView, node string) []*wire.Check {
	checks := make([]*wire.Check, 0, len(in.Checks))
	if len(in.Checks) == 0 && !in.Instance.GetDraining() {
		return checks
	}
	var written []registry.Written
	if in.Key.IsLocal() { // the revisions of another region are not indexes here
		written = in.Written()
	}
	for i, native := range in.Checks {
		c := CheckOf(in.Instance, native, in.Status[i], node)
		meta, _ := in.CheckMeta(native.GetId())
		c.Indexes = wire.Indexes{CreateIndex: meta.CreateRevision, ModifyIndex: meta.ModifyRevision}
		for _, w := range written {
			if w.Kind == record.KindCheckStatus && w.Check == native.GetId() {
				c.ModifyIndex = max(c.ModifyIndex, w.Revision)
			}
		}
		checks = append(checks, c)
	}
	if in.Instance.GetDraining() {
		c := CheckOf(in.Instance, &pb.Check{Id: "draining"}, &pb.CheckStatus{Output: "The instance is draining."}, node)
		c.Name, c.Type, c.Indexes = "Draining", "", wire.Indexes{CreateIndex: in.ModifyRevision, ModifyIndex: in.ModifyRevision}
		checks = append(checks, c)
	}
	for _, c := range checks {
		c.Partition, c.Namespace = tenancy(in)
	}
	slices.SortFunc(checks, func(a, b *wire.Check) int {
		return strings.Compare(strings.ToLower(a.CheckID), strings.ToLower(b.CheckID))
	})
	return checks
}

// StandbyCheck returns the critical check that keeps clients from a backup instance while others serve.
func StandbyCheck(in *registry.InstanceView, node string) *wire.Check {
	c := RoutingCheck(in, node, "standby", "Standby", "The instance is a backup, and other instances are healthy.")
	c.Type = ""
	return c
}

// RoutingCheck returns a critical check that is not stored, and only keeps clients from an instance.
func RoutingCheck(in *registry.InstanceView, node, id, name, output string) *wire.Check {
	c := CheckOf(in.Instance, &pb.Check{Id: id}, &pb.CheckStatus{Output: output}, node)
	c.Name, c.Type, c.Indexes = name, wire.RoutingCheckType, wire.Indexes{CreateIndex: in.CreateRevision, ModifyIndex: in.ModifyRevision}
	c.Partition, c.Namespace = tenancy(in)
	return c
}

// CheckOf returns one check of an instance, without the indexes and the namespace. status may be nil.
func CheckOf(in *pb.Instance, native *pb.Check, status *pb.CheckStatus, node string) *wire.Check {
	c := &wire.Check{
		Node: node, CheckID: CheckID(in, native), Name: native.GetConsul().GetName(), Notes: native.GetConsul().GetNotes(),
		Status: Status(status.GetHealth()), Output: status.GetOutput(), ServiceTags: []string{},
	}
	if in.GetService() != consulname.NodeService {
		c.ServiceID, c.ServiceName, c.ServiceTags = ServiceID(in), ServiceName(in), Tags(in)
	}
	if native.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE {
		m := MaintenanceCheck(node, c.ServiceID, status.GetOutput())
		m.ServiceName, m.ServiceTags = c.ServiceName, c.ServiceTags
		return m
	}
	f := decode[checkFields](native.GetConsul().GetFields())
	c.Type, c.Interval, c.Timeout, c.ExposedPort = f.Type, f.Interval, f.Timeout, f.ExposedPort
	if f.Definition != nil {
		c.Definition = *f.Definition
	}
	if native.GetConsul() != nil && (native.GetType() == pb.CheckType_CHECK_TYPE_EXTERNAL || c.CheckID == wire.SerfCheck) {
		return c
	}
	c.Type = typeName(native.GetType())
	c.Interval = cmp.Or(c.Interval, durationText(wire.Duration(native.GetInterval().AsDuration())))
	if native.GetConsul() == nil {
		c.Timeout = durationText(wire.Duration(native.GetTimeout().AsDuration()))
	}
	if c.Name == "" && c.ServiceID != "" {
		c.Name = DefaultCheckName(c.ServiceName)
	}
	c.Name = cmp.Or(c.Name, c.CheckID)
	return c
}

// typeName returns Consul's name for a type of check.
func typeName(t pb.CheckType) string {
	switch t {
	case pb.CheckType_CHECK_TYPE_HTTPS:
		return "http"
	case pb.CheckType_CHECK_TYPE_TLS:
		return "tcp"
	case pb.CheckType_CHECK_TYPE_EXTERNAL:
		return ""
	default:
		return registry.CheckTypeName(t)
	}
}

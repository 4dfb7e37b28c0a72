package discovery

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/registry/discoveryspec"
	"supercluster/registry/valid"
)

// checkID is the ID of the external check that holds the health of an imported instance.
const checkID = "discovery"

const (
	maxText        = 512
	maxWeight      = 65535
	maxBackupOrder = 15
	maxPorts       = 32
	maxTags        = 256
	maxMetadata    = 64
)

// entry is an endpoint in one group of the source.
type entry struct {
	Endpoint
	group string
	key   key
	// instance is nil if the endpoint cannot be imported.
	instance *pb.Instance
	// problem says why it cannot, or what was left out.
	problem string
}

// serviceName returns the name of an imported service. It is the one that the Consul API would choose.
func serviceName(spec *pb.Discovery, name string) string {
	return consulname.Service(spec.GetServicePrefix() + name)
}

// instanceID returns the ID itself if it is valid, and otherwise its readable part and a hash.
func instanceID(id string) string {
	if valid.InstanceID("", id) == nil {
		return id
	}
	readable, sum := dashed(id), sha256.Sum256([]byte(id))
	return strings.TrimLeft(readable[:min(len(readable), valid.MaxLabel)]+"-"+hex.EncodeToString(sum[:8]), "-")
}

// dashed returns a name in lowercase, with hyphens in place of everything but letters and digits.
func dashed(name string) string {
	return strings.Trim(strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || '0' <= r && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(name)), "-")
}

// clip makes text from a source fit for a status or a record: one short line of valid UTF-8.
func clip(text string) string {
	text = strings.ToValidUTF8(text[:min(len(text), maxText)], "?")
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
}

func newEntry(spec *pb.Discovery, group string, e Endpoint) *entry {
	x := &entry{Endpoint: e, group: group, key: key{serviceName(spec, e.Service), instanceID(e.ID)}}
	in := &pb.Instance{
		Tenant: spec.GetTenant(), Namespace: spec.GetNamespace(), Service: x.key.service, Id: x.key.id,
		Address: e.Address, Port: e.Port, Weight: min(e.Weight, maxWeight), Draining: e.Draining,
		Checks: []*pb.Check{{Id: checkID, Type: pb.CheckType_CHECK_TYPE_EXTERNAL}},
		Origin: &pb.InstanceOrigin{Discovery: spec.GetName(), Provider: discoveryspec.Type(spec), Object: x.object()},
	}
	if e.Priority > 0 {
		in.Backup, in.BackupOrder = true, min(e.Priority-1, maxBackupOrder)
	}
	if omitted := setLabels(in, &e); len(omitted) > 0 {
		x.problem = clip("imported without what is invalid or exceeds a limit: " + strings.Join(omitted, ", "))
	}
	var err error
	if strings.HasPrefix(e.Address, "unix:") {
		x.problem = "a Unix socket of the source cannot be imported"
	} else if x.instance, err = registry.NormalImport(in); err != nil {
		x.instance, x.problem = nil, clip(err.Error())
	}
	return x
}

// setLabels copies the zone, ports, tags and metadata that are valid, and returns the others.
func setLabels(in *pb.Instance, e *Endpoint) (omitted []string) {
	if in.Zone = e.Zone; valid.Zone("", e.Zone) != nil {
		in.Zone, omitted = "", append(omitted, "zone "+valid.Quote(e.Zone))
	}
	in.Ports, in.Metadata = map[string]uint32{}, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(e.Ports)) {
		if label := dashed(name); valid.IsLabel(label) && valid.Port("", e.Ports[name]) == nil && in.Ports[label] == 0 && len(in.Ports) < maxPorts {
			in.Ports[label] = e.Ports[name]
		} else {
			omitted = append(omitted, "port "+valid.Quote(name))
		}
	}
	for _, tag := range slices.Compact(slices.Sorted(slices.Values(e.Tags))) {
		if valid.Line("", tag, valid.MaxTag) != nil || len(in.Tags) == maxTags {
			omitted = append(omitted, "tag "+valid.Quote(tag))
		} else if tag != "" {
			in.Tags = append(in.Tags, tag)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(e.Metadata)) {
		if valid.Metadata("", map[string]string{name: e.Metadata[name]}) == nil && len(in.Metadata) < maxMetadata {
			in.Metadata[name] = e.Metadata[name]
		} else {
			omitted = append(omitted, "metadata "+valid.Quote(name))
		}
	}
	return omitted
}

func (x *entry) object() string { return clip(cmp.Or(x.Object, x.Service+"/"+x.ID)) }

// status returns the status of the entry's check. A source without health reports only what passes.
func (x *entry) status() *pb.CheckStatus {
	health := min(max(x.Health, pb.Health_HEALTH_PASSING), pb.Health_HEALTH_CRITICAL)
	return &pb.CheckStatus{CheckId: checkID, Health: health, Output: "reported by " + x.instance.GetOrigin().GetProvider()}
}

// rank orders the entries of one instance in several groups. The lowest is imported.
func (x *entry) rank() int {
	switch {
	case x.instance == nil:
		return 100
	case x.Draining:
		return 10 + int(x.status().GetHealth())
	}
	return int(x.status().GetHealth())
}

// differences compares the entry with the registered instance, apart from its maintenance.
func (x *entry) differences(have *registry.InstanceView) (registration, health bool) {
	if have == nil {
		return true, true
	}
	stored := proto.CloneOf(have.Instance)
	stored.Region, health = "", true
	for i, c := range have.Checks {
		if c.GetType() != pb.CheckType_CHECK_TYPE_MAINTENANCE {
			stored.Checks = append(stored.Checks, c)
		}
		if c.GetId() == checkID {
			health = have.Status[i].GetHealth() != x.status().GetHealth()
		}
	}
	return !proto.Equal(stored, x.instance) || !have.DrainUntil.IsZero(), health
}

func sameEndpoint(a, b Endpoint) bool {
	return a.Service == b.Service && a.ID == b.ID && a.Object == b.Object && a.Address == b.Address && a.Port == b.Port && a.Zone == b.Zone &&
		a.Weight == b.Weight && a.Health == b.Health && a.Draining == b.Draining && a.Priority == b.Priority &&
		slices.Equal(a.Tags, b.Tags) && maps.Equal(a.Ports, b.Ports) && maps.Equal(a.Metadata, b.Metadata)
}

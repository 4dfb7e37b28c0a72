package antientropy

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/wire"
)

// key names a service or a check.
type key struct {
	check bool
	id    string
}

// record is a service or check as the catalog has it.
type record struct {
	// content is equal for equal services, and for checks that differ only in their output.
	content string
	// output and serviceID belong to a check.
	output, serviceID string
	// written is the content that this process has last written, with credential. It can be empty.
	written    string
	credential upstream.Credential
	// compared is set from a full comparison until the next write.
	compared bool
}

func serviceContent(s *wire.Service) string {
	plain := *s
	plain.Indexes, plain.Namespace, plain.Partition = wire.Indexes{}, "", ""
	if len(plain.Tags) == 0 {
		plain.Tags = nil
	}
	if len(plain.Meta) == 0 {
		plain.Meta = nil
	}
	return contentOf(plain)
}

func checkContent(c *wire.Check) string {
	return contentOf([]string{c.Name, c.Status, c.Notes, c.ServiceID, c.Type, c.Interval, c.Timeout})
}

func contentOf(v any) string {
	text, _ := json.Marshal(v) // v has been decoded from JSON or HCL
	return string(text)
}

func isMaintenance(checkID string) bool {
	return checkID == wire.NodeMaintenance || strings.HasPrefix(checkID, wire.ServiceMaintenancePrefix)
}

// compareAll replaces synced with the content of the catalog, and adopts the tags and the maintenance mode that
// others may set.
func (s *Syncer) compareAll(ctx context.Context) error {
	var node catalogNode
	var checks []*wire.Check
	r := s.cfg.Request(own)
	// The checks go first, so that the removal of a service does not look like the end of its maintenance.
	r.Method, r.Path = http.MethodGet, "/v1/health/node/"+s.cfg.Node().Node
	if err := s.cfg.Servers.Call(ctx, r, nil, &checks); err != nil {
		return err
	}
	checks = slices.DeleteFunc(checks, func(c *wire.Check) bool { return c.Type == wire.RoutingCheckType })
	r.Path = "/v1/catalog/node/" + s.cfg.Node().Node
	if err := s.cfg.Servers.Call(ctx, r, nil, &node); err != nil {
		return err
	}
	if s.tookOver.Swap(false) {
		s.cfg.State.TakeOver(checks)
	}
	before, snapshot := s.synced, s.cfg.State.Snapshot()
	s.synced = map[key]record{}
	found := func(k key, r record) {
		r.written, r.credential, r.compared = before[k].written, before[k].credential, true
		if r.written == "" {
			r.credential = own
		}
		s.synced[k] = r
	}
	for id, remote := range node.Services {
		k, mine := key{id: id}, snapshot.Services[id].Service
		found(k, record{content: serviceContent(remote)})
		if mine == nil || !mine.EnableTagOverride {
			continue
		}
		// A definition that has changed here since it was written sets the tags once.
		if written := before[k].written; written != "" && written != serviceContent(mine) {
			continue
		}
		adopted, r := *mine, s.synced[k]
		adopted.Tags = remote.Tags
		r.written, r.credential = serviceContent(&adopted), snapshot.Services[id].Credential
		if s.synced[k] = r; !slices.Equal(mine.Tags, remote.Tags) {
			if err := s.cfg.State.AdoptTags(mine, remote.Tags); err != nil {
				return err
			}
		}
	}
	for _, c := range checks {
		if c.CheckID != wire.SerfCheck {
			found(key{true, c.CheckID}, record{content: checkContent(c), output: c.Output, serviceID: c.ServiceID})
		}
	}
	s.retryRejected()
	return s.followMaintenance(snapshot, node, checks)
}

// distrust makes the next pass write everything again.
func (s *Syncer) distrust() {
	for k, r := range maps.Clone(s.synced) {
		r.content = ""
		s.synced[k] = r
	}
}

package subscribe

import (
	"bytes"
	"encoding/json"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// The kinds of targets that show more of the catalog than a lookup does.
const (
	// kindInstances is like a service, with the tags and the metadata of each endpoint.
	kindInstances = "instances"
	// kindServices has one entry of that name, which lists the services of the namespace.
	kindServices = "services"
)

type listedService struct {
	Name string   `json:"name"`
	Tags []string `json:"tags"`
}

func (x *planned) isList() bool { return x.key.Name == "" }

func (x *planned) listEntry(v *registry.View) *pb.TargetEntry {
	previous := x.listed
	x.listed = make(map[*registry.ServiceView][]byte, len(previous))
	var items [][]byte
	for s := range v.Services(x.key.Tenant, x.key.Namespace) {
		item := previous[s]
		if item == nil {
			item, _ = json.Marshal(listedService{s.Key.Name, append([]string{}, s.Tags()...)}) // strings always encode
		}
		x.listed[s], items = item, append(items, item)
	}
	return &pb.TargetEntry{Name: kindServices, Format: "json", Value: "[" + string(bytes.Join(items, []byte(","))) + "]"}
}

package catalog

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// addOriginColumn inserts the discovery resource of each instance after its ID, if any is imported.
func addOriginColumn(t *cli.Table, instances []*pb.Instance) {
	if !slices.ContainsFunc(instances, func(in *pb.Instance) bool { return in.GetOrigin() != nil }) {
		return
	}
	t.Header = slices.Insert(t.Header, 1, "ORIGIN")
	for n, in := range instances {
		text := "-"
		if o := in.GetOrigin(); o != nil {
			text = o.GetProvider() + "/" + o.GetDiscovery()
		}
		t.Rows[n] = slices.Insert(t.Rows[n], 1, text)
	}
}

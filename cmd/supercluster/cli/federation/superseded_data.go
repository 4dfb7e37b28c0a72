package federation

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// dataKey is the kind of a superseded key.
const dataKey = "key"

// dataKinds are the kinds of superseded data that are not kinds of resources.
var dataKinds = []string{dataKey, "transit-key", "api-object"}

// listSupersededData reads all pages of the superseded keys, secrets and objects of the compatible APIs. An empty kind or region
// selects all.
func listSupersededData(ctx context.Context, c *cli.Client, prefix, kind, region string) ([]*pb.SupersededData, error) {
	all, err := cli.Pages(func(token string) ([]*pb.SupersededData, string, error) {
		r, err := pb.NewAdoptionServiceClient(c.Conn).ListSuperseded(ctx, &pb.ListSupersededRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Prefix: prefix, PageToken: token, RegionalData: true,
		})
		return r.GetData(), r.GetNextPageToken(), err
	})
	return slices.DeleteFunc(all, func(d *pb.SupersededData) bool {
		return kind != "" && d.GetKind() != kind || region != "" && d.GetRegion() != region
	}), err
}

func addSupersededData(t *cli.Table, all []*pb.SupersededData) {
	for _, d := range all {
		had, current := "(only in the backup)", "(none)"
		switch {
		case d.GetCopy():
			had, current = "(the original)", "(a copy, in use here)"
		case d.GetKind() == dataKey && len(d.GetValue()) > 40:
			had, current = "(see -o yaml)", "(see kv get)"
		case d.GetKind() == dataKey:
			had, current = fmt.Sprintf("%q", d.GetValue()), "(see kv get)"
		}
		name := strconv.Quote(string(d.GetName()))
		t.Add(d.GetRegion(), d.GetKind(), name[1:len(name)-1], had, current)
	}
	if slices.ContainsFunc(all, (*pb.SupersededData).GetCopy) {
		t.Note("An abandoned retirement has left the copies. Delete those that no client uses; --discard only removes them from this list.")
	}
}

// restoreSupersededData writes the value of a superseded key. The list has the entries with one name.
func restoreSupersededData(ctx context.Context, a *cli.App, c *cli.Client, named []*pb.SupersededData, records int) error {
	d := named[0]
	switch {
	case len(named)+records > 1:
		return fault.New(fault.Conflict, "%d superseded changes have the name %q", len(named)+records, d.GetName()).
			WithHint("select one with --kind or --from, or read the values with -o yaml")
	case d.GetCopy():
		return fault.New(fault.Conflict, "this region serves its copy of %s %q, so there is nothing to restore", d.GetKind(), d.GetName()).
			WithHint("region %s has the original", d.GetRegion())
	case d.GetKind() != dataKey:
		return fault.New(fault.Conflict, "%s %q is only in the backup", d.GetKind(), d.GetName()).
			WithHint("restore the backup on a server without peers, and read it there")
	}
	options, err := c.WriteOptions(ctx, "restore a superseded key of region "+d.GetRegion())
	if err != nil {
		return err
	}
	r, err := pb.NewKVServiceClient(c.Writes).PutKey(ctx, &pb.PutKeyRequest{
		Tenant: c.Tenant, Namespace: c.Namespace, Put: &pb.KeyPut{Key: d.GetName(), Value: d.GetValue()}, Options: options,
	})
	if err != nil {
		return err
	}
	return a.Print(r, func(t *cli.Table) {
		t.Note("key %q restored at revision %s", d.GetName(), cli.WrittenAt(r.GetHeader()))
		t.Note("It stays in the list until you run --discard in this region.")
	})
}

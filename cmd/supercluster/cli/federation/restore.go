package federation

import (
	"cmp"
	"context"
	"slices"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// subjectOf returns the record that a superseded change is about.
func subjectOf(s *pb.Superseded) (kind, name string) {
	kind, _, name, _ = resource.Unwrap(cmp.Or(s.GetKept(), s.GetCurrent()))
	return kind, name
}

// pickSuperseded returns the one change among those with a name. Several regions can list the same change.
func pickSuperseded(all []*pb.Superseded, name string) (picked *pb.Superseded, _ error) {
	var distinct []string
	for _, s := range all {
		kind, _ := subjectOf(s)
		var text []byte
		if !s.GetDeleted() {
			_, m, _, _ := resource.Unwrap(s.GetKept())
			var err error
			if text, err = document.Describe(kind, m); err != nil {
				return nil, err
			}
		}
		if picked = s; !slices.Contains(distinct, kind+string(text)) {
			distinct = append(distinct, kind+string(text))
		}
	}
	switch len(distinct) {
	case 0:
		return nil, fault.New(fault.NotFound, "no superseded change has the name %q", name).WithHint("`supercluster federation superseded` lists them; --restore takes a whole name")
	case 1:
		return picked, nil
	}
	return nil, fault.New(fault.Conflict, "%d superseded changes have the name %q", len(distinct), name).WithHint("select one with --kind or --from, or use --export")
}

// restoreSuperseded applies a change, unless the record has changed since it was listed.
func restoreSuperseded(ctx context.Context, a *cli.App, c *cli.Client, list *pb.ListSupersededResponse, name string) error {
	all := slices.DeleteFunc(list.GetRecords(), func(s *pb.Superseded) bool {
		_, its := subjectOf(s)
		return its != name
	})
	if data := slices.DeleteFunc(list.GetData(), func(d *pb.SupersededData) bool { return string(d.GetName()) != name }); len(data) > 0 {
		return restoreSupersededData(ctx, a, c, data, len(all))
	}
	s, err := pickSuperseded(all, name)
	if err != nil {
		return err
	}
	options, err := c.WriteOptions(ctx, "restore a superseded change of region "+s.GetRegion())
	if err != nil {
		return err
	}
	kind, _ := subjectOf(s)
	_, _, _, revision := resource.Unwrap(s.GetCurrent())
	note := func(done string, header *pb.WriteHeader) func(*cli.Table) {
		return func(t *cli.Table) {
			t.Note("%s %s %s at revision %s", kind, name, done, cli.WrittenAt(header))
			t.Note("The change stays in the list until you run --discard in each region that reports superseded-records.")
		}
	}
	if s.GetDeleted() {
		r, err := c.Resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, ExpectRevision: revision, Options: options})
		if err != nil {
			return err
		}
		return a.Print(r, note("deleted", r.GetHeader()))
	}
	r, err := c.Resources.PutResource(ctx, &pb.PutResourceRequest{
		Resource:       registry.Replacement(&pb.Resource{Value: s.GetKept().GetValue()}),
		ExpectRevision: revision, CreateOnly: s.GetCurrent() == nil, Options: options,
	})
	if err != nil {
		return err
	}
	return a.Print(r, note("restored", r.GetHeader()))
}

package operate

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// affectedRecord is a record that a changed default affects.
type affectedRecord struct {
	// Change identifies the default in docs/operations/upgrade.md.
	Change string `json:"change"`
	Record string `json:"record"`
	Effect string `json:"effect"`
	// Command keeps the former behavior, or adapts to the new one.
	Command string `json:"command"`
}

// changedDefault finds the records that one change affects. Exactly one of its functions is set, which decides how often it
// is called. It may only use calls that the previous release serves.
type changedDefault struct {
	name        string
	inRegion    func(s *defaultsScan) error
	inTenant    func(s *defaultsScan, tenant string) error
	inNamespace func(s *defaultsScan, namespace *pb.Namespace) error
}

// defaultsScan reads a region, and collects what the changed defaults affect. It continues after an error, so that a caller
// who may read only a part of the region still gets the results for that part.
type defaultsScan struct {
	ctx     context.Context
	client  *cli.Client
	timeout time.Duration
	// change is the name of the default that is being examined.
	change    string
	affected  []affectedRecord
	unchecked []string
}

// scanDefaults examines the whole region. --timeout applies to each call, because their number grows with the region.
func scanDefaults(a *cli.App, cmd *cobra.Command, v *upgradeVerdict) error {
	return a.Connect(func(c *cli.Client) error {
		s := &defaultsScan{ctx: cmd.Context(), client: c, timeout: a.Flags.Timeout}
		s.examine("peers", "the region", func() error {
			resp, err := scanCall(s, c.Federation.ListLinks, &pb.ListLinksRequest{})
			if fault.Is(err, fault.Unsupported) { // a region without an identity has no peers
				return nil
			}
			v.judgePeers(resp.GetLinks())
			return err
		})
		s.run(changedDefaults())
		v.Affected, v.Unchecked = s.affected, s.unchecked
		return cmd.Context().Err()
	})
}

func (s *defaultsScan) run(changes []changedDefault) {
	for _, d := range changes {
		if d.inRegion != nil {
			s.examine(d.name, "the region", func() error { return d.inRegion(s) })
		}
	}
	s.examine("tenants", "the region", func() error {
		tenants, err := scanList(s, s.client.Tenants.ListTenants, &pb.ListTenantsRequest{}, (*pb.ListTenantsResponse).GetTenants)
		for _, tenant := range tenants {
			s.runInTenant(changes, tenant.GetName())
		}
		return err
	})
}

func (s *defaultsScan) runInTenant(changes []changedDefault, tenant string) {
	var namespaces []*pb.Namespace
	s.examine("namespaces", "tenant "+tenant, func() (err error) {
		request := &pb.ListNamespacesRequest{Tenant: tenant}
		namespaces, err = scanList(s, s.client.Tenants.ListNamespaces, request, (*pb.ListNamespacesResponse).GetNamespaces)
		return err
	})
	for _, d := range changes {
		switch {
		case d.inTenant != nil:
			s.examine(d.name, "tenant "+tenant, func() error { return d.inTenant(s, tenant) })
		case d.inNamespace != nil:
			for _, n := range namespaces {
				s.examine(d.name, "namespace "+tenant+"/"+n.GetName(), func() error { return d.inNamespace(s, n) })
			}
		}
	}
}

// examine runs one step. After a timeout it runs no others, since each would wait just as long.
func (s *defaultsScan) examine(change, where string, step func() error) {
	if s.ctx.Err() != nil {
		return
	}
	s.change = change
	began := time.Now()
	err := step()
	if err == nil {
		return
	}
	problem := err.Error()
	if e, ok := fault.As(err); ok {
		problem = e.Message
	}
	if time.Since(began) >= s.timeout {
		var cancel context.CancelFunc
		s.ctx, cancel = context.WithCancel(s.ctx)
		cancel()
		where += ", and all that follows it"
	}
	s.unchecked = append(s.unchecked, fmt.Sprintf("%s in %s: %s", change, where, problem))
}

func (s *defaultsScan) report(record, effect, command string) {
	s.affected = append(s.affected, affectedRecord{Change: s.change, Record: record, Effect: effect, Command: command})
}

// resources lists the records of a kind. The namespace is nil for kinds that belong to the region.
func (s *defaultsScan) resources(kind string, n *pb.Namespace) ([]*pb.Resource, error) {
	request := &pb.ListResourcesRequest{Kind: kind, Tenant: n.GetTenant(), Namespace: n.GetName()}
	return scanList(s, s.client.Resources.ListResources, request, (*pb.ListResourcesResponse).GetResources)
}

// scanCall makes one call within the timeout.
func scanCall[Request, Response any](
	s *defaultsScan, call func(context.Context, Request, ...grpc.CallOption) (Response, error), request Request,
) (Response, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	defer cancel()
	return call(ctx, request)
}

// scanList reads all pages of a list, each within the timeout.
func scanList[Request proto.Message, Response interface{ GetNextPageToken() string }, Item any](
	s *defaultsScan, call func(context.Context, Request, ...grpc.CallOption) (Response, error), request Request, items func(Response) []Item,
) ([]Item, error) {
	page := func(_ context.Context, r Request, _ ...grpc.CallOption) (Response, error) {
		return scanCall(s, call, r)
	}
	all, _, err := cli.ListAll(s.ctx, page, request, items)
	return all, err
}

// describeAffected adds the results of a scan below the table. Records with the same effect share its description.
func describeAffected(t *cli.Table, v *upgradeVerdict) {
	var effects []string
	records := map[string][]affectedRecord{}
	for _, r := range v.Affected {
		effect := fmt.Sprintf("%s (%s):", r.Effect, r.Change)
		if records[effect] == nil {
			effects = append(effects, effect)
		}
		records[effect] = append(records[effect], r)
	}
	for _, effect := range effects {
		t.Note("\n%s", effect)
		for _, r := range records[effect] {
			t.Note("  %s\n      %s", r.Record, r.Command)
		}
	}
	t.Note("\nSome defaults of commands have changed too, which no record shows. See docs/operations/upgrade.md.\n")
}

package federation

import (
	"context"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// checkFrom rejects a --from that selects nothing and is the name of neither this region nor a peer. The list, which must already
// be filtered, can have the changes of a former peer.
func checkFrom(ctx context.Context, c *cli.Client, from string, list *pb.ListSupersededResponse) error {
	names := []string{list.GetHeader().GetRegion()}
	if from == "" || from == names[0] || len(list.GetRecords())+len(list.GetData()) > 0 {
		return nil
	}
	r, err := c.Federation.ListPeers(ctx, &pb.ListPeersRequest{})
	if fault.Is(err, fault.Denied) { // the list needs no permission for peers
		return nil
	}
	if err != nil {
		return err
	}
	for _, p := range r.GetPeers() {
		names = append(names, p.GetRegion().GetName())
	}
	if slices.Contains(names, from) {
		return nil
	}
	return fault.New(fault.NotFound, "--from: no region is named %q", from).WithHint("use one of: %s", strings.Join(names, ", "))
}

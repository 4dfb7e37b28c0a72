package mesh

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

func caCommand(a *cli.App) *cobra.Command {
	return cli.Group("ca", "Show and rotate the CA that issues workload certificates",
		"  supercluster mesh ca status\n  supercluster mesh ca rotate", caStatusCommand(a), caRotateCommand(a))
}

func caStatusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the certificates of the workload CA, its rotation and its peers",
		Long: `Show the trust domain of the region, the stage of each CA certificate, the proxies and regions that a rotation is
waiting for, and the trust domains of peers. The CA is created when a workload first needs a certificate.`,
		Example: "  supercluster mesh ca status\n  supercluster mesh ca status -o json",
		Args:    cli.Args(0, 0),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		status, err := pb.NewMeshCAServiceClient(c.Conn).GetMeshCA(ctx, &pb.GetMeshCARequest{})
		if err != nil {
			return err
		}
		return a.Print(status, func(t *cli.Table) { showCA(t, status) })
	})
}

func showCA(t *cli.Table, s *pb.GetMeshCAResponse) {
	for _, d := range s.GetAuthorities() {
		t.Header = []string{"ID", "STATE", "SINCE", "TRUSTED UNTIL", "ISSUER"}
		until, issuer := d.GetNotAfter(), "self-signed"
		if d.GetTrustedUntil() != nil {
			until = d.GetTrustedUntil()
		}
		if d.GetExternal() {
			issuer = d.GetIssuer()
		} else if d.GetState() == pb.AuthorityState_AUTHORITY_STATE_PREPARED {
			issuer = "waiting for --intermediate, for " + d.GetTrustDomain()
		}
		t.Add(d.GetId(), strings.ToLower(strings.TrimPrefix(d.GetState().String(), "AUTHORITY_STATE_")), cli.TimeText(d.GetSince()), cli.TimeText(until), issuer)
	}
	if s.GetTrustDomain() == "" {
		t.Note("the region has no active workload CA; one is created when a workload first needs a certificate")
	} else {
		t.Note("trust domain: %s", s.GetTrustDomain())
		t.Note("workload certificates last %s; connected proxies: %d", s.GetLeafTtl().AsDuration(), s.GetProxies())
	}
	if len(s.GetWaitingFor()) > 0 {
		t.Note("waiting for: %s", strings.Join(s.GetWaitingFor(), ", "))
	}
	if s.GetDeadline() != nil {
		t.Note("the published CA becomes active by %s at the latest", cli.TimeText(s.GetDeadline()))
	}
	if s.GetNextRotation() != nil {
		t.Note("next automatic rotation: %s", cli.TimeText(s.GetNextRotation()))
	}
	for _, p := range s.GetPeers() {
		t.Note("peer %s: %s", p.GetRegion(), peerTrustText(p))
	}
	for _, w := range s.GetWarnings() {
		t.Note("warning: %s", w)
	}
}

func peerTrustText(p *pb.PeerTrust) string {
	domains := strings.Join(p.GetTrustDomains(), ", ")
	switch {
	case p.GetProblem() != "":
		return p.GetProblem()
	case domains == "":
		return "has no workload CA"
	case p.GetAcknowledged():
		return domains + "; has this region's roots"
	default:
		return domains + "; has not acknowledged this region's roots"
	}
}

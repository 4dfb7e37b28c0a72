package resource

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/region/record"
	"supercluster/registry/certstatus"
)

// certificateStatus is what -o json and yaml print for a certificate.
type certificateStatus struct {
	Tenant    string              `json:"tenant"`
	Namespace string              `json:"namespace"`
	Name      string              `json:"name"`
	Hosts     []string            `json:"hosts"`
	State     certstatus.Validity `json:"state"`
	Expires   string              `json:"expires,omitempty"`
	// Renewal is manual, copy, or the ACME state: pending, ordering, issued or failed.
	Renewal     string `json:"renewal"`
	Origin      string `json:"origin,omitempty"`
	RenewAt     string `json:"renew_at,omitempty"`
	NextAttempt string `json:"next_attempt,omitempty"`
	LastAttempt string `json:"last_attempt,omitempty"`
	Failures    uint32 `json:"failures,omitempty"`
	LastError   string `json:"last_error,omitempty"`
	// Automatic is set if a listener with `acme` manages it.
	Automatic    bool     `json:"automatic,omitempty"`
	MissingHosts []string `json:"missing_hosts,omitempty"`
}

// CertificateCommand returns the `certificate` command. CompleteNouns adds list, get and delete.
func CertificateCommand(a *cli.App) *cobra.Command {
	status := &cobra.Command{
		Use: "status [NAME]", Short: "Show when certificates expire, and the last ACME error",
		Long: `Show when the certificates of a namespace expire, and how they are renewed. STATE is valid, expiring, expired or
not-issued. A certificate is expiring if less than 14 days and less than a fifth of its lifetime remain. The last ACME
error of each certificate follows the table.

A proxy that serves files has no API. It shows its certificates at /status on its --admin address.`,
		Example: "  supercluster certificate status\n  supercluster certificate status shop --watch\n  supercluster certificate status -o json",
		Args:    cli.Args(0, 1),
	}
	watch := cli.WatchFlag(status)
	status.RunE = func(cmd *cobra.Command, args []string) error {
		return a.ShowStored(cmd, *watch, pb.Kind_KIND_CERTIFICATE, strings.Join(args, ""), len(args) == 1, func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			all, header, err := readCertificates(ctx, c, args)
			if err != nil {
				return nil, err
			}
			return header, a.PrintPlain(describeCertificates(all, time.Now()))
		})
	}
	cmd := cli.Group("certificate", "Manage the TLS certificates of gateways", "  supercluster certificate status")
	cmd.AddCommand(status)
	return cmd
}

func readCertificates(ctx context.Context, c *cli.Client, names []string) ([]*pb.Resource, *pb.ReadHeader, error) {
	kind := record.KindCertificate.Name()
	if len(names) == 1 {
		r, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: names[0], Read: c.Read})
		return []*pb.Resource{r.GetResource()}, r.GetHeader(), err
	}
	req := &pb.ListResourcesRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Read: c.Read, PageSize: cli.PageSize}
	all, first, err := cli.ListAll(ctx, c.Resources.ListResources, req, (*pb.ListResourcesResponse).GetResources)
	return all, first.GetHeader(), err
}

func describeCertificates(all []*pb.Resource, now time.Time) ([]certificateStatus, *cli.Table) {
	list, t := []certificateStatus{}, &cli.Table{Header: []string{"NAME", "HOSTS", "STATE", "EXPIRES", "RENEWAL"}}
	for _, r := range all {
		s := statusOfCertificate(r.GetCertificate(), now)
		list = append(list, s)
		t.Add(s.Name, cli.OrDash(shortList(s.Hosts)), string(s.State), cli.OrDash(s.Expires), s.renewalText())
		if len(s.MissingHosts) > 0 {
			t.Note("%s: issued without %s", s.Name, strings.Join(s.MissingHosts, ", "))
		}
		if s.LastError != "" {
			t.Note("%s: last error: %s", s.Name, s.LastError)
		}
		if s.Origin != "" {
			t.Note("%s: only region %s renews this copy; if it is lost or retired, apply the original document here, without `regions`", s.Name, s.Origin)
		} else if certstatus.Overdue(r.GetCertificate(), now) {
			t.Note("%s: the renewal is overdue; check that the leader is not sealed, has the right secrets.key, and does not set webhooks.paused", s.Name)
		}
	}
	if len(all) == 0 {
		t = &cli.Table{Notes: []string{"no certificates"}}
	}
	return list, t
}

func statusOfCertificate(c *pb.TLSCertificate, now time.Time) certificateStatus {
	text := func(t *timestamppb.Timestamp) string {
		if t == nil {
			return ""
		}
		return t.AsTime().Format(time.RFC3339)
	}
	acme := c.GetStatus()
	s := certificateStatus{
		Tenant: c.GetTenant(), Namespace: c.GetNamespace(), Name: c.GetName(), Hosts: append([]string{}, c.GetNames()...),
		State: certstatus.ValidityOf(c, now), Expires: text(c.GetExpires()), Renewal: "manual", Origin: c.GetOrigin(),
		RenewAt: text(acme.GetRenewAt()), NextAttempt: text(acme.GetNextAttempt()), LastAttempt: text(acme.GetLastAttempt()),
		Failures: acme.GetFailures(), LastError: acme.GetLastError(), Automatic: c.GetAutomatic(), MissingHosts: acme.GetMissingHosts(),
	}
	if s.State == certstatus.NotIssued {
		s.Hosts = append(s.Hosts[:0], c.GetAcme().GetHosts()...)
	}
	if s.Origin != "" {
		s.Renewal = "copy"
	} else if c.GetAcme() != nil {
		s.Renewal = strings.ToLower(strings.TrimPrefix(max(acme.GetState(), pb.ACMEState_ACME_STATE_PENDING).String(), "ACME_STATE_"))
	}
	return s
}

func (s certificateStatus) renewalText() string {
	switch {
	case s.Origin != "":
		return "by region " + s.Origin
	case s.Renewal == "issued" && s.RenewAt != "":
		return "at " + s.RenewAt
	case s.Renewal == "failed" && s.NextAttempt != "":
		return "failed, retry at " + s.NextAttempt
	default:
		return s.Renewal
	}
}

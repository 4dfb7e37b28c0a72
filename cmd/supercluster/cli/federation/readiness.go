package federation

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// shownLosses is the number of names that the table shows for one category.
const shownLosses = 10

// backupColumn is the position of the age of the backup. Scripts rely on it, so further categories follow it.
const backupColumn = 7

var lossColumns = []struct {
	header, text string
	of           func(*pb.RegionReadiness) *pb.RegionLoss
}{
	{"HOMES", "homes that must be adopted", (*pb.RegionReadiness).GetHomes},
	{"UNFEDERATED", "namespaces that are not federated", (*pb.RegionReadiness).GetNamespaces},
	{"SECRETS", "secrets without a copy", (*pb.RegionReadiness).GetSecrets},
	{"CERTIFICATES", "certificates without a copy", (*pb.RegionReadiness).GetCertificates},
	{"TOKENS", "tokens that work nowhere else", (*pb.RegionReadiness).GetTokens},
	{"SERVICES", "services that run nowhere else", (*pb.RegionReadiness).GetServices},
	{"KEYS", "keys, which are never replicated", (*pb.RegionReadiness).GetKeys},
	{"OTHER", "other records that are never replicated", (*pb.RegionReadiness).GetOther},
}

func readinessCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "readiness", Short: "Show what the loss of each region would cost",
		Long: `Show what the loss of each region would cost: its homes, its namespaces that are not federated, secrets and certificates
without a copy, tokens that work nowhere else, services without a healthy instance elsewhere, the age of its last backup,
and its keys and other records that are never replicated.

A namespace that survives the loss of its region is not counted. The report shows the voters of its group instead, and
whether the group can lose another region.

A peer reports only counts, and only for the tenants that it has linked with this region. Run the command in that region
for its full report. A question mark means that the region could not be asked.`,
		Example: "  supercluster region readiness\n  supercluster region readiness -o json", Args: cli.Args(0, 0),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		resp, err := pb.NewReadinessServiceClient(c.Conn).GetReadiness(ctx, &pb.GetReadinessRequest{})
		if err != nil {
			return err
		}
		return a.Print(resp, func(t *cli.Table) {
			t.Header = []string{"REGION"}
			for _, column := range lossColumns {
				t.Header = append(t.Header, column.header)
			}
			t.Header = slices.Insert(t.Header, backupColumn, "BACKUP AGE")
			for _, r := range resp.GetRegions() {
				addReadiness(t, r)
			}
			describeGroup(resp.GetGroup(), func(heading, text string) { t.Note("%s: %s", heading, text) })
			problemNotes(t, resp.GetProblems())
			if len(resp.GetRegions()) > 1 {
				t.Note("Peers count only the tenants that they have linked with this region. Run this command there for the rest, and for all names.")
			}
		})
	})
}

func addReadiness(t *cli.Table, r *pb.RegionReadiness) {
	if r.GetError() != "" {
		t.Note("%s could not be asked: %s. Its homes and services are those last known here.", r.GetRegion(), r.GetError())
	}
	row := []string{r.GetRegion()}
	for _, column := range lossColumns {
		loss := column.of(r)
		if loss == nil {
			row = append(row, "?")
			continue
		}
		row = append(row, fmt.Sprint(loss.GetCount()))
		if loss.GetCount() > 0 {
			t.Note("%s: %s: %s", r.GetRegion(), column.text, lossNames(loss))
		}
	}
	backup := "none"
	if r.GetBackupAge() != nil {
		backup = cli.AgeText(r.GetBackupAge())
	} else if r.GetError() != "" || r.GetBackupError() != "" {
		backup = "?"
	}
	if r.GetBackupError() != "" {
		t.Note("%s may have a newer backup: %s", r.GetRegion(), r.GetBackupError())
	}
	t.Add(slices.Insert(row, backupColumn, backup)...)
}

func lossNames(loss *pb.RegionLoss) string {
	names := loss.GetNames()[:min(len(loss.GetNames()), shownLosses)]
	switch rest := int(loss.GetCount()) - len(names); {
	case len(names) == 0:
		return fmt.Sprint(rest)
	case rest > 0:
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), rest)
	}
	return strings.Join(names, ", ")
}

package auditing

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/audit"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// verifyTimeout replaces the default of --timeout, because every node reads its whole log.
const verifyTimeout = 15 * time.Minute

func verifyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify [DIR]", Short: "Check that no audit entry was changed or removed",
		Long: `Check the audit log of every node against its hash chain and its signed head, and name each changed, removed or reordered
entry. This requires a region-wide permission. With DIR, check an audit directory, a data directory or a copy of one, without a server.

The exit code is 1 if a log is damaged, and 6 if a node is unavailable, so that its log is not checked.`,
		Example: "  supercluster audit verify\n  supercluster audit verify --node n2\n  supercluster audit verify /var/lib/supercluster/audit",
		Args:    cli.Args(0, 1),
	}
	req := &pb.VerifyAuditLogRequest{}
	cmd.Flags().StringVar(&req.Node, "node", "", "check only this node")
	since := cmd.Flags().String("since", "", "ignore damage from before this time: "+timeForms)
	signer := cmd.Flags().String("signer", "", "with DIR, the public key that must have signed the log, as shown by -o json")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if req.Since, err = parseTime("--since", *since, time.Now()); err != nil {
			return err
		}
		if len(args) == 1 {
			return verifyDir(cmd, a, args[0], *signer, req.GetSince().AsTime())
		}
		if err := cli.RejectFlags(cmd, "applies only with DIR", "signer"); err != nil {
			return err
		}
		if !cli.FlagIsSet(cmd, "timeout") {
			return a.Connect(func(c *cli.Client) error { return verifyRegion(cmd.Context(), a, c, req, verifyTimeout) })
		}
		return a.Connect(func(c *cli.Client) error { return verifyRegion(cmd.Context(), a, c, req, a.Flags.Timeout) })
	}
	return cmd
}

func verifyRegion(ctx context.Context, a *cli.App, c *cli.Client, req *pb.VerifyAuditLogRequest, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := pb.NewAuditServiceClient(c.Conn).VerifyAuditLog(ctx, req)
	if err != nil {
		return err
	}
	return report(a, resp)
}

func verifyDir(cmd *cobra.Command, a *cli.App, dir, signer string, since time.Time) error {
	if err := cli.RejectFlags(cmd, "does not apply with DIR", "node"); err != nil {
		return err
	}
	dir, err := config.Path(dir)
	if err == nil {
		err = a.CheckOutput()
	}
	if err != nil {
		return err
	}
	if info, err := os.Stat(filepath.Join(dir, "audit")); err == nil && info.IsDir() {
		dir = filepath.Join(dir, "audit")
	}
	log, err := audit.VerifyDir(cmd.Context(), dir, signer, since)
	if err != nil {
		return err
	}
	if last := log.GetFirst() + log.GetEntries() - 1; len(log.GetProblems()) == 0 && last > log.GetSigned() {
		a.Remark("warning: the entries after %d are not signed: the node is running, or did not shut down cleanly", log.GetSigned())
	}
	return report(a, &pb.VerifyAuditLogResponse{Logs: []*pb.AuditLogReport{log.AuditLogReport}, Warnings: log.Warnings})
}

// report prints the result, and returns an error unless every log is known to be intact.
func report(a *cli.App, resp *pb.VerifyAuditLogResponse) error {
	for _, w := range resp.GetWarnings() {
		printWarning(a, w)
	}
	if err := a.Print(resp, func(t *cli.Table) { fillTable(t, resp.GetLogs()) }); err != nil {
		return err
	}
	for _, log := range resp.GetLogs() {
		if problems := log.GetProblems(); len(problems) > 0 {
			return fault.New(fault.Corrupt, "the audit log is damaged: %s", describe(log, problems[0])).
				WithHint("keep a copy of the directory, and see docs/operations/audit-log.md#verify-the-log")
		}
	}
	switch {
	case len(resp.GetUnreachable()) > 0:
		return fault.New(fault.Unavailable, "the audit log of %s was not verified", strings.Join(resp.GetUnreachable(), " and ")).
			WithHint("start the node, run `supercluster audit verify DIR` on its machine, or select another with --node")
	case len(resp.GetLogs()) == 0:
		return fault.New(fault.Unsupported, "there is no audit log to verify").WithHint("set audit.enabled to true")
	}
	return nil
}

func fillTable(t *cli.Table, logs []*pb.AuditLogReport) {
	t.Header = []string{"NODE", "RESULT", "ENTRIES", "FILES", "FIRST", "SIGNED", "ANCHORED"}
	for _, log := range logs {
		result, anchored := "intact", "-"
		if len(log.GetProblems()) > 0 {
			result = "damaged"
		}
		if log.GetAnchored() > 0 {
			anchored = fmt.Sprint(log.GetAnchored())
		}
		t.Add(cli.OrDash(log.GetNode()), result, fmt.Sprint(log.GetEntries()), fmt.Sprint(log.GetFiles()),
			fmt.Sprint(log.GetFirst()), fmt.Sprint(log.GetSigned()), anchored)
		for _, p := range log.GetProblems() {
			t.Note("%s", describe(log, p))
		}
	}
}

func describe(log *pb.AuditLogReport, p *pb.AuditProblem) string {
	var parts []string
	if log.GetNode() != "" {
		parts = append(parts, "node "+log.GetNode())
	}
	if p.GetLine() > 0 {
		parts = append(parts, fmt.Sprintf("%s, line %d", p.GetFile(), p.GetLine()))
	} else if p.GetFile() != "" {
		parts = append(parts, p.GetFile())
	}
	return strings.Join(append(parts, p.GetMessage()), ": ")
}

package operate

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

func backupStatusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show the status of each backup schedule, and fail if any has a problem",
		Example: "  supercluster backup status\n  supercluster backup status --wait 5m", Args: cli.Args(0, 0),
	}
	wait := cmd.Flags().Duration("wait", 0, "maximum time to wait until every active schedule has backed up the current revision")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.Connect(func(c *cli.Client) error {
			r, late, err := awaitSchedules(cmd.Context(), a, c, *wait)
			if err != nil {
				return err
			}
			if err := a.Print(r, func(t *cli.Table) { scheduleTable(t, r) }); err != nil {
				return err
			}
			return scheduleFault(r, late, *wait)
		})
	}
	return cmd
}

// awaitSchedules returns the status once all schedules have the present revision, or after wait with late set.
func awaitSchedules(ctx context.Context, a *cli.App, c *cli.Client, wait time.Duration) (r *pb.ListScheduleStatusResponse, late bool, err error) {
	end := time.Now().Add(wait)
	ctx, cancel := context.WithTimeout(ctx, wait+a.Flags.Timeout)
	defer cancel()
	var present *pb.ListScheduleStatusResponse
	for ; ; time.Sleep(100 * time.Millisecond) {
		request := &pb.ListScheduleStatusRequest{Verify: wait > 0 && present == nil}
		r, err = pb.NewBackupServiceClient(c.Conn).ListScheduleStatus(ctx, request)
		if fault.Is(err, fault.Unavailable) && ctx.Err() == nil && time.Now().Before(end) {
			continue // a server restarts
		}
		if err != nil || wait == 0 {
			return r, false, err
		}
		present = cmp.Or(present, r)
		late = slices.ContainsFunc(r.GetSchedules(), func(s *pb.ScheduleStatus) bool {
			if s.GetVerifying() || s.GetGroup().GetVerifying() {
				return true
			}
			if g := s.GetGroup(); g != nil && (g.GetState() != "ok" || g.GetRevision() < present.GetGroupRevision()) {
				return true
			}
			return s.GetState() != "paused" && (s.GetState() != "ok" || s.GetRevision() < present.GetRevision() || s.GetSystemRevision() < present.GetSystemRevision())
		})
		if !late || time.Now().After(end) {
			return r, late, nil
		}
	}
}

func scheduleFault(r *pb.ListScheduleStatusResponse, late bool, wait time.Duration) error {
	var problems []string
	active := false
	for _, s := range r.GetSchedules() {
		active = active || s.GetState() != "paused"
		for _, p := range s.GetProblems() {
			problems = append(problems, "schedule "+s.GetName()+": "+p)
		}
	}
	switch {
	case len(problems) > 0:
		return fault.List(fault.Unavailable, problems)
	case late:
		return fault.New(fault.Deadline, "some schedules had not backed up the current revision after %s", wait).WithHint("wait longer than changes_every")
	case !active:
		return fault.New(fault.NotFound, "this region has no active backup schedule").WithHint("apply a document with `kind: backup-schedule`, or resume a paused schedule")
	}
	return nil
}

func scheduleTable(t *cli.Table, r *pb.ListScheduleStatusResponse) {
	t.Header = []string{"SCHEDULE", "STATE", "LAST FULL", "SIZE", "COVERED UNTIL", "REVISION", "NODE", "TO"}
	row := func(name string, s *pb.ScheduleStatus) {
		t.Add(name, s.GetState(), cli.TimeText(s.GetLastFull()), sizeText(s.GetSize()), cli.TimeText(s.GetCoveredUntil()),
			fmt.Sprint(s.GetRevision()), r.GetNode(), s.GetTo())
	}
	for _, s := range r.GetSchedules() {
		row(s.GetName(), s)
		if s.GetGroup() != nil {
			row(s.GetName()+"/group", s.GetGroup())
		}
		for _, warning := range s.GetWarnings() {
			t.Note("warning: schedule %s: %s", s.GetName(), warning)
		}
	}
}

func backupKeygenCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "keygen FILE", Short: "Generate an age private key and print its recipient for a backup schedule",
		Long:    "Write an age private key to a new file and print its recipient for use in a backup schedule. Do not store the file on\nthe servers: only a restore needs it. Encrypted backups cannot be restored without it.",
		Example: "  supercluster backup keygen backup.key", Args: cli.Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			if args[0] == standardStream {
				return fault.Field("FILE", "must be a path, not -: the recipient is printed to standard output").WithHint("use ./- for a file with that name")
			}
			if err := cmp.Or(a.CheckOutput(), notURL("FILE", args[0])); err != nil {
				return err
			}
			//lint:ignore SA1019 Scripts expect this form of key, and age before 1.3 reads no other.
			key, err := age.GenerateX25519Identity()
			if err != nil {
				return err
			}
			f, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err == nil {
				_, err = fmt.Fprintf(f, "# public key: %s\n%s\n", key.Recipient(), key)
				if err = cmp.Or(err, f.Sync(), f.Close()); err != nil {
					_ = os.Remove(args[0]) // half a key would block the next attempt
				}
			}
			if err != nil {
				return fault.Wrap(fault.Invalid, err, "cannot write the key").WithHint("specify a file that does not exist yet")
			}
			var t cli.Table
			t.Add(key.Recipient().String())
			return a.PrintPlain(map[string]string{"recipient": key.Recipient().String()}, &t)
		},
	}
}

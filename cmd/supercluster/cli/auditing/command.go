package auditing

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// Command returns the `audit` command.
func Command(a *cli.App) *cobra.Command {
	return cli.Group("audit", "List and verify the audit log",
		"  supercluster audit list --since 1h\n  supercluster audit verify", listCommand(a), verifyCommand(a))
}

const timeForms = "a duration before now such as 30m or 7d, a date, or an RFC 3339 time"

// parseTime reads the value of a time flag. It returns nil for the empty string.
func parseTime(flag, text string, now time.Time) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return timestamppb.New(now.Add(-d)), nil
	}
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && strings.HasSuffix(text, "d") {
		return timestamppb.New(now.Add(-time.Duration(days) * 24 * time.Hour)), nil
	}
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02T15:04:05", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return timestamppb.New(t), nil
		}
	}
	return nil, fault.Field(flag, "%q is not a time", text).WithHint("specify %s such as 2026-01-02T15:04:05Z", timeForms)
}

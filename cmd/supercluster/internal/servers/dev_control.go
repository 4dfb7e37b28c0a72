package servers

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/node/devmode"
)

// devControl is a command that calls the control of the same name on the admin listener.
type devControl struct {
	name, use, short, example string
	args                      cobra.PositionalArgs
}

func devControls() []devControl {
	return []devControl{
		{
			"cut", "cut REGION REGION", "Cut the network between two regions of `dev --regions`",
			"  supercluster dev cut dc1 dc2", cli.Args(2, 2),
		},
		{
			"heal", "heal [REGION REGION]", "Restore the network between two regions, or between all regions",
			"  supercluster dev heal\n  supercluster dev heal dc1 dc2", twoOrNone,
		},
		{
			"kill-region", "kill-region REGION", "Stop a region abruptly and keep its data",
			"  supercluster dev kill-region dc2", cli.Args(1, 1),
		},
		{
			"start-region", "start-region REGION", "Restart a killed region with its data",
			"  supercluster dev start-region dc2", cli.Args(1, 1),
		},
	}
}

func twoOrNone(_ *cobra.Command, args []string) error {
	if len(args) == 0 || len(args) == 2 {
		return nil
	}
	return fault.New(fault.Invalid, "heal requires two regions, or no arguments to heal all cuts").WithHint("supercluster dev heal dc1 dc2")
}

// controlCommands are the verbs of the controls.
func controlCommands() []*cobra.Command {
	var all []*cobra.Command
	for _, c := range devControls() {
		cmd := &cobra.Command{Use: c.use, Short: c.short, Example: c.example, Args: c.args}
		admin := cmd.Flags().String("admin", config.Default().Listen.Admin, "admin address of the running `supercluster dev`")
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			q := url.Values{}
			for i, name := range args {
				q.Set(string(rune('a'+i)), name)
			}
			if err := control(cmd.Context(), *admin, c.name, q); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), strings.TrimSpace(c.name+" "+strings.Join(args, " ")))
			return nil
		}
		all = append(all, noClientFlags(cmd))
	}
	return all
}

func control(ctx context.Context, admin, name string, q url.Values) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+admin+"/dev/"+name+"?"+q.Encode(), nil)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--admin %s is not a valid address", admin)
	}
	answer, err := (&http.Client{Timeout: time.Minute}).Do(r)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot reach %s", admin).WithHint("start the regions with `supercluster dev --regions 3`")
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 4<<10)) // it is for people
	switch {
	case answer.StatusCode == http.StatusNotFound:
		return fault.New(fault.Unsupported, "the dev server at %s runs only one region", admin).WithHint("start it with --regions 3")
	case answer.StatusCode >= 300:
		kind, _ := fault.KindNamed(answer.Header.Get(devmode.ErrorKindHeader))
		return fault.New(kind, "%s", strings.TrimSpace(string(text)))
	}
	return nil
}

package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"supercluster/internal/base/fault"
)

// yesVariable is the environment variable that answers every question with yes. Unlike --yes, older releases ignore it.
const yesVariable = "SUPERCLUSTER_YES"

// assumesYes reads yesVariable.
func (a *App) assumesYes() (bool, error) {
	switch strings.ToLower(a.Getenv(yesVariable)) {
	case "1", "true", "y", "yes":
		return true, nil
	case "", "0", "false", "n", "no":
		return false, nil
	}
	return false, fault.Field(yesVariable, "must be 1 or 0")
}

// Interactive reports whether a person can see a question and answer it, and has not answered in advance.
func (a *App) Interactive() bool {
	in, isFile := a.In.(*os.File)
	out, toFile := a.Err.(*os.File)
	if !isFile || !toFile || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) {
		return false
	}
	yes, _ := a.assumesYes() // Confirm reports the error
	return !yes
}

// YesFlag adds --yes to a command that calls ConfirmDestruction.
func YesFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("yes", false, "do not ask for confirmation; required without a terminal if the command would ask")
}

// ConfirmDestruction asks before a change that cannot be undone, such as "destroy secret x". Without a terminal, it fails unless
// the user has agreed in advance. Call it outside of Call.
func (a *App) ConfirmDestruction(cmd *cobra.Command, change string) error {
	yes, err := a.assumesYes()
	switch {
	case FlagIsSet(cmd, "yes") || yes:
		return nil
	case err != nil:
		return err
	case !a.Interactive():
		return fault.Field("--yes", "is required without a terminal, because this would %s, which cannot be undone", change).
			WithHint("add --yes, or set %s=1; nothing was changed", yesVariable)
	}
	return a.Confirm(cmd.Context(), "This will "+change+", which cannot be undone. Continue?")
}

// Confirm asks a question on the terminal, and fails unless the answer is yes. It succeeds if the command is not
// Interactive. Call it outside of Call, because the wait is limited only if the user has specified --timeout.
func (a *App) Confirm(ctx context.Context, question string) error {
	if !a.Interactive() {
		return nil
	}
	if _, err := a.assumesYes(); err != nil {
		return err
	}
	const skip = "use --yes, or set " + yesVariable + "=1"
	if _, err := fmt.Fprintf(a.Err, "To skip this question, %s.\n%s [y/N] ", skip, fault.Visible(question)); err != nil {
		return err
	}
	var expired <-chan time.Time
	if a.timeoutGiven {
		expired = time.After(a.Flags.Timeout)
	}
	answer := make(chan string, 1)
	go func() { // a read cannot be interrupted, but the process exits after a signal
		line, _ := bufio.NewReader(a.In).ReadString('\n') // the end of the input means no
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-expired:
		_, _ = fmt.Fprintln(a.Err) // the error follows on its own line
		return fault.New(fault.Invalid, "not confirmed within --timeout; nothing was changed").WithHint(skip)
	case line := <-answer:
		if line == "y" || line == "yes" {
			return nil
		}
		return fault.New(fault.Invalid, "not confirmed; nothing was changed").WithHint("answer y, " + skip)
	}
}

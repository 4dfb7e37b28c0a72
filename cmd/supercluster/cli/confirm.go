package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"

	"supercluster/internal/base/fault"
)

// Interactive reports whether a person can see a question and answer it.
func (a *App) Interactive() bool {
	in, isFile := a.In.(*os.File)
	out, toFile := a.Err.(*os.File)
	return isFile && toFile && term.IsTerminal(int(in.Fd())) && term.IsTerminal(int(out.Fd()))
}

// Confirm asks a question on the terminal, and fails unless the answer is yes. Without a terminal
// it succeeds. Call it outside of Call, so that the wait does not count against --timeout.
func (a *App) Confirm(ctx context.Context, question string) error {
	if !a.Interactive() {
		return nil
	}
	if _, err := fmt.Fprintf(a.Err, "%s [y/N] ", fault.Visible(question)); err != nil {
		return err
	}
	answer := make(chan string, 1)
	go func() { // a read cannot be interrupted, but the process exits after a signal
		line, _ := bufio.NewReader(a.In).ReadString('\n') // the end of the input means no
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case line := <-answer:
		if line == "y" || line == "yes" {
			return nil
		}
		return fault.New(fault.Invalid, "not confirmed; nothing was changed").WithHint("answer y, or use --yes")
	}
}

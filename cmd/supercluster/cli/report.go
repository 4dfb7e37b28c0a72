package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/api/status"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
)

// Exit is the error of a command that has printed a negative result. Report returns the exit code
// of its kind and prints nothing.
type Exit fault.Kind

func (e Exit) Error() string { return fault.Kind(e).String() }

// ExitCode ends a command with the exit code of another program. Report prints Err, unless it is nil.
type ExitCode struct {
	Code int
	Err  error
}

func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", e.Code) }

// Report prints an error as one line (a list of problems as one line each) and gives the exit code.
// It redacts tokens, because an error may quote an argument.
func Report(w io.Writer, err error) int {
	if err == nil {
		return 0
	}
	if exit := (ExitCode{}); errors.As(err, &exit) {
		Report(w, exit.Err)
		return exit.Code
	}
	if exit := Exit(0); errors.As(err, &exit) {
		return status.ExitCode(fault.Kind(exit))
	}
	kind, text := fault.KindOf(err), redact.Tokens(strings.TrimRight(errtext.Of(err), "\n"))
	problems := []string{fault.Visible(text)}
	if e, ok := fault.As(err); ok {
		problems = e.Lines(text)
	}
	for _, line := range problems {
		fmt.Fprintf(w, "error: %s\n", line)
	}
	return status.ExitCode(kind)
}

// ReportReason follows Report. With -o json, it prints an error that has a reason code as a line of JSON.
func (a *App) ReportReason(err error) {
	if a.Flags.Output != "json" || fault.ReasonOf(err) == "" {
		return
	}
	line, _ := json.Marshal(map[string]status.Body{"error": status.NewBody(err, "")}) // it has only strings and numbers
	fmt.Fprintf(a.Err, "%s\n", fault.VisibleJSON(line))
}

// exitCodes is the part of the help that lists the exit codes.
func exitCodes() string {
	kinds := map[int][]string{}
	for _, k := range fault.Kinds() {
		kinds[status.ExitCode(k)] = append(kinds[status.ExitCode(k)], k.String())
	}
	codes := make([]int, 0, len(kinds))
	for code := range kinds {
		codes = append(codes, code)
	}
	slices.Sort(codes)
	var b strings.Builder
	b.WriteString("Exit codes (see docs/reference/errors.md for how to handle each kind of error):\n  0    success\n")
	for _, code := range codes {
		fmt.Fprintf(&b, "  %-4d %s\n", code, strings.Join(kinds[code], ", "))
	}
	return strings.TrimRight(b.String(), "\n")
}

func flagNames(cmd *cobra.Command) []string {
	var names []string
	collect := func(f *pflag.Flag) { names = append(names, f.Name) }
	cmd.Flags().VisitAll(collect)
	cmd.InheritedFlags().VisitAll(collect)
	return names
}

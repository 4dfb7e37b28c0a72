package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/internal/base/fault"
)

func manualCommand() *cobra.Command {
	return &cobra.Command{
		Use: "manual DIR", Short: "Generate a man page for every command", Example: "  supercluster manual ~/.local/share/man/man1", Args: Args(1, 1),
		RunE: func(cmd *cobra.Command, given []string) error {
			if err := CheckLocalPath("DIR", given[0]); err != nil {
				return err
			}
			err := os.MkdirAll(given[0], 0o755)
			if err == nil {
				err = writeManual(cmd.Root(), given[0])
			}
			if err != nil {
				return fault.Wrap(fault.Invalid, err, "cannot write the man pages")
			}
			return nil
		},
	}
}

// writeManual writes the pages of a command and of those below it. They carry no date, so that packages are reproducible.
func writeManual(c *cobra.Command, dir string) error {
	name := strings.ReplaceAll(c.CommandPath(), " ", "-")
	page := fmt.Appendf(nil, ".TH %s 1 \"\" SuperCluster\n.SH NAME\n%s \\- %s\n.SH SYNOPSIS\n%s\n.SH DESCRIPTION\n%s\n",
		strings.ToUpper(name), name, roff(c.Short), roff(c.UseLine()), roff(cmp.Or(c.Long, c.Short)))
	if c.HasAvailableLocalFlags() {
		page = append(page, ".SH OPTIONS\n"...)
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		flag, usage := "--"+f.Name, f.Usage
		if f.Shorthand != "" {
			flag = "-" + f.Shorthand + ", " + flag
		}
		if f.NoOptDefVal == "" {
			flag += " VALUE"
		}
		if !f.Hidden {
			page = fmt.Appendf(page, ".TP\n.B %s\n%s\n", roff(flag), roff(usage))
		}
	})
	if c.Example != "" {
		page = fmt.Appendf(page, ".SH EXAMPLES\n.nf\n%s\n.fi\n", roff(c.Example))
	}
	if !c.HasParent() {
		page = fmt.Appendf(page, ".SH EXIT STATUS\n.nf\n%s\n.fi\n", roff(exitCodes()))
	}
	page = append(page, ".SH SEE ALSO\n"...)
	if c.HasParent() {
		page = append(page, ".TP\n.BR supercluster (1)\nGlobal options and exit codes\n"...)
	}
	for _, child := range c.Commands() {
		if !child.IsAvailableCommand() {
			continue
		}
		page = fmt.Appendf(page, ".TP\n.BR %s-%s (1)\n%s\n", name, child.Name(), roff(child.Short))
		if err := writeManual(child, dir); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, name+".1"), page, 0o644)
}

// roff escapes what man would take for a request, or print as a character that a shell does not understand.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "\n.", "\n\\&.").Replace("\n" + text)[1:]
}

// Command testrun runs the tests of one or more tiers in all modules of the repository, prints the
// progress, and counts the results. tools/test.sh calls it from the root of the repository.
//
//	testrun [-list] [-run REGEXP] TIER[,TIER...] [DIR...] [-- GO TEST FLAGS]
//
// DIR/... includes subdirectories, and !DIR excludes. Packages start in the order of the arguments.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	var goFlags []string
	if at := slices.Index(args, "--"); at >= 0 {
		args, goFlags = args[:at], args[at+1:]
	}
	flags := flag.NewFlagSet("testrun", flag.ExitOnError)
	list := flags.Bool("list", false, "print the tier, directory and name of each test instead of running it")
	names := regexp.MustCompile("")
	flags.TextVar(names, "run", names, "select the top-level tests that match this `regexp`")
	_ = flags.Parse(args) // it exits on an error
	tiers, err := parseTiers(flags.Arg(0))
	if err != nil {
		return err
	}
	known, err := discover(os.DirFS("."))
	if err != nil {
		return err
	}
	tests, err := inDirectories(known, flags.Args()[1:])
	if err != nil {
		return err
	}
	tests = slices.DeleteFunc(tests, func(t test) bool { return !slices.Contains(tiers, t.tier) || !names.MatchString(t.name) })
	if *list {
		for _, t := range tests {
			fmt.Fprintln(out, t.tier, t.dir, t.name)
		}
		return nil
	}
	if len(tests) == 0 {
		return fmt.Errorf("no test matches %q", strings.Join(args, " "))
	}
	return runBatches(batches(tests, known), goFlags, out)
}

// runBatches continues after a failure, so that one run reports all of them.
func runBatches(all []*batch, goFlags []string, out io.Writer) error {
	packages := 0
	for _, b := range all {
		packages += len(b.packages)
	}
	report := newPrinter(out, packages)
	var failures []error
	for _, b := range all {
		if err := b.run(goFlags, report); err != nil {
			failures = append(failures, fmt.Errorf("go test: %w", err))
		}
	}
	report.summarize()
	return errors.Join(failures...)
}

// Command testrun runs the Go tests in all modules of the repository, prints the progress, and counts the
// results. parts.go defines the parts of `make test-full` and the suites of the other targets. tools/test.sh calls
// testrun from the root of the repository.
//
//	testrun SUITE... [-- GO TEST FLAGS]
//	testrun parts [-goflags GOFLAGS] [list | changed | PART...]
//	testrun run [-list] [-run REGEXP] [-shard I/N] TIER[,TIER...] [DIR...] [-- GO TEST FLAGS]
//
// A part with Go tests can run as a suite too, if bin/supercluster exists. "changed" selects the parts that the changes
// since the commit in $BASE concern. With DRY_RUN=1, `testrun parts` only prints its commands.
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
	if err := dispatch(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

func dispatch(args []string) error {
	// The table decides which tests have GOGC.
	if err := os.Unsetenv("GOGC"); err != nil {
		return err
	}
	r := runner{out: os.Stdout}
	args, goFlags := cutGoFlags(args)
	if len(args) == 0 {
		args = []string{"test"}
	}
	switch args[0] {
	case "run":
		args = slices.Concat(args[1:], []string{"--"}, commonFlags(defaultAtOnce), goFlags)
		return run(args, r.out, append(locations(nil), fewerCollections)...)
	case "parts":
		flags := flag.NewFlagSet("testrun parts", flag.ExitOnError)
		leanFlags := flags.String("goflags", "", "compile Go tests with these `GOFLAGS`, and without cgo")
		_ = flags.Parse(args[1:]) // it exits on an error
		var lean []string
		if *leanFlags != "" {
			lean = []string{"GOFLAGS=" + *leanFlags, "CGO_ENABLED=0"}
		}
		r.dryRun = os.Getenv("DRY_RUN") != ""
		return r.runFull(flags.Args(), lean)
	}
	withGoTests := slices.DeleteFunc(slices.Concat(suites, parts), func(p part) bool { return p.make != "" })
	selected, err := find(withGoTests, args)
	if err != nil {
		return err
	}
	for _, p := range selected {
		if err := r.test(p, nil, goFlags); err != nil {
			return err
		}
	}
	return nil
}

func cutGoFlags(all []string) (args, goFlags []string) {
	if at := slices.Index(all, "--"); at >= 0 {
		return all[:at], all[at+1:]
	}
	return all, nil
}

// run selects tests by the arguments of `testrun run`, and runs them with further environment variables.
func run(args []string, out io.Writer, env ...string) error {
	args, goFlags := cutGoFlags(args)
	flags := flag.NewFlagSet("testrun", flag.ExitOnError)
	list := flags.Bool("list", false, "print the tier, directory and name of each test instead of running it")
	names := regexp.MustCompile("")
	flags.TextVar(names, "run", names, "select the top-level tests that match this `regexp`")
	shard := flags.String("shard", "1/1", "`I/N` selects every Nth test, starting with the Ith")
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
	tests, err = inShard(tests, *shard)
	if err != nil {
		return err
	}
	if *list {
		for _, t := range tests {
			fmt.Fprintln(out, t.tier, t.dir, t.name)
		}
		return nil
	}
	if len(tests) == 0 {
		return fmt.Errorf("no test matches %q", strings.Join(args, " "))
	}
	return runBatches(batches(tests, known), goFlags, env, out)
}

// runBatches continues after a failure, so that one run reports all of them.
func runBatches(all []*batch, goFlags, env []string, out io.Writer) error {
	packages := 0
	for _, b := range all {
		packages += len(b.packages)
	}
	report := newPrinter(out, packages)
	var failures []error
	for _, b := range all {
		if err := b.run(goFlags, env, report); err != nil {
			failures = append(failures, fmt.Errorf("go test: %w", err))
		}
	}
	report.summarize()
	return errors.Join(failures...)
}

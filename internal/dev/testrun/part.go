package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// seedScale multiplies the number of seeds of every randomized test; see test/testutil/scale.
const seedScale = "SUPERCLUSTER_SEED_SCALE"

// Most tests wait for elections, timeouts and other programs, so two packages for each core keep the machine busy.
var defaultAtOnce = 2 * runtime.NumCPU()

// part is a row of the table in parts.go. It either runs a make target, or builds binaries and runs Go tests.
// Lists in strings are separated by spaces.
type part struct {
	name, about string
	paths       string   // regular expressions for the prefixes of the files whose change concerns the part
	make        string   // the arguments of make
	env         []string // the environment of the builds and steps
	builds      []binary
	steps       []step
}

// binary is a program that tests start. They find its file in an environment variable.
type binary struct {
	variable, file string
	command        string   // the shell command that builds it
	env            []string // the environment of that command
}

// step is one selection of Go tests.
type step struct {
	tiers         string // these also decide the build tags
	dirs, without string // the default is all packages
	run, skip     string // regular expressions for the names of top-level tests
	shard         string // I/N selects every Nth test, starting with the Ith
	race          bool
	atOnce        int      // the number of packages that run at once; the default is defaultAtOnce, or 2 with race
	seeds         float64  // multiplies the number of seeds
	env           []string // $NAME and ${NAME:-DEFAULT} are expanded
	flags         string   // further flags of `go test`
}

// arguments returns the step as the arguments of `testrun run`.
func (s step) arguments() []string {
	var args []string
	add := func(flag, value string) {
		if value != "" {
			args = append(args, flag, value)
		}
	}
	add("-run", s.run)
	add("-shard", s.shard)
	args = append(append(args, s.tiers), strings.Fields(s.dirs)...)
	for dir := range strings.FieldsSeq(s.without) {
		args = append(args, "!"+dir)
	}
	args = append(args, "--")
	atOnce := defaultAtOnce
	if s.race {
		args, atOnce = append(args, "-race"), 2
	}
	args = append(args, commonFlags(cmp.Or(s.atOnce, atOnce))...)
	add("-skip", s.skip)
	return append(args, strings.Fields(s.flags)...)
}

// commonFlags omits vet, which `make lint` runs, and debug information, which doubles the link time.
func commonFlags(atOnce int) []string {
	return []string{"-p", strconv.Itoa(atOnce), "-timeout", "40m", "-vet=off", "-ldflags=-s -w"}
}

// environment returns the variables that the step sets.
func (s step) environment() ([]string, error) {
	var env []string
	if s.race {
		env = append(env, withCgo...)
	}
	for _, setting := range s.env {
		env = append(env, expand(setting))
	}
	if s.seeds == 0 {
		return env, nil
	}
	given, err := strconv.ParseFloat(cmp.Or(os.Getenv(seedScale), "1"), 64)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", seedScale, err)
	}
	return append(env, fmt.Sprint(seedScale, "=", given*s.seeds)), nil
}

func expand(text string) string {
	return os.Expand(text, func(reference string) string {
		name, fallback, _ := strings.Cut(reference, ":-")
		return cmp.Or(os.Getenv(name), expand(fallback))
	})
}

// locations returns the variables that name the server, the last release and the given binaries. A later one replaces an earlier one.
func locations(built []binary) []string {
	var env []string
	for _, b := range slices.Concat([]binary{currentServer, lastRelease}, built) {
		if b.variable != "" {
			env = append(env, b.variable+"="+expand("$PWD/"+b.file))
		}
	}
	return env
}

// runner runs parts, or only prints their commands.
type runner struct {
	out    io.Writer
	dryRun bool
}

// test builds the binaries of a part and runs its steps. It continues after a failed step, so that one run reports all failures.
func (r runner) test(p part, env, goFlags []string) error {
	env = slices.Concat(env, p.env)
	for _, b := range p.builds {
		if err := r.command(slices.Concat(env, b.env), "sh", "-c", b.command); err != nil {
			return err
		}
	}
	var failures []error
	for _, s := range p.steps {
		own, err := s.environment()
		if err != nil {
			return err
		}
		args := append(s.arguments(), goFlags...)
		if r.dryRun {
			r.print(slices.Concat(p.env, own, []string{"testrun", "run"}, args))
			continue
		}
		failures = append(failures, run(args, r.out, slices.Concat(env, locations(p.builds), own)...))
	}
	return errors.Join(failures...)
}

func (r runner) command(env []string, args ...string) error {
	if r.dryRun {
		r.print(args)
		return nil
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(cmd.Environ(), env...), os.Stdin, r.out, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(args, " "), err)
	}
	return nil
}

func (r runner) print(words []string) { fmt.Fprintln(r.out, strings.Join(words, " ")) }

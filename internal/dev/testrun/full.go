package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// runFull implements `make test-full`. The arguments are "list", "changed" or the names of parts; the default is all parts.
// lean is the environment in which Go tests compile. Parts that call make do not get it, because each target has its own flags.
func (r runner) runFull(args, lean []string) error {
	selected, summary := parts, ""
	var err error
	switch strings.Join(args, " ") {
	case "":
	case "list":
		fmt.Fprint(r.out, describe(parts))
		return nil
	case "changed":
		base := os.Getenv("BASE")
		files, err := changedSince(base)
		if err != nil {
			return err
		}
		var leftOut []part
		selected, leftOut = concernedBy(files)
		summary = "== left out: " + names(leftOut) + "\n"
		fmt.Fprintf(r.out, "== concerned by the changes since %s: %s\n%s", base, names(selected), summary)
	default:
		selected, err = find(parts, args)
	}
	if err != nil || len(selected) == 0 {
		return err
	}
	return r.runParts(selected, lean, summary)
}

// runParts continues after a failure, and ends with the result of each part.
func (r runner) runParts(selected []part, lean []string, summary string) error {
	// A missing program fails a test instead of skipping it.
	env := []string{"SUPERCLUSTER_REQUIRE_CLIENTS=1"}
	if err := r.command(env, "tools/install.sh", "--all"); err != nil {
		return err
	}
	if err := r.command(env, "tools/third-party.sh", "install"); err != nil {
		return err
	}
	var failed []part
	for _, p := range selected {
		fmt.Fprintf(r.out, "== %s: %s\n", p.name, p.about)
		start, result := time.Now(), "passed"
		if err := r.runPart(p, env, lean); err != nil {
			fmt.Fprintln(r.out, err)
			result, failed = "FAILED", append(failed, p)
		}
		summary += fmt.Sprintf("== %s %s after %.0f s\n", p.name, result, time.Since(start).Seconds())
	}
	if !r.dryRun {
		fmt.Fprint(r.out, summary)
	}
	if len(failed) > 0 {
		return errors.New("these parts failed: " + names(failed))
	}
	return nil
}

func (r runner) runPart(p part, env, lean []string) error {
	if p.make != "" {
		return r.command(env, strings.Fields("make "+p.make)...)
	}
	if err := r.command(env, "make", "lean-build"); err != nil {
		return err
	}
	return r.test(p, slices.Concat(env, lean), nil)
}

// changedSince returns the files that differ from a commit, including uncommitted and untracked ones.
func changedSince(base string) ([]string, error) {
	if exec.Command("git", "rev-parse", "--quiet", "--verify", base+"^{commit}").Run() != nil {
		return nil, fmt.Errorf("PART=changed requires a commit in BASE, not %q: make test-full PART=changed BASE=origin/main", base)
	}
	changed, err := exec.Command("git", "diff", "-z", "--name-only", "--no-renames", base, "--").Output()
	if err != nil {
		return nil, fmt.Errorf("git diff: %w", err)
	}
	untracked, err := exec.Command("git", "ls-files", "-z", "--others", "--exclude-standard").Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w", err)
	}
	return strings.FieldsFunc(string(changed)+string(untracked), func(c rune) bool { return c == 0 }), nil
}

func concernedBy(files []string) (concerned, leftOut []part) {
	for _, p := range parts {
		paths := regexp.MustCompile("^(" + strings.Join(strings.Fields(everyPart+p.paths), "|") + ")")
		if slices.ContainsFunc(files, paths.MatchString) {
			concerned = append(concerned, p)
		} else {
			leftOut = append(leftOut, p)
		}
	}
	return concerned, leftOut
}

func find(table []part, wanted []string) ([]part, error) {
	var found []part
	for _, name := range wanted {
		at := slices.IndexFunc(table, func(p part) bool { return p.name == name })
		if at < 0 {
			return nil, fmt.Errorf("%q is none of these:\n%s", name, describe(table))
		}
		found = append(found, table[at])
	}
	return found, nil
}

func describe(table []part) string {
	var text strings.Builder
	for _, p := range table {
		fmt.Fprintf(&text, "%-19s %s\n", p.name, p.about)
	}
	return text.String()
}

func names(table []part) string {
	var all []string
	for _, p := range table {
		all = append(all, p.name)
	}
	return cmp.Or(strings.Join(all, " "), "none")
}

// Package bugs shows that the tests find bugs: it builds the real packages with one seeded bug after the other and runs
// the scenario that must catch it.
//
// It owns the seeded bugs, which are patches, and the list of their scenarios. It never judges by itself: `go test` does, and the checkers of
// the in-process tier, once without the bug, when all must pass, and once with it, when they must not. A build that fails
// catches nothing.
// Nothing here may be called concurrently.
package bugs

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// bug is the name of a patch, the test that must fail with it, and the focus of the in-process tier by which a chaos run must find it.
// A bug without a focus is caused by operator actions, which that tier does not have. A bug without a test is in the group, and
// its focus is one of the survival tier.
type bug struct {
	name, pkg, scenario, focus string
}

var bugs = []bug{
	{"ack_before_fsync", "./region/node", "TestTan_SavedIsOnTheDisk", "power-loss"},
	{"split_index", "./region/store", "TestUpdate_AnyBeginningIsWhole", "power-loss"},
	{"stale_read", "./region", "TestCluster_LeaderIsCutOffAndComesBack", "isolate"},
	{"watch_drop", "./region/store", "TestFollow_GapFreeUnderConcurrentUpdates", "overrun"},
	{"import_no_cursor", "./region/state", "TestImport_RefusesWhatDoesNotFit", "late-import"},
	{"import_early_ack", "./federation", "TestAges_OfWhatWasOnlyReceived", "stall-import"},
	{"tombstone_early", "./region/state", "TestPurge_LeavesWhatWasNotCompacted", "trim"},
	{"head_unsigned", "./federation/feed", "TestImporter_Refuses", "forge"},
	{"lease_not_extended", "./region/lease", "TestKeeper_NeverExpiresEarly", "isolate"},
	{"lock_stale_token", "./region/state", "TestKeys", "isolate"},
	{"heal_gives_up", "./federation", "TestOperatorActions", ""},
	{"heal_skips_setup", "./federation", "TestOperatorActions", ""},
	{"remove_fails_open", "./federation", "TestOperatorActions", ""},
	{"relay_serves_removed", "./federation", "TestOperatorActions", ""},
	{name: "group_reads_replica", focus: "cut-off"},
	{name: "group_repeats_write", focus: "flap"},
	{name: "group_drops_leases", focus: "kill-region"},
}

// Scene looks for each seeded bug.
func Scene(f *flag.FlagSet) func(context.Context) error {
	only := f.String("only", "", "run only this bug")
	return func(context.Context) error { return run(*only) }
}

func run(only string) error {
	caught, all := 0, 0
	for _, b := range bugs {
		if only != "" && only != b.name {
			continue
		}
		all++
		line, err := b.find()
		if err != nil {
			fmt.Printf("MISSED   %-17s %v\n", b.name, err)
			continue
		}
		caught++
		fmt.Printf("caught   %-17s %s\n", b.name, line)
	}
	if all == 0 {
		var names []string
		for _, b := range bugs {
			names = append(names, b.name)
		}
		return fmt.Errorf("there is no seeded bug %q; there are %s", only, strings.Join(names, ", "))
	}
	fmt.Printf("bugs: %d of %d caught\n", caught, all)
	if caught < all {
		return fmt.Errorf("%d bugs were missed", all-caught)
	}
	return nil
}

// find looks for the bug by its scenario and by chaos, and says in a line what found it.
func (b bug) find() (string, error) {
	dir, err := os.MkdirTemp("", "bugs")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	var by []string
	if !b.inGroup() {
		start := time.Now()
		if err := b.caught(dir); err != nil {
			return "", fmt.Errorf("by the test %s: %w", b.scenario, err)
		}
		by = append(by, fmt.Sprintf("test %s in %.0f s", b.scenario, time.Since(start).Seconds()))
	}
	if b.focus != "" {
		f, err := b.chaos(dir)
		if err != nil {
			return "", fmt.Errorf("by chaos --focus %s: %w", b.focus, err)
		}
		by = append(by, fmt.Sprintf("chaos --focus %s, seed %d in %.0f s: %s", b.focus, f.seed, f.took.Seconds(), f.checker))
	}
	return strings.Join(by, "; "), nil
}

func (b bug) inGroup() bool { return b.scenario == "" }

// caught runs the scenario on the right build and on the one with the bug.
func (b bug) caught(dir string) error {
	right, wrong, err := b.build(dir, "test", "-c", "-tags=integration,full", b.pkg)
	if err != nil {
		return err
	}
	if out, err := b.test(right).CombinedOutput(); err != nil {
		return fmt.Errorf("fails without the bug: %w\n%s", err, out)
	}
	err = b.test(wrong).Run()
	if exit, ok := err.(*exec.ExitError); !ok || exit.ExitCode() != 1 {
		return fmt.Errorf("with the bug the scenario did not fail: %v", err)
	}
	return nil
}

// build makes a program with a go command, once without the bug and once with it.
func (b bug) build(dir, command string, args ...string) (right, wrong string, err error) {
	overlay, err := exec.Command("tools/overlay.sh", b.name, dir).Output()
	if err != nil {
		return "", "", fmt.Errorf("the patch does not apply: %w", err)
	}
	right, wrong = filepath.Join(dir, "right"), filepath.Join(dir, "wrong")
	for to, with := range map[string]string{right: "", wrong: strings.TrimSpace(string(overlay))} {
		args := append([]string{command, "-overlay", with, "-o", to}, args...)
		if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
			return "", "", fmt.Errorf("build: %w\n%s", err, out)
		}
	}
	return right, wrong, nil
}

// test runs a built test in the folder of its package.
func (b bug) test(program string) *exec.Cmd {
	cmd := exec.Command(program, "-test.run", "^"+b.scenario+"$", "-test.timeout", "10m", "-test.failfast")
	cmd.Dir = b.pkg
	return cmd
}

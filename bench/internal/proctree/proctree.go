// Package proctree reads what a Linux process uses together with its children, such as a supervisor and its Envoy.
// It is safe for concurrent use.
package proctree

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// members returns a process and its children.
func members(root int) []int {
	all := []int{root}
	paths, _ := filepath.Glob("/proc/[0-9]*/status") // the pattern is valid
	for _, path := range paths {
		status, _ := os.ReadFile(path) // another process may have ended
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", root)) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			all = append(all, pid)
		}
	}
	return all
}

// CPU returns the CPU time of the threads that are still running.
func CPU(root int) (total time.Duration) {
	for _, pid := range members(root) {
		total += ThreadTime(pid)
	}
	return total
}

// ThreadTime is CPU without the children. It is 0 where the kernel has no scheduler statistics.
func ThreadTime(pid int) (total time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
	for _, path := range threads {
		var ran time.Duration
		if text, err := os.ReadFile(path); err == nil {
			_, _ = fmt.Sscan(string(text), &ran)
		}
		total += ran
	}
	return total
}

// Memory is the proportional set size (PSS) in MB, and the part of it that no file backs.
type Memory struct{ Proportional, Anonymous float64 }

// MemoryOf returns the memory of a process and its children.
func MemoryOf(root int) (total Memory, err error) {
	for _, pid := range members(root) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		if err != nil {
			return total, err
		}
		for label, sum := range map[string]*float64{"\nPss:": &total.Proportional, "\nPss_Anon:": &total.Anonymous} {
			var kibibytes float64
			_, rest, _ := strings.Cut(string(text), label)
			if _, err := fmt.Sscan(rest, &kibibytes); err != nil {
				return total, fmt.Errorf("reading %q of process %d: %w", label, pid, err)
			}
			*sum += kibibytes * 1024 / 1e6
		}
	}
	return total, nil
}

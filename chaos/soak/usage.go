package soak

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// readings is how often goroutines and descriptors are counted at a quiet point. The lowest count is kept, because requests come and go.
const readings = 3

// usage is what a process uses at a quiet point. Goroutines and Heap are 0 for a process that does not report them.
type usage struct {
	Goroutines  int64   `json:"goroutines"`
	Descriptors int64   `json:"descriptors"`
	Heap        int64   `json:"heap_bytes"`
	Resident    int64   `json:"resident_bytes"`
	CPUSeconds  float64 `json:"cpu_seconds"`
	// Connections is a server's connections to other regions.
	Connections int64 `json:"link_connections,omitempty"`
	// Tables is the part of Descriptors that is Pebble's table files.
	Tables int64 `json:"table_files,omitempty"`
	// Database is the part of Heap that is memtables and cached blocks, and Tail the part that is log entries for incremental backups.
	Database int64 `json:"database_bytes,omitempty"`
	Tail     int64 `json:"tail_bytes,omitempty"`
}

// measure returns the usage of each process that is never restarted, and saves the profiles of those that serve them.
func (r *run) measure(ctx context.Context, round int) (map[string]usage, error) {
	all := map[string]usage{}
	prefix := func(name string) string { return filepath.Join(r.out, fmt.Sprintf("%s-round%02d", name, round+1)) }
	for reading := range readings {
		for _, p := range r.programs {
			if !p.steady {
				continue
			}
			u, err := r.readProgram(ctx, p, reading == 0, prefix(p.Name))
			if err != nil {
				return nil, fmt.Errorf("measure %s: %w", p.Name, err)
			}
			all[p.Name] = lowest(all[p.Name], u)
		}
		for _, region := range r.regions {
			name := region.Servers[0].Name
			u, err := r.readProfiled(ctx, region.Servers[0], region.Listen[0]["admin"], reading == 0, prefix(name))
			if err != nil {
				return nil, fmt.Errorf("measure %s: %w", name, err)
			}
			all[name] = lowest(all[name], u)
		}
		if err := wait.Sleep(ctx, 200*time.Millisecond); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// lowest merges a reading into the earlier ones. Only the first reading has the heap, since only it follows a collection.
func lowest(before, u usage) usage {
	if before == (usage{}) {
		return u
	}
	if u.otherGoroutines() < before.otherGoroutines() {
		before.Goroutines, before.Connections = u.Goroutines, u.Connections
	}
	if u.Descriptors < before.Descriptors {
		before.Descriptors, before.Tables = u.Descriptors, u.Tables
	}
	before.Resident, before.CPUSeconds = min(before.Resident, u.Resident), u.CPUSeconds
	return before
}

func readProcess(p *procs.Process) (usage, error) {
	dir := fmt.Sprintf("/proc/%d/fd", p.Cmd.Process.Pid)
	open, err := os.ReadDir(dir)
	resident, files := p.Memory()
	u := usage{Descriptors: int64(len(open)), Resident: resident - files, CPUSeconds: p.CPU().Seconds()}
	for _, descriptor := range open {
		// A table that was deleted but is still open has another suffix, and counts as a leak.
		if path, _ := os.Readlink(filepath.Join(dir, descriptor.Name())); strings.HasSuffix(path, ".sst") {
			u.Tables++
		}
	}
	return u, err
}

func (w *world) readProgram(ctx context.Context, p *program, collect bool, prefix string) (usage, error) {
	if p.admin != "" {
		return w.readProfiled(ctx, p.Process, p.admin, collect, prefix)
	}
	u, err := readProcess(p.Process)
	if err != nil || p.metrics == "" {
		return u, err
	}
	err = eventually(ctx, func(ctx context.Context) error {
		got, err := w.fetch(ctx, http.MethodGet, p.metrics, "")
		if err = got.is(err, http.StatusOK); err == nil {
			u.Goroutines, err = metric(got.body, "go_goroutines")
		}
		return err
	})
	return u, err
}

// readProfiled measures a process that serves profiles. If collect is set, it also saves them under a path prefix, and measures the heap.
func (w *world) readProfiled(ctx context.Context, p *procs.Process, admin string, collect bool, prefix string) (usage, error) {
	u, err := readProcess(p)
	if err != nil {
		return u, err
	}
	err = eventually(ctx, func(ctx context.Context) error {
		if collect {
			// Idle objects in a sync.Pool survive the first collection.
			if _, err := w.profile(ctx, admin, "heap?gc=1"); err != nil {
				return err
			}
			text, err := w.profile(ctx, admin, "heap?gc=1&debug=1")
			if err != nil {
				return err
			}
			if err := errors.Join(u.readHeap(text), w.saveProfiles(ctx, admin, prefix)); err != nil {
				return err
			}
		}
		text, err := w.profile(ctx, admin, "goroutine?debug=1")
		if err == nil {
			u.Goroutines, u.Connections, err = countGoroutines(text)
		}
		return err
	})
	return u, err
}

// profile returns a profile from an admin address.
func (w *world) profile(ctx context.Context, admin, query string) (string, error) {
	got, err := w.fetch(ctx, http.MethodGet, "http://"+admin+"/debug/pprof/"+query, "")
	return string(got.body), got.is(err, http.StatusOK)
}

func (w *world) saveProfiles(ctx context.Context, admin, prefix string) error {
	for _, name := range []string{"goroutine", "heap"} {
		profile, err := w.profile(ctx, admin, name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(prefix+"."+name, []byte(profile), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// metric returns a metric without labels from the Prometheus text format.
func metric(text []byte, name string) (int64, error) {
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			number, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			return int64(number), err
		}
	}
	return 0, fmt.Errorf("there is no metric %s", name)
}

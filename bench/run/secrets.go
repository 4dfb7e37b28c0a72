package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// secretJob is one kind of request at one concurrency.
type secretJob struct {
	name, method string
	clients      int
}

func (j secretJob) row() string { return fmt.Sprintf("%s, %d clients", j.name, j.clients) }

func secretJobs(opt options) (jobs []secretJob) {
	clients := []int{1, 64}
	if opt.quick {
		clients = clients[1:]
	}
	for _, n := range clients {
		jobs = append(jobs, secretJob{"read", http.MethodGet, n}, secretJob{"write", http.MethodPut, n})
		jobs = append(jobs, secretJob{encryptJob, http.MethodPut, n}, secretJob{decryptJob, http.MethodPut, n}, secretJob{loginJob, http.MethodPut, n})
	}
	return jobs
}

func secretRules(opt options) (rules []gate.Rule) {
	for _, j := range secretJobs(opt) {
		rules = append(rules, some(j.row(), "op/s"))
	}
	return rules
}

// benchSecrets measures both servers with the same client. Each has one node, durable storage and an
// audit log that records every request.
func benchSecrets(ctx context.Context, opt options) ([]measure.Row, error) {
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	count := 1000
	if opt.quick {
		count, opt.round, opt.rounds = 100, min(opt.round, 500*time.Millisecond), 1
	}
	ours, err := startOurVaultAPI(ctx, group, opt)
	if err != nil {
		return nil, err
	}
	theirs, err := startVault(ctx, group)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(ours.fill(ctx, count), theirs.fill(ctx, count), ours.enableTransit(ctx), theirs.enableTransit(ctx),
		ours.enableLogin(ctx), theirs.enableLogin(ctx)); err != nil {
		return nil, err
	}
	fsync, err := measure.Fsync(group.Dir, 100)
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	for _, job := range secretJobs(opt) {
		more, err := compareSecrets(ctx, opt, job, [2]*vaultSide{ours, theirs}, fsync)
		if err == nil && opt.profile != "" {
			err = ours.profile(ctx, job, opt.profile)
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

func compareSecrets(ctx context.Context, opt options, job secretJob, sides [2]*vaultSide, fsync time.Duration) ([]measure.Row, error) {
	var rate, p50, p99, cpu [2][]float64
	for round := range opt.rounds {
		for turn := range sides {
			i := (round + turn) % len(sides)
			before := sides[i].process.CPU()
			s, err := sides[i].load(ctx, job, opt.round)
			if err != nil {
				return nil, err
			}
			rate[i], p50[i], p99[i] = append(rate[i], s.PerSecond()), append(p50[i], ms(s.P50)), append(p99[i], ms(s.P99))
			cpu[i] = append(cpu[i], 1000*ms(sides[i].process.CPU()-before)/float64(s.Operations))
		}
	}
	row := func(unit string, figures [2][]float64, floor float64, floorName string) measure.Row {
		return measure.NewRow(job.row(), unit, measure.Median(figures[0]), measure.Median(figures[1]), "Vault", floor, floorName)
	}
	return []measure.Row{row("op/s", rate, 0, ""), row("ms p50", p50, ms(fsync), "fsync"), row("ms p99", p99, 0, ""), row("us CPU", cpu, 0, "")}, nil
}

// fill writes the secrets that the jobs use.
func (s *vaultSide) fill(ctx context.Context, count int) error {
	const writers = 16
	s.secrets = count
	var group sync.WaitGroup
	errs := make([]error, writers)
	for w := range writers {
		group.Go(func() {
			for i := w; i < count && errs[w] == nil; i += writers {
				errs[w] = s.access(ctx, http.MethodPut, i)
			}
		})
	}
	group.Wait()
	return errors.Join(errs...)
}

// request sends one request of a job.
func (s *vaultSide) request(ctx context.Context, job secretJob) error {
	if job.name == loginJob {
		return s.login(ctx)
	}
	if job.name == encryptJob || job.name == decryptJob {
		return s.transit(ctx, job.name)
	}
	return s.access(ctx, job.method, rand.IntN(s.secrets))
}

// load runs a job for a time. Each client waits for a response before it sends its next request.
func (s *vaultSide) load(ctx context.Context, job secretJob, length time.Duration) (measure.Sample, error) {
	var group sync.WaitGroup
	took, errs, begin := make([][]time.Duration, job.clients), make([]error, job.clients), time.Now()
	for c := range job.clients {
		group.Go(func() {
			for at := begin; errs[c] == nil && at.Sub(begin) < length; at = time.Now() {
				sent := time.Now()
				errs[c] = s.request(ctx, job)
				took[c] = append(took[c], time.Since(sent))
			}
		})
	}
	group.Wait()
	return measure.Summary(slices.Concat(took...), time.Since(begin)), errors.Join(errs...)
}

// profile writes a CPU profile of our server under a job, in a round that is not measured.
func (s *vaultSide) profile(ctx context.Context, job secretJob, dir string) error {
	const seconds = 5
	loaded := make(chan error, 1)
	go func() {
		_, err := s.load(ctx, job, seconds*time.Second)
		loaded <- err
	}()
	profile, err := s.send(ctx, http.MethodGet, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", s.admin, seconds), "")
	if err := errors.Join(err, <-loaded, os.MkdirAll(dir, 0o750)); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, fmt.Sprintf("secrets-%s-%d.pprof", job.name, job.clients)), profile, 0o600)
}

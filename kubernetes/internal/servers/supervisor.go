package servers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"syscall"
	"time"

	"supercluster/internal/base/retry"
)

const (
	// pollEvery is the interval while a pod starts or stops, and tendEvery the longest one while it runs.
	pollEvery = time.Second
	tendEvery = 5 * time.Second
	// exitTimeout is how long a server gets to exit after SIGTERM.
	exitTimeout = time.Minute
	warnEvery   = time.Minute
)

// supervisor is process 1 of a server's container.
type supervisor struct {
	*settings
	// restore has the arguments of `backup restore` for a first installation.
	restore []string
	volume  volume
	api     *cluster
	probe   func(ctx context.Context, pod string) health
	cli     func(ctx context.Context, in string, out io.Writer, args ...string) error
	log     *slog.Logger
	hangups chan os.Signal

	started  time.Time
	warned   map[string]bool
	warnedAt time.Time
	// apiFailures and apiDenials count calls since the last successful one, while the pod stops.
	apiFailures, apiDenials int
}

// run returns when the server fails, or when ctx has ended and the server has stopped.
func (s *supervisor) run(ctx context.Context) error {
	s.started = time.Now()
	if err := errors.Join(s.check(), copyIdentity()); err != nil {
		return err
	}
	for failures := 0; ctx.Err() == nil; {
		flags, err := s.prepare(ctx)
		if errors.Is(err, errRestore) {
			return err
		}
		if err != nil {
			s.warn("waiting to start the server", err)
			s.repairRollout(ctx, false)
			failures++
			retry.Sleep(ctx, retry.Pause(pollEvery/4, tendEvery, failures))
		} else if err := s.serve(ctx, flags); err != nil {
			return err
		}
	}
	return nil
}

// serve runs the server once. It returns nil if the server was stopped on purpose or removed from the region.
func (s *supervisor) serve(ctx context.Context, flags []string) error {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	cmd := exec.CommandContext(running, program, append([]string{"server", "--config", s.file}, flags...)...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = os.Stdout, os.Stderr, exitTimeout
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() {
		exited <- cmd.Wait()
		stop()
	}()
	for round := 1; running.Err() == nil; round++ {
		select {
		case <-running.Done():
		case hangup := <-s.hangups:
			_ = cmd.Process.Signal(hangup) // it may have exited
		case <-ctx.Done():
			s.awaitStop(running)
			s.log.Info("stopping the server", "timeout", exitTimeout.String())
			stop()
		case <-time.After(retry.Pause(pollEvery/4, tendEvery, round)):
			if abandoned := s.tend(ctx); abandoned {
				stop()
			}
		}
	}
	err := <-exited
	if id, _ := s.volume.identity(); err == nil || errors.Is(err, context.Canceled) || id != nil && id.Removed {
		return nil
	}
	return fmt.Errorf("the server failed: %w", err)
}

// tend does the periodic work beside a running server, and reports whether its history was abandoned.
func (s *supervisor) tend(ctx context.Context) (abandoned bool) {
	id, err := s.volume.identity()
	if id == nil {
		s.warn("cannot read the volume", err)
		s.repairRollout(ctx, false) // the server may be waiting for its peers
		return false
	}
	s.warn("cannot clean up the volume", s.volume.markUsed())
	if s.noteData(ctx, id) != "" {
		return true
	}
	s.warn("cannot remove a member", s.removeDeparted(ctx, id.Roster))
	s.repairRollout(ctx, false)
	return false
}

// warn logs an error, unless it is nil or was logged recently.
func (s *supervisor) warn(message string, err error) {
	if time.Since(s.warnedAt) > warnEvery {
		s.warned, s.warnedAt = map[string]bool{}, time.Now()
	}
	if err != nil && !errors.Is(err, context.Canceled) && !s.warned[err.Error()] {
		s.warned[err.Error()] = true
		s.log.Warn(message, "reason", err.Error())
	}
}

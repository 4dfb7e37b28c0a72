package launch

import (
	"cmp"
	"context"
	"runtime"
	"syscall"
	"time"

	"supercluster/internal/base/fault"
)

// Lease is the right of a command to run.
type Lease interface {
	// Expiry returns the earliest time at which the right can end. It moves with each renewal.
	Expiry() time.Time
	// Done is closed, and Err is not nil, once the right is lost.
	Done() <-chan struct{}
	Err() error
}

// LostError is the reason why a Leased command was stopped, or not started.
type LostError struct{ Err error }

func (e *LostError) Error() string { return e.Err.Error() }

func (e *LostError) Unwrap() error { return e.Err }

// Find returns a StartError unless a command exists.
func Find(name string) error {
	_, err := find(name)
	return err
}

// Leased runs a command, and ends its process group before a lease can have expired.
type Leased struct {
	Args, Env []string
	Lease     Lease
	// Margin is how long before the expiry the group is killed.
	Margin time.Duration
	// KillTimeout is the time between SIGTERM and SIGKILL. A lease that is lost leaves no time.
	KillTimeout time.Duration
}

// Run returns the exit code of the command once its process group is gone. ctx applies only until the command
// starts. After that, signals are passed on, and those that arrive after the return are dropped.
func (l *Leased) Run(ctx context.Context) (code int, err error) {
	runtime.LockOSThread() // Linux kills the command when the thread that started it exits
	defer runtime.UnlockOSThread()
	dog, err := startWatchdog()
	if err != nil {
		return 0, err
	}
	defer dog.dismiss()
	signals, err := receiveForwarded(ctx)
	if err != nil {
		return 0, err
	}
	if err := l.Lease.Err(); err != nil {
		return 0, &LostError{err}
	}
	c, err := startChild(l.Args, l.Env)
	if err != nil {
		return 0, err
	}
	s := &leasedRun{Leased: l, child: c, dog: dog}
	for done := l.Lease.Done(); ; {
		next := time.After(s.enforce())
		select {
		case sig := <-signals:
			if number, ok := sig.(syscall.Signal); ok {
				c.forward(number)
			}
		case <-done:
			done = nil
		case <-next:
		case status := <-c.events:
			if !status.Stopped() {
				return exitCode(status), s.finish()
			}
			c.suspended(status.StopSignal(), func() bool { return l.Lease.Err() == nil })
		}
	}
}

// leasedRun is a Leased command that has started.
type leasedRun struct {
	*Leased
	child *child
	dog   *watchdog
	// kill is when the group is killed. It is set when the group is asked to stop, which is never undone.
	kill time.Time
	lost error
}

// enforce sends the signals that are due, and returns the time until it must be called again.
func (s *leasedRun) enforce() time.Duration {
	limit := s.Lease.Expiry().Add(-s.Margin)
	s.dog.order(s.child.pid, limit.Add(s.Margin/2))
	if err := s.Lease.Err(); err != nil {
		s.lost, s.kill = err, time.Now()
	}
	if s.kill.IsZero() {
		if left := time.Until(limit) - s.KillTimeout; left > 0 {
			return min(left, s.Margin/2)
		}
		s.lost, s.kill = fault.New(fault.Unavailable, "the lease was not renewed in time"), limit
		s.terminate()
	}
	if left := time.Until(s.kill); left > 0 {
		return left
	}
	s.child.signalGroup(syscall.SIGKILL)
	return s.Margin
}

func (s *leasedRun) terminate() {
	s.child.signalGroup(syscall.SIGTERM)
	s.child.signalGroup(syscall.SIGCONT)
}

// finish stops the processes that the command has left in its group. It returns a LostError unless the lease
// covered the whole command.
func (s *leasedRun) finish() error {
	if s.enforce(); s.kill.IsZero() {
		s.kill = time.Now().Add(s.KillTimeout)
		s.terminate()
	}
	lost, drained := cmp.Or(s.lost, s.Lease.Err()), make(chan struct{})
	go func() {
		defer close(drained)
		s.child.drain(s.kill)
	}()
	select {
	case <-drained:
	case <-s.Lease.Done():
		s.child.signalGroup(syscall.SIGKILL)
		<-drained
	}
	if lost != nil {
		return &LostError{lost}
	}
	return nil
}

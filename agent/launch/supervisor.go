package launch

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"supercluster/internal/base/fault"
)

// settle is the minimum time from a change to the restart. It lets the other changes of the same
// transaction arrive.
const settle = 200 * time.Millisecond

// forwarded are the signals that a supervisor passes on. The Go runtime uses SIGURG itself.
var forwarded = []os.Signal{
	syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGWINCH,
}

// ParseSignal parses a name such as TERM or SIGTERM.
func ParseSignal(name string) (syscall.Signal, error) {
	sig := unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG"))
	if sig == 0 {
		return 0, fault.Field("--stop-signal", "%q is not the name of a signal, such as TERM, INT or QUIT", name)
	}
	return sig, nil
}

// Supervisor runs a command, and restarts it when its environment changes.
type Supervisor struct {
	Args []string
	// Environment returns the current environment. It must not block after its first success.
	Environment func() ([]string, error)
	// Changed receives a value when the environment may have changed.
	Changed <-chan struct{}
	// StopSignal asks the command to exit for a restart. After KillTimeout, it is killed.
	StopSignal  syscall.Signal
	KillTimeout time.Duration
	// Splay is the maximum random delay of a restart.
	Splay time.Duration
	Log   *slog.Logger

	signals chan os.Signal
	// env is the most recent valid environment.
	env []string
	// terminating is set once a signal has asked the command to exit. It is not restarted after that.
	terminating bool
}

// Run returns the exit code of the command once it exits other than for a restart. ctx applies only
// until the command starts; after that, signals are passed on.
func (s *Supervisor) Run(ctx context.Context) (code int, err error) {
	if s.env, err = s.Environment(); err != nil {
		return 0, err
	}
	runtime.LockOSThread() // Linux kills the command when the thread that started it exits
	defer runtime.UnlockOSThread()
	if s.signals, err = receiveForwarded(ctx); err != nil {
		return 0, err
	}
	defer signal.Stop(s.signals)
	for {
		c, err := startChild(s.Args, s.env)
		if err != nil {
			return 0, err
		}
		status, stopped := s.supervise(c)
		for len(s.signals) > 0 { // they arrived while no command was running
			s.terminating = terminates(<-s.signals) || s.terminating
		}
		if !stopped || s.terminating {
			return exitCode(status), nil
		}
		s.refresh()
	}
}

// receiveForwarded takes over the signals that are passed on to a command.
func receiveForwarded(ctx context.Context) (chan os.Signal, error) {
	if err := takeSignals(ctx); err != nil {
		return nil, err
	}
	signals := make(chan os.Signal, 32)
	for _, sig := range forwarded {
		if sig != syscall.SIGHUP || !signal.Ignored(sig) { // keep the effect of nohup
			signal.Notify(signals, sig)
		}
	}
	return signals, nil
}

// exitCode returns the exit code of a command as a shell reports it.
func exitCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return exitSignalBase + int(status.Signal())
	}
	return status.ExitStatus()
}

func terminates(sig os.Signal) bool {
	return sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGQUIT
}

// refresh reads the environment, and reports whether it is valid and has changed.
func (s *Supervisor) refresh() bool {
	env, err := s.Environment()
	if err != nil {
		s.Log.Error("cannot use the new entries; keeping the previous values", "error", err)
		return false
	}
	changed := !slices.Equal(env, s.env)
	s.env = env
	return changed
}

// supervise returns when a command and its descendants have exited. stopped is true if the
// supervisor caused that for a restart.
func (s *Supervisor) supervise(c *child) (status syscall.WaitStatus, stopped bool) {
	var restart, kill <-chan time.Time
	var deadline time.Time
	stop := func() {
		deadline = time.Now().Add(s.KillTimeout)
		c.signalGroup(s.StopSignal)
		c.signalGroup(syscall.SIGCONT)
	}
	for {
		select {
		case sig := <-s.signals:
			s.terminating = s.terminating || terminates(sig)
			if number, ok := sig.(syscall.Signal); ok {
				c.forward(number)
			}
		case <-s.Changed:
			if restart == nil {
				restart = time.After(settle + rand.N(s.Splay+1))
			}
		case <-restart:
			if restart = nil; !stopped && !s.terminating && s.refresh() {
				s.Log.Info("the entries have changed; restarting the command")
				stop()
				stopped, kill = true, time.After(s.KillTimeout)
			}
		case <-kill:
			s.Log.Warn("the command did not exit in time; killing it", "timeout", s.KillTimeout)
			c.signalGroup(syscall.SIGKILL)
		case status = <-c.events:
			if status.Stopped() {
				c.suspended(status.StopSignal(), func() bool { return true })
				continue
			}
			if !stopped {
				stop() // its descendants
			}
			c.drain(deadline)
			return status, stopped
		}
	}
}

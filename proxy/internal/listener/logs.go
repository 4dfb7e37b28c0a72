package listener

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
)

// LogError reports that a listener is served, but that a file for its access log could not be opened.
type LogError struct{ error }

// Unwrap returns the cause, which is a fault.Error.
func (e LogError) Unwrap() error { return e.error }

// openLogs opens those logs of a listener that it can. If one fails, the previous destinations stay in use too.
func (s *Set) openLogs(next *settings) {
	for _, c := range next.source.GetLogs() {
		one, err := s.config.Logs.Open([]*pb.BuiltinLog{c})
		if _, ofFile := errors.AsType[*fs.PathError](err); ofFile {
			next.logErr = cmp.Or[error](next.logErr, LogError{err})
		} else if err != nil {
			next.logErr = err
		} else {
			defer one.Close() // its file stays open until all logs are opened together
			next.logged = append(next.logged, c)
		}
	}
	if previous := s.listeners[next.name]; previous != nil && next.logErr != nil {
		opened := next.logged
		for _, old := range previous.logged {
			if !slices.ContainsFunc(opened, func(c *pb.BuiltinLog) bool { return destinationOfLog(c) == destinationOfLog(old) }) {
				next.logged = append(next.logged, old)
			}
		}
	}
	next.logs, _ = s.config.Logs.Open(next.logged) // their files are open
}

func destinationOfLog(c *pb.BuiltinLog) [2]string {
	return [2]string{c.GetLog().GetTo(), c.GetLog().GetOtlp().GetService()}
}

// RetryLogs tries again to open the files of access logs that have failed. It returns the first error that remains.
func (s *Set) RetryLogs() (first error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.listeners)) {
		l := s.listeners[name]
		if _, ok := errors.AsType[LogError](l.logErr); !ok {
			continue
		}
		trial := &settings{name: name, source: l.source}
		s.openLogs(trial)
		err := trial.logErr
		if err == nil || !slices.Equal(trial.logged, l.logged) {
			err = s.put(name, l.whole())
		}
		trial.logs.Close()
		if err == nil {
			s.config.Log.Info("the access log is open now", "listener", name)
		}
		first = cmp.Or(first, err)
	}
	return first
}

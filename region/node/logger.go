package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/lni/dragonboat/v4/logger"

	"supercluster/internal/base/fault"
)

// Dragonboat has one logger factory for the whole process, which can be set once. Its loggers write to raftLogger, that of the node
// that was started last.
var (
	raftLogOnce sync.Once
	raftLogger  atomic.Pointer[slog.Logger]
)

// routeRaftLog sends Dragonboat's log to a logger.
func routeRaftLog(log *slog.Logger) {
	raftLogger.Store(log)
	raftLogOnce.Do(func() {
		logger.SetLoggerFactory(func(name string) logger.ILogger { return raftLog{name: name} })
	})
}

// raftLog is one of Dragonboat's loggers. It lowers the levels: Dragonboat warns of every vote and of every connection that it tries
// again, which is detail to an operator.
type raftLog struct{ name string }

// SetLevel does nothing: the level is the process's.
func (raftLog) SetLevel(logger.LogLevel) {}

// Debugf logs further below the debug level.
func (l raftLog) Debugf(format string, args ...any) { l.write(slog.LevelDebug-4, format, args) }

// Infof logs below the debug level.
func (l raftLog) Infof(format string, args ...any) { l.write(slog.LevelDebug-2, format, args) }

// Warningf logs at the debug level.
func (l raftLog) Warningf(format string, args ...any) { l.write(slog.LevelDebug, format, args) }

// Errorf logs at the info level: it is mostly a failed connection, for which region/wire logs a warning.
func (l raftLog) Errorf(format string, args ...any) { l.write(slog.LevelInfo, format, args) }

// Panicf must not return. Dragonboat calls it on its own goroutines, where nobody can recover, when
// its log or snapshots are inconsistent. So the node fails with advice, and the goroutine blocks
// until the process ends.
func (l raftLog) Panicf(format string, args ...any) {
	cause := fmt.Sprintf(format, args...)
	n := runningNodes.only()
	if n == nil {
		l.write(slog.LevelError, format, args)
		panic(cause)
	}
	l.write(slog.LevelDebug, format, args)
	cause, _, _ = strings.Cut(cause, "\n") // a stack trace may follow
	dir := n.cfg.Folder.RaftDir()
	if strings.Contains(cause, syscall.ENOSPC.Error()) {
		n.Fail(fault.New(fault.Exhausted, "cannot write the Raft log in %s: %s", dir, cause).
			WithHint("free up disk space, then restart the node"))
	} else {
		n.Fail(fault.New(fault.Corrupt, "cannot use the Raft log in %s%s: %s", dir, emptyLogs(dir), cause).WithHint(replaceHint))
	}
	select {}
}

// runningNodes are the nodes of this process whose replica runs. Only tests have more than one.
var runningNodes nodeSet

type nodeSet struct {
	mu    sync.Mutex
	nodes []*Node
}

func (s *nodeSet) add(n *Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = append(s.nodes, n)
}

func (s *nodeSet) remove(n *Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = slices.DeleteFunc(s.nodes, func(other *Node) bool { return other == n })
}

// only returns the node if there is exactly one.
func (s *nodeSet) only() *Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.nodes) != 1 {
		return nil
	}
	return s.nodes[0]
}

func (l raftLog) write(level slog.Level, format string, args []any) {
	log := raftLogger.Load()
	if log == nil || !log.Enabled(context.Background(), level) {
		return
	}
	log.Log(context.Background(), level, fmt.Sprintf(format, args...), "part", "raft/"+l.name)
}

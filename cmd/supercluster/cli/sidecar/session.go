// Package sidecar has the commands for programs that do not use a client library: run, agent and agent xds.
//
// It parses flags and connects; packages agent, agent/launch and xdsrelay do the work. A command belongs
// to one goroutine.
package sidecar

import (
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"supercluster/agent/data"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry"
	"supercluster/node/config"
)

// tokenVariables hold the token of this program, which its children do not need.
var tokenVariables = []string{"SUPERCLUSTER_TOKEN", "SUPERCLUSTER_TOKEN_FILE"}

// session holds the flags and the log that the commands share.
type session struct {
	app                            *cli.App
	cacheFile, logLevel, logFormat string
	passToken                      bool

	log *slog.Logger
	// disconnected is set from a logged connection error until the next connection.
	disconnected atomic.Bool
	// usedCache is set once the use of the cache file has been logged.
	usedCache atomic.Bool
}

func newSession(a *cli.App, cmd *cobra.Command) *session {
	s, f := &session{app: a}, cmd.Flags()
	explainDashes(cmd)
	f.StringVar(&s.cacheFile, "cache-file", "", "file in which to save the last usable values, except secrets, so that the command can start while no server is reachable")
	f.BoolVar(&s.passToken, "pass-token", false, "keep SUPERCLUSTER_TOKEN and SUPERCLUSTER_TOKEN_FILE in the environment of commands")
	s.addLogFlags(cmd)
	return s
}

func (s *session) addLogFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.logLevel, "log-level", "info", "minimum level of log messages: debug, info, warn or error")
	f.StringVar(&s.logFormat, "log-format", "text", "format of the log on standard error: text or json")
}

// prepare checks the flags and creates the log.
func (s *session) prepare(cmd *cobra.Command) (err error) {
	if cli.FlagIsSet(cmd, "output") {
		s.app.Remark("warning: --output has no effect on `%s`; use --log-format", cmd.CommandPath())
	}
	if err := cli.CheckLocalPath("--cache-file", s.cacheFile); err != nil {
		return err
	}
	if s.cacheFile, err = config.Path(s.cacheFile); err != nil {
		return err
	}
	if isOtherFile(s.cacheFile) {
		s.app.Remark("warning: running without a cache, because %s is not a cache file; delete it, or specify another path", s.cacheFile)
		s.cacheFile = ""
	}
	s.log, err = telemetry.NewLog(telemetry.Config{Level: s.logLevel, Format: s.logFormat, Output: s.app.Err})
	if e, ok := fault.As(err); ok {
		return fault.Field("--"+strings.ReplaceAll(e.Field, ".", "-"), "%s", e.Message)
	}
	if err == nil {
		s.log = slog.New(plainErrors{s.log.Handler()})
	}
	return err
}

// isOtherFile reports whether a file has content that no cache file has, which the client would replace. A crash can leave a cache file
// empty, short or filled with zeros.
func isOtherFile(path string) bool {
	const magic = "supercluster-cache "
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	start, _ := io.ReadAll(io.LimitReader(file, int64(len(magic))))
	return !strings.HasPrefix(magic, strings.TrimRight(string(start), "\x00"))
}

// environ returns the environment that commands inherit.
func (s *session) environ() []string {
	return slices.DeleteFunc(os.Environ(), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return !s.passToken && slices.Contains(tokenVariables, name)
	})
}

// withStore runs fn with a store, and then disconnects and writes the cache file.
func (s *session) withStore(fn func(*data.Store) error) error {
	return s.withClient(func(_ *cli.Client, store *data.Store) error { return fn(store) })
}

// withClient is withStore for a command that also makes calls of its own.
func (s *session) withClient(fn func(*cli.Client, *data.Store) error) error {
	return s.app.Subscribing(s.cacheFile, s.logError).Connect(func(c *cli.Client) error {
		store := data.NewStore(data.FromClient(c.Conn, s.logStatus))
		err := fn(c, store)
		store.Close()
		if closeErr := c.Conn.Close(); fault.Is(closeErr, fault.Cache) {
			s.logError(closeErr)
		}
		return err
	})
}

func (s *session) logError(err error) {
	switch fault.KindOf(err) {
	case fault.Decode: // the reader of the value reports this, without the cause
	case fault.Cache:
		s.log.Warn("cannot use the cache file", "error", errtext.Of(err))
	default:
		if !fault.Is(err, fault.Denied) { // that affects one target, and the others stay connected
			s.disconnected.Store(true)
		}
		s.log.Warn("not receiving updates; keeping the last values", "error", errtext.Of(err))
	}
}

func (s *session) logStatus(status client.Status) {
	if status.FromCache && !s.usedCache.Swap(true) {
		s.log.Warn("using values from the cache file", "file", s.cacheFile, "age", status.Age.Round(time.Second))
	}
	if status.Connected && (status.Err == nil || fault.Is(status.Err, fault.Decode)) && s.disconnected.Swap(false) {
		s.log.Info("receiving updates again")
	}
}

package cli

import (
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

func cmdHangup(ts *testscript.TestScript, neg bool, args []string) {
	p := newest(ts, args[0])
	if neg {
		if signal.Ignored(syscall.SIGHUP) {
			return // the tests run under nohup, and so does the server
		}
		ts.Check(p.cmd.Process.Signal(syscall.SIGHUP))
		select {
		case <-p.done:
		case <-time.After(15 * time.Second):
			ts.Fatalf("SIGHUP did not end it:\n%s", p.out.String())
		}
		return
	}
	want, err := regexp.Compile(args[1])
	ts.Check(err)
	before := len(p.out.String())
	ts.Check(p.cmd.Process.Signal(syscall.SIGHUP))
	p.awaitOutput(ts, 15*time.Second, before, want)
}

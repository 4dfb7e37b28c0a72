package cli

import (
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// cmdSilent holds connections to an address on which nothing is said, until the script ends: one that is closed is opened again.
func cmdSilent(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[0])
	ts.Check(err)
	end := make(chan struct{})
	var running sync.WaitGroup
	for range n {
		conn, err := net.Dial("tcp", args[1])
		ts.Check(err)
		running.Go(func() {
			for {
				closed := make(chan struct{})
				go func() {
					defer close(closed)
					_, _ = io.Copy(io.Discard, conn)
				}()
				select {
				case <-end:
				case <-closed:
				}
				_ = conn.Close()
				<-closed
				select {
				case <-end:
					return
				case <-time.After(250 * time.Millisecond):
				}
				if conn, err = net.Dial("tcp", args[1]); err != nil {
					return // the server has ended
				}
			}
		})
	}
	ts.Defer(func() { close(end); running.Wait() })
}

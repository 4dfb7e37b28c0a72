package cli

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// cmdRequests sends up to 50 requests a second on one connection until the script ends. The file gets a word each time that the status
// changes, and `lost` when the connection ends.
func cmdRequests(ts *testscript.TestScript, _ bool, args []string) {
	file, err := os.Create(ts.MkAbs(args[0]))
	ts.Check(err)
	conn, err := net.Dial("tcp", args[1])
	ts.Check(err)
	done := make(chan struct{})
	ts.Defer(func() { conn.Close(); <-done; file.Close() })
	go func() {
		defer close(done)
		from, last := bufio.NewReader(conn), 0
		for range time.Tick(20 * time.Millisecond) {
			fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: shop.example\r\n\r\n")
			answer, err := http.ReadResponse(from, nil)
			if err != nil {
				fmt.Fprint(file, "lost ")
				return
			}
			_, _ = io.Copy(io.Discard, answer.Body) // after an error the next answer cannot be read
			if answer.StatusCode != last {
				last = answer.StatusCode
				fmt.Fprint(file, last, " ")
			}
		}
	}()
}

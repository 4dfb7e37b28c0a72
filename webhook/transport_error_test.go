//go:build integration

package webhook

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/testio"
)

func TestSend_DoesNotRepeatWhatAnotherProtocolSends(t *testing.T) {
	listener := testio.Listen(t)
	defer func() { _ = listener.Close() }()
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		_, _ = http.ReadRequest(bufio.NewReader(conn))
		_, _ = conn.Write([]byte("private-banner\r\n\r\n"))
	}()
	s := &sender{url: "http://" + listener.Addr().String(), timeout: time.Minute, transport: &http.Transport{}}
	problem := s.send(t.Context(), message{id: "1"}).problem
	if strings.Contains(problem, "banner") || !strings.Contains(problem, "valid HTTP response") {
		t.Errorf("the problem is %q", problem)
	}
}

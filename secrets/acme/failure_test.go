package acme

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestPauseAfter_IsShortAroundTheExpiry(t *testing.T) {
	for _, valid := range []time.Duration{30 * time.Second, 2 * time.Second, -2 * time.Second, -time.Minute} {
		for failures := range 30 {
			if pause := pauseAfter(io.EOF, failures, valid, 0); pause < time.Second || pause >= valid.Abs() {
				t.Fatalf("with %v left, the pause after %d failures is %v", valid, failures, pause)
			}
		}
	}
}

func TestTransport_ReportsAHungHandshakeAsATimeout(t *testing.T) {
	client, silent := net.Pipe()
	defer func() { _ = silent.Close() }()
	tr := &transport{base: &http.Transport{
		TLSHandshakeTimeout: time.Millisecond,
		DialContext:         func(context.Context, string, string) (net.Conn, error) { return client, nil },
	}}
	resp, err := tr.RoundTrip(httptest.NewRequest(http.MethodGet, "https://ca.example", nil))
	if err == nil {
		_ = resp.Body.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "timed out") {
		t.Errorf("got %v, want a timeout", err)
	}
}

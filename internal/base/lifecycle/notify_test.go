package lifecycle

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"
)

func TestNotifier(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	socket, err := net.ListenPacket("unixgram", "notify")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	env := map[string]string{"NOTIFY_SOCKET": "notify", "WATCHDOG_USEC": "40000"}
	getenv := func(name string) string { return env[name] }
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	n, ended := NewNotifier(getenv, slog.Default()), make(chan error, 1)
	go func() { ended <- n.Run(ctx, func() string { return "well" }) }()

	want := []string{"READY=1\nSTATUS=well", "WATCHDOG=1\nSTATUS=well", "STOPPING=1\nSTATUS=stopping"}
	var got []string
	_ = socket.SetDeadline(time.Now().Add(time.Minute))
	for message := make([]byte, 100); len(got) < len(want); {
		size, _, err := socket.ReadFrom(message)
		if err != nil {
			t.Fatalf("after %q: %v", got, err)
		}
		if got = slices.Compact(append(got, string(message[:size]))); len(got) == 2 {
			cancel()
		}
	}
	if err := <-ended; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	env["WATCHDOG_PID"] = "0"
	if NewNotifier(getenv, slog.Default()).watchdog != 0 {
		t.Error("it feeds the watchdog of another process")
	}
}

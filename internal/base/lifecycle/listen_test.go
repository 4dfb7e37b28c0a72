package lifecycle

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"
)

func TestListen_WaitsForAPortThatIsGivenBack(t *testing.T) {
	held, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := held.Addr().String()
	if l, err := Listen(t.Context(), address); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a port that stays in use: %v, %v", l, err)
	}
	time.AfterFunc(50*time.Millisecond, func() { held.Close() })
	l, err := Listen(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}

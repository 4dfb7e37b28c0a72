package lifecycle

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/testio"
)

func TestListen_WaitsForAPortThatIsGivenBack(t *testing.T) {
	held := testio.Listen(t)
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

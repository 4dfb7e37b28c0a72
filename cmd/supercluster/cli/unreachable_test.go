package cli_test

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// silentServer takes connections and says nothing, as a process that hangs.
func silentServer(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String() // the system takes them
}

// The first of several servers is there and of no use: the next one is asked, in bounded time, however the servers are named.
// The write is one write.
func TestInvoke_LeavesAServerThatHangs(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	good := &fake{}
	address := good.start(t)
	config := t.TempDir()
	for i, tt := range []struct {
		name, first, by string
	}{
		{"silent", silentServer(t), "--server"},
		{"silent, in the environment", silentServer(t), "SUPERCLUSTER_SERVER"},
		{"silent, in a context", silentServer(t), "context"},
		{"drops packets", blackHole(t), "--server"},
		{"something else", other.Listener.Addr().String(), "--server"},
		{"wants TLS", secure.Listener.Addr().String(), "--server"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			servers := tt.first + "," + address
			env := map[string]string{"XDG_CONFIG_HOME": config}
			args := []string{"config", "put", "a", "1"}
			switch tt.by {
			case "context":
				if _, errOut, code := runCLI(t, env, "context", "add", "prod", "--server", servers); code != 0 {
					t.Fatal(errOut)
				}
				args = append(args, "--context", "prod")
			case "--server":
				args = append(args, "--server", servers)
			default:
				env[tt.by] = servers
			}
			began := time.Now()
			_, errOut, code := runCLI(t, env, args...)
			if took := time.Since(began); code != 0 || took > cli.ConnectTimeout+3*time.Second {
				t.Errorf("exit code %d after %v: %s", code, took, errOut)
			}
			if n := len(good.got()); n != i+1 {
				t.Errorf("%d puts after %d commands", n, i+1)
			}
		})
	}
}

// A server that nothing reached did nothing: that is no unknown outcome, and the text says what to look at.
func TestInvoke_ASilentServerDidNothing(t *testing.T) {
	for args, timeout := range map[string]string{"config put a 1": "1s", "config get a": "3s"} {
		server := silentServer(t)
		_, errOut, code := runCLI(t, nil, append(strings.Fields(args), "--server", server, "--timeout", timeout)...)
		if want := fmt.Sprintf("error: %s is not responding; nothing was changed (", server); code != status.ExitCode(fault.Unavailable) || !strings.HasPrefix(errOut, want) {
			t.Errorf("%s --timeout %s: exit code %d, error output %q", args, timeout, code, errOut)
		}
	}
}

// The fake has the services of the released version.
func TestInvoke_AnEarlierServerLacksACommand(t *testing.T) {
	address := (&fake{}).start(t)
	_, errOut, code := runCLI(t, nil, "get", "route", "a", "--server", address)
	if want := "error: " + address + " runs an earlier version that does not support this command"; code == 0 || !strings.HasPrefix(errOut, want) {
		t.Errorf("exit code %d: %s", code, errOut)
	}
}

//go:build integration

package cli_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"supercluster/cmd/supercluster/cli"
)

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

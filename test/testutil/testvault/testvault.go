// Package testvault runs a real Vault server for tests.
package testvault

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// Token is the root token of every Server.
const Token = "test-root-token"

// Server is a Vault server in development mode, with KV version 2 at secret/.
type Server struct {
	URL     string
	Client  *api.Client
	Process *procs.Process
}

// Program returns the path of the vault program. It skips the test if there is none, or fails it if
// SUPERCLUSTER_REQUIRE_CLIENTS is set.
func Program(t testing.TB) string {
	t.Helper()
	return need.Program(t, "tools/install.sh --all", "vault")
}

// Start runs a server until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	return start(t, Program(t))
}

// StartRecent is Start for Vault 1.21, which is installed beside the open-source version as vault-agent.
// flags are added to its command line.
func StartRecent(t testing.TB, flags ...string) *Server {
	t.Helper()
	return start(t, need.Program(t, "tools/install.sh --all", "vault-agent", "../../.tools/bin/vault-agent"), flags...)
}

func start(t testing.TB, program string, flags ...string) *Server {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	group := procs.GroupFor(t)
	ports, err := procs.FreePorts(1)
	check(err)
	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	s := &Server{URL: "http://" + address}
	// Development mode writes its token to the home directory.
	args := []string{"env", "HOME=" + group.Dir, program, "server", "-dev", "-dev-root-token-id=" + Token, "-dev-listen-address=" + address}
	s.Process, err = group.Start("vault", append(args, flags...)...)
	check(err)
	config := api.DefaultConfig()
	config.Address, config.MaxRetries = s.URL, 0
	s.Client, err = api.NewClient(config)
	check(err)
	s.Client.SetToken(Token)
	t.Cleanup(config.HttpClient.CloseIdleConnections)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	check(procs.WaitUntil(ctx, "vault", func(ctx context.Context) bool {
		config, err := s.Client.Logical().ReadWithContext(ctx, "secret/config")
		return err == nil && config != nil
	}, s.Process))
	return s
}

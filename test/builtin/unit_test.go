package builtin

import (
	"fmt"
	"net"
	"os"
	"testing"

	"supercluster/test/testutil/wait"
)

// deploy/test covers upgrades, which need systemd.
func TestUnit_ReloadReportsTheResult(t *testing.T) {
	const secrets = "session_keys: [AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=]"
	r := newRig(t)
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: r.Path("notify")})
	r.Must(err)
	defer func() { _ = manager.Close() }()
	r.Env = append(r.Env, "NOTIFY_SOCKET="+r.Path("notify"), "RUNTIME_DIRECTORY="+r.Path(""))
	gateway := func(more string) string {
		return fmt.Sprintf("{kind: gateway, name: edge, listeners: [{name: a, address: 127.0.0.1, port: %d}%s]}", r.port, more)
	}
	r.Write("lb.yaml", gateway(""), respond("first"))
	r.Write("secrets.yaml", secrets)
	p := r.proxy("-f lb.yaml --gateway edge --secrets secrets.yaml")
	wait.For(t, patience, "the control socket", func() bool {
		info, err := os.Stat(r.Path(".control"))
		return err == nil && info.Mode().Perm() == 0o600
	})
	reload := fmt.Sprint("proxy reload --timeout 1m ", p.Cmd.Process.Pid)

	r.Write("lb.yaml", gateway(""), respond("second"))
	r.run(reload, 0)
	r.expect("/", "200 second")
	r.Write("lb.yaml", "{")
	r.run(reload, 2, "not reloaded", "lb.yaml")
	r.Write("lb.yaml", gateway(fmt.Sprintf(", {name: b, address: 127.0.0.1, port: %d}", r.backend("a").port)), respond("second"))
	r.run(reload, 2, "not reloaded", "in use")
	r.Write("lb.yaml", gateway(""), respond("second"))
	r.Write("secrets.yaml", "wrong")
	r.run(reload, 2, "not reloaded", "--secrets")
	r.Write("secrets.yaml", secrets)
	r.run(reload, 0)
}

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
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: r.path("notify")})
	r.must(err)
	defer func() { _ = manager.Close() }()
	r.env = append(r.env, "NOTIFY_SOCKET="+r.path("notify"), "RUNTIME_DIRECTORY="+r.path(""))
	gateway := func(more string) string {
		return fmt.Sprintf("{kind: gateway, name: edge, listeners: [{name: a, address: 127.0.0.1, port: %d}%s]}", r.port, more)
	}
	r.write("lb.yaml", gateway(""), respond("first"))
	r.write("secrets.yaml", secrets)
	p := r.proxy("-f lb.yaml --gateway edge --secrets secrets.yaml")
	wait.For(t, patience, "the control socket", func() bool {
		info, err := os.Stat(r.path(".control"))
		return err == nil && info.Mode().Perm() == 0o600
	})
	reload := fmt.Sprint("proxy reload --timeout 1m ", p.Cmd.Process.Pid)

	r.write("lb.yaml", gateway(""), respond("second"))
	r.run(reload, 0)
	r.expect("/", "200 second")
	r.write("lb.yaml", "{")
	r.run(reload, 2, "not reloaded", "lb.yaml")
	r.write("lb.yaml", gateway(fmt.Sprintf(", {name: b, address: 127.0.0.1, port: %d}", r.backend("a").port)), respond("second"))
	r.run(reload, 2, "not reloaded", "in use")
	r.write("lb.yaml", gateway(""), respond("second"))
	r.write("secrets.yaml", "wrong")
	r.run(reload, 2, "not reloaded", "--secrets")
	r.write("secrets.yaml", secrets)
	r.run(reload, 0)
}

package transparent

import (
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/netns"
	"supercluster/xds/redirect"
)

// newRulesRig returns a host on which plain servers replace the sidecar, and a second host. No rules are installed.
func newRulesRig(t *testing.T) (h, peer *host) {
	t.Helper()
	r := newRig(t)
	need.Program(t, "apt-get install nftables", "nft", "/usr/sbin/nft")
	h, peer = r.bareHost(), r.bareHost()
	h.serveTCP(":15001", "outbound")
	h.serveTCP(":15006", "inbound")
	h.serveTCP(":80", "app")
	peer.serveTCP(":80", "peer")
	return h, peer
}

// greetedBy checks which server answers on a port of another host, over IPv4 and IPv6.
func (h *host) greetedBy(name string, to *host, port int) {
	h.Helper()
	h.Want("^"+name+"$", h.greeting(to.at4(port))())
	h.Want("^"+name+"$", h.greeting(to.at6(port))())
}

// holdOpen connects to serveTCP, and returns a function that checks that the connection still works.
func (h *host) holdOpen(address, name string) func() {
	h.Helper()
	conn := h.openConnection(address)
	h.Want("^"+name+"$", readWord(conn))
	return func() {
		h.Helper()
		fmt.Fprintln(conn, "alive")
		h.Want("^alive$", readWord(conn))
	}
}

func TestRedirect_Exclusions(t *testing.T) {
	h, peer := newRulesRig(t)
	excluded := h.bareHost()
	excluded.serveTCP(":80", "excluded")
	for _, address := range []string{":81", ":82", ":83", ":15021"} {
		h.serveTCP(address, "app")
		peer.serveTCP(address, "peer")
	}
	h.redirect("--exclude-inbound-port 81-82 --exclude-outbound-port 83 --exclude-uid 2000 --exclude-network", excluded.IP4+","+excluded.IP6)
	for port, want := range map[int][2]string{
		80: {"inbound", "outbound"}, 81: {"app", "outbound"}, 82: {"app", "outbound"}, 83: {"inbound", "peer"},
		15021: {"app", "outbound"}, 15001: {"inbound", "outbound"},
	} {
		peer.greetedBy(want[0], h, port)
		h.greetedBy(want[1], peer, port)
	}
	h.greetedBy("excluded", excluded, 80)
	excluded.greetedBy("inbound", h, 80)
	h.greetedBy("app", h, 80)
	h.Want("^app app$", h.greeting("127.0.0.2:80")()+" "+h.greeting("[::1]:80")())
	as := func(uid, gid int) string {
		return h.sh("setpriv --reuid %d --regid %d --clear-groups bash -c 'head -1 < /dev/tcp/%s/80'", uid, gid, peer.IP4)
	}
	h.Want("^peer\npeer\noutbound\n$", as(proxyUID, 1)+as(2000, 1)+as(2001, proxyUID))
	h.redirect("--proxy-gid 7")
	h.Want("^peer\noutbound\noutbound\n$", as(proxyUID, 7)+as(proxyUID, 1)+as(2000, 7))
}

func TestRedirect_DryRunEqualsTheInstalledRules(t *testing.T) {
	h, peer := newRulesRig(t)
	longest := "--proxy-uid 4294967294 --proxy-gid 61337"
	for i := range redirect.MaxExclusions {
		longest += fmt.Sprintf(" --exclude-inbound-port %[1]d-99 --exclude-outbound-port %[1]d-99 --exclude-uid %[1]d --exclude-network 2001:db8:%[1]d::/49", i+1)
		longest += fmt.Sprint(" --allow-inbound-port ", 100+i)
	}
	h.sh("nft add table inet other")
	peer.sh("nft add table inet other")
	for _, flags := range []string{
		"--remove", longest, "--proxy-uid 1337",
		"--proxy-uid 1 --exclude-inbound-port 22,1-65535 --exclude-network 10.0.0.0/8,10.0.0.0/9,10.0.0.1,0.0.0.0/0,::/0,2001:db8::1", "--remove",
	} {
		before := h.sh("nft list ruleset")
		script := h.sh("supercluster proxy redirect --dry-run %s | tee rules.nft", flags)
		if h.sh("nft list ruleset") != before {
			t.Fatalf("%s: the dry run changed the rules", flags)
		}
		var result struct{ Rules string }
		h.Must(json.Unmarshal([]byte(h.sh("supercluster proxy redirect -o json %s", flags)), &result))
		if got, want := h.sh("nft list ruleset"), peer.sh("nft -f rules.nft; nft list ruleset"); got != want || result.Rules != script {
			t.Fatalf("%s installs\n%s\nand reports\n%s\nbut nft installs\n%s", flags, got, result.Rules, want)
		}
	}
	h.Want(`^table inet other {\s*}\s*$`, h.sh("nft list ruleset"))
	peer.greetedBy("app", h, 80)
}

func TestRedirect_KeepsOpenConnections(t *testing.T) {
	h, peer := newRulesRig(t)
	open := []func(){h.holdOpen(peer.at4(80), "peer"), peer.holdOpen(h.at4(80), "app"), peer.holdOpen(h.at6(80), "app")}
	for range 2 {
		h.redirect()
		for _, check := range open {
			check()
		}
		open = append(open, h.holdOpen(peer.at4(80), "outbound"), peer.holdOpen(h.at6(80), "inbound"))
	}
}

func TestRedirect_DockerHost(t *testing.T) {
	h, peer := newRulesRig(t)
	container := h.bareHost()
	container.serveTCP(":80", "container")
	h.Must(h.Sysctl("ipv4/ip_forward", "1"))
	h.Must(h.Sysctl("ipv6/conf/all/forwarding", "1"))
	h.Must(container.IP("route add "+peer.IP4+" via "+h.IP4, "route add "+peer.IP6+" via "+h.IP6))
	h.redirect("--exclude-inbound-port 8081")
	h.sh(`nft 'table inet docker {
		chain published { type nat hook prerouting priority -100; tcp dport 8080-8081 dnat ip to %s; }
		chain outside { type nat hook postrouting priority 100; meta l4proto tcp masquerade; }
		chain routing { type filter hook output priority 0; icmp type redirect drop; icmpv6 type nd-redirect drop; }
	}'`, container.at4(80))
	container.greetedBy("peer", peer, 80)
	h.Want("^inbound$", peer.greeting(h.at4(8080))())
	h.Want("^container$", peer.greeting(h.at4(8081))())
	h.redirect("--allow-inbound-port 80")
	h.Want("refused$", peer.greeting(h.at4(8080))())
}

func TestRedirect_FailsClosed(t *testing.T) {
	h, peer := newRulesRig(t)
	peer.redirect() // it has no sidecar
	h.greetedBy("failed: .*refused", peer, 80)
	peer.greetedBy("failed: .*refused", h, 80)

	peer.sh("nft 'table inet tuning { chain early { type filter hook prerouting priority -300; tcp dport 80 notrack; }; }'")
	h.greetedBy("failed: .*refused", peer, 80)
}

func TestRedirect_IgnoresUDPAndDisabledIPv6(t *testing.T) {
	h, peer := newRulesRig(t)
	h.Must(h.Sysctl("ipv6/conf/all/disable_ipv6", "1"))
	h.redirect("--exclude-network 2001:db8::/32")
	h.Want("^outbound$", h.greeting(peer.at4(53))())
	peer.redirect()
	var server *net.UDPConn
	h.Must(peer.Inside(func() (err error) {
		server, err = net.ListenUDP("udp", &net.UDPAddr{Port: 53})
		return err
	}))
	defer server.Close()
	h.sh("echo query > /dev/udp/%s/53", peer.IP4)
	h.Must(server.SetReadDeadline(time.Now().Add(patience)))
	_, err := server.Read(make([]byte, 16))
	h.Must(err)
}

func TestRedirect_ProtectsSSH(t *testing.T) {
	h, peer := newRulesRig(t)
	const command = "supercluster proxy redirect --proxy-uid 1337"
	h.serveTCP(h.at4(2222), "ssh")
	h.Want("add --exclude-inbound-port 2222,", h.try("SSH_CONNECTION='%s 50000 %s 2222' %s", peer.IP4, h.IP4, command))
	h.serveTCP(":22", "ssh")
	h.Want("add --exclude-inbound-port 22,", h.try(command))
	h.Want("warning: .* SSH", h.sh(command+" --dry-run"))
	peer.greetedBy("ssh", h, 22)
	h.redirect("--exclude-inbound-port 20-25")
	peer.greetedBy("ssh", h, 22)
	h.redirect("--redirect-ssh")
	peer.greetedBy("inbound", h, 22)
}

func TestRedirect_ErrorsChangeNothing(t *testing.T) {
	h, _ := newRulesRig(t)
	h.sh("mkdir bin; supercluster proxy redirect --proxy-uid 1337 --install-to bin; cmp supercluster bin/supercluster")
	before := h.sh("nft list ruleset")
	for _, c := range [][2]string{
		{"", "--proxy-uid: is required"},
		{"--proxy-uid 0", "must not be 0"},
		{"--proxy-uid envoy", "not a numeric ID"},
		{"--proxy-uid 1 --proxy-gid ''", "--proxy-gid: "},
		{"--proxy-uid 1 --exclude-inbound-port ''", "--exclude-inbound-port: "},
		{"--proxy-uid 1 --allow-inbound-port ''", "--allow-inbound-port: "},
		{"--proxy-uid 1 --exclude-outbound-port 9-8", "--exclude-outbound-port: "},
		{"--proxy-uid 1 --exclude-network 10.0.0.1/8", "10.0.0.0/8"},
		{"--proxy-uid 1 --exclude-uid root", "--exclude-uid: "},
		{"--proxy-uid 1 --dry-run --install-to bin", "--install-to: "},
		{"--proxy-uid 1 -o xml", "--output: "},
		{"--remove --exclude-uid 1", "removes all rules"},
	} {
		h.Want("(?s)"+c[1]+".*exit status 2$", h.try("supercluster proxy redirect %s", c[0]))
	}
	unprivileged := strings.Join(netns.AsUser(proxyUID, "supercluster proxy redirect --proxy-uid 1"), " ")
	h.Want("(?s)requires the capability NET_ADMIN.*failed", h.try("%s", unprivileged))
	h.sh("%s --dry-run", unprivileged)
	if after := h.sh("nft list ruleset"); after != before {
		t.Errorf("the rules changed to\n%s", after)
	}
}

func TestRedirect_FirewallMatchesTheOriginalPort(t *testing.T) {
	h, peer := newRulesRig(t)
	h.redirect()
	h.sh(`nft 'table inet firewall { chain incoming { type filter hook input priority 0
		meta l4proto tcp ct original proto-dst { 8080, 21000 } accept; meta l4proto tcp reject with tcp reset; }; }'`)
	peer.greetedBy("inbound", h, 8080)
	peer.greetedBy("failed: .*refused", h, 80)
}

func TestRedirect_KeepsBlockedPortsClosed(t *testing.T) {
	h, peer := newRulesRig(t)
	const command = "supercluster proxy redirect --proxy-uid 1337"
	h.sh("nft 'table ip unused { chain incoming { type filter hook input priority 0; }; }'")
	h.redirect()
	for _, chain := range []string{
		"input priority 0; policy drop",
		"prerouting priority 0; tcp dport 80 drop",
		"input priority 10; ct status dnat accept; tcp dport 80 reject with tcp reset", // as in firewalld
	} {
		h.sh("nft flush ruleset; nft 'table inet firewall { chain incoming { type filter hook %s; }; }'", chain)
		h.Want("(?s)chain incoming of table firewall.*--allow-inbound-port.*exit status 2$", h.try(command))
	}
	h.Want("warning: .* firewall", h.sh(command+" --dry-run"))
	peer.greetedBy("failed: .*refused", h, 80)

	h.serveTCP(":81", "app")
	h.redirect("--allow-inbound-port 8080-8081,21000 --exclude-inbound-port 81")
	for port, want := range map[int]string{80: "failed: .*refused", 81: "app", 8081: "inbound", 15006: "failed: .*refused", 21000: "inbound"} {
		peer.greetedBy(want, h, port)
	}
	h.greetedBy("outbound", peer, 80)
}

package haproxy

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"go4.org/netipx"

	pb "supercluster/api/gen/supercluster/v1"
)

// maxListeners is the number of listeners that a gateway can have.
const maxListeners = 64

// listener is a listener of the gateway.
type listener struct {
	*pb.GatewayListener
	line   *line
	bit    uint64
	ip     netip.Addr
	secure bool
	label  string
	// closed says why the listener must not serve requests.
	closed error
	// allowed are the clients that can connect, or nil for all.
	allowed *netipx.IPSet
}

var bindWords = tableOf(
	fixed{converted, "", "accept-proxy,ca-file=,ca-verify-file=,crt=,default-crt=,crt-list=,crl-file=,interface=,namespace=,name=,ssl,v4v6,v6only,verify=," +
		"force-tlsv13,proto=,maxconn="},
	fixed{converted, "", "allow-0rtt,backlog=,cc=,defer-accept,guid-prefix=,id=,idle-ping=,ktls=,label=,level=,mss=,nice=,no-ca-names,tls-tickets," +
		"process=,thread=,shards=,quic-cc-algo=,quic-force-retry,quic-socket=,severity-output=,tcp-ss=,tcp-ut=,tfo,expose-fd=,ca-sign-file=,ca-sign-pass="},
	fixed{differs, noteCiphers, "ciphers=,ciphersuites=,curves=,ecdhe=,sigalgs=,client-sigalgs=,ssl-min-ver=,ssl-max-ver=,force-*,no-sslv3,no-tlsv1*," +
		"prefer-client-ciphers,tls-ticket-keys="},
	fixed{differs, "An `https` listener always offers HTTP/2 and HTTP/1.1, and a `tls` listener no protocol.", "alpn=,npn=,no-alpn"},
	fixed{differs, "A client with an unknown server name receives the first certificate.", "strict-sni"},
	fixed{differs, "The gateway rejects every invalid client certificate.", "ca-ignore-err=,crt-ignore-err="},
	fixed{differs, "The address must exist on the proxy's host.", "transparent"},
	fixed{differs, "The socket has mode 0666. Restrict its directory instead.", "mode=,user=,group=,uid=,gid="},
	fixed{manual, "The gateway has no equivalent of `%s`. Remove it if clients work without it.", "accept-netscaler-cip=,generate-certificates,tcp-md5sig=,ech=,nbconn="},
)

// bind adds the listeners of a frontend.
func (w *walk) bind(lines []*line) {
	var later []func()
	for _, l := range lines {
		l.Converted()
		o := readOptions(bindWords(), options{}, l, l.words[min(2, len(l.words)):])
		if o.has("maxconn") && !w.result.Builtin {
			l.Differs(noteConnections)
		}
		for text := range strings.SplitSeq(l.word(1), ",") {
			a, err := parseAddress(text)
			if err == nil && a.socket == "" && (a.relative || a.port == 0) {
				err = errors.New("the address has no port; correct it and import again")
			}
			switch {
			case err != nil:
				l.Manual("%s.", sentence(err))
			case strings.HasPrefix(a.family, "quic"):
				later = append(later, func() { w.enableQUIC(l, a) })
			default:
				for port := a.port; port <= min(a.last, a.port+maxListeners); port++ {
					if own := w.addListener(l, a, port, o, false); own != nil && own.ip == netip.IPv6Unspecified() && !o.has("v6only") {
						later = append(later, func() { w.addListener(l, address{}, port, o, true) }) // such a socket also accepts IPv4
					}
				}
			}
		}
	}
	for _, add := range later {
		add()
	}
}

func (w *walk) enableQUIC(l *line, a address) {
	found := false
	for _, own := range w.listeners {
		if own.secure && w.http && own.GetPort() == uint32(a.port) && !own.GetProxyProtocol() {
			own.Http3, found = true, true
		}
	}
	if l.Differs("HTTP/3 uses the settings of the `https` listener with the same port."); !found {
		l.Manual("HTTP/3 requires an `https` listener with the same port. Add one with `http3: true`.")
	}
}

func (w *walk) addListener(l *line, a address, port int, o options, implied bool) *listener {
	own := &listener{GatewayListener: &pb.GatewayListener{Port: uint32(port), ProxyProtocol: o.has("accept-proxy")}, line: l, secure: o.has("ssl"), label: o["name"].value}
	var err error
	switch own.ip, err = netip.ParseAddr(a.host); {
	case a.socket != "":
		own.Address = "unix:" + path.Clean(a.socket)
		w.result.Allow(path.Dir(a.socket))
	case (a.host == "" || a.host == "*") && strings.HasSuffix(a.family, "6"):
		own.ip = netip.IPv6Unspecified()
	case a.host == "" || a.host == "*":
		own.ip = netip.IPv4Unspecified()
	case err != nil:
		if own.ip = netip.MustParseAddr("127.0.0.1"); a.host != "localhost" {
			l.Manual("A listener binds an IP address, not a name. Replace 127.0.0.1 in the gateway with the address of %q.", a.host)
		}
	}
	if own.ip.IsValid() && own.ip != netip.IPv4Unspecified() {
		own.Address = own.ip.String()
	}
	if at := slices.IndexFunc(w.bound, func(other *listener) bool {
		return other.GetPort() == own.GetPort() && other.GetAddress() == own.GetAddress()
	}); at >= 0 {
		if !implied && !slices.Contains(w.listeners, w.bound[at]) {
			l.Manual("%s binds the same address. Merge the frontends.", w.bound[at].line.Position)
		}
		return nil
	}
	if len(w.bound) == maxListeners {
		l.Manual("A gateway has at most %d listeners. Import the other frontends into another namespace.", maxListeners)
		return nil
	}
	name := w.frontend.name
	if len(w.listeners) > 0 {
		name = fmt.Sprint(name, "-", port)
	}
	own.Name, own.bit = w.result.Name("listener", name), 1<<len(w.bound)
	if o.has("interface") || o.has("namespace") {
		own.closed = errors.New("a listener cannot be confined to an interface or a network namespace; bind its IP address and import again")
	}
	if own.secure {
		w.terminateTLS(own, o)
	}
	if w.result.Builtin {
		w.limitConnections(own, o)
	}
	w.bound, w.listeners = append(w.bound, own), append(w.listeners, own)
	return own
}

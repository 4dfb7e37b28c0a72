package node

import (
	"context"
	"net"
	"strconv"
	"strings"

	"supercluster/api/server"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/node/config"
	"supercluster/node/devmode"
)

// The indexes of compatAPIs.
const (
	vaultAPI = iota
	etcdAPI
	compatCount
)

// compatAPIs are the APIs of other products that a node can serve, each on a listener of its own.
var compatAPIs = [compatCount]struct {
	// flag is also the last part of the configuration key.
	flag    string
	address func(*config.Listen) *string
	// devAddress is the default of `dev`.
	devAddress string
	// label, note and export are for the banner of `dev`. export configures the clients.
	label, note string
	export      func(url string) string
}{
	vaultAPI: {
		flag: "vault", address: func(l *config.Listen) *string { return &l.Vault }, devAddress: devmode.VaultAddress,
		label: "Vault", note: "KV version 2 API",
		export: func(url string) string { return "VAULT_ADDR=" + url + " VAULT_TOKEN=" + server.DevVaultToken },
	},
	etcdAPI: {
		flag: "etcd", address: func(l *config.Listen) *string { return &l.Etcd }, devAddress: devmode.EtcdAddress,
		label: "etcd ", note: "v3 API: gRPC and JSON",
		export: func(url string) string { return "ETCDCTL_ENDPOINTS=" + url },
	},
}

// devPorts is the state of those listeners in one region of `dev`.
type devPorts struct {
	// optional is set for a default address, which is skipped if it is taken.
	optional [compatCount]bool
	// skipped is that address, if it was taken.
	skipped [compatCount]string
}

// configureDevPorts sets the addresses for region n of `dev`, counted from 0.
func configureDevPorts(c *config.Server, flags map[string][]string, offset, n int) (d devPorts) {
	for i, api := range compatAPIs {
		address := api.address(&c.Listen)
		if _, given := flags[api.flag]; !given && offset == 0 {
			*address, d.optional[i] = api.devAddress, true
		}
		if *address != "" && devmode.Port(*address) != 0 {
			*address = shift(*address, 10*n)
		}
	}
	return d
}

// requireFixedPorts rejects port 0, from which the ports of several regions cannot be computed.
func requireFixedPorts(flags map[string][]string) error {
	for _, api := range compatAPIs {
		if given := flags[api.flag]; len(given) > 0 && strings.HasSuffix(given[0], ":0") {
			return fault.Field("--"+api.flag, "requires a fixed port with --regions, where region n uses that port + 10 x (n-1)")
		}
	}
	return nil
}

// opened updates a configuration with the addresses that a process has opened.
func (d *devPorts) opened(c *config.Server, open *listeners) {
	for i, api := range compatAPIs {
		if l, address := open.compat[i], api.address(&c.Listen); l != nil {
			*address = l.Addr().String()
		} else if *address != "" {
			d.skipped[i], *address = *address, ""
		}
	}
}

// skipTaken removes the default addresses that other programs use, so that health checks may reach
// those programs.
func (d *devPorts) skipTaken(c *config.Server) {
	for i, api := range compatAPIs {
		if !d.optional[i] {
			continue
		}
		address := api.address(&c.Listen)
		if l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", *address); err != nil || l.Close() != nil {
			d.skipped[i], *address = *address, ""
		}
	}
}

// lines returns the lines of the banner about the listeners that are not disabled.
func (d *devPorts) lines(c config.Server, prefix string) string {
	var b strings.Builder
	for i, api := range compatAPIs {
		switch address := *api.address(&c.Listen); {
		case d.skipped[i] != "":
			b.WriteString("  " + api.label + "  " + prefix + "skipped, because " + d.skipped[i] + " is in use; choose another address with --" + api.flag + "\n")
		case address != "":
			b.WriteString("  " + api.label + "  " + prefix + "http://" + address + "   (" + api.note + ")\n")
		}
	}
	return b.String()
}

// compatExports returns the lines of the banner that configure the clients of the open listeners.
func compatExports(c config.Server) string {
	var b strings.Builder
	for _, api := range compatAPIs {
		if address := *api.address(&c.Listen); address != "" {
			b.WriteString("  export " + api.export("http://"+address) + "\n")
		}
	}
	return b.String()
}

// openCompat opens the listeners that are configured.
func (l *listeners) openCompat(listen config.Listen, optional [compatCount]bool) (err error) {
	for i, api := range compatAPIs {
		switch address := *api.address(&listen); {
		case address == "":
		case optional[i]:
			l.compat[i], _ = new(net.ListenConfig).Listen(context.Background(), "tcp", address) // the banner reports a failure
			l.keepCompat[i] = true
		default:
			if l.compat[i], err = lifecycle.Listen(context.Background(), address); err != nil {
				return portFault(err, "listen."+api.flag, "--"+api.flag, address)
			}
		}
	}
	return nil
}

// compatAddress returns the address of a listener as other machines reach it, or "".
func (p *process) compatAddress(api int) string {
	l := p.listeners.compat[api]
	if l == nil {
		return ""
	}
	at, ok := l.Addr().(*net.TCPAddr)
	if !ok || !at.IP.IsUnspecified() {
		return l.Addr().String()
	}
	host, _, _ := net.SplitHostPort(advertised(p.config.Advertise.HTTP, p.config.Listen.HTTP)) // Check has validated it
	return net.JoinHostPort(host, strconv.Itoa(at.Port))
}

// etcdURL returns the URL at which clients reach the etcd API, or "".
func (p *process) etcdURL() string {
	address := p.compatAddress(etcdAPI)
	switch {
	case address == "":
		return ""
	case p.tlsFiles != nil:
		return "https://" + advertised(p.config.Advertise.Etcd, address)
	}
	return "http://" + advertised(p.config.Advertise.Etcd, address)
}

// compatPart serves one of the APIs. It must start when the native API is ready, which reopens its listener.
func (p *process) compatPart(api int, run func(context.Context, net.Listener) error) lifecycle.Part {
	return lifecycle.Part{Name: compatAPIs[api].flag + " api", Run: func(ctx context.Context) error {
		if p.listeners.compat[api] == nil {
			<-ctx.Done()
			return nil
		}
		return run(ctx, p.listeners.compat[api])
	}}
}

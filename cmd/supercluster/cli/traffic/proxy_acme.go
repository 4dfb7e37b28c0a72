package traffic

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/proxy"
	"supercluster/proxy/standalone"
)

// acmeFlags are the flags of `proxy run` that generate a gateway for HTTPS.
type acmeFlags struct {
	email, directory, caFile string
	// site is nil without --acme.
	site *standalone.Site
	// unavailable has the ports that this process could not open by itself before it started the proxy.
	unavailable []unavailablePort
}

type unavailablePort struct {
	address string
	err     error
}

func (a *acmeFlags) add(f *pflag.FlagSet) {
	f.StringVar(&a.email, "acme", "", "serve the routes of --file on ports 80 and 443 with a certificate for each host, "+
		"and give the CA this contact `EMAIL`; this accepts the CA's terms of service")
	f.StringVar(&a.directory, "acme-directory", "", "`URL` of the ACME directory of another CA than Let's Encrypt")
	f.StringVar(&a.caFile, "acme-ca", "", "PEM `FILE` of the CAs that verify --acme-directory (default those of the system)")
}

// read validates the flags and sets site.
func (a *acmeFlags) read(cmd *cobra.Command, app *cli.App) error {
	given := cmd.Flags().Changed
	for _, name := range []string{"acme", "acme-directory", "acme-ca"} {
		switch {
		case !given(name):
		case !given("acme"):
			return fault.Field("--"+name, "requires --acme").WithHint("add --acme EMAIL, or omit the flag")
		}
	}
	if !given("acme") {
		return nil
	}
	for _, name := range []string{"listen", "gateway", "trusted-hops"} {
		if given(name) {
			return fault.Field("--"+name, "cannot be used with --acme, which generates a gateway for ports 80 and 443").
				WithHint("omit one of them; for other settings, write a gateway with `acme` on its listener")
		}
	}
	a.site = &standalone.Site{Email: a.email, Directory: a.directory, IPv6: kernelHasIPv6()}
	if a.caFile == "" {
		return nil
	}
	ca, err := app.ReadText(a.caFile)
	a.site.CA = string(ca)
	if err == nil && len(ca) == 0 {
		return fault.Field("--acme-ca", "%s is empty", a.caFile)
	}
	return err
}

// kernelHasIPv6 does not ask for an address, since the machine may receive one after the proxy has started.
func kernelHasIPv6() bool {
	fd, err := syscall.Socket(syscall.AF_INET6, syscall.SOCK_STREAM, 0)
	return err == nil && syscall.Close(fd) == nil
}

// probePorts finds out why a port will not open, even if its listener waits for a certificate. A failure is no error yet,
// because the port may come from systemd or from the proxy that this one replaces.
func (a *acmeFlags) probePorts(ctx context.Context) {
	if a.site == nil {
		return
	}
	for _, address := range []string{"0.0.0.0:80", "0.0.0.0:443", "[::]:80", "[::]:443"} {
		network := "tcp4"
		if strings.HasPrefix(address, "[") {
			network = "tcp6"
		}
		l, err := new(net.ListenConfig).Listen(ctx, network, address)
		if err == nil {
			_ = l.Close() // it was never used
		} else if errors.Is(err, syscall.EACCES) || errors.Is(err, syscall.EADDRINUSE) {
			a.unavailable = append(a.unavailable, unavailablePort{address, err})
		}
	}
}

// checkPorts explains an unavailable port that the proxy has not obtained in another way.
func (a *acmeFlags) checkPorts(open []proxy.Address) error {
	for _, p := range a.unavailable {
		switch {
		case slices.ContainsFunc(open, func(o proxy.Address) bool { return o.Address == p.address }):
		case errors.Is(p.err, syscall.EACCES):
			return fault.New(fault.Conflict, "--acme needs ports 80 and 443, but this user has no permission to listen on %s", p.address).
				WithHint("use the systemd unit of the package, or run `sudo setcap cap_net_bind_service=+ep` on this program")
		default:
			return fault.New(fault.Conflict, "--acme needs ports 80 and 443, but %s is in use", p.address).
				WithHint("stop the program that `sudo ss -ltnp` shows for the port; to serve more sites with one proxy, repeat -f")
		}
	}
	return nil
}

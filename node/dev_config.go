package node

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"supercluster/dns"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/secrets/ca"
)

// devConfig is the configuration of dev: the defaults of a server, shifted, and what flags say.
func devConfig(flags map[string][]string, offset int) (config.Server, error) {
	return devConfigOf(flags, "dc1", offset, shift(config.Default().Listen.Admin, offset))
}

// devConfigOf is that of one region of several, which share the admin listener.
func devConfigOf(flags map[string][]string, region string, offset int, admin string) (config.Server, error) {
	defaults := config.Default()
	given := map[string][]string{"region": {region}, "node": {"n1"}, "log-level": {"warn"}, "dns-consul": {"true"}}
	given["federation-host-group"] = []string{"true"}
	for flag, addr := range map[string]string{
		"http": defaults.Listen.HTTP, "grpc": defaults.Listen.GRPC, "dns": defaults.Listen.DNS, "raft": "127.0.0.1:8300",
		"federation": defaults.Listen.Federation, "probe": defaults.Listen.Probe, "admin": defaults.Listen.Admin,
	} {
		given[flag] = []string{shift(addr, offset)}
	}
	given["admin"] = []string{admin}
	for flag, values := range flags {
		given[flag] = values
	}
	given["member"] = []string{"n1=" + given["raft"][0]}
	c, _, err := config.Load(config.Sources{Flags: given})
	if err != nil {
		return c, err
	}
	folder := c.DataDir
	if folder == "" {
		c.DataDir = "temporary" // made once all else is right
	}
	err = c.Check()
	c.DataDir = folder
	if err != nil {
		return c, err
	}
	if err := dns.CheckDomains(c.DNS.Domain, c.DNS.Aliases); err != nil {
		return c, err
	}
	for _, l := range c.Listeners() {
		if !config.Loopback(l.Addr) {
			return c, fault.Field("--"+l.Flag, "%s is not a loopback address, and dev has no access control", l.Addr).
				WithHint("use `supercluster server` to accept remote clients")
		}
	}
	return c, nil
}

// shift adds an offset to the port of an address.
func shift(addr string, offset int) string {
	host, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port) // defaults are well-formed
	return net.JoinHostPort(host, strconv.Itoa(n+offset))
}

// devIdentity names the identity in dev's data folder, and makes it at the first start. A folder with the data of a
// region gets the identity of that region.
func devIdentity(c *config.Server, now time.Time) error {
	stored, err := region.StoredID(c.DataDir)
	if err != nil {
		return err
	}
	c.Identity = config.Identity{Dir: filepath.Join(c.DataDir, "identity")}
	if _, err := os.Stat(ca.In(c.Identity.Dir).Region); !errors.Is(err, fs.ErrNotExist) {
		return nil // what is wrong with it, loading says
	}
	_, err = ca.Init(c.Identity.Dir, ca.Options{Name: c.Region, RegionID: stored, Now: now})
	return err
}

// devSecretsKey names the key beside dev's identity, and makes it at the first start.
func devSecretsKey(c *config.Server) error {
	c.Secrets.Key = filepath.Join(c.Identity.Dir, "secrets.key")
	if hasData(*c) {
		return nil
	}
	return createKeyFile(c.Secrets.Key)
}

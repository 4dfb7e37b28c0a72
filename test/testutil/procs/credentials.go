package procs

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"

	"supercluster/test/testutil/testca"
)

// Operator is the name in the operator's certificate of a region with a CA.
const Operator = "ops"

// provide creates the certificates, the key and the identity that a place asks for, and adds their settings to it.
func (g *Group) provide(ctx context.Context, binary string, p *Place) error {
	path := func(name string) string { return filepath.Join(g.Dir, name) }
	settings := map[string]any{}
	if p.CA != nil {
		operator := p.CA.Issue(testca.Names(Operator), func(c *x509.Certificate) { c.Subject.CommonName = Operator })
		node := path(p.Name + "-node")
		testca.Write(path("ca"), p.CA.Certificate)
		testca.Write(path(Operator), operator)
		testca.Write(node, p.CA.Issue(testca.Names("127.0.0.1", "localhost", p.Host)))
		p.TLS = &tls.Config{RootCAs: p.CA.Pool(), Certificates: []tls.Certificate{operator}, MinVersion: tls.VersionTLS13}
		settings["tls"] = map[string]string{"cert": node + ".pem", "key": node + ".key", "client-ca": path("ca.pem")}
		settings["operators"] = []string{Operator}
	}
	if p.Secrets {
		key, file := make([]byte, 32), path(rand.Text()+".key")
		rand.Read(key)
		if err := os.WriteFile(file, base64.StdEncoding.AppendEncode(nil, key), 0o600); err != nil {
			return err
		}
		settings["secrets"] = map[string]string{"key": file}
	}
	maps.Copy(settings, p.Settings)
	p.Settings = settings
	if p.Identity == "" {
		return nil
	}
	if p.Federation == nil {
		p.Federation = freeFederationAddress
	}
	if _, err := os.Stat(p.Identity); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if out, err := exec.CommandContext(ctx, binary, "region", "init", "--out", p.Identity, "--name", p.Name).CombinedOutput(); err != nil {
		return fmt.Errorf("region init: %w: %s", err, out)
	}
	return nil
}

func freeFederationAddress(int) (listen, public string, err error) {
	ports, err := FreePorts(1)
	if err != nil {
		return "", "", err
	}
	return loopback(ports[0]), loopback(ports[0]), nil
}

// TLS returns the client configuration of the region's operator, or nil if the region has no TLS.
func (r *Region) TLS() *tls.Config { return r.place.TLS.Clone() }

// Addresses returns the address of one listener of each node, such as "http".
func (r *Region) Addresses(listener string) (all []string) {
	for _, listen := range r.Listen {
		all = append(all, listen[listener])
	}
	return all
}

package demo

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// integrationDocuments contain ports and paths, so they are written on every start. The region's own
// DNS server stands in for another registry.
const integrationDocuments = `kind: webhook
name: shop-changes
url: http://` + loopback + `:%d/events
kinds: [config]
prefix: shop/
secret: whsec_%s
---
kind: backup-schedule
name: shop-daily
to: %q
changes_every: 0s
keep: 2
---
kind: discovery
name: shop-dns
dns: {servers: [%q], interval: 10s, names: [{name: %q, service: legacy-cart}]}
guard: {max_percent: 100}
`

func applyIntegrations(ctx context.Context, cfg Config, receiver *backend) error {
	backups, err := filepath.Abs(filepath.Join(cfg.Dir, "backups"))
	if err == nil {
		err = os.MkdirAll(backups, 0o700)
	}
	if err != nil {
		return err
	}
	secret := base64.StdEncoding.EncodeToString([]byte(rand.Text()))
	text := fmt.Sprintf(integrationDocuments, receiver.port, secret, backups, cfg.DNS, "cart.service."+cfg.Domain)
	if cfg.DNS == "" {
		text = text[:strings.LastIndex(text, "---\n")]
	}
	return apply(ctx, cfg.Regions[0], "Start the demo", text)
}

// writeSecretsAndKeys writes what the embedded documents cannot hold.
func writeSecretsAndKeys(ctx context.Context, home Region) error {
	commands := [][]string{
		{"secret", "put", "shop/catalog/database", "user=catalog", "password=" + rand.Text(), "--description", "The login of the catalog's database"},
		{"secret", "put", "shop/catalog/database", "password=" + rand.Text(), "--merge", "--message", "Change the password"},
		{"secret", "put", "shop/payments/processor", "api_key=" + rand.Text(), "--description", "The key of the card processor"},
		{"kv", "put", "shop/orders/next-number", "10482"},
		{"kv", "put", "shop/search/index", `{"generation": 17, "items": 5230}`},
	}
	if command(ctx, home, "", "token", "get", "shop-orders") != nil {
		commands = append(commands, []string{"token", "create", "shop-orders", "--service", "orders", "--description", "An example. Its value was discarded"})
	}
	for _, args := range commands {
		if err := command(ctx, home, "", args...); err != nil {
			return fmt.Errorf("%s: %w", strings.Join(args[:3], " "), err)
		}
	}
	return applyCertificate(ctx, home)
}

// applyCertificate stores a self-signed certificate.
func applyCertificate(ctx context.Context, home Region) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{DNSNames: []string{"shop.example"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	template.Subject.CommonName = template.DNSNames[0]
	chain, signErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, encodeErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(signErr, encodeErr); err != nil {
		return err
	}
	return apply(ctx, home, "Prepare for HTTPS", fmt.Sprintf("kind: certificate\nname: shop\nchain: %q\nkey: %q\n",
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chain}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

package demo

import (
	"context"
	"embed"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/keys"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/cmd/supercluster/cli/secrets"
	"supercluster/cmd/supercluster/cli/security"
)

// documents are applied in the order of their names. The first line of a file is a comment that
// becomes the message of the change.
//
//go:embed documents/*.yaml
var documents embed.FS

const gatewayName = "shop"

const gatewayDocument = `kind: gateway
name: ` + gatewayName + `
listeners: [{name: http, address: ` + loopback + `, port: %d}]
`

const instanceDocument = `---
kind: instance
service: %s
id: %s
address: ` + loopback + `
port: %d
sidecar_port: %d
zone: %s-%s
metadata: {version: %q}
checks: [{type: http, path: /healthz, interval: 5s, timeout: 3s}]
`

func applyDocuments(ctx context.Context, home Region) error {
	names, err := fs.Glob(documents, "documents/*.yaml")
	if err != nil {
		return err
	}
	for _, name := range names {
		text, err := documents.ReadFile(name)
		if err != nil {
			return err
		}
		comment, _, _ := strings.Cut(string(text), "\n")
		// After an interrupted start, the rollout may be running already, and would reject the first version of its policy.
		atOnce := fmt.Sprint("--at-once=", !strings.Contains(name, "rollout"))
		if err := apply(ctx, home, strings.TrimPrefix(comment, "# "), string(text), atOnce); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// register registers the backends that run in a region.
func register(ctx context.Context, r Region, backends []*backend) error {
	var text []byte
	for _, b := range backends {
		if b.in == r {
			text = fmt.Appendf(text, instanceDocument, b.Service, b.ID, b.port, b.sidecarPort, r.Name, b.Zone, b.Version)
		}
	}
	return apply(ctx, r, "Start the demo", string(text))
}

func apply(ctx context.Context, r Region, message, text string, flags ...string) error {
	return command(ctx, r, text, append([]string{"apply", "--file", "-", "--message", message}, flags...)...)
}

// command runs the CLI in this process, with a text as its input. The empty environment keeps the
// user's contexts and credentials out of it.
func command(ctx context.Context, r Region, text string, args ...string) error {
	app := &cli.App{In: strings.NewReader(text), Out: io.Discard, Err: io.Discard, Getenv: func(string) string { return "" }}
	root := cli.New(app, cli.Commands{Resources: []*cobra.Command{
		resource.ApplyCommand(app), secrets.Command(app), keys.Command(app), security.TokenCommand(app),
	}})
	root.SetArgs(append(args, "--server", r.GRPC, "--timeout", loadTimeout.String()))
	return root.ExecuteContext(ctx)
}

// Package keys has the commands for keys, leases and locks: kv, lease, lock and locks.
//
// Keys and values are arbitrary bytes. They reach a terminal only with their control characters escaped. Each
// command runs once, on one goroutine.
package keys

import (
	"context"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
)

// Command returns the `kv` command.
func Command(a *cli.App) *cobra.Command {
	cmd := cli.Group("kv", "Read and write keys, which are also those of the etcd API",
		"  supercluster kv put jobs/1 pending\n  supercluster kv get jobs/1\n  supercluster kv list jobs/",
		getCommand(a), putCommand(a), deleteCommand(a), listCommand(a), watchCommand(a), txnCommand(a), compactCommand(a), advanceCommand(a))
	cmd.Long = `Read and write keys, which are also those of the etcd API.

Keys and values are arbitrary bytes. They belong to a namespace and stay in their region. With --hex, they are hex in
arguments and tables. In JSON and YAML output, they are base64. Each region is the home of its own keys, even in
a federated namespace, so --level home reads the local region. The exception is a namespace with --survive region, whose
keys are the same in all its regions. See docs/guides/keys.md.`
	return cmd
}

// timed makes one call of a command that makes many, within --timeout.
func timed[R any](ctx context.Context, a *cli.App, call func(context.Context) (R, error)) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	return call(ctx)
}

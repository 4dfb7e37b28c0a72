package netfilter

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"

	"supercluster/internal/base/fault"
	"supercluster/xds/redirect"
)

// socketBuffer holds the largest transaction, and the kernel's responses to it.
const socketBuffer = 4 << 20

// Script returns input for `nft -f` that has the same effect as Apply.
func Script(config *redirect.Config) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "add table inet %[1]s\ndelete table inet %[1]s\n", Table)
	if config == nil {
		return b.String(), nil
	}
	fmt.Fprintf(&b, "table inet %s {\n", Table)
	for _, c := range chains(config) {
		fmt.Fprintf(&b, "\tchain %s {\n\t\ttype %s hook %s priority %d; policy accept;\n", c.name, c.kind, c.hookName, c.priority)
		for _, r := range c.rules {
			fmt.Fprintf(&b, "\t\t%s\n", r.text)
		}
		b.WriteString("\t}\n")
	}
	return b.String() + "}\n", nil
}

// Apply replaces the rules in the current network namespace, or removes them if config is nil.
func Apply(config *redirect.Config) error {
	conn, err := nftables.New(nftables.WithSockOptions(func(c *netlink.Conn) error {
		return errors.Join(c.SetReadBuffer(socketBuffer), c.SetWriteBuffer(socketBuffer))
	}))
	if err != nil {
		return explain(err)
	}
	table := &nftables.Table{Family: nftables.TableFamilyINet, Name: Table}
	conn.AddTable(table) // deleting a table that does not exist would fail
	conn.DelTable(table)
	if config != nil {
		conn.AddTable(table)
		for _, c := range chains(config) {
			added := conn.AddChain(&nftables.Chain{Table: table, Name: c.name, Type: c.kind, Hooknum: c.hook, Priority: &c.priority})
			for _, r := range c.rules {
				conn.AddRule(&nftables.Rule{Table: table, Chain: added, Exprs: r.code})
			}
		}
	}
	return explain(conn.Flush())
}

func explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission):
		return fault.New(fault.Denied, "changing nftables rules requires the capability NET_ADMIN").
			WithHint("run the command as root; in a container, also add NET_ADMIN")
	}
	first, _, _ := strings.Cut(err.Error(), "\n") // there is a line for each rejected rule
	return fault.New(fault.Unsupported, "the kernel rejected the nftables rules: %s", first).
		WithHint("use Linux 5.2 or later with the modules nf_tables, nft_chain_nat, nft_redir, nft_ct, nft_fib_inet and nft_reject_inet")
}

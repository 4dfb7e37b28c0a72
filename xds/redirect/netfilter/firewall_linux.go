package netfilter

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
)

// Firewall describes rules of another program that filter inbound connections after their redirection, and so no longer
// see the original port. It returns "" if there are none.
func Firewall() (string, error) {
	var conn nftables.Conn
	all, err := conn.ListChains()
	if err != nil {
		return "", explain(err)
	}
	for _, c := range all {
		if !filtersRedirected(c) {
			continue
		}
		// Rules that the library cannot decode count too.
		if rules, err := conn.GetRules(c.Table, c); err != nil || len(rules) > 0 || c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop {
			return fmt.Sprintf("chain %s of table %s", c.Name, c.Table.Name), nil
		}
	}
	for _, list := range []string{"/proc/net/ip_tables_names", "/proc/net/ip6_tables_names"} {
		names, _ := os.ReadFile(list) // it is missing unless the module is loaded
		if slices.Contains(strings.Fields(string(names)), "filter") {
			return "table filter of iptables-legacy", nil
		}
	}
	return "", nil
}

func filtersRedirected(c *nftables.Chain) bool {
	families := []nftables.TableFamily{nftables.TableFamilyINet, nftables.TableFamilyIPv4, nftables.TableFamilyIPv6}
	if c.Type != nftables.ChainTypeFilter || c.Hooknum == nil || c.Priority == nil || c.Table.Name == Table || !slices.Contains(families, c.Table.Family) {
		return false
	}
	return *c.Hooknum == *nftables.ChainHookInput || *c.Hooknum == *nftables.ChainHookPrerouting && *c.Priority >= natPriority
}

package traffic

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

func TestProxyOverview_StartsWithTheProblems(t *testing.T) {
	var all []*pb.Proxy
	for i := range 10_000 {
		types := []*pb.ProxyType{{Type: "cluster", VersionAcked: "1"}}
		all = append(all, &pb.Proxy{Id: fmt.Sprint("p", i), Node: fmt.Sprint("n", i%3), Types: types})
	}
	all[700].Types[0].Pending = true
	all[800].GuestFrom = "us"
	all[900].Warnings = []string{"the instance is not registered"}
	all[9999].Types[0].Nack = "the port is in use"

	var table cli.Table
	proxyOverview(&table, all)
	const summary = "10000 clients on 3 nodes: 1 with rejected configuration, 1 with warnings, " +
		"1 from other regions, 1 pending, 9996 up to date"
	if table.Title != summary {
		t.Errorf("the summary is %q", table.Title)
	}
	var order []string
	for _, row := range table.Rows {
		order = append(order, row[0])
	}
	if !slices.Equal(order, []string{"p9999", "p900", "p800", "p700"}) {
		t.Errorf("the rows are about %v", order)
	}
	for _, want := range []string{"the port is in use", "is not registered", "9996 are not shown"} {
		if !strings.Contains(strings.Join(table.Notes, "\n"), want) {
			t.Errorf("the notes %q lack %q", table.Notes, want)
		}
	}
	for _, p := range all[100:200] {
		p.Types[0].Pending = true
	}
	for count, rows := range map[int]int{fewProxies: fewProxies, 100: 0, 200: maxShownProxies} {
		table = cli.Table{}
		proxyOverview(&table, all[:count])
		if len(table.Rows) != rows {
			t.Errorf("%d proxies have %d rows, want %d", count, len(table.Rows), rows)
		}
	}
}

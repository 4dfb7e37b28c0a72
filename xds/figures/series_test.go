package figures

import (
	"fmt"
	"slices"
	"testing"

	dto "github.com/prometheus/client_model/go"
)

func TestSeries_RoundsNoCount(t *testing.T) {
	for _, amounts := range [][]float64{{1, 2}, {1 << 24, 1, 1}, {3, 0.1}, {most - 1, 1}} {
		var answers, times series
		var sum float64
		for _, n := range amounts {
			sum += n
			answers.add(&counts{answers: [classes]float64{1: n}, times: [buckets]float64{2: 1}})
			times.add(&counts{answers: [classes]float64{1: 1}, times: [buckets]float64{2: n}})
		}
		a, b, calls := answers.counts(), times.counts(), float64(len(amounts))
		if a.answers[1] != sum || a.times[2] != calls || b.answers[1] != calls || b.times[2] != sum {
			t.Errorf("%v add up to %v and %v", amounts, a, b)
		}
	}
}

// A name means something else in another tenant or namespace, and one proxy's access to a tenant gives others none.
func TestSeries_ShareOnlyWhatIsTheSame(t *testing.T) {
	s, first := reporting(t, Limits{}, "a")
	first.Serves = func(string) bool { return true }
	proxies := []*proxy{first, s.join(Proxy{ID: "b", Tenant: "default", Namespace: "prod"}), s.join(Proxy{ID: "c", Tenant: "acme", Namespace: "prod"})}
	for _, p := range proxies {
		s.addFamilies(t, p, []*dto.MetricFamily{
			counter("cluster.web.upstream_rq_2xx", 5, 1), counter("cluster.other~db.upstream_rq_2xx", 5, 1), counter("vhost.h.route.shop.upstream_rq_2xx", 5, 1),
		})
	}
	var got []string
	for _, row := range append(Merge(s.Traffic(byService)), Merge(s.Traffic(byRoute))...) {
		got = append(got, fmt.Sprintf("%s/%s/%s %d", row.GetTenant(), row.GetNamespace(), row.GetName(), row.GetProxies()))
	}
	want := []string{"default/default/web 2", "acme/default/web 1", "other/default/db 1", "acme/prod/shop 1", "default/default/shop 1", "default/prod/shop 1"}
	if !slices.Equal(got, want) || len(s.table.targets) != len(want) {
		t.Errorf("got %q with %d targets, want %q", got, len(s.table.targets), want)
	}
	for at := range int64(2) {
		s.addFamilies(t, first, []*dto.MetricFamily{counter("cluster.new.upstream_rq_2xx", 5, 2+at)})
	}
	for _, p := range proxies {
		s.forget(p)
	}
	if len(s.table.targets) != 0 || s.table.series != 0 {
		t.Errorf("%d targets and %d series remain without proxies", len(s.table.targets), s.table.series)
	}
}

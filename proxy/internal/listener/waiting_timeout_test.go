package listener

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"github.com/prometheus/client_golang/prometheus"

	forwarding "supercluster/proxy/internal/forward"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
	"supercluster/test/testutil/wait"
)

func TestQueue_ATimeoutAfterWaitingEjectsNothing(t *testing.T) {
	for _, tt := range []struct {
		queued  bool
		retries int
	}{{false, 0}, {true, 0}, {true, 1}} {
		f, r := newFixture(t), &message.Request{Protocol: "HTTP/1.1", Method: "GET", Authority: "a", Target: "/"}
		r.Begin(nil)
		var attempts atomic.Int64
		f.backend("slow", func(c net.Conn) {
			if _, _ = c.Read(make([]byte, 1)); attempts.Add(1) > int64(tt.retries) {
				r.Abort(message.ErrTimeout)
			} else {
				_, _ = io.WriteString(c, "HTTP/1.1 409 Conflict\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")
			}
			_, _ = io.Copy(io.Discard, c)
		})
		f.check(f.config.Clusters.Put(decode(&clusterv3.Cluster{}, `name:"slow" type:EDS common_lb_config{healthy_panic_threshold{}}
			outlier_detection{consecutive_5xx{value:1} max_ejection_percent{value:100} enforcing_success_rate{}}
			circuit_breakers{thresholds{max_requests{value:1}}}
			metadata{filter_metadata{key:"supercluster.bounds" value{fields{key:"queue_timeout_ms" value{number_value:60000}}}}}`)))
		cluster, status := f.config.Clusters.Get("slow"), make(chan int, 1)
		send := func() {
			policy := &forwarding.Policy{Retries: tt.retries, OnResponse: func(*message.Response) bool { return true }}
			status <- forwarding.Send(r, forwarding.Destination{Cluster: cluster}, policy).Status
		}
		if tt.queued {
			busy, _, err := cluster.Admit(&upstream.Choice{})
			f.check(err)
			go send()
			wait.For(t, patience, "the request to wait", f.hasQueue)
			busy.Leave(false, false)
		} else {
			send()
		}
		if got, healthy := <-status, cluster.Pick(nil) != nil; got != 504 || healthy != tt.queued {
			t.Errorf("%+v: status %d, healthy: %v", tt, got, healthy)
		}
		_ = r.End()
	}
}

func (f fixture) hasQueue() bool {
	r := prometheus.NewRegistry()
	r.MustRegister(f.config.Stats)
	for _, family := range must(r.Gather()) {
		if family.GetName() == "supercluster_proxy_service_queued_requests" {
			return family.GetMetric()[0].GetGauge().GetValue() > 0
		}
	}
	return false
}

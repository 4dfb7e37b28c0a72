package upstream

import (
	"cmp"
	"sync"
	"time"

	admissionv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/admission_control/v3"
	codecv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
)

// shedBuckets is the number of steps in which the sampling window moves.
const shedBuckets = 16

// shedConfig is the gradual breaker, which Envoy calls admission control. The zero value disables it.
type shedConfig struct {
	window           time.Duration
	minRate          float64 // requests per second, over the whole window
	success, maxShed float64 // fractions
}

func (cfg *config) parseFilters(filters []*hcmv3.HttpFilter) error {
	if len(filters) == 0 {
		return nil
	}
	if len(filters) != 2 {
		return unsupported("http_filters other than admission control and the codec")
	}
	var m admissionv3.AdmissionControl
	if err := cmp.Or(unpack(filters[0].GetTypedConfig(), &m), unpack(filters[1].GetTypedConfig(), &codecv3.UpstreamCodec{})); err != nil {
		return err
	}
	cfg.shedding = shedConfig{
		window:  max(time.Second, durationOr(m.GetSamplingWindow(), 30*time.Second).Truncate(time.Second)),
		minRate: float64(m.GetRpsThreshold().GetDefaultValue()),
		success: percentOr(m.GetSrThreshold().GetDefaultValue(), 95) / 100,
		maxShed: percentOr(m.GetMaxRejectionProbability().GetDefaultValue(), 80) / 100,
	}
	if cfg.shedding.success < 0.01 {
		return unsupported("an sr_threshold below 1 percent")
	}
	return nil
}

type outcomes struct{ all, good int64 }

// shedder counts outcomes in a sliding window.
type shedder struct {
	shedConfig
	mu      sync.Mutex
	step    int64 // of the newest bucket
	buckets [shedBuckets]outcomes
	sum     outcomes
}

func newShedder(cfg shedConfig) *shedder {
	if cfg.window == 0 {
		return nil
	}
	return &shedder{shedConfig: cfg}
}

// advance drops what has left the window, and returns the newest bucket. It requires s.mu.
func (s *shedder) advance(now time.Duration) *outcomes {
	step := int64(now / (s.window / shedBuckets))
	for s.step = max(s.step, step-shedBuckets); s.step < step; {
		s.step++
		b := &s.buckets[s.step%shedBuckets]
		s.sum, *b = outcomes{s.sum.all - b.all, s.sum.good - b.good}, outcomes{}
	}
	return &s.buckets[s.step%shedBuckets]
}

// probability returns the share of requests to reject.
func (s *shedder) probability(now time.Duration) float64 {
	s.mu.Lock()
	s.advance(now)
	all, good := float64(s.sum.all), float64(s.sum.good)
	s.mu.Unlock()
	if all < s.minRate*s.window.Seconds() {
		return 0
	}
	return min(max(0, all-good/s.success)/(all+1), s.maxShed)
}

func (c *Cluster) sample(good bool) {
	s := c.shedder.Load()
	if s == nil {
		return
	}
	now := c.set.tasks.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.advance(now)
	b.all++
	s.sum.all++
	if good {
		b.good++
		s.sum.good++
	}
}
